"""Measures three nodes with 1 GiB each and default settings under bursts and floods.

The arguments select among `wave`, `peers`, `failures`, `floods`, `rooms`, `group`, `phones` (on one node) and `restart`.
`wave` also measures the release in `HEARTH_BEFORE`. `SCALE=0.1` tries `wave` and the last three with a tenth of the users.
"""

import asyncio
import contextlib
import functools
import multiprocessing
import os
import resource
import signal
import sys
import time
from collections.abc import Callable, Iterator

import requests

from harness import floods
from harness.chat_api import call, post
from harness.faults.memory import GIB, MemoryCap
from harness.node import DOMAIN, Node
from harness.process import cpu_seconds, crash
from harness.servers.internet import Internet, private_internet
from harness.servers.peers import Ejabberd, Hearth, Prosody, Server
from harness.servers.scripted_peer import scripted_peers
from harness.waiting import eventually
from harness.xmpp.bosh import WEB
from harness.xmpp.crowd import PRESENCE, Client, each, until
from harness.xmpp.streams import MUC, SM, BackgroundClient
from tools.large_groups import add_everybody, come_and_go, fill_group, peak_mib, restart_in_turn

SCALE = float(os.environ.get("SCALE", "1"))
WAVE, ONLINE, SLEEPING, JOINS, PHONES = (round(count * SCALE) for count in (2_000, 2_000, 1_000, 1_000, 1_500))
PEER_WAVE, COMPANY = 400, int(os.environ.get("USERS", "5000"))
FLOOD_SECONDS = 15
PARTNERS, REMOTE_OCCUPANTS = 500, 5_000
# The limit in Debian's configuration of Prosody, and for how long the peer keeps it.
PEER_BYTES_PER_S, LIMITED_SECONDS = 30_000, 30


def cluster(internet: Internet, binary: str = "", size: int = 3) -> Hearth:
    return Hearth(internet, size=size, config=WEB, binary=binary, faults=[MemoryCap(GIB)])


def names(count: int) -> list[str]:
    return [f"user{number}" for number in range(count)]


def add_group(hearth: Hearth, name: str, members: list[str]) -> None:
    for first in range(0, len(members), 500):
        users = [{"username": member, "password": "secret"} for member in members[first : first + 500]]
        assert hearth.node.api("POST", "/users", json={"users": users}).ok
    assert call(hearth.node, "POST", "/groups", json={"name": name, "members": members}).ok


async def login_wave(what: str, server: Server, pids: list[int], count: int) -> float:
    """The server's CPU time until everybody has logged in, and has the roster and everybody's presence."""

    async def log_in(name: str) -> Client:
        return await (await Client(name, server.domain).log_in(server.client_port())).fetch_roster()

    before, start = sum(map(cpu_seconds, pids)), time.monotonic()
    clients = await each(log_in, names(count))
    logins = sum(map(cpu_seconds, pids)) - before
    await each(Client.announce, clients)
    await until(lambda: all(one.presences >= count or not one.is_open for one in clients), "everybody's presence")
    cpu, closed = sum(map(cpu_seconds, pids)) - before, sum(not one.is_open for one in clients)
    times = f"{cpu:.1f} s of CPU time, of which {cpu - logins:.1f} s for presence, in {time.monotonic() - start:.0f} s"
    print(f"{what}, {count} members log in: {times}, {closed} sessions closed")
    for client in clients:
        client.drop()
    return cpu


def wave_at_hearth(internet: Internet, what: str, count: int, binary: str = "") -> float:
    with cluster(internet, binary) as hearth:
        add_everybody(hearth, names(count))
        return asyncio.run(login_wave(what, hearth, [node.process.pid for node in hearth.nodes], count))


def wave(internet: Internet) -> None:
    ours = wave_at_hearth(internet, "Hearth", WAVE)
    if before := os.environ.get("HEARTH_BEFORE"):
        print(f"Ratio to the earlier release: {ours / wave_at_hearth(internet, 'The earlier release', WAVE, before):.2f}")


