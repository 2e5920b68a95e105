"""Records the cluster's status, progress and memory during a run, and its state after each round."""

import asyncio
import contextlib
import json
from collections.abc import Callable

from harness.faults import MIB, memory_usage
from harness.metrics import memory_parts
from stress import views
from stress.api import HEARTH, OPENFIRE, TIMEOUT, request
from stress.checkers import notifications
from stress.company import Company
from stress.deployment import Member
from stress.restoring import RestoredNode

RECOVERY_TIMEOUT, CONVERGENCE_TIMEOUT = 240, 120
MEMORY_INTERVAL, METRICS_TIMEOUT = 5, 2


async def until(condition: Callable[[], object], timeout: float | None) -> None:
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(timeout):
            while not condition():
                await asyncio.sleep(1)


def start(company: Company) -> list[asyncio.Task]:
    watches = [watch(company, node) for node in company.nodes for watch in (watch_liveness, watch_status, watch_writes, watch_memory)]
    return [company.spawn(watch) for watch in watches]


async def status(node: Member, query: str = "") -> dict:
    response = await request(node, "GET", f"{HEARTH}/cluster{query}")
    return response.json() if response else {}


async def local_status(node: Member) -> dict:
    """Asks through the Unix socket, as the command line does, which may work when the API's port does not."""
    # Looking up the socket of a stopped node could keep its disk from being unmounted.
    if node.process.poll() is not None:
        return {}

    with contextlib.suppress(OSError, ValueError):
        async with asyncio.timeout(TIMEOUT):
            reader, writer = await asyncio.open_unix_connection(node.data / "hearth.sock")
            with contextlib.closing(writer):
                writer.write(f"GET {HEARTH}/cluster HTTP/1.0\r\nAccept: application/json\r\n\r\n".encode())
                return json.loads((await reader.read()).partition(b"\r\n\r\n")[2])
    return {}


async def watch_liveness(company: Company, node: Member) -> None:
    while True:
        since = company.history.now()
        probe = await request(node, "GET", f"{OPENFIRE}/system/liveness/deadlock")
        company.history.record("probe", node=node.index, since=since, is_live=bool(probe))
        await asyncio.sleep(2)


async def watch_status(company: Company, node: Member) -> None:
    while True:
        since = company.history.now()
        if health := (await local_status(node)).get("health"):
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
    """Takes a sample at intervals, and at each new peak of the process."""
    due, last_peak = 0.0, 0
    while True:
        with contextlib.suppress(ProcessLookupError):
            usage, is_old = memory_usage(node.process.pid), company.options.binary not in node.process.args
            if usage.peak_resident // MIB > last_peak or company.history.now() >= due:
                due, last_peak = company.history.now() + MEMORY_INTERVAL, usage.peak_resident // MIB
                sizes = {"mib": usage.resident // MIB, "peak_mib": last_peak, "mapped_mib": usage.mapped // MIB}
                sample = company.history.record("memory", node=node.index, is_old=is_old, parts={}, **sizes)
                if page := await request(node, "GET", "/metrics", headers={"Accept": "text/plain"}, timeout=METRICS_TIMEOUT):
                    sample.parts = {part: round(size / MIB, 1) for part, size in memory_parts(page.text).items()}
        await asyncio.sleep(1)


async def record_notifications(company: Company) -> None:
    def index(name: str | None) -> int | None:
        """Members that share a host and a port are named by their addresses."""
        return next((node.index for node in company.nodes if name and (len(company.nodes) == 1 or name.startswith(f"{node.address}:"))), None)

    while True:
        while company.site.pager.deliveries:
            body = json.loads(company.site.pager.deliveries.pop(0)[1])
            fields = {name: body.get(name) for name in ("id", "status", "check", "message")}
            company.history.record("notification", node=index(body["node"]), sender=index(body["sender"]), **fields)
        await asyncio.sleep(0.5)


async def await_all_clear(company: Company) -> None:
    """Waits for the end of each alarm whose finding is gone. Some warnings, such as that of crashes, outlast the run."""
    deadline = company.history.now() + CONVERGENCE_TIMEOUT
    while True:
        checks = [one["check"] for one in (await company.api.get(f"{HEARTH}/cluster"))["health"]["findings"]]
        if not notifications.left_open(company.history, checks) or company.history.now() > deadline:
            break
        await asyncio.sleep(1)
    company.history.record("final findings", checks=checks)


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


async def compare_views(company: Company) -> None:
    """Waits until the steady clients, and the phones that have woken, see the right presence, occupants and rosters."""
    phones = dict(company.catching_up)
    # These have failed the run already, and would hold up every further round.
    reported = {client for event in company.history.of("views") for client in event.differences}

    def differences() -> dict[str, str]:
        viewers = [one for one in company.clients.values() if one.is_steady or one in phones and not phones[one].is_set()]
        return views.differences(company, [one for one in viewers if one.jid not in reported])

    with company.regrouping.closed():
        await until(lambda: not differences(), CONVERGENCE_TIMEOUT)
        company.history.record("views", differences=differences())


def change_statuses(company: Company) -> None:
    for client in company.clients.values():
        if company.rng.random() < 0.2:
            asyncio.get_running_loop().call_later(company.rng.uniform(0, 5), setattr, client, "status", company.unique("status"))


async def inspect_replicas(company: Company) -> None:
    members = (await company.api.get(f"{HEARTH}/cluster", checksum="true"))["nodes"]
    for node, member in zip(company.nodes, members, strict=True):
        is_intact = (await company.api.at(node).get(f"{HEARTH}/audit/verification"))["intact"]
        company.history.record("replica", checksum=(member.get("checksum") or {}).get("value"), is_audit_intact=is_intact)
        await read_archives(company, node)


async def read_archives(company: Company, node: Member | RestoredNode) -> None:
    for owner in sorted(company.archives):
        texts = [message["body"] for message in await company.api.at(node).archive(owner)]
        company.history.record("stored", store=owner, node=node.index, texts=texts)
