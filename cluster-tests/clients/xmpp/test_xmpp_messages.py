"""People on different nodes talk to each other, and find what came while they were away."""

import asyncio
import re

import pytest

from harness.node import DOMAIN
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import HEADER, Client, Raw, logged_in
from harness.xmpp.stanzas import barrier

ANN, BOB, DEE = (f"{name}@{DOMAIN}" for name in ("ann", "bob", "dee"))


@pytest.fixture(autouse=True, scope="module")
def users(cluster):
    for name in ("ann", "bob", "cid", "dee", "eva", "fay", "gus", "hal", "ida"):
        create_user(cluster[0], name)


async def available(client, node):
    await client.login(node)
    client.send_presence()
    # The answer to a later request: the presence has been taken.
    await client.plugin["xep_0199"].ping(DOMAIN)


def chat(text):
    return f"<message to='{BOB}' type='chat'><body>{text}</body></message>"


@pytest.mark.smoke
def test_messages_go_from_node_to_node_in_order(cluster):
    async def run():
        ann, bob = Client(ANN), Client(BOB)
        await ann.login(cluster[0])
        await available(bob, cluster[2])
        for number in range(50):
            ann.send_message(BOB, f"number {number}")
        got = [await bob.wait("message") for _ in range(50)]
        assert [message["body"] for message in got] == [f"number {number}" for number in range(50)]
        assert got[0]["from"] == ann.boundjid.full and got[0]["to"] == BOB
        assert got[0].xml.find("{urn:xmpp:sid:0}stanza-id").get("by") == BOB
        for client in (ann, bob):
            await client.disconnect()

    asyncio.run(run())


@pytest.mark.smoke
def test_who_was_away_finds_messages_once_and_in_order(cluster):
    async def run():
        async with logged_in(cluster[0], ANN) as ann:
            for number in range(3):
                ann.send_message(BOB, f"number {number}")
            await ann.plugin["xep_0199"].ping(DOMAIN)
        phone, desk = Client(f"{BOB}/phone"), Client(f"{BOB}/desk")
        await available(phone, cluster[1])
        got = [await phone.wait("message") for _ in range(3)]
        assert [message["body"] for message in got] == ["number 0", "number 1", "number 2"]
        assert got[0].xml.find("{urn:xmpp:delay}delay").get("from") == DOMAIN
        await available(desk, cluster[2])
        assert desk.happened["message"].empty()
        for client in (phone, desk):
            await client.disconnect()

    asyncio.run(run())


def test_a_message_sent_just_before_leaving_arrives(cluster):
    sender = Raw(cluster[1]).start_tls().login("ann")
    sender.send(chat("bye") + "</stream:stream>").rest()

    async def run():
        bob = Client(BOB)
        await available(bob, cluster[0])
        assert (await bob.wait("message"))["body"] == "bye"
        await bob.disconnect()

    asyncio.run(run())


def test_nothing_overtakes_a_message(cluster):
    """A request goes straight to the other client, and a message through the log."""
    sender = Raw(cluster[0]).start_tls().login("ann")
    for node in (cluster[0], cluster[2]):
        receiver = Raw(node).start_tls().login("cid", "order")
        to = f"to='cid@{DOMAIN}/order'"
        pairs = (f"<message {to}><body>{n}</body></message><iq {to} type='get' id='{n}'><ping xmlns='urn:xmpp:ping'/></iq>" for n in range(10))
        sender.send("".join(pairs))
        came = receiver.until("id='9'")
        order = re.findall(r"<(body)>(\d)</body>|<(iq) [^>]*id='(\d)'", came)
        order = ["".join(one) for one in order]
        assert len(order) == 20
        # On the way to another node a request takes its time, and later messages can come first.
        assert all(order.index(f"body{n}") < order.index(f"iq{n}") for n in range(10)), order
        assert node is not cluster[0] or order == [f"{kind}{n}" for n in range(10) for kind in ("body", "iq")]


def test_a_message_to_nobody_comes_back(cluster):
    client = Raw(cluster[0]).start_tls().login("ann")
    for to in (f"nobody@{DOMAIN}", f"{BOB}/gone"):
        client.send(f"<message to='{to}' id='lost'><body>hi</body></message>")
        answer = client.expect("message", id="lost")
        assert (answer.error, answer.get("from")) == ("service-unavailable", to)
    client.send("<message to='ann@elsewhere.example' id='far'><body>hi</body></message>")
    assert client.expect("message", id="far").error == "remote-server-not-found"


