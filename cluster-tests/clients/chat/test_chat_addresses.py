"""The `from` of a message is a valid `to`: occupants in private, guests and users of components."""

import pytest

from harness.chat_api import (
    NOT_ALLOWED,
    Dialogue,
    account,
    archived,
    block,
    bodies,
    bot_account,
    conversations,
    edit,
    events,
    failure,
    fetch,
    get,
    mark_read,
    online,
    position,
    post,
    reactions,
    ready,
    received,
    reply,
    retract,
    send,
    stanza_id,
    succeeds,
)
from harness.cluster import start_cluster
from harness.node import DOMAIN, jid
from harness.waiting import eventually
from harness.xmpp import component
from harness.xmpp.client import HEADER, Raw
from harness.xmpp.stanzas import change, finish
from harness.xmpp.user import User, body, create_room

NO_USER = (404, "UserNotFoundException")


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster(config=component.LISTENER)
    yield ready(nodes)
    for node in nodes:
        node.kill()


class Guest(User):
    def __init__(self, node):
        succeeds(node.api("POST", "/system/properties", json={"key": "xmpp.auth.anonymous", "value": "true"}))
        Raw.__init__(self, node)
        self.start_tls().send(HEADER).expect("features")
        self.send("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='ANONYMOUS'>=</auth>").expect("success")
        self.bind()
        self.send("<presence/>").settle()


def question(node, start, bot):
    """The one message that a bot has got since a position."""
    (event,) = eventually(lambda: events(node, start, to=bot), "the question")
    assert event["data"]["type"] == "chat"
    return event["data"]


@pytest.mark.smoke
def test_the_answer_to_a_private_message_in_a_room_is_private(nodes):
    talk, bystander = Dialogue(nodes, "room"), User(nodes[2])
    room, start = talk.archive, position(nodes[0])
    bystander.join(room, "Bystander")
    talk.ann.message(f"{room}/Bob", body("What is my PIN?"), "question").settle()
    asked = question(nodes[2], start, talk.bob.user)
    assert (asked["from"], asked["nick"]) == (f"{room}/Ann", "Ann")

    once = {"replyTo": asked["id"], "headers": {"Idempotency-Key": asked["id"]}}
    (id,) = {send(node, asked["from"], "1234", talk.bob.user, **once)["id"] for node in nodes}
    answer = talk.ann.expect("message", child="body")
    assert (answer.get("from"), answer.get("type"), answer.body, answer.all("reply")[0].get("id")) == (f"{room}/Bob", "chat", "1234", "question")
    assert answer.xml.find("{http://jabber.org/protocol/muc#user}x") is not None and talk.bob.jid not in answer
    assert received(talk.ann) == received(bystander) == archived(nodes[0], room) == []
    own = fetch(nodes[0], talk.bob.user, id)
    assert (own["from"], own["to"], own["replyTo"]) == (talk.bob.jid, f"{room}/Ann", asked["id"])
    first, second = archived(nodes[2], talk.ann.user)
    assert (second["id"], second["from"], second["replyTo"]) == (stanza_id(answer), f"{room}/Bob", first["id"])


@pytest.mark.parametrize("by", ["api", "client"])
def test_a_private_message_is_edited_and_retracted_in_both_archives(nodes, by):
    talk = Dialogue(nodes, "room")
    talk.to_bob, talk.to_ann, talk.archive, talk.is_room = f"{talk.archive}/Bob", f"{talk.archive}/Ann", talk.ann.user, False
    owners, start = (talk.ann.user, talk.bob.user), position(nodes[0])
    if by == "api":
        send(nodes[0], talk.to_bob, "first", talk.ann.user)
    else:
        talk.ann.message(talk.to_bob, body("first"))
    message = talk.bob.expect("message", child="body")
    talk.answer(reactions(message.get("id"), "👍"))
    talk.answer(body("forged", message.get("id")))
    id = talk.listed()[0]["id"]
    assert failure(edit(nodes[2], talk.bob.user, stanza_id(message), "forged")) == NOT_ALLOWED

    succeeds(edit(nodes[2], talk.ann.user, id, "second"))
    correction = talk.bob.expect("message", sender=talk.to_ann, child="replace")
    assert correction.all("replace")[0].get("id") == message.get("id")
    for owner in owners:
        found = archived(nodes[2], owner, updates="true")
        assert [(one["body"], len(one["reactions"])) for one in found] == [("second", 1), ("forged", 0)], owner

    succeeds(retract(nodes[2], talk.ann.user, id))
    assert talk.bob.expect("message", sender=talk.to_ann, child="retract").all("retract")[0].get("id") == message.get("id")
    assert [[text for text in bodies(archived(nodes[2], owner)) if text in ("first", "second")] for owner in owners] == [[], []]
    found = events(nodes[2], start, to=talk.bob.user, updates="true")
    assert [(event["type"], event["data"]["id"]) for event in found][-1:] == [("messages.deleted", stanza_id(message))]


