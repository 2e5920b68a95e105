"""Measures the disk use of a standalone node's archive, and its search. Fails if a message is not delivered."""

import asyncio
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
from harness.waiting import eventually
from harness.xmpp.crowd import Client, each, until

MESSAGES, USERS, BODY_BYTES = int(os.environ.get("MESSAGES", "500000")), 250, 320
# A short log, so that the figures are those of the archive.
CONFIG = "[store]\nsnapshot_log_bytes = 1048576\nkept_log_bytes = 1048576\n"
# Words in random order compress less than sentences do.
WORDS = re.findall(r"[A-Za-z][a-z]*\b[,.]?", " ".join(page.read_text("utf-8") for page in sorted(SUITE.parents[1].glob("docs/**/*.md"))))


class Recipient(Client):
    """Counts chat messages. A bounce has another type."""

    chats, unfinished_tag = 0, b""

    def data_received(self, data: bytes) -> None:
        text, _, self.unfinished_tag = (self.unfinished_tag + data).rpartition(b">")
        self.chats += text.count(b" type='chat'")
        super().data_received(data)


def disk_bytes(node: Node) -> int:
    return sum(path.stat().st_blocks * 512 for path in node.data.rglob("*") if path.is_file())


async def chat(node: Node, count: int) -> None:
    """Every user writes to ten others, with a random id for each message as clients have."""
    rng = random.Random(count)
    clients = await each(lambda number: Recipient(f"user{number}", DOMAIN).log_in(node.ports["starttls"]), range(USERS))
    await each(Client.announce, clients)

    def send(number: int) -> None:
        to, body = (number + rng.randrange(1, 11)) % USERS, html.escape(" ".join(rng.choices(WORDS, k=90))[:BODY_BYTES])
        clients[number].send(f"<message to='user{to}@{DOMAIN}' type='chat' id='{rng.getrandbits(64):x}'><body>{body}</body></message>")

    for sent in range(1, count // USERS + 1):
        for number in range(USERS):
            send(number)
        if sent % 4 == 0:
            await asyncio.gather(*(client.iq("get", "<ping xmlns='urn:xmpp:ping'/>") for client in clients))
    await until(lambda: sum(one.chats for one in clients) >= count // USERS * USERS, "the delivery of all messages")
    for client in clients:
        client.drop()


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


def main() -> None:
    node = Node(CONFIG).serving()
    try:
        users = [{"username": f"user{number}", "password": "secret", "properties": [{"key": "hearth.offlineQueue", "value": "false"}]} for number in range(USERS)]
        assert node.api("POST", "/users", json={"users": users}).ok
        asyncio.run(chat(node, MESSAGES))
        time.sleep(3)
        disk, searches = disk_bytes(node) / MESSAGES, []
        for user in (0, 80, 160):
            node.restart()
            eventually(lambda user=user: call(node, "GET", f"/users/user{user + 40}/messages?limit=1").ok, "the index", 600)
            searches.append(cold_search(node, user))
    finally:
        node.stop()
    print(f"{disk:.0f} bytes of disk per message, a cold search in {statistics.median(searches) * 1000:.0f} ms")


if __name__ == "__main__":
    main()
