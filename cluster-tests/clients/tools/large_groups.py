"""The scenarios of `bench_overload.py`, in which all users are in one shared group."""

import asyncio
import hashlib
import hmac
import json
import secrets
import time
from collections.abc import Iterable, Sequence

from harness.chat_api import call, get
from harness.faults.memory import MIB, memory_usage
from harness.metrics import memory_parts, metrics_page
from harness.node import DOMAIN, Node
from harness.process import cpu_seconds
from harness.servers.peers import COMPONENT_SECRET, Hearth
from harness.waiting import eventually
from harness.xmpp.crowd import Client, each, until
from harness.xmpp.streams import SM

VISITS = 4
# How many seconds a node takes to return freed memory.
RELEASE_TIME = 10


def post_lines(node: Node, path: str, lines: Iterable[dict]) -> None:
    response = call(node, "POST", path, headers={"Content-Type": "application/x-ndjson"}, data="".join(f"{json.dumps(one)}\n" for one in lines))
    assert response.ok, response.text


def add_everybody(hearth: Hearth, names: list[str]) -> None:
    """Creates a shared group. Its accounts are imported with one iteration of hashing, which in a SCRAM login spares only the client."""
    salt, credentials = secrets.token_bytes(16), []
    for digest in ("sha1", "sha256"):
        salted = hashlib.pbkdf2_hmac(digest, b"secret", salt, 1)
        client_key, server_key = (hmac.digest(salted, label, digest) for label in (b"Client Key", b"Server Key"))
        credentials.append({"iterations": 1, "salt_size": len(salt), "bytes": [*salt, *hashlib.new(digest, client_key).digest(), *server_key]})
    records: list[dict] = [{"begin": {"source": "benchmark", "domain": DOMAIN, "messages": 0, "about": []}}]
    records += [{"user": {"username": name, "credentials": credentials, "properties": [], "locked": False}} for name in names]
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


async def assert_listed(hearth: Hearth, clients: Sequence[Client]) -> None:
    listed = await asyncio.to_thread(hearth.node.sessions)
    lost = sum(one.jid not in listed for one in clients)
    assert not lost, f"{lost} of {len(clients)} sessions were lost"


async def login_wave(hearth: Hearth, names: list[str]) -> None:
    """Measures until everybody has logged in, and has the roster and everybody's presence."""

    async def log_in(name: str) -> Client:
        return await (await Client(name, DOMAIN).log_in(hearth.client_port())).fetch_roster()

    def cpu() -> float:
        return sum(cpu_seconds(node.process.pid) for node in hearth.nodes)

    add_everybody(hearth, names)
    before, start = cpu(), time.monotonic()
    clients = await each(log_in, names)
    await each(Client.announce, clients)
    await until(lambda: all(one.presences >= len(names) for one in clients) or not all(one.is_open for one in clients), "everybody's presence")
    times = f"{cpu() - before:.1f} s of CPU time in {time.monotonic() - start:.0f} s"
    closed = sum(not one.is_open for one in clients)
    assert not closed, f"{closed} of {len(clients)} sessions were closed"
    print(f"{len(names)} members log in: {times}, at most {peak_mib(hearth)} MiB per node")
    for client in clients:
        client.drop()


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
    print(f"{len(phones)} phones are asleep after {time.monotonic() - start:.0f} s")
    await assert_listed(hearth, phones)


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
    print(f"Their colleagues come and go {VISITS} times in {time.monotonic() - start:.0f} s")
    await assert_listed(hearth, phones)
    visited = await resting_memory(hearth)
    growth = f"{per_phone(visited - empty)}, of which {per_phone(visited - asleep)} from the visits"
    print(f"Resident memory per sleeping phone, in a cluster of {len(hearth.nodes)}: {growth}, at most {peak_mib(hearth)} MiB per node")
    for parts in filter(None, (memory_parts(metrics_page(node)) for node in hearth.nodes)):
        print("  A node's parts, in MiB:", ", ".join(f"{part} {size / MIB:.1f}" for part, size in parts.items()))
    return phones


async def restart_in_turn(hearth: Hearth, names: list[str]) -> None:
    async def resume(phone: Client) -> None:
        assert await phone.resume_session(hearth.client_port()), f"the session {phone.jid} cannot be resumed"
        phone.drop()

    phones, peak = await come_and_go(hearth, names), 0
    for node in hearth.nodes:
        peak, start = max(peak, peak_mib(hearth)), time.monotonic()
        node.halt()
        duration = time.monotonic() - start
        assert len(hearth.running()) == len(hearth.nodes) - 1, f"another node has exited:\n{hearth.log()}"
        hearth.start()
        eventually(lambda: all(get(one, "/cluster")["health"]["healthy"] for one in hearth.nodes), "a healthy cluster")
        await assert_listed(hearth, phones)
        print(f"  A node stops in {duration:.1f} s and starts again")
    peak = max(peak, peak_mib(hearth))
    await each(resume, phones)
    print(f"A rolling restart keeps all {len(phones)} sessions, with at most {peak} MiB per node")
