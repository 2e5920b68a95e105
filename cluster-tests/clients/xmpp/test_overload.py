"""A burst ends no session, a client that stops reading loses its own, and nothing that was accepted is lost."""

import asyncio
import concurrent.futures

import pytest

from harness.chat_api import account, call, hibernate, online, post, send
from harness.faults.memory import memory_usage
from harness.metrics import metric
from harness.node import Node, jid
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp import component
from harness.xmpp.client import Raw, WebSocket
from harness.xmpp.conversation import CLIENT
from harness.xmpp.muc import MUC
from harness.xmpp.user import User, body, create_room
from xmpp.resumption import Phone

# More than the queue of a client and its unacknowledged stanzas hold together.
OCCUPANTS = 3500
MEMORY_HITS = 'hearth_bound_hits_total{bound="memory"}'


@pytest.fixture(scope="module")
def node():
    node = Node(component.LISTENER + "[xmpp]\nsessions_per_user = 40\n[limits]\nmemory_bytes = 67108864\n").serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


def announce_occupants(gateway, to):
    """The occupants of a large channel, and then a message."""
    gateway.send("".join(f"<presence from='channel@{gateway.domain}/{number}' to='{to}'/>" for number in range(OCCUPANTS)))
    gateway.message(to, body("all are here")).settle()


@pytest.mark.smoke
@pytest.mark.parametrize("is_detached", [False, True], ids=["connected", "detached"])
def test_a_burst_of_presence_reaches_a_client_that_acknowledges_late(node, is_detached):
    gateway, phone = component.connect(node, component.register(node)), Phone(account(node))
    full = f"{jid(phone.name)}/phone"

    async def run():
        await phone.login(node)
        await phone.done()
        if is_detached:
            phone.stream.writer.transport.abort()
            await asyncio.to_thread(eventually, lambda: not node.sessions()[full]["secure"], "a detached session")
        await asyncio.to_thread(announce_occupants, gateway, full)
        if is_detached:
            assert (await phone.resume(node)).tag.endswith("resumed")
        last = f"channel@{gateway.domain}/{OCCUPANTS - 1}"
        await phone.until(lambda one: one.get("from") == last)
        if not is_detached:
            await phone.until(lambda one: one.find(f"{CLIENT}body") is not None)

    asyncio.run(run())
    assert len({sender for sender, _ in phone.presences if sender.startswith("channel@")}) == OCCUPANTS


def test_a_message_that_ends_a_components_connection_twice_is_returned_and_the_next_is_delivered(node):
    domain, ann, delivered = component.register(node), online(node), []
    for text in ("deploy", "poison", "status"):
        ann.message(f"bot@{domain}", body(text), id=text)
    ann.settle()
    while "status" not in delivered:
        gateway = component.connect(node, domain)
        while (text := gateway.expect("message").body) not in ("poison", "status"):
            delivered.append(text)
        delivered.append(text)
        gateway.socket.close()
        eventually(lambda: not component.status(node, domain)["connected"], "the end of the connection")
    assert delivered == ["deploy", "poison", "deploy", "poison", "status"]
    assert ann.expect("message", type="error", id="poison").error == "policy-violation"


def test_a_malformed_address_of_a_component_fails_only_its_stanza(node):
    gateway, ann = component.connect(node, component.register(node)), online(node)
    gateway.message(ann.jid, body("odd"), sender="19:thread").message(ann.jid, body("plain"))
    assert gateway.expect("message", type="error").error == "jid-malformed"
    assert ann.expect("message").body == "plain"


def test_invitations_are_refused_before_they_leave_no_room_for_the_messages_of_local_users(node):
    owner, absent = User(node), account(node)
    room = create_room(node, owner.jid)
    owner.join(room, "Owner")
    invitation = f"<x xmlns='{MUC}#user'>" + "".join(f"<invite to='{jid(absent)}/{number}'/>" for number in range(2)) + "</x>"
    owner.message(room, invitation, kind="normal").settle()
    assert call(node, "GET", f"/users/{absent}/export").text.count("<invite ") == 1
    for _ in range(1000):
        owner.message(room, invitation, kind="normal")
    assert [one.error for one in owner.settle() if one.get("type") == "error"] == ["resource-constraint"] * 201
    path, present = f"/chatrooms/{room.partition('@')[0]}/invite", online(node)
    assert node.api("POST", path, json={"jidsToInvite": [absent]}).status_code == 409
    assert node.api("POST", path, json={"jidsToInvite": [absent, present.jid]}).ok
    assert "not delivered to 1 of 2 users" in node.api("GET", "/logs/security").json()["logs"][0]["details"]
    present.expect("message", sender=room)
    send(node, absent, "still arrives")


def test_unfinished_stanzas_of_one_user_hold_bounded_memory_and_spare_other_users(node):
    name, before, hits = account(node), memory_usage(node.process.pid).resident, metric(node, MEMORY_HITS)
    # Each takes 2 MB as a tree.
    unfinished = "<message><body>" + "<a/>" * 8000
    flood = [Raw(node, "tls").login(name, str(number)).send(unfinished) for number in range(40)]
    eventually(lambda: metric(node, MEMORY_HITS) > hits, "a connection that waits")
    ann = online(node)
    assert ann.message(ann.jid, body("x" * 200_000)).expect("message").body == "x" * 200_000
    assert memory_usage(node.process.pid).resident - before < 50 << 20
    for client in flood:
        client.socket.close()


