"""What a room tells to whom, and what it keeps to itself."""

import pytest

from harness.node import DOMAIN
from harness.xmpp.client import Raw
from harness.xmpp.muc import MUC, SERVICE, ask, configure, enter, log_in, refusal, say
from harness.xmpp.stanzas import PING, exchange
from xmpp import fixtures

users, room = fixtures.users, fixtures.room


def meet(cluster, room, *names):
    """People who are in the room, under their names."""
    clients = [log_in(node, name) for node, name in zip(cluster, names)]
    for client, name in zip(clients, names):
        enter(client, room, name)
    for at, client in enumerate(clients[:-1]):
        for later in names[at + 1 :]:
            client.expect("presence", sender=f"{room}/{later}")
    return clients


@pytest.mark.smoke
def test_lists_with_addresses_are_for_those_who_can_change_them(cluster, room):
    ann, bob = meet(cluster, room, "ann", "bob")
    lists = [f"<query xmlns='{MUC}#admin'><item affiliation='{one}'/></query>" for one in ("owner", "admin", "member")]
    assert f"ann@{DOMAIN}" in ask(bob, room, lists[0])
    configure(ann, room, muc__roomconfig_whois="moderators")
    for question in lists:
        assert "<forbidden" in ask(bob, room, question)
        assert "<error" not in ask(ann, room, question)


def test_everybody_is_told_what_has_changed(cluster, room):
    ann, bob = meet(cluster, room, "ann", "bob")
    for name, value, code in (("whois", "moderators", 173), ("whois", "anyone", 172), ("enablelogging", 0, 171), ("enablelogging", 1, 170), ("roomname", "Lab", 104)):
        configure(ann, room, **{f"muc__roomconfig_{name}": value})
        assert bob.expect("message", sender=room).codes == {code}
    settings = cluster[2].api("GET", "/chatrooms/lab").json()
    assert cluster[2].api("PUT", "/chatrooms/lab", json={**settings, "logEnabled": False}).status_code == 200
    assert 171 in bob.expect("message", sender=room).codes
    assert "urn:xmpp:mam:2" not in ask(bob, room, "<query xmlns='http://jabber.org/protocol/disco#info'/>")


def test_new_presence_brings_nobody_back(cluster, room):
    ann, bob = meet(cluster, room, "ann", "bob")
    say(ann, room, "hello")
    bob.until("hello</body>")
    ask(ann, room, f"<query xmlns='{MUC}#admin'><item nick='bob' role='none'/></query>", "set")
    bob.expect("presence", sender=f"{room}/bob", code=307)
    bob.send(f"<presence to='{room}/bob'><show>away</show></presence>")
    answer = bob.expect("presence", sender=f"{room}/bob")
    assert answer.get("type") == "unavailable" and answer.codes >= {110, 307, 333}
    occupants = ask(ann, room, "<query xmlns='http://jabber.org/protocol/disco#items'/>").all("item")
    assert [item.get("jid") for item in occupants] == [f"{room}/ann"]
    for _ in range(2):
        burst = enter(bob, room, "bob")
        assert f"from='{room}/ann'" in burst and "hello</body>" in burst
    bob.send(f"<presence to='{room}/ '><x xmlns='{MUC}'/></presence>")
    assert refusal(bob, "presence") == "jid-malformed"
    bob.send(f"<presence type='unavailable' to='{room}/bob'><status>Bye</status></presence>")
    assert "<status>Bye</status>" in ann.until("Bye</status>")
    bob.until("Bye</status>")
    bob.send(f"<presence type='unavailable' to='{room}/bob'/>")
    assert not any(stanza.error for stanza in exchange(bob, PING, room))
    assert "<not-acceptable" in ask(bob, f"gone@{SERVICE}/bob", PING)


def test_who_is_blocked_in_a_room_cannot_whisper(cluster, room):
    ann, bob = meet(cluster, room, "ann", "bob")
    whisper = "<message to='{}/{}' type='chat' id='w'>{}</message>"
    for content in ("<body>psst</body>", "<composing xmlns='http://jabber.org/protocol/chatstates'/>"):
        bob.send(whisper.format(room, "ann", content))
        assert ann.expect("message", sender=f"{room}/bob", type="chat").all("occupant-id")
        bob.send(whisper.format(room, "nobody", content))
        assert refusal(bob, "message") == "item-not-found"
    block = f"<block xmlns='urn:xmpp:blocking'><item jid='{room}/bob'/></block>"
    ann.send(f"<iq type='set' id='b'>{block}</iq>").until("id='b'")
    cluster[1].api("GET", "/users/bob")  # From then on the node of the other one knows it, too.
    for content in ("<body>psst</body>", "<composing xmlns='http://jabber.org/protocol/chatstates'/>"):
        bob.send(whisper.format(room, "ann", content))
        assert refusal(bob, "message") == "service-unavailable"
        ann.send(whisper.format(room, "bob", content))
        assert ann.expect("message", type="error").all("blocked")
    assert "<service-unavailable" in ask(bob, f"{room}/ann", PING)
    ann.send("<iq type='set' id='u'><unblock xmlns='urn:xmpp:blocking'/></iq>").until("id='u'")
    cluster[2].api("GET", "/users/bob")


@pytest.mark.smoke
def test_an_answer_goes_to_the_client_that_has_asked(cluster, room):
    ann, bob = meet(cluster, room, "ann", "bob")
    phone = Raw(cluster[2]).start_tls().login("bob", "phone")
    enter(phone, room, "bob")
    phone.send(f"<iq type='get' id='v' to='{room}/ann'><query xmlns='jabber:iq:version'/></iq>")
    number = ann.expect("iq", type="get", child="query").get("id")
    ann.send(f"<iq type='result' id='{number}' to='{room}/bob'><query xmlns='jabber:iq:version'><name>raw</name></query></iq>")
    assert "<name>raw</name>" in phone.expect("iq", id="v")
