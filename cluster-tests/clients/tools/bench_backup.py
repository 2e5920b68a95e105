"""Measures continuous backup of a three-node cluster into a directory: its delay, its cost, the replay, and an idle archive.
It also times a restore from a mock of S3.

`ROUNDS` is the number of pairs of loads with and without a follower. `IDLE` is how many seconds the cluster idles; an idle archive
gets a file every five minutes, so 900 shows its real growth. `SCALE=0.1` tries the script with a tenth of the load.
"""

import asyncio
import contextlib
import itertools
import os
import pathlib
import random
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Iterator

from harness.backups import Archive, BackupFollower, S3Archive, applied_index, backup_key
from harness.chat_api import ready
from harness.cluster import leader, start_cluster
from harness.faults import MIB, memory_usage
from harness.node import SECRET, Node
from harness.process import cpu_seconds
from harness.samples import open_sample
from harness.servers.mock_s3 import MockS3

SCALE, ROUNDS, IDLE = float(os.environ.get("SCALE", "1")), int(os.environ.get("ROUNDS", "6")), float(os.environ.get("IDLE", "15"))
CALLERS, PACED_RATE = 64, 1000 * SCALE
PACED_SECONDS, ROUND_SECONDS = 15, 3
REMOTE_FILES, REMOTE_LATENCY = int(4000 * SCALE), 0.025
POLL_INTERVAL, SAMPLE_INTERVAL = 0.02, 0.1


