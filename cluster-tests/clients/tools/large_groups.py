"""Scenarios of `bench_overload.py` in which a large shared group has sleeping phones."""

import asyncio
import contextlib
import hashlib
import hmac
import json
import re
import secrets
import time
from collections.abc import Callable, Iterable, Sequence

from harness.chat_api import call, get
from harness.faults.memory import MIB, memory_usage
from harness.metrics import memory_parts, metrics_page
from harness.node import DOMAIN, Node
from harness.servers.peers import COMPONENT_SECRET, Hearth
from harness.waiting import eventually
from harness.xmpp.crowd import Client, each
from harness.xmpp.streams import SM

NEWCOMER = "newcomer"
# So many online clients, and so many phones, keep their roster.
SAMPLE = 20
VISITS = 4
# In seconds: how long a node takes to return freed memory, and after how much silence nothing more is expected.
RELEASE_TIME, MAX_SILENCE = 10, 40


class Member(Client):
    """Counts the roster items of newcomers, in however many stanzas they arrive."""

    def __init__(self, name: str, is_sampled: bool) -> None:
        super().__init__(name, DOMAIN)
        self.is_sampled, self.newcomers, self.unfinished_tag = is_sampled, 0, b""
        self.roster: set[str] = set()

    def data_received(self, data: bytes) -> None:
        super().data_received(data)
        text, _, self.unfinished_tag = (self.unfinished_tag + data).rpartition(b">")
        self.newcomers += text.count(f" jid='{NEWCOMER}".encode())
        for item in re.finditer(rb"<item [^>]*?jid='([^'@]*)[^>]*", text) if self.is_sampled else ():
            (self.roster.discard if b"subscription='remove'" in item[0] else self.roster.add)(item[1].decode())