def peers(internet: Internet) -> None:
    ours = wave_at_hearth(internet, "Hearth", PEER_WAVE)
    for kind in (Prosody, Ejabberd):
        with kind(internet, everybody=names(PEER_WAVE)) as server:
            for name in server.everybody:
                server.account(name)
            theirs = asyncio.run(login_wave(kind.__name__, server, [server.process.pid], PEER_WAVE))
        print(f"Ratio to {kind.__name__}: {ours / theirs:.2f}")


async def lose_nodes(hearth: Hearth) -> None:
    """Half of the clients use stream management."""

    async def log_in(node: Node, group: list[str]) -> list[Client]:
        return await each(lambda at: Client(group[at], DOMAIN).log_in(node.ports["starttls"], is_managed=at % 2 == 1), range(len(group)))

    async def announce(group: list[Client]) -> None:
        """They become available at the same moment."""
        for client in group:
            client.send(PRESENCE)
        await settle()

    async def settle() -> None:
        counts = [-1, sum(one.presences for group in clients for one in group)]
        while counts[-1] != counts[-2]:
            await asyncio.sleep(5)
            counts.append(sum(one.presences for group in clients for one in group))

    start, users = time.monotonic(), [names(COMPANY)[at::3] for at in range(3)]
    clients = [await log_in(node, group) for node, group in zip(hearth.nodes, users, strict=True)]
    await announce([one for group in clients for one in group])
    print(f"{COMPANY} members have logged in after {time.monotonic() - start:.0f} s, with at most {peak_mib(hearth)} MiB per node")
    faults = {"killed": crash, "frozen": lambda node: node.process.send_signal(signal.SIGSTOP), "restarted": Node.halt}
    for at, (what, fault) in enumerate(faults.items()):
        node, others = hearth.nodes[at], [one for group in clients if group is not clients[at] for one in group]
        # The clients with stream management stay online when their node hands them over.
        gone = sum(not one.is_managed for one in clients[at])
        expected, start = [one.presences + gone for one in others], time.monotonic()
        await asyncio.to_thread(fault, node)
        await until(lambda others=others, expected=expected: all(one.presences >= count or not one.is_open for one, count in zip(others, expected, strict=True)), "the news")
        told = time.monotonic() - start
        await settle()
        for client in clients[at]:
            client.drop()
        if at < 2:
            await asyncio.to_thread(crash, node)
            await asyncio.to_thread(hearth.start)
            clients[at] = await log_in(node, users[at])
            await announce(clients[at])
        closed = sum(not one.is_open for one in others)
        print(f"A node is {what}: {closed} of {len(others)} other sessions closed, all told after {told:.0f} s, at most {peak_mib(hearth)} MiB per node")


def failures(internet: Internet) -> None:
    with cluster(internet) as hearth:
        add_everybody(hearth, names(COMPANY))
        asyncio.run(lose_nodes(hearth))


@contextlib.contextmanager
def in_background(flood: Callable[[], None]) -> Iterator[None]:
    process = multiprocessing.get_context("fork").Process(target=flood)
    process.start()
    try:
        yield
        assert process.is_alive(), "the flood has ended"
    finally:
        process.kill()
        process.join()


def ordinary_work(hearth: Hearth, ann: BackgroundClient, bob: BackgroundClient) -> tuple[int, list[float]]:
    """Reads, writes, chat messages and logins at each node in turn. Returns the failures and the sorted latencies."""
    kinds: list[Callable[[Node], object]] = [
        lambda node: node.api("GET", "/users/ann").ok,
        lambda node: post(node, "bob", "by the API").ok and bob.take("message", body="by the API"),
        lambda node: ann.say(bob.jid, "hello") and bob.take("message", body="hello"),
        lambda node: hearth.login("cid", node=node).logout() is None,
    ]
    failed, latencies, end = 0, [], time.monotonic() + FLOOD_SECONDS
    while time.monotonic() < end:
        for node in hearth.nodes:
            for work in kinds:
                start = time.monotonic()
                try:
                    failed += not work(node)
                except (AssertionError, OSError, requests.RequestException):
                    failed += 1
                latencies.append(time.monotonic() - start)
    hearth.disconnect_clients()
    return failed, sorted(latencies)