def test_a_private_message_is_retracted_after_its_recipient_has_left(nodes):
    talk = Dialogue(nodes, "room")
    id = send(nodes[0], f"{talk.archive}/Bob", "secret", talk.ann.user)["id"]
    talk.bob.leave(talk.archive, "Bob")
    succeeds(retract(nodes[2], talk.ann.user, id))
    assert [bodies(archived(nodes[0], one.user, updates="true")) for one in (talk.ann, talk.bob)] == [[None], [None]]


def test_the_edit_of_a_private_message_does_not_go_to_the_next_owner_of_the_nickname(nodes):
    talk, successor = Dialogue(nodes, "room"), online(nodes[2])
    talk.ann.leave(talk.archive, "Ann")
    talk.ann.join(talk.archive, "Desk")
    id = send(nodes[0], f"{talk.archive}/Desk", "Your PIN is 1243", talk.bob.user)["id"]
    talk.ann.leave(talk.archive, "Desk")
    successor.join(talk.archive, "Desk")
    assert edit(nodes[2], talk.bob.user, id, "Your PIN is 1234").status_code in (404, 409)
    assert received(successor) == archived(nodes[0], successor.user) == []


def test_a_private_message_needs_two_occupants_who_may_write_to_each_other(nodes):
    talk, outsider = Dialogue(nodes, "room"), account(nodes[0])
    room, ann = talk.archive, talk.ann.user
    closed = create_room(nodes[0], jid(outsider), allowPM="none")
    for client, nick in ((talk.ann, "Ann"), (talk.bob, "Bob")):
        client.join(closed, nick)
    block(talk.bob, f"{room}/Ann")
    for to, sender, expected in [
        (f"{room}/Bob", outsider, NOT_ALLOWED),
        (f"{room}/Bob", None, NOT_ALLOWED),
        (f"{room}/Bob", ann, NOT_ALLOWED),
        (f"{room}/Ann", talk.bob.user, NOT_ALLOWED),
        (f"{closed}/Bob", ann, NOT_ALLOWED),
        (f"{room}/Nobody", ann, NO_USER),
        (f"nowhere@conference.{DOMAIN}/Bob", ann, (404, "RoomNotFoundException")),
    ]:
        assert failure(post(nodes[2], to, "text", sender)) == expected, (to, sender)
    assert received(talk.ann) == received(talk.bob) == []


def test_private_messages_are_a_conversation_of_their_own_that_is_read_with_the_room(nodes):
    talk = Dialogue(nodes, "room")
    room = talk.archive
    talk.write(body("to all"))
    talk.ann.message(f"{room}/Bob", body("in private")).settle()
    found = get(nodes[2], f"/users/{talk.bob.user}/conversations")["conversations"]
    assert [(one["with"], one["lastMessage"]["type"], one["unread"]) for one in found] == [(room, "chat", 1), (room, "groupchat", 1)]
    succeeds(mark_read(nodes[0], talk.bob.user, room))
    assert conversations(nodes[2], talk.bob.user) == [(room, "in private", 0), (room, "to all", 0)]
    assert not any(one.all("displayed") for one in talk.ann.settle())


def test_a_guest_gets_answers_while_connected(nodes):
    guest, bot, start = Guest(nodes[1]), bot_account(nodes[0]), position(nodes[0])
    guest.message(jid(bot), body("Are you open?"), "question").settle()
    asked = question(nodes[2], start, bot)
    id = send(nodes[0], asked["from"], "Yse", bot, replyTo=asked["id"])["id"]
    answer = guest.expect("message", sender=jid(bot))
    assert (answer.body, answer.all("reply")[0].get("id")) == ("Yse", "question")
    succeeds(edit(nodes[2], bot, id, "Yes"))
    assert guest.expect("message", child="replace").body == "Yes"
    guest.message(jid(bot), body("Thnaks"), "thanks").message(jid(bot), body("Thanks", "thanks")).settle()
    assert conversations(nodes[0], bot) == [(asked["from"], "Thanks", 1)]
    finish(guest)
    eventually(lambda: not any(one.startswith(asked["from"]) for one in nodes[0].sessions()), "the end of the session")
    assert failure(post(nodes[0], asked["from"], "Goodbye", bot)) == NO_USER
    succeeds(mark_read(nodes[2], bot, asked["from"]))
    assert conversations(nodes[0], bot) == [(asked["from"], "Thanks", 0)]
    succeeds(retract(nodes[2], bot, id))
    assert fetch(nodes[0], bot, id)["retracted"]


