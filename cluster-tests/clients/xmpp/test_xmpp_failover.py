"""People talk on three nodes while nodes fail. No message is lost, doubled or out of order."""

import asyncio
import re
import signal

import pytest

from harness.cluster import leader, start_cluster
from harness.faults import Disk, Operation
from harness.health import overview
from harness.network import Network
from harness.node import DOMAIN
from harness.process import crash
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import Raw
from harness.xmpp.conversation import Talker, check, check_archives, check_room, check_seats
from harness.xmpp.user import User, body

PEOPLE = 6
SERVICE = f"conference.{DOMAIN}"


async def freeze_and_kill(nodes, network):
    """Freezes the leader for a while, and kills it later."""
    await asyncio.sleep(2)
    frozen = await asyncio.to_thread(leader, nodes)
    frozen.process.send_signal(signal.SIGSTOP)
    await asyncio.sleep(3)
    frozen.process.send_signal(signal.SIGCONT)
    await asyncio.sleep(3)
    killed = await asyncio.to_thread(leader, nodes)
    killed.kill()
    await asyncio.sleep(3)


async def cut_off_and_kill(nodes, network):
    """Cuts the leader off until the others have given it up. Later it freezes one, and kills one."""

    def sees_up(node, number):
        listed = node.api("GET", "/cluster", own=True).json()["nodes"]
        return next(one["up"] for one in listed if one["id"] == number)

    await asyncio.sleep(1)
    lost = await asyncio.to_thread(leader, nodes)
    number = lost.api("GET", "/cluster", own=True).json()["nodeId"]
    other = next(node for node in nodes if node is not lost)
    network.cut(nodes.index(lost))
    await asyncio.to_thread(eventually, lambda: not sees_up(other, number), "the end of the node that is cut off")
    network.heal(nodes.index(lost))
    await asyncio.to_thread(eventually, lambda: sees_up(other, number), "its return")
    await freeze_and_kill(nodes, network)


async def restart_all(nodes, network):
    """Restarts one node after the other."""
    for node in nodes:
        await asyncio.sleep(1)
        await asyncio.to_thread(node.restart)
        await asyncio.to_thread(eventually, lambda: len(node.voters()) == len(nodes), "its vote")


async def listen_until(talkers, is_enough):
    """Has everybody listen until all has arrived."""
    listening = [asyncio.ensure_future(talker.listen()) for talker in talkers]
    for _ in range(300):
        if is_done := await asyncio.to_thread(is_enough):
            break
        await asyncio.sleep(0.1)
    for one in listening:
        one.cancel()
    return is_done


def talk_while(disturb, check_all, room=None):
    async def run(nodes):
        stop = asyncio.Event()
        talkers = [Talker(f"p{at}", nodes, at % len(nodes), room) for at in range(PEOPLE)]
        talking = [asyncio.ensure_future(talker.run([one for one in talkers if one is not talker], stop)) for talker in talkers]
        await disturb(nodes, network)
        stop.set()
        await asyncio.wait_for(asyncio.gather(*talking), 60)
        await check_all(talkers)
        assert sum(len(talker.acked) for talker in talkers) > 100
        assert sum(talker.reconnects for talker in talkers) >= 2

    network = Network()
    nodes = start_cluster(network=network)
    try:
        for at in range(PEOPLE):
            create_user(nodes[0], f"p{at}")
        if room:
            form = {"roomName": room.split("@")[0], "persistent": True, "logEnabled": True}
            assert nodes[0].api("POST", "/chatrooms", json=form).status_code == 201
        asyncio.run(run(nodes))
    finally:
        for node in nodes:
            node.kill()


async def check_people(talkers):
    """Everybody has heard the same as the archive and the API have, and sits in the room once."""
    last = (await talkers[0].archive())[-1][-1]
    present = [talker for talker in talkers if not talker.reconnects]
    seats = []

    def is_enough():
        seats[:] = check_seats(talkers)
        return not seats and all(talker.got[-1][2] == last for talker in present)

    assert await listen_until(talkers, is_enough), seats
    await check_room(talkers)


@pytest.mark.smoke
@pytest.mark.timing
def test_messages_survive_the_leader():
    async def check_all(talkers):
        sent = sum(len(talker.acked) for talker in talkers)
        await listen_until(talkers, lambda: sum(len({archived for *_, archived in one.got}) for one in talkers) >= sent)
        check(talkers)
        await check_archives(talkers)

    talk_while(freeze_and_kill, check_all)


@pytest.mark.timing
def test_a_room_survives_the_leader():
    talk_while(cut_off_and_kill, check_people, f"lab@{SERVICE}")


@pytest.mark.smoke
@pytest.mark.timing
def test_no_room_and_no_word_is_lost_while_all_nodes_are_restarted():
    """Also not a room that only lasts as long as somebody is inside."""

    async def restart(nodes, network):
        client = Raw(nodes[0]).start_tls().login("p0", "alone")
        client.send(f"<presence to='brief@{SERVICE}/Me'><x xmlns='http://jabber.org/protocol/muc'/></presence>").until("<subject")
        await restart_all(nodes, network)
        for node in nodes:
            answer = node.api("GET", "/chatrooms/brief")
            assert answer.status_code == 200, answer.text + "".join(node.log[-20:])

    talk_while(restart, check_people, f"lab@{SERVICE}")


def committed(node):
    return overview(node)["committed"]


def test_a_message_of_a_session_that_has_ended_is_not_acknowledged():
    """A lagging follower proposes the messages before it learns that their sessions have ended."""
    disks = [Disk() for _ in range(3)]
    nodes = start_cluster(faults=lambda index: [disks[index]])
    try:
        first = leader(nodes)
        follower, disk = next(pair for pair in zip(nodes, disks, strict=True) if pair[0] is not first)
        crash(follower)  # only then does it record each entry in the file `applying`
        follower.resume()
        create_user(first, "bob")
        senders = [User(follower) for _ in range(10)]
        for sender in senders:
            sender.send("<enable xmlns='urn:xmpp:sm:3'/>").until("<enabled")
        with disk.stall(Operation.WRITE, path="applying"):
            for sender in senders:
                assert first.api("DELETE", f"/sessions/{sender.user}").ok
            ended = committed(first)
            for sender in senders:
                sender.message(f"bob@{DOMAIN}", body("lost")).send("<iq type='set' id='later'><ping xmlns='urn:xmpp:ping'/></iq><r xmlns='urn:xmpp:sm:3'/>")
            eventually(lambda: committed(follower) >= ended + len(senders), "the proposals")
        for sender in senders:
            rest = sender.rest()
            assert "internal-server-error" not in rest and "later" not in rest and not re.search("<a [^>]*h=.[1-9]", rest), rest
    finally:
        for node in nodes:
            node.kill()