def test_stanzas_that_arrive_in_parts_and_need_more_than_the_share_are_all_answered(node):
    clients = [User(node) for _ in range(30)]
    for part in ["<iq type='get' id='large'><query xmlns='urn:example:unknown'>", *["<a/>" * 1000] * 8, "</query></iq>"]:
        for client in clients:
            client.send(part)
    assert {client.expect("iq", id="large").error for client in clients} == {"service-unavailable"}


def test_a_sender_is_refused_before_a_slow_component_is_disconnected(node):
    gateway, senders = component.connect(node, component.register(node)), [online(node) for _ in range(20)]
    request = f"<iq type='set' id='large' to='{gateway.domain}'><data xmlns='urn:example:data'>{'x' * 200_000}</data></iq>"

    def flood():
        return [one.error for sender in senders for one in sender.send(request).settle() if one.get("id") == "large"]

    assert set(eventually(flood, "a refusal")) == {"resource-constraint"}
    gateway.settle()


def test_a_client_gets_a_large_history_only_as_it_acknowledges(node):
    owner, reader = User(node), User(node)
    room = create_room(node, owner.jid)
    owner.join(room, "Owner")
    for number in range(12):
        owner.say(room, body("x" * 30_000), id=str(number))
    reader.send("<enable xmlns='urn:xmpp:sm:3'/>").expect("enabled")
    came = reader.send(f"<presence to='{room}/Reader'><x xmlns='{MUC}'/></presence>").collect("r")
    while not any(one.name == "message" for one in came):
        came += reader.send(f"<a xmlns='urn:xmpp:sm:3' h='{sum(one.name != 'r' for one in came)}'/>").collect("r")
    assert sum(one.name == "message" for one in came) < 12
    while not any(one.matches("message", child="subject") for one in came):
        came += reader.send(f"<a xmlns='urn:xmpp:sm:3' h='{sum(one.name != 'r' for one in came)}'/>").collect("r")
    assert [one.get("id") for one in came if one.body] == [str(number) for number in range(12)]


def test_private_room_messages_to_a_detached_session_leave_room_for_local_users(node):
    sender, asleep = User(node), online(node)
    room = create_room(node, sender.jid)
    sender.join(room, "Sender")
    asleep.join(room, "Asleep")
    hibernate(node, asleep)

    def errors(count):
        for _ in range(count):
            sender.message(f"{room}/Asleep", body("psst"))
        return [one.error for one in sender.settle() if one.get("type") == "error"]

    assert errors(800) == []
    assert errors(10) == ["resource-constraint"] * 10
    send(node, asleep.user, "still arrives")


def test_large_stanzas_of_one_user_wait_for_each_other_and_all_arrive(node):
    name, recipient = account(node), online(node)
    senders = [Raw(node, "tls").login(name, str(number)) for number in range(40)]
    with concurrent.futures.ThreadPoolExecutor(len(senders)) as pool:
        for sender in senders:
            pool.submit(sender.send, f"<message to='{recipient.jid}' type='headline'>{body('x' * 100_000)}</message>")
        assert {len(recipient.expect("message").body) for _ in senders} == {100_000}


def test_unfinished_websocket_messages_of_one_address_wait_for_its_share(node):
    hits, clients = metric(node, MEMORY_HITS), [WebSocket(node) for _ in range(30)]
    for client in clients:
        client.socket.sendall(b"\x81\xff" + (250_000).to_bytes(8, "big") + bytes(4) + b" " * 100_000)
    eventually(lambda: metric(node, MEMORY_HITS) > hits, "a connection that waits")
    assert "<open" in WebSocket(node).open().receive()
    for client in clients:
        client.socket.close()


@pytest.mark.smoke
def test_a_refusal_keeps_little_of_its_input(node):
    before = len(call(node, "GET", "/backup").content)
    for number in range(3):
        member = "x y " + bytes(range(256)).hex() * 200 + str(number)
        refused = node.api("POST", "/chatrooms", json={"roomName": "refused", "members": [member]})
        assert refused.status_code == 400 and refused.json()["message"].endswith("...") and len(refused.content) < 1000
    assert len(call(node, "GET", "/backup").content) < before + 5000


def test_large_requests_of_one_caller_wait_for_each_other_and_all_succeed(node):
    members = [f"member{number}" for number in range(50)]
    for name in members:
        create_user(node, name)
    assert node.api("POST", "/groups", json={"name": "everybody", "members": members}).ok
    hits = metric(node, MEMORY_HITS)
    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        answers = list(pool.map(lambda _: post(node, None, "x" * 30_000, group="everybody"), range(20)))
    assert {answer.status_code for answer in answers} == {201}
    assert metric(node, MEMORY_HITS) > hits


def test_a_restart_replays_large_entries_in_the_memory_that_applied_them():
    node = Node("[store]\nsnapshot_log_entries = 100000\n").serving()
    try:
        members = [{"username": f"member{number}", "password": "secret"} for number in range(100)]
        assert node.api("POST", "/users", json={"users": members}).ok
        assert node.api("POST", "/groups", json={"name": "everybody", "members": [one["username"] for one in members]}).ok
        for _ in range(100):
            send(node, None, "x" * 30_000, group="everybody")
        live = memory_usage(node.process.pid).peak_resident
        node.restart()
        # As one batch, the 300 MB of messages would be in memory at once.
        assert memory_usage(node.process.pid).peak_resident < live + (150 << 20)
    finally:
        node.kill()