class Caller(asyncio.Protocol):
    """Overwrites one property whenever its last write was acknowledged. A client library would need more CPU time than the nodes."""

    def __init__(self, load: "Load", number: int) -> None:
        self.load, self.done, self.received = load, asyncio.get_running_loop().create_future(), b""
        self.key = f"bench.caller{number}"

    def connection_made(self, transport: asyncio.Transport) -> None:
        self.transport = transport
        self.write_when_due()

    def write_when_due(self) -> None:
        due = self.load.next_turn()
        if due >= self.load.end:
            self.transport.close()
            self.done.set_result(None)
        elif (delay := due - time.monotonic()) > 0:
            asyncio.get_running_loop().call_later(delay, self.write)
        else:
            self.write()

    def write(self) -> None:
        body = f'{{"key": "{self.key}", "value": "{os.urandom(16).hex()}"}}'
        head = f"POST /plugins/restapi/v1/system/properties HTTP/1.1\r\nHost: bench\r\nAuthorization: {SECRET}\r\nContent-Type: application/json"
        self.transport.write(f"{head}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

    def data_received(self, data: bytes) -> None:
        """The response to a successful write has no body."""
        self.received += data
        if b"\r\n\r\n" not in self.received:
            return

        response, self.received = self.received, b""
        if not response.startswith(b"HTTP/1.1 201"):
            self.done.set_exception(RuntimeError(f"a write has failed: {response!r}"))
            return
        self.load.writes += 1
        self.write_when_due()

    def connection_lost(self, _: Exception | None) -> None:
        if not self.done.done():
            self.done.set_exception(ConnectionError("the node has closed the connection"))


class Load:
    """Writes for some seconds, at a rate or as fast as the cluster can."""

    # The writes of all loads, because an entry of the log can hold several.
    total = 0

    def __init__(self, node: Node, seconds: float, rate: float | None = None) -> None:
        self.port, self.rate, self.writes, self.turns = int(node.url.rpartition(":")[2]), rate, 0, itertools.count()
        self.start = time.monotonic()
        self.end = self.start + seconds

    def next_turn(self) -> float:
        return max(time.monotonic(), self.start + next(self.turns) / self.rate if self.rate else 0)

    async def run(self) -> float:
        """Returns the writes per second."""
        connect = asyncio.get_running_loop().create_connection
        connections = [await connect(lambda number=number: Caller(self, number), "127.0.0.1", self.port) for number in range(CALLERS)]

        await asyncio.gather(*(caller.done for _, caller in connections))
        Load.total += self.writes
        return self.writes / (time.monotonic() - self.start)


async def measure_delay(node: Node, archive: Archive) -> None:
    """The leader applies an entry before it acknowledges it, so the delay of its applied index is an upper bound."""
    load = asyncio.create_task(Load(node, PACED_SECONDS, PACED_RATE).run())
    waiting, delays, sampled = {}, [], 0.0

    while not load.done() or waiting:
        if not load.done() and time.monotonic() > sampled + SAMPLE_INTERVAL:
            sampled = time.monotonic()
            waiting[sampled] = await asyncio.to_thread(applied_index, node)

        archived = archive.last_index()
        delays += [time.monotonic() - since for since, index in waiting.items() if index <= archived]
        waiting = {since: index for since, index in waiting.items() if index > archived}
        assert time.monotonic() < min(waiting, default=float("inf")) + 60, "the archive is a minute behind"
        await asyncio.sleep(POLL_INTERVAL)

    print(f"Delay at {load.result():,.0f} writes/s: {statistics.median(delays):.2f} s median, {max(delays):.2f} s at most")


def measure_cost(node: Node, archive: Archive, follower: BackupFollower) -> float:
    """Alternates loads with and without the follower, and returns the write rate without it."""
    rates, shares = {True: [], False: []}, []

    for number in range(ROUNDS):
        # The order changes, so that the growth of the store favours neither.
        for is_followed in (number % 2 == 0, number % 2 == 1):
            if not is_followed:
                follower.kill()
                rates[False].append(asyncio.run(Load(node, ROUND_SECONDS).run()))
                follower.start()
            else:
                before = cpu_seconds(follower.process.pid)
                rates[True].append(asyncio.run(Load(node, ROUND_SECONDS).run()))
                shares.append((cpu_seconds(follower.process.pid) - before) / ROUND_SECONDS)
            archive.catch_up(node)

    followed, alone = statistics.median(rates[True]), statistics.median(rates[False])
    spread = ", ".join(f"{min(rates[kind]):,.0f} to {max(rates[kind]):,.0f}" for kind in (False, True))
    print(f"Writes/s of {CALLERS} callers: {alone:,.0f} without a follower, {followed:,.0f} with one ({followed / alone - 1:+.1%}; ranges {spread})")
    print(f"The follower shares the machine, and uses {statistics.median(shares):.0%} of a core")
    return alone


def measure_idle(archive: Archive) -> None:
    before = set(archive.files())
    time.sleep(IDLE)

    added = [(archive.target / name).stat().st_size for name in set(archive.files()) - before]
    print(f"Idle for {IDLE:.0f} s: {len(added)} files with {sum(added)} bytes")


def timed_restore(archive: Archive, index: int) -> tuple[float, int]:
    """Seconds and peak resident bytes. The peak is polled, because that of `wait4` includes the memory of this process."""
    with tempfile.TemporaryDirectory(prefix="hearth-bench-") as folder:
        command = [os.environ["HEARTH_BIN"], "restore", archive.target, "--identity", archive.identity, "--data-dir", folder]
        start, peak = time.monotonic(), 0

        with subprocess.Popen([*command, "--to-index", str(index)], stdout=subprocess.DEVNULL) as process:
            while process.poll() is None:
                with contextlib.suppress(ProcessLookupError):
                    peak = memory_usage(process.pid).peak_resident
                time.sleep(POLL_INTERVAL / 4)

        assert process.returncode == 0, "the restore has failed"
        return time.monotonic() - start, peak


def measure_replay(archive: Archive, write_rate: float, writes_per_entry: float) -> None:
    """A restore to an earlier index also reads the later log for what it undoes, so the shorter one gets a shorter archive."""
    for share in (4, 1):
        with first_part(archive, share) as part:
            (period,) = part.verify(timeout=None)["periods"]
            seconds, peak = timed_restore(part, period["lastIndex"])
            size = sum((part.target / name).stat().st_size for name in part.files("log/*"))

        writes = (period["lastIndex"] - period["firstIndex"]) * writes_per_entry
        speed = f"{writes / seconds:,.0f} writes/s, {writes / seconds / write_rate:.1f} times the write rate"
        print(f"Restore of {writes:,.0f} writes ({size / MIB:.1f} MiB of log): {seconds:.1f} s, {speed}, {peak / MIB:.0f} MiB at the peak")


@contextlib.contextmanager
def first_part(archive: Archive, share: int) -> Iterator[Archive]:
    """A copy of the archive with about one in `share` of its entries."""
    with tempfile.TemporaryDirectory(prefix="hearth-bench-") as folder:
        part = Archive(shutil.copytree(archive.target, pathlib.Path(folder) / "archive"), archive.identity)
        for name in part.files("log/*"):
            if int(name.name.partition("-")[0]) > archive.last_index() // share:
                (part.target / name).unlink()
        yield part


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def empty_log_file(cluster: str, index: int) -> bytes:
    """One of Raft's own entries, as a `LogBatch` in a zstd frame with one raw block."""
    batch = b"HRTHLOG1\x10" + uuid.UUID(cluster).bytes + varint(index - 1) + varint(index) + bytes(7)
    return b"\x28\xb5\x2f\xfd\x20" + bytes([len(batch)]) + (len(batch) << 3 | 1).to_bytes(3, "little") + batch


def measure_remote_restore(cleanup: contextlib.ExitStack) -> None:
    """A follower would need over an hour for these files, so they are made here. An archive of format 6 spares them the digests."""
    sample, server = open_sample(cleanup, "6/continuous-backup").folder / "archive", MockS3()
    cleanup.callback(server.stop)
    archive = S3Archive(server, "bench")
    for file in filter(pathlib.Path.is_file, sample.rglob("*")):
        server.contents[f"bench/{file.relative_to(sample)}"] = file.read_bytes()

    (base,), last = archive.files("base/*"), archive.last_index()
    cluster, stamp = base.parts[0], archive.files("log/*")[-1].stem.split("-")[2]
    for index in range(last + 1, last + 1 + REMOTE_FILES):
        server.contents[f"bench/{cluster}/log/{index:020}-{index:020}-{stamp}.idle"] = empty_log_file(cluster, index)

    server.latency = REMOTE_LATENCY
    for share in (0, 0.1):
        server.fault = lambda *_, share=share: random.choice([503, 429, "cut", "reset"]) if random.random() < share else None
        with tempfile.TemporaryDirectory(prefix="hearth-bench-") as folder:
            start = time.monotonic()
            output = archive.run("restore", "--data-dir", folder, check=True, timeout=None).stdout

        assert f"log index {last + REMOTE_FILES} " in output, output
        print(f"Restore of {REMOTE_FILES:,} log files from S3, at {REMOTE_LATENCY * 1000:.0f} ms and {share:.0%} faults: {time.monotonic() - start:.1f} s")


def main() -> None:
    sys.stdout.reconfigure(line_buffering=True)
    with contextlib.ExitStack() as cleanup:
        folder = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="hearth-bench-")))
        archive = Archive(folder / "archive", folder / "key")

        with contextlib.ExitStack() as running:
            nodes = start_cluster()
            for node in nodes:
                running.callback(node.kill)
            node = leader(ready(nodes))
            follower = running.enter_context(BackupFollower(archive, nodes, backup_key(node)))
            archive.wait_for_bases()

            asyncio.run(measure_delay(node, archive))
            write_rate = measure_cost(node, archive, follower)
            measure_idle(archive)

        measure_replay(archive, write_rate, Load.total / archive.last_index())
        measure_remote_restore(cleanup)


if __name__ == "__main__":
    main()