def test_what_only_a_server_may_say_is_taken_away(cluster):
    forged = (
        f"<stanza-id xmlns='urn:xmpp:sid:0' by='{BOB}' id='9'/>"
        f"<delay xmlns='urn:xmpp:delay' from='{DOMAIN}' stamp='2001-01-01T00:00:00Z'/>"
        "<received xmlns='urn:xmpp:carbons:2'><forwarded xmlns='urn:xmpp:forward:0'/></received>"
        "<result xmlns='urn:xmpp:mam:2' id='1'/><occupant-id xmlns='urn:xmpp:occupant-id:0' id='x'/>"
    )
    receiver = Raw(cluster[1]).start_tls().login("bob", "raw")
    receiver.send("<presence/>").until("<presence")
    sender = Raw(cluster[0]).start_tls().login("ann")
    for kind in ("chat", "headline"):
        sender.send(f"<message to='{BOB}/raw' type='{kind}'><body>hi</body>{forged}</message>")
        got = receiver.expect("message", sender=f"{ANN}/raw", type=kind)
        assert got.body == "hi" and "2001-01-01" not in got and "id='9'" not in got
        assert all(name not in got for name in ("carbons", "mam:2", "occupant-id"))


def test_other_clients_get_copies(cluster):
    async def run():
        ann, phone, desk, other = Client(ANN), Client(f"{BOB}/phone"), Client(f"{BOB}/desk"), Client(f"{ANN}/other")
        for client, node in zip((ann, phone, desk, other), (*cluster, cluster[1])):
            client.register_plugin("xep_0085")
            client.register_plugin("xep_0280")
            client.copies, client.typing = asyncio.Queue(), asyncio.Queue()
            client.add_event_handler("chatstate_composing", client.typing.put_nowait)
            for event in ("carbon_received", "carbon_sent"):
                client.add_event_handler(event, client.copies.put_nowait)
            await available(client, node)
        for client in (desk, other):
            await client.plugin["xep_0280"].enable()
        ann.send_message(f"{BOB}/phone", "hi", mtype="chat")
        assert (await phone.wait("message"))["body"] == "hi"
        received = await asyncio.wait_for(desk.copies.get(), 20)
        assert received["carbon_received"]["body"] == "hi"
        sent = await asyncio.wait_for(other.copies.get(), 20)
        assert sent["carbon_sent"]["body"] == "hi"
        typing = ann.make_message(f"{BOB}/phone", mtype="chat")
        typing["chat_state"] = "composing"
        typing.send()
        assert (await asyncio.wait_for(phone.typing.get(), 20))["chat_state"] == "composing"
        assert "composing" in str((await asyncio.wait_for(desk.copies.get(), 20))["carbon_received"])
        for client in (ann, phone, desk, other):
            await client.disconnect()

    asyncio.run(run())


def test_clients_on_two_nodes_ask_each_other(cluster):
    async def run():
        ann, bob = Client(ANN), Client(BOB)
        await ann.login(cluster[0])
        await bob.login(cluster[1])
        version = await ann.plugin["xep_0092"].get_version(bob.boundjid.full)
        assert "Slixmpp" in version["software_version"]["name"]
        for client in (ann, bob):
            await client.disconnect()

    asyncio.run(run())


def test_a_stream_is_resumed_and_nothing_is_lost(cluster):
    old = Raw(cluster[0]).start_tls().login("bob", "phone")
    old.send("<enable xmlns='urn:xmpp:sm:3' resume='true'/>")
    enabled = old.expect("enabled")
    previd = enabled.get("id")
    old.send("<presence/>").until("<presence")
    sender = Raw(cluster[1]).start_tls().login("ann")
    sender.send(chat("one"))
    old.until("</message>")
    old.send("<a xmlns='urn:xmpp:sm:3' h='2'/>")
    old.send("<message to='ann@" + DOMAIN + "/raw' type='chat'><body>mine</body></message><r xmlns='urn:xmpp:sm:3'/>")
    sender.until("<body>mine</body>")
    old.socket.close()
    sender.send(chat("two") + chat("three"))
    new = Raw(cluster[0]).start_tls()
    new.plain("bob")
    new.send(HEADER).until("</stream:features>")
    new.send(f"<resume xmlns='urn:xmpp:sm:3' previd='{previd}' h='2'/>")
    assert new.expect("resumed").get("h") == "2"
    assert new.expect("message").body == "two"
    assert new.expect("message").body == "three"


def test_unread_messages_are_counted_and_invitations_wait(cluster):
    def unread(node):
        return node.api("GET", f"/archive/messages/unread/{DEE}").json()["count"]

    async def run():
        async with logged_in(cluster[0], DEE) as dee:
            dee.send_presence()
        assert unread(cluster[1]) == 0
        async with logged_in(cluster[1], ANN) as ann:
            ann.send_message(DEE, "one")
            ann.send_message(DEE, "two")
            await ann.plugin["xep_0199"].ping(DOMAIN)
            await asyncio.to_thread(eventually, lambda: unread(cluster[2]) == 2, "two unread messages")
        assert cluster[2].api("POST", "/chatrooms", json={"roomName": "lab"}).status_code == 201
        assert cluster[2].api("POST", f"/chatrooms/lab/invite/{DEE}", json={"reason": "Tea is served"}).status_code == 200
        assert unread(cluster[0]) == 2
        raw = Raw(cluster[0]).start_tls().login("dee")
        raw.send("<presence/>").until("<body>two</body>")
        invitation = raw.expect("message")
        assert "<reason>Tea is served</reason>" in invitation and "urn:xmpp:delay" in invitation
        assert f"from='lab@conference.{DOMAIN}'" in invitation
        assert unread(cluster[1]) == 0
        assert cluster[1].api("DELETE", "/chatrooms/lab").status_code == 200

    asyncio.run(run())


