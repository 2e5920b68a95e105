"""Communication rules apply to every way in which one user can contact another."""

import pytest

from harness import health
from harness.chat_api import call, create_group, get, online, post, received, send, succeeds
from harness.node import DOMAIN, Node
from harness.xmpp import component
from harness.xmpp.muc import MUC
from harness.xmpp.stanzas import ask
from harness.xmpp.user import body, contents, create_room

CALL = "<jingle xmlns='urn:xmpp:jingle:1' action='session-initiate' sid='s'/>"
CONTACTS = {
    "message": "<message to='{jid}' type='chat'><body>psst</body></message>",
    "unstored message": "<message to='{jid}' type='headline'><body>psst</body></message>",
    "direct invitation": "<message to='{jid}'><x xmlns='jabber:x:conference' jid='{room}' reason='psst'/></message>",
    "mediated invitation": f"<message to='{{room}}'><x xmlns='{MUC}#user'><invite to='{{jid}}'><reason>psst</reason></invite></x></message>",
    "private message in a room": "<message to='{room}/{name}' type='chat'><body>psst</body></message>",
    "subscription": "<presence to='{jid}' type='subscribe'><status>psst</status></presence>",
    "directed presence": "<presence to='{jid}'><status>psst</status></presence>",
    "call": f"<iq to='{{jid}}/r' type='set' id='psst'>{CALL}</iq>",
    "call through a room": f"<iq to='{{room}}/{{name}}' type='set' id='psst'>{CALL}</iq>",
}


@pytest.fixture(scope="module")
def node():
    node = Node(component.LISTENER).serving()
    yield node
    node.kill()


def set_rules(node, *rules):
    succeeds(call(node, "PUT", "/communication-rules", json={"rules": [dict(zip(("action", "from", "to"), one, strict=True)) for one in rules]}))


def errors(client):
    return [one.error for one in client.settle() if one.error]


@pytest.fixture
def school(node):
    """Two pupils, who may contact only the teacher, the teacher, and the name of the pupils' group."""
    ann, bob, teacher = (online(node) for _ in range(3))
    pupils = create_group(node, ann.user, bob.user)
    set_rules(node, ("allow", f"group:{pupils}", f"user:{teacher.user}"), ("deny", f"group:{pupils}", "anyone"))
    return ann, bob, teacher, pupils


@pytest.mark.smoke
def test_a_pupil_reaches_the_teacher_and_no_other_pupil(node, school):
    ann, bob, teacher, _ = school
    room = create_room(node, ann.jid)
    for client in (ann, bob, teacher):
        client.join(room, client.user)
    for name, stanza in CONTACTS.items():
        for other, expected in ((bob, (["not-allowed"], False)), (teacher, ([], True))):
            ann.send(stanza.format(jid=other.jid, name=other.user, room=room))
            assert (errors(ann), "psst" in "".join(other.settle())) == expected, name
    ann.message(f"{bob.jid}/r", body("disguised"), kind="error").message(bob.jid, "<composing xmlns='http://jabber.org/protocol/chatstates'/>")
    assert errors(ann) == []
    ann.say(room, body("in class"))
    assert [one.body for one in bob.settle() if one.name == "message"] == ["in class"]
    found = ask(ann, "<query xmlns='jabber:iq:search'><nick>user</nick></query>", f"search.{DOMAIN}", "set")
    assert {one.get("jid") for one in found.all("item")} == {ann.jid, teacher.jid}


def test_whoever_may_be_called_may_answer(node, school):
    ann, caller = school[0], online(node)
    caller.send(CONTACTS["call"].format(jid=ann.jid))
    ann.expect("iq", id="psst")
    ann.send(f"<iq to='{caller.jid}/r' type='result' id='psst'/>")
    caller.expect("iq", id="psst", type="result")
    assert errors(ann.message(caller.jid, "<received xmlns='urn:xmpp:receipts' id='m'/>")) == []


def test_an_author_can_retract_what_was_sent_before_the_rule(node):
    ann, bob = online(node), online(node)
    ann.message(bob.jid, body("password"), "oops").settle()
    set_rules(node, ("deny", f"user:{ann.user}", "anyone"))
    assert (errors(ann.retract(bob.jid, "oops")), contents(bob.archive())) == (["not-allowed"], ["retracted"])


def test_the_api_cannot_send_what_the_user_could_not(node, school):
    ann, bob, teacher, _ = school
    assert "communication rules" in post(node, bob.user, "psst", ann.user).json()["message"]
    send(node, None, "to all", ann.user, group=create_group(node, bob.user, teacher.user))
    send(node, bob.user, "from the server")
    assert [client.expect("message", child="body").body for client in (bob, teacher)] == ["from the server", "to all"]


def test_a_rule_can_name_a_room_or_a_component(node):
    ann, domain = online(node), component.register(node)
    bridge, room = component.connect(node, domain), create_room(node, ann.jid)
    ann.join(room, "Ann")
    set_rules(node, ("deny", "anyone", f"user:{room}"), ("deny", "anyone", f"domain:{domain}"), ("deny", f"domain:{domain}", "anyone"))
    assert errors(ann.message(room, body("psst")).message(f"bot@{domain}", body("psst"))) == ["not-allowed"] * 2
    ann.leave(room, "Ann")
    assert errors(ann.send(f"<presence to='{room}/Ann'/>")) == ["not-allowed"]
    bridge.message(ann.jid, body("psst"))
    assert (bridge.expect("message", type="error").error, received(ann)) == ("not-allowed", [])


def test_a_rule_follows_membership_and_reports_the_loss_of_its_group(node, school):
    ann, bob, _, pupils = school
    succeeds(node.api("DELETE", f"/users/{ann.user}/groups/{pupils}"))
    assert (errors(ann.message(bob.jid, body("left school"))), received(bob)) == ([], ["left school"])
    succeeds(node.api("DELETE", f"/groups/{pupils}"))
    health.expect(node, "communication_rules", "warning", pupils)


def test_the_check_answers_for_guests(node):
    set_rules(node, ("deny", "guests", "anyone"))
    answers = [get(node, "/communication-rules/check", to=to, **{"from": sender}) for sender, to in (("guests", "admin"), ("admin", "guests"))]
    assert [one["allowed"] for one in answers] == [False, True]
