"""Clients come back at another node, while the old one lives, after it has stopped, and after its death.

Others see nobody leave, nothing is lost, and nothing comes twice."""

import asyncio
import contextlib
import signal

import pytest

from harness.cluster import leader_and_follower, start_cluster
from harness.faults import Disk, Operation
from harness.metrics import metric
from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.servers.balancers import each_balancer
from harness.servers.haproxy import TRUSTING
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Client, Raw
from harness.xmpp.conversation import CLIENT, SM
from harness.xmpp.sleeper import Sleeper
from xmpp.resumption import ROOM, Phone

PHONE = f"ann@{DOMAIN}/phone"


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster()
    for name in ("ann", "bob"):
        create_user(nodes[0], name)
    form = {"roomName": "lab", "persistent": True}
    assert nodes[0].api("POST", "/chatrooms", json=form).status_code == 201
    yield nodes
    for node in nodes:
        if node.process.poll() is None:
            assert node.stop() == 0, "".join(node.log)


async def together(nodes, place):
    """Ann's phone at one node, and Bob at the third, both in the room."""
    ann, bob = Phone("ann"), Phone("bob", "desk")
    await bob.login(nodes[2])
    await bob.enter("Bob")
    await ann.login(nodes[place])
    await ann.enter("Ann")
    bob.say("one")
    assert set(await ann.texts("one to all")) == {"one", "one to all"}
    await bob.texts("one to all")
    bob.presences.clear()
    return ann, bob


async def goes_on(ann, bob, node):
    """Ann has missed two texts, gets them once, and is reached where she is now."""
    assert (await ann.resume(node)).tag == f"{SM}resumed"
    bob.say("four")
    # The room's messages and the others have an order of their own.
    texts = await ann.texts("four to all")
    assert [text for text in texts if "all" in text] == ["two to all", "three to all", "four to all"]
    assert [text for text in texts if "all" not in text] == ["two", "three", "four"]
    bob.stream.send(f"<iq type='get' id='there' to='{PHONE}'><ping xmlns='urn:xmpp:ping'/></iq>")
    asked = await ann.until(lambda one: one.get("id") == "there")
    ann.stream.send(f"<iq type='result' id='there' to='{asked.get('from')}'/>")
    assert (await bob.until(lambda one: one.get("id") == "there")).get("type") == "result"
    assert [one for one in bob.presences if "nn" in one[0]] == []
    sessions = await asyncio.to_thread(node.sessions)
    assert sessions[PHONE]["node"] == "Local", sessions


def test_a_session_goes_on_at_another_node(nodes):
    async def run():
        ann, bob = await together(nodes, 0)
        ann.stream.close()
        bob.say("two", "three")
        await bob.done()
        await goes_on(ann, bob, nodes[1])
        # It comes back while the connection is still there: that one ends.
        old = ann.stream
        bob.say("two", "three")
        await goes_on(ann, bob, nodes[0])
        assert (await old.until("error")).find("{urn:ietf:params:xml:ns:xmpp-streams}conflict") is not None
        for one in (ann, bob):
            one.stream.send("</stream:stream>")

    asyncio.run(run())


@pytest.mark.slow
def test_a_session_that_loses_its_connection_during_a_long_stall_can_be_resumed(cleanup):
    disk = Disk()
    node = Node(faults=(disk,))
    cleanup.callback(node.kill)
    create_user(node.serving(), "ann")

    async def run():
        ann = Phone("ann")
        await ann.login(node)
        await ann.done()
        with disk.stall(Operation.SYNC):
            ann.stream.close()
            await asyncio.sleep(23)  # longer than a proposal waits
        assert (await ann.resume(node)).tag == f"{SM}resumed"

    asyncio.run(run())


def test_a_phone_that_changes_nodes_all_the_time_hears_everything_once(nodes):
    count = 150
    moves = asyncio.Semaphore(0)

    async def talk(bob):
        for number in range(count):
            if number % 30 == 29:  # however slow the machine is, the phone moves while Bob talks
                await moves.acquire()
            bob.say(str(number))
            await asyncio.sleep(0.01)

    async def run():
        ann, bob = await together(nodes, 0)
        talking, heard, place = asyncio.create_task(talk(bob)), [], 0
        while not {str(count - 1), f"{count - 1} to all"} <= set(heard):
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(0.05):
                    while True:
                        heard.append((await ann.until(lambda one: one.find(f"{CLIENT}body") is not None)).find(f"{CLIENT}body").text)
            place += 1
            moves.release()
            if place % 2:
                ann.stream.close()  # else the old node still believes in it
            assert (await ann.resume(nodes[place % 3])).tag == f"{SM}resumed"
        await talking
        assert [text for text in heard if "all" not in text] == [str(number) for number in range(count)]
        assert [text for text in heard if "all" in text] == [f"{number} to all" for number in range(count)]
        assert place > 3
        for one in (ann, bob):
            one.stream.send("</stream:stream>")

    asyncio.run(run())


def test_a_sleeping_phone_catches_up_at_a_node_that_has_restarted(nodes):
    async def run():
        phone = Sleeper(nodes[2])
        await phone.log_in(nodes[0])
        phone.change(partners=2100)
        nodes[0].halt()
        nodes[0].resume()
        assert await phone.resume(nodes[0])
        await phone.catch_up_and_sleep()

    asyncio.run(run())


def test_a_failed_handover_is_counted_and_logged():
    nodes = start_cluster()
    leader, old = leader_and_follower(nodes)

    async def run():
        phone = Sleeper(leader)
        await phone.log_in(old)
        old.process.send_signal(signal.SIGSTOP)
        assert not await phone.resume(leader)

    asyncio.run(run())
    assert metric(leader, "hearth_xmpp_handovers_lost_total") == 1
    eventually(lambda: any("WARN" in line and "lost in a handover" in line for line in leader.log), "the warning")
    for node in nodes:
        node.kill()