@pytest.mark.parametrize("sender", ["5550100@{}", "5550100@{}/phone", "{}"])
def test_an_address_at_a_component_gets_answers_edits_and_retractions(nodes, sender):
    domain, bot, start = component.register(nodes[0]), bot_account(nodes[0]), position(nodes[0])
    gateway, sender = component.connect(nodes[1], domain), sender.format(domain)
    gateway.send(f"<message from='{sender}' to='{jid(bot)}' type='chat' id='question'>{body('Are you open?')}</message>")
    asked = question(nodes[2], start, bot)
    assert asked["from"] == sender.partition("/")[0]
    id = send(nodes[0], asked["from"], "Yse", bot, replyTo=asked["id"], attachments=[{"url": "https://shop.example/hours"}])["id"]
    answer = gateway.expect("message", sender=jid(bot), to=asked["from"], child="url")
    assert answer.all("reply")[0].get("id") == "question"
    succeeds(edit(nodes[2], bot, id, "Yes"))
    assert gateway.expect("message", to=asked["from"], child="replace").all("replace")[0].get("id") == answer.get("id")

    for content in (reactions(answer.get("id"), "👍"), body("Thanks") + reply(answer.get("id"))):
        gateway.send(f"<message from='{sender}' to='{jid(bot)}' type='chat'>{content}</message>")
    gateway.message(jid(bot), body("forged", "question"), sender="other").settle()
    found = archived(nodes[0], bot, updates="true")
    assert [(one["body"], one["replyTo"]) for one in found] == [("Are you open?", None), ("Yes", asked["id"]), ("Thanks", id), ("forged", None)]
    assert found[1]["reactions"] == [{"emoji": "👍", "count": 1, "from": [asked["from"]]}]
    assert failure(edit(nodes[2], bot, asked["id"], "forged")) == NOT_ALLOWED
    succeeds(mark_read(nodes[2], bot, asked["from"]))
    assert conversations(nodes[0], bot)[1] == (asked["from"], "Thanks", 0)

    succeeds(retract(nodes[2], bot, id))
    (retraction,) = [one for one in gateway.collect("message", child="retract") if one.name == "message"]
    assert retraction.all("retract")[0].get("id") == answer.get("id") and fetch(nodes[0], bot, id)["retracted"]


def test_a_private_message_from_a_room_of_a_component_is_answered_in_private(nodes):
    domain, bot, start = component.register(nodes[0]), bot_account(nodes[0]), position(nodes[0])
    gateway, occupant = component.connect(nodes[1], domain), f"channel@{domain}/Ann"
    private = "<x xmlns='http://jabber.org/protocol/muc#user'/>"
    gateway.send(f"<message from='{occupant}' to='{jid(bot)}' type='chat'>{body('psst')}{private}</message>")
    assert question(nodes[2], start, bot)["from"] == occupant
    id = send(nodes[0], occupant, "yes?", bot)["id"]
    assert gateway.expect("message", to=occupant, type="chat", child="x").body == "yes?"
    assert fetch(nodes[2], bot, id)["to"] == occupant


def test_a_message_waits_once_for_a_component_and_obeys_the_senders_blocklist(nodes):
    domain, ann = component.register(nodes[0]), online(nodes[2])
    change(ann, "<enable xmlns='urn:xmpp:carbons:2'/>")
    block(ann, f"blocked@{domain}")
    assert failure(post(nodes[0], f"blocked@{domain}", "text", ann.user)) == NOT_ALLOWED
    assert len({send(node, f"5550100@{domain}", "waits", ann.user, headers={"Idempotency-Key": domain})["id"] for node in nodes}) == 1
    assert ann.expect("message", child="sent").all("body")[0].text == "waits"
    send(nodes[0], f"5550100@{domain}", "from the server")
    came = component.connect(nodes[1], domain).collect("message", sender=DOMAIN)
    assert [one.body for one in came if one.name == "message"] == ["waits", "from the server"]


def test_the_servers_domain_its_services_and_unknown_domains_are_no_recipients(nodes):
    ann = account(nodes[0])
    for to in (DOMAIN, f"conference.{DOMAIN}", f"pubsub.{DOMAIN}", "bob@partner.example", "room@muc.partner.example/Bob", f"a@sms.{DOMAIN}", "@"):
        assert post(nodes[0], to, "text", ann).status_code == 404, to
    assert archived(nodes[1], ann) == []
