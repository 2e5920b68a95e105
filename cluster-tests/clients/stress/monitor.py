"""Records the cluster's status, progress and memory during a run, and its state after each round."""

import asyncio
import contextlib
from collections.abc import Callable

from harness.faults import MIB, memory_usage
from stress.api import HEARTH, OPENFIRE, request
from stress.client import Client
from stress.company import Company
from stress.deployment import Member

RECOVERY_TIMEOUT, CONVERGENCE_TIMEOUT = 240, 120
# The occupants of a failed node stay in their rooms for a minute.
LINGERING = 150


async def until(condition: Callable[[], object], timeout: float | None) -> None:
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(timeout):
            while not condition():
                await asyncio.sleep(1)


def start(company: Company) -> list[asyncio.Task]:
    watches = [watch(company, node) for node in company.nodes for watch in (watch_status, watch_writes, watch_memory)]
    return [company.spawn(watch) for watch in watches]


async def status(node: Member, query: str = "") -> dict:
    response = await request(node, "GET", f"{HEARTH}/cluster{query}")
    return response.json() if response else {}


async def watch_status(company: Company, node: Member) -> None:
    while True:
        since = company.history.now()
        probe = await request(node, "GET", f"{OPENFIRE}/system/liveness/deadlock")
        company.history.record("probe", node=node.index, since=since, is_live=bool(probe))
        since = company.history.now()
        if health := (await status(node)).get("health"):
            company.history.record("status", node=node.index, since=since, is_healthy=health["healthy"], summary=health["summary"])
        await asyncio.sleep(2)


async def watch_writes(company: Company, node: Member) -> None:
    while True:
        since = company.history.now()
        if response := await request(node, "POST", f"{OPENFIRE}/system/properties", json={"key": "stress.probe", "value": company.unique("value")}):
            company.history.record("written", node=node.index)
        else:
            company.history.record("failed", since=since, text=f"a write at node {node.index}", reason=repr(response))
        await asyncio.sleep(2)


async def watch_memory(company: Company, node: Member) -> None:
    while True:
        with contextlib.suppress(ProcessLookupError):
            usage = memory_usage(node.process.pid)
            company.history.record("memory", node=node.index, mib=usage.resident // MIB, peak_mib=usage.peak_resident // MIB, mapped_mib=usage.mapped // MIB)
        await asyncio.sleep(5)


async def recovers(company: Company) -> bool:
    """Waits until every node reports a healthy cluster of the full size."""

    def complaint(status: dict) -> str:
        if not status:
            return "no status"
        is_complete = len(status["voters"]) == len(status["nodes"]) == len(company.nodes)
        return "" if status["health"]["healthy"] and is_complete else status["health"]["summary"]

    since = company.history.now()
    while any(complaints := [complaint(await status(node)) for node in company.nodes]) and company.history.now() < since + RECOVERY_TIMEOUT:
        await asyncio.sleep(1)
    company.history.record("recovery", since=since, complaints=complaints)
    return not any(complaints)


def differences(company: Company) -> dict[str, str]:
    """What each steady client sees wrongly."""
    clients: list[Client] = list(company.clients.values())
    steady = [one for one in clients if one.is_steady]
    recent = [one for one in clients if not one.is_steady and company.history.now() < one.left_at + LINGERING]
    uncertain = {address for one in recent for address in (one.jid, *map(one.occupant, one.rooms))}
    statuses = {group: {one.jid: one.status for one in steady if one.group == group} for group in {one.group for one in steady}}
    occupants = {room: {one.occupant(room): "" for one in steady if room in one.rooms} for room in {room for one in steady for room in one.rooms}}
    found = {}
    for client in steady:
        expected = dict(statuses[client.group]) if client.group else {client.jid: client.status}
        for room in client.rooms:
            expected |= occupants[room]
        seen = {address: status for address, status in client.view.items() if address not in uncertain}
        if not client.is_online.is_set():
            found[client.jid] = "is not online"
        elif seen != expected:
            found[client.jid] = f"lacks {sorted(expected.items() - seen.items())[:3]}, sees {sorted(seen.items() - expected.items())[:3]}"
    return found


async def compare_views(company: Company) -> None:
    """Waits until the clients agree on presence and occupants. Then some change their status for the next round."""
    await until(lambda: not differences(company), CONVERGENCE_TIMEOUT)
    company.history.record("views", differences=differences(company))
    for client in company.clients.values():
        if company.rng.random() < 0.2:
            asyncio.get_running_loop().call_later(company.rng.uniform(0, 5), setattr, client, "status", company.unique("status"))


async def inspect_replicas(company: Company) -> None:
    members = (await company.api.get(f"{HEARTH}/cluster", checksum="true"))["nodes"]
    for node, member in zip(company.nodes, members, strict=True):
        api = company.api.at(node)
        is_intact = (await api.get(f"{HEARTH}/audit/verification"))["intact"]
        company.history.record("replica", checksum=(member.get("checksum") or {}).get("value"), is_audit_intact=is_intact)
        for owner in sorted(company.archives):
            company.history.record("stored", store=owner, node=node.index, texts=[message["body"] for message in await api.archive(owner)])