def test_slixmpp_finds_its_session_at_another_node(nodes):
    async def run():
        ann, enabled, resumed = Client(f"ann@{DOMAIN}/slixmpp"), asyncio.Event(), asyncio.Event()
        ann.register_plugin("xep_0198")
        ann.add_event_handler("sm_enabled", lambda _: enabled.set())
        ann.add_event_handler("session_resumed", lambda _: resumed.set())
        await ann.login(nodes[1])
        await asyncio.wait_for(enabled.wait(), TIMEOUT)
        ann.abort()
        await ann.wait("disconnected")
        ann.ssl_context = Client("ann").ssl_context  # the certificates of two nodes have one name
        ann.begin(nodes[2])
        await asyncio.wait_for(resumed.wait(), TIMEOUT)
        await ann.plugin["xep_0199"].ping(DOMAIN)
        await ann.disconnect()

    asyncio.run(run())


@pytest.mark.smoke
def test_a_node_that_stops_hands_its_sessions_over(nodes):
    async def run():
        ann, bob = await together(nodes, 0)
        stopping = asyncio.create_task(asyncio.to_thread(nodes[0].halt))
        with pytest.raises(ConnectionError):
            await ann.until(lambda one: False)
        await stopping
        assert PHONE in await asyncio.to_thread(nodes[1].sessions)
        bob.say("two", "three")
        await goes_on(ann, bob, nodes[1])
        for one in (ann, bob):
            one.stream.send("</stream:stream>")

    asyncio.run(run())
    nodes[0].resume()


@pytest.mark.smoke
def test_after_the_death_of_a_node_nothing_is_lost(nodes):
    async def run():
        ann, bob = await together(nodes, 0)
        ann.stream.send(f"<message to='bob@{DOMAIN}' type='chat'><body>last words</body></message>")
        await bob.texts("last words")
        await asyncio.to_thread(nodes[0].kill)
        bob.say("two")
        await bob.done()
        answer = await ann.resume(nodes[1])
        # Two presences, and the message.
        assert (answer.tag, answer.get("h")) == (f"{SM}failed", "3")
        await ann.login(nodes[1])
        assert "two" in await ann.texts("two")
        await ann.enter("Ann")
        bob.say("three")
        await bob.texts("three to all")
        # For the others she was always there.
        assert [one for one in bob.presences if one[1] == "unavailable"] == []

    eventually(lambda: nodes[0].api("GET", "/users/ann").status_code == 200, "the return of the node")
    asyncio.run(run())


def test_a_dark_screen_is_not_woken_by_presence(nodes):
    ann, bob = (Raw(nodes[1]).start_tls().login(name, "screen") for name in ("ann", "bob"))
    assert "urn:xmpp:csi:0" in ann.features
    for client in (ann, bob):
        client.send(f"<presence to='{ROOM}/{client is bob}'><x xmlns='http://jabber.org/protocol/muc'/></presence>").until("<subject")

    def change(status):
        bob.send(f"<presence to='{ROOM}/True'><status>{status}</status></presence>").until(f"{status}</status>")

    ann.send("<inactive xmlns='urn:xmpp:csi:0'/><iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>").until("id='p'")
    change("first")
    change("second")
    bob.send(f"<message to='{ROOM}' type='groupchat'><body>wake up</body></message>")
    seen = ann.until("wake up")
    assert "first" not in seen and "second" in seen
    change("third")
    seen = ann.send("<active xmlns='urn:xmpp:csi:0'/><iq type='get' id='q'><ping xmlns='urn:xmpp:ping'/></iq>").until("id='q'")
    assert "third" in seen


@each_balancer
@pytest.mark.timing
def test_behind_the_balancer_nodes_stop_and_die_and_come_back(balanced):
    nodes = start_cluster(config=TRUSTING)

    async def patiently(connect, balancer):
        """As clients do, until the balancer has seen which node is gone."""
        async with asyncio.timeout(TIMEOUT):
            while True:
                try:
                    return await connect(balancer)
                except OSError:
                    await asyncio.sleep(0.1)

    async def host():
        """The node where the phone is."""
        for node in nodes:
            if node.process.poll() is None and (await asyncio.to_thread(node.sessions))[PHONE]["node"] == "Local":
                return node
        raise AssertionError("no node has the phone")

    async def run(balancer):
        ann, bob = Phone("ann"), Phone("bob", "desk")
        for one, nick in ((ann, "Ann"), (bob, "Bob")):
            await patiently(one.login, balancer)  # each at a node of its own, as that one has the fewest connections
            await one.enter(nick)
        bob.say("one")
        await ann.texts("one to all")
        bob.presences.clear()

        stopped = await host()
        await asyncio.to_thread(stopped.halt)
        bob.say("two")
        assert (await patiently(ann.resume, balancer)).tag == f"{SM}resumed"
        await ann.texts("two to all")
        await asyncio.to_thread(stopped.resume)

        dead = await host()
        dead.process.kill()
        dead.process.wait(TIMEOUT)
        bob.say("three")
        assert (await patiently(ann.resume, balancer)).tag == f"{SM}failed"
        await patiently(ann.login, balancer)
        await ann.texts("three")
        await ann.enter("Ann")
        assert [one for one in bob.presences if one[1] == "unavailable"] == []
        await asyncio.to_thread(dead.resume)

    try:
        for name in ("ann", "bob"):
            create_user(nodes[0], name)
        assert nodes[0].api("POST", "/chatrooms", json={"roomName": "lab", "persistent": True}).status_code == 201
        with balanced(nodes) as balancer:
            asyncio.run(run(balancer))
    finally:
        for node in nodes:
            node.kill()
