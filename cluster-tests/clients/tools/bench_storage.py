"""Measures the disk use of a standalone node's archive, its start and its search, and those of the release in `HEARTH_BEFORE`."""

import asyncio
import dataclasses
import html
import os
import pathlib
import random
import re
import statistics
import time

from harness.chat_api import call
from harness.node import DOMAIN, Node
from harness.paths import SUITE
from harness.process import cpu_seconds, crash
from harness.waiting import eventually
from harness.xmpp.crowd import Client, each

MESSAGES, USERS, BODY_BYTES = int(os.environ.get("MESSAGES", "500000")), 250, 320
# A short log, so that the figures are those of the archive.
CONFIG = "[store]\nsnapshot_log_bytes = 1048576\nkept_log_bytes = 1048576\n"
# Words in random order compress less than sentences do.
WORDS = re.findall(r"[A-Za-z][a-z]*\b[,.]?", " ".join(page.read_text("utf-8") for page in sorted(SUITE.parents[1].glob("docs/**/*.md"))))


@dataclasses.dataclass
class Figures:
    disk: float
    cpu: float
    search: float


def disk_bytes(node: Node) -> int:
    return sum(path.stat().st_blocks * 512 for path in node.data.rglob("*") if path.is_file())


def read_bytes(node: Node) -> int:
    return int(re.search(r"rchar: (\d+)", pathlib.Path(f"/proc/{node.process.pid}/io").read_text())[1])


async def chat(node: Node, count: int) -> None:
    """Every user writes to ten others, with a random id for each message as clients have."""
    rng = random.Random(count)
    clients = await each(lambda number: Client(f"user{number}", DOMAIN).log_in(node.ports["starttls"]), range(USERS))

    def send(number: int) -> None:
        to, body = (number + rng.randrange(1, 11)) % USERS, html.escape(" ".join(rng.choices(WORDS, k=90))[:BODY_BYTES])
        clients[number].send(f"<message to='user{to}@{DOMAIN}' type='chat' id='{rng.getrandbits(64):x}'><body>{body}</body></message>")

    for sent in range(1, count // USERS + 1):
        for number in range(USERS):
            send(number)
        if sent % 4 == 0:
            await asyncio.gather(*(client.iq("get", "<ping xmlns='urn:xmpp:ping'/>") for client in clients))
    for client in clients:
        client.drop()


def filled(count: int, binary: str = "") -> tuple[Node, float]:
    """Also returns the CPU time per message."""
    node = Node(CONFIG, binary=binary).serving()
    users = [{"username": f"user{number}", "password": "secret", "properties": [{"key": "hearth.offlineQueue", "value": "false"}]} for number in range(USERS)]
    assert node.api("POST", "/users", json={"users": users}).ok
    before = cpu_seconds(node.process.pid)
    asyncio.run(chat(node, count))
    time.sleep(3)
    return node, (cpu_seconds(node.process.pid) - before) / count


def cold_search(node: Node, user: int) -> float:
    """The time to search all messages of a user, with none of the node's files in the page cache."""
    os.sync()
    for path in filter(pathlib.Path.is_file, node.data.rglob("*")):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    start = time.monotonic()
    page = call(node, "GET", f"/users/user{user}/messages", params={"text": "xyzzy"}).json()
    assert page["messages"] == [] and not page["next"]
    return time.monotonic() - start


def measure(what: str, node: Node, cpu: float) -> Figures:
    disk = disk_bytes(node) / MESSAGES
    searches = []
    for user in (0, 80, 160):
        node.restart()
        eventually(lambda user=user: call(node, "GET", f"/users/user{user + 40}/messages?limit=1").ok, "the index", 600)
        searches.append(cold_search(node, user))
    figures = Figures(disk, cpu, statistics.median(searches))
    print(f"{what}: {disk:.0f} bytes of disk and {cpu * 1e6:.0f} µs of CPU time per message, a cold search in {figures.search * 1000:.0f} ms")
    return figures


def start_reads(node: Node, is_killed: bool) -> int:
    """The bytes that a start reads after some more messages."""
    asyncio.run(chat(node, 8 * USERS))
    (crash if is_killed else Node.halt)(node)
    node.resume()
    return read_bytes(node)


def main() -> None:
    (small, _), (large, cpu) = filled(MESSAGES // 10), filled(MESSAGES)
    for signal, is_killed in (("SIGTERM", False), ("SIGKILL", True)):
        few, many = (statistics.median(start_reads(node, is_killed) for _ in range(3)) for node in (small, large))
        print(f"A start after {signal} reads {few / 2**20:.0f} MiB, and {many / 2**20:.0f} MiB with ten times the archive: {many / few:.2f}")
    small.stop()
    ours, before = measure("This build", large, cpu), disk_bytes(large)
    (pathlib.Path(large.folder.name) / "hearth.toml").write_text(f"{CONFIG}[xmpp]\narchive_messages = {MESSAGES // 10}\n")
    large.restart()
    time.sleep(75)
    print(f"75 s after 90% of the messages have expired, the data directory has {disk_bytes(large) / before:.2f} of its size")
    large.stop()
    if binary := os.environ.get("HEARTH_BEFORE"):
        node, cpu = filled(MESSAGES, binary)
        theirs = measure("The earlier release", node, cpu)
        node.stop()
        print(f"Ratios to it: disk {ours.disk / theirs.disk:.2f}, CPU time {ours.cpu / theirs.cpu:.2f}, search time {ours.search / theirs.search:.2f}")


if __name__ == "__main__":
    main()