def flooding(internet: Internet) -> None:
    for flood in (floods.key, floods.user, floods.guest, floods.peer, floods.address):
        with cluster(internet) as hearth, hearth.setting("xmpp.auth.anonymous", "true"), scripted_peers(hearth) as start_peer:
            add_group(hearth, "Absent", [floods.FLOODER, *floods.GROUP])
            ann, bob, _ = hearth.online("ann"), hearth.online("bob"), hearth.account("cid")
            with in_background(functools.partial(flood, hearth, *([start_peer()] if flood is floods.peer else []))):
                time.sleep(2)
                failed, latencies = ordinary_work(hearth, ann, bob)
            p50, p99 = (latencies[len(latencies) * percent // 100] * 1000 for percent in (50, 99))
            others = f"{failed} of {len(latencies)} other requests failed, p50 {p50:.0f} ms, p99 {p99:.0f} ms"
            print(f"One {flood.__name__} floods: {others}, {len(hearth.running())} nodes running, at most {peak_mib(hearth)} MiB per node")


def rooms(internet: Internet) -> None:
    with cluster(internet) as hearth, scripted_peers(hearth) as start_peer:
        peer, ann = start_peer(bytes_per_s=PEER_BYTES_PER_S), hearth.online(node=hearth.nodes[1])
        room = f"hall@conference.{DOMAIN}"
        assert hearth.node.api("POST", "/chatrooms", json={"roomName": "hall", "persistent": True, "maxUsers": 0, "owners": [ann.jid]}).ok
        ann.join(room, "ann")
        for name in names(PARTNERS):
            peer.send(f"<presence from='{peer.jid(name)}' to='{room}/{name}'><x xmlns='{MUC}'/></presence>")
        time.sleep(LIMITED_SECONDS)
        peer.bytes_per_s = None
        ann.say(room, "welcome", kind="groupchat")
        eventually(lambda: sum(one.name == "message" and one.body == "welcome" for one in peer.stanzas[-PARTNERS:]) == PARTNERS, "the message", 600)
        inside = len(hearth.node.api("GET", "/chatrooms/hall/occupants").json()["occupants"]) - 1
        print(f"{PARTNERS} users of a slow peer join: {PARTNERS - inside} removed, at most {peak_mib(hearth)} MiB per node")

        peer.clear()
        bob, remote = hearth.online(node=hearth.nodes[1]), f"big@conference.{peer.domain}"
        bob.send(f"<enable xmlns='{SM}'/>").take("enabled")
        item = f"<x xmlns='{MUC}#user'><item affiliation='none' role='participant'/></x>"
        occupants = "".join(f"<presence from='{remote}/{name}' to='{bob.full}'>{item}</presence>" for name in names(REMOTE_OCCUPANTS))
        subject = f"<message from='{remote}' to='{bob.full}' type='groupchat'><subject/></message>"
        peer.connect(sender=f"conference.{peer.domain}", node=hearth.nodes[0]).send(occupants + subject)
        bob.take("message", child="subject")
        print(f"A remote room of {REMOTE_OCCUPANTS}, through another node: {len(bob.pending('presence', containing=remote))} occupants arrived")


def group_job(internet: Internet) -> None:
    with cluster(internet) as hearth:
        users = names(ONLINE + SLEEPING)
        asyncio.run(fill_group(hearth, users[:ONLINE], users[ONLINE:], JOINS))


def phones(internet: Internet) -> None:
    with cluster(internet, size=1) as hearth:
        asyncio.run(come_and_go(hearth, names(PHONES)))


def restart(internet: Internet) -> None:
    with cluster(internet) as hearth:
        asyncio.run(restart_in_turn(hearth, names(PHONES)))


BENCHMARKS = {"wave": wave, "peers": peers, "failures": failures, "floods": flooding, "rooms": rooms}
BENCHMARKS |= {"group": group_job, "phones": phones, "restart": restart}

if __name__ == "__main__":
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    sys.stdout.reconfigure(line_buffering=True)
    with private_internet() as network:
        for selected in sys.argv[1:] or BENCHMARKS:
            BENCHMARKS[selected](network)