def members(names: list[str]) -> list[Member]:
    # The step is odd, so that the sample has clients with and without stream management.
    return [Member(name, is_sampled=at % (len(names) // SAMPLE | 1) == 0) for at, name in enumerate(names)]


def post_lines(node: Node, path: str, lines: Iterable[dict]) -> bytes:
    response = call(node, "POST", path, headers={"Content-Type": "application/x-ndjson"}, data="".join(f"{json.dumps(one)}\n" for one in lines))
    assert response.ok, response.text
    return response.content


def add_everybody(hearth: Hearth, names: list[str], outsiders: Sequence[str] = ()) -> None:
    """Creates a shared group. Its accounts are imported with one iteration of hashing, which in a SCRAM login spares only the client."""
    salt, credentials = secrets.token_bytes(16), []
    for digest in ("sha1", "sha256"):
        salted = hashlib.pbkdf2_hmac(digest, b"secret", salt, 1)
        client_key, server_key = (hmac.digest(salted, label, digest) for label in (b"Client Key", b"Server Key"))
        credentials.append({"iterations": 1, "salt_size": len(salt), "bytes": [*salt, *hashlib.new(digest, client_key).digest(), *server_key]})
    records: list[dict] = [{"begin": {"source": "benchmark", "domain": DOMAIN, "messages": 0, "about": []}}]
    records += [{"user": {"username": name, "credentials": credentials, "properties": [], "locked": False}} for name in (*names, *outsiders)]
    records.append({"end": {"about": []}})
    path = f"/import?id={secrets.token_hex(32)}"
    for first in range(0, len(records), 500):
        post_lines(hearth.node, path, records[first : first + 500])
    assert call(hearth.node, "POST", "/groups", json={"name": "Everybody", "shared": True, "members": names}).ok


def peak_mib(hearth: Hearth) -> int:
    return max(memory_usage(node.process.pid).peak_resident for node in hearth.running()) // MIB


async def resting_memory(hearth: Hearth) -> int:
    await asyncio.sleep(RELEASE_TIME)
    return sum(memory_usage(node.process.pid).resident for node in hearth.nodes)


async def ended(hearth: Hearth, clients: Sequence[Client]) -> set[Client]:
    listed = await asyncio.to_thread(hearth.node.sessions)
    return {one for one in clients if one.jid not in listed}


async def settle(clients: Sequence[Member], is_done: Callable[[Member], bool]) -> None:
    """Waits until each client is done or disconnected, or until nothing arrives any more."""
    total, since = 0, time.monotonic()
    while time.monotonic() < since + MAX_SILENCE and any(one.is_open and not is_done(one) for one in clients):
        await asyncio.sleep(0.5)
        if total != (total := sum(one.presences + one.newcomers for one in clients)):
            since = time.monotonic()


async def put_to_sleep(hearth: Hearth, phones: Sequence[Client]) -> None:
    async def sleep(phone: Client) -> None:
        await phone.log_in(hearth.client_port(), is_managed=True)
        await phone.fetch_roster()
        await phone.announce()
        response = await phone.iq("set", f"<enable xmlns='urn:xmpp:push:0' jid='push.{DOMAIN}' node='{phone.name}'/>")
        assert b"type='result'" in response, response
        await phone.ask(f"<a xmlns='{SM}' h='{phone.handled}'/><r xmlns='{SM}'/>", "<a ")
        phone.drop()

    assert call(hearth.node, "POST", "/components", json={"name": "push", "secret": COMPONENT_SECRET}).ok
    start = time.monotonic()
    await each(sleep, phones)
    print(f"{len(phones)} phones are asleep after {time.monotonic() - start:.0f} s: {len(await ended(hearth, phones))} sessions ended")


async def wake(hearth: Hearth, phone: Client) -> bool:
    with contextlib.suppress(ConnectionError):
        if await phone.resume_session(hearth.client_port()):
            return True
    phone.drop()
    return False


async def fill_group(hearth: Hearth, online: list[str], sleeping: list[str], joins: int) -> None:
    """Half of the online clients use stream management."""

    async def log_in(at: int) -> None:
        await (await desktops[at].log_in(hearth.client_port(), is_managed=at % 2 == 1)).fetch_roster()

    def is_told(member: Member) -> bool:
        return member.roster == everybody - {member.name} if member.is_sampled else member.newcomers >= joins

    newcomers, desktops, phones = [f"{NEWCOMER}{number}" for number in range(joins)], members(online), members(sleeping)
    everybody = {*online, *sleeping, *newcomers}
    add_everybody(hearth, online + sleeping, newcomers)
    await put_to_sleep(hearth, phones)
    start = time.monotonic()
    await each(log_in, range(len(desktops)))
    await each(Client.announce, desktops)
    await settle(desktops, lambda one: one.presences >= len(desktops) + len(phones))
    print(f"{len(desktops)} members are online after {time.monotonic() - start:.0f} s: {len(await ended(hearth, desktops + phones))} sessions ended")

    start, lines = time.monotonic(), [{"method": "POST", "path": f"users/{name}/groups/Everybody"} for name in newcomers]
    job = json.loads(await asyncio.to_thread(post_lines, hearth.node, "/jobs", lines))
    while (job := await asyncio.to_thread(get, hearth.node, f"/jobs/{job['id']}"))["state"] in ("arriving", "running"):
        await asyncio.sleep(1)
    assert job["state"] == "done", job
    await settle(desktops, is_told)
    duration, woken = time.monotonic() - start, [one for one in phones if one.is_sampled]
    await each(lambda phone: wake(hearth, phone), woken)
    await settle(woken, is_told)
    lost = await ended(hearth, desktops + phones) | {one for one in desktops + woken if not one.is_open}
    print(f"A job adds {joins} users: {len(lost)} sessions ended, the clients were told in {duration:.0f} s, at most {peak_mib(hearth)} MiB per node")
    for what, clients in (("Online", desktops), ("Sleeping", phones)):
        right = [is_told(one) for one in clients if one.is_sampled]
        print(f"  {what}: {len(lost.intersection(clients))} of {len(clients)} ended, {sum(right)} of {len(right)} sampled rosters are right")
    print(f"  {sum(one.is_open and one.newcomers < joins for one in desktops + woken)} connected clients lack a new contact")
    for client in desktops + woken:
        client.drop()


async def come_and_go(hearth: Hearth, names: list[str]) -> list[Client]:
    """Everybody has a sleeping phone, and visits with a new resource each time. Returns the phones."""

    async def visit(name: str) -> None:
        client = await Client(name, DOMAIN).log_in(hearth.client_port())
        await client.announce()
        await client.ask("</stream:stream>", "</stream:stream>")
        client.drop()

    def per_phone(size: float) -> str:
        return f"{size / len(names) / 1000:.0f} kB"

    add_everybody(hearth, names)
    empty, phones = await resting_memory(hearth), [Client(name, DOMAIN) for name in names]
    await put_to_sleep(hearth, phones)
    asleep, start = await resting_memory(hearth), time.monotonic()
    await each(visit, names * VISITS)
    print(f"Their colleagues come and go {VISITS} times in {time.monotonic() - start:.0f} s: {len(await ended(hearth, phones))} sessions ended")
    visited = await resting_memory(hearth)
    growth = f"{per_phone(visited - empty)}, of which {per_phone(visited - asleep)} from the visits"
    print(f"Resident memory per sleeping phone, in a cluster of {len(hearth.nodes)}: {growth}, at most {peak_mib(hearth)} MiB per node")
    for parts in filter(None, (memory_parts(metrics_page(node)) for node in hearth.nodes)):
        print("  A node's parts, in MiB:", ", ".join(f"{part} {size / MIB:.1f}" for part, size in parts.items()))
    return phones


def lost_handovers(node: Node) -> int:
    """Release 0.4 does not count them."""
    return int(sum(map(float, re.findall(r"^hearth_xmpp_handovers_lost_total\S* (\S+)$", metrics_page(node), re.MULTILINE))))


async def restart_in_turn(hearth: Hearth, names: list[str]) -> None:
    async def resumes(phone: Client) -> bool:
        is_resumed = await wake(hearth, phone)
        phone.drop()
        return is_resumed

    phones, counted, peak = await come_and_go(hearth, names), 0, 0
    for node in hearth.nodes:
        counted, peak, start = counted + lost_handovers(node), max(peak, peak_mib(hearth)), time.monotonic()
        node.halt()
        duration = time.monotonic() - start
        assert len(hearth.running()) == len(hearth.nodes) - 1, f"another node has exited:\n{hearth.log()}"
        hearth.start()
        eventually(lambda: all(get(one, "/cluster")["health"]["healthy"] for one in hearth.nodes), "a healthy cluster")
        print(f"  A node stops in {duration:.1f} s and starts again: {len(await ended(hearth, phones))} sessions ended so far")
    peak, lost = max(peak, peak_mib(hearth)), (await each(resumes, phones)).count(False)
    counted += sum(map(lost_handovers, hearth.nodes))
    print(f"A rolling restart: {lost} of {len(phones)} sessions lost, {counted} counted by running nodes, at most {peak} MiB per node")