def device(node, user, resource):
    """A client with acknowledgements that is available."""
    client = Raw(node).start_tls().login(user, resource)
    client.send("<enable xmlns='urn:xmpp:sm:3'/><presence/>").until("<presence")
    return client


def nothing_comes(client):
    """Whether no message comes before the answer to a request."""
    client.send(f"<iq type='get' id='now' to='{DOMAIN}'><ping xmlns='urn:xmpp:ping'/></iq>")
    return all(stanza.name != "message" for stanza in client.collect("iq", id="now"))


def say(client, to, text):
    client.send(f"<message to='{to}' type='chat'><body>{text}</body></message>{barrier(text)}")
    client.until(f"id='{text}'")


def test_what_a_sleeping_device_has_missed_reaches_the_one_in_use(cluster):
    ann = Raw(cluster[1]).start_tls().login("ann", "sleep")
    laptop = device(cluster[0], "eva", "laptop")
    say(ann, f"eva@{DOMAIN}", "one")
    phone = device(cluster[2], "eva", "phone")
    assert nothing_comes(phone)
    laptop.socket.close()
    assert phone.expect("message").body == "one"


def test_what_was_acknowledged_does_not_come_again(cluster):
    """The client begins anew at another node, before the first one has noticed that it is gone."""
    ann = Raw(cluster[1]).start_tls().login("ann", "again")
    old = device(cluster[0], "fay", "phone")
    say(ann, f"fay@{DOMAIN}", "one")
    old.until("<body>one</body>")
    old.send("<a xmlns='urn:xmpp:sm:3' h='2'/><r xmlns='urn:xmpp:sm:3'/>").until("<a ")
    say(ann, f"fay@{DOMAIN}", "two")
    new = device(cluster[2], "fay", "phone")
    assert new.expect("message").body == "two"
    assert "<conflict" in old.rest()


def test_what_was_acknowledged_does_not_come_again_after_an_administrator_ended_the_session(cluster):
    ann = Raw(cluster[1]).start_tls().login("ann", "ended")
    old = device(cluster[0], "ida", "phone")
    say(ann, f"ida@{DOMAIN}", "one")
    old.until("<body>one</body>")
    old.send("<a xmlns='urn:xmpp:sm:3' h='2'/><r xmlns='urn:xmpp:sm:3'/>").until("<a ")
    assert cluster[2].api("DELETE", "/sessions/ida").status_code == 200
    assert "<not-authorized" in old.rest()
    say(ann, f"ida@{DOMAIN}", "two")
    new = device(cluster[2], "ida", "phone")
    assert new.expect("message").body == "two"


def test_a_message_during_login_comes_once(cluster):
    ann = Raw(cluster[1]).start_tls().login("ann", "login")
    phone = Raw(cluster[0]).start_tls().login("gus", "phone")
    phone.send("<iq type='set' id='c'><enable xmlns='urn:xmpp:carbons:2'/></iq>").until("id='c'")
    say(ann, f"gus@{DOMAIN}", "one")
    assert nothing_comes(phone)
    phone.send("<presence/>").until("<body>one</body>")
    assert nothing_comes(phone)


def test_receipts_and_markers_reach_who_was_away(cluster):
    ann = Raw(cluster[1]).start_tls().login("ann", "away")
    for number, name in enumerate(("received xmlns='urn:xmpp:receipts'", "displayed xmlns='urn:xmpp:chat-markers:0'")):
        for kind in ("", " type='chat'"):
            ann.send(f"<message to='hal@{DOMAIN}/gone'{kind}><{name} id='r{number}'/></message>")
    ann.send(f"<message to='hal@{DOMAIN}' type='chat'><composing xmlns='http://jabber.org/protocol/chatstates'/></message>")
    say(ann, f"hal@{DOMAIN}", "last")
    seen = Raw(cluster[0]).start_tls().login("hal", "phone").send("<presence/>").until("<body>last</body>")
    assert [seen.count(f"id='r{number}'") for number in (0, 1)] == [2, 2] and "composing" not in seen


def test_who_asks_a_client_that_is_gone_gets_an_answer(cluster):
    asleep = device(cluster[0], "eva", "tablet")
    ann = Raw(cluster[1]).start_tls().login("ann", "asks")
    ann.send(f"<iq type='get' id='v' to='eva@{DOMAIN}/tablet'><query xmlns='jabber:iq:version'/></iq>")
    asleep.until("jabber:iq:version")
    asleep.socket.close()
    assert ann.expect("iq", id="v").error == "service-unavailable"
