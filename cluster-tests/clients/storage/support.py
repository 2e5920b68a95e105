"""Writes messages that can be recognised, and inspects and damages the files of a node."""

import base64
import contextlib
import hashlib
import os
import pathlib
import shutil
import subprocess
import time
from collections.abc import Iterator

from harness.chat_api import call, post
from harness.cli import run_cli
from harness.faults.files import flip
from harness.health import overview
from harness.imports import EXTERNAL_USERS, message
from harness.node import Node
from harness.openfire import run, write_dump
from harness.rest import create_user
from harness.waiting import eventually

PARTS = ("node.json", "log", "tables", "snapshots")
UNLIMITED = "[xmpp]\narchive_days = 0\narchive_messages = 0\n"
# The messages of `add_history`, with their ages in days.
AGES = {"old": 400, "recent": 2, "newer": 1, "newest": 0}


def noise(size: int) -> str:
    return base64.b64encode(os.urandom(size * 3 // 4)).decode()


def add_reader(node: Node) -> None:
    """Creates the user `reader`, whose messages are only archived. First waits until a new node has its segments and its journal."""
    eventually(lambda: all(one["lastRunDate"] for one in overview(node).get("workers", []) if one["name"] == "table-migration"), "the tables")
    properties = [{"key": "hearth.offlineQueue", "value": "false"}]
    assert node.api("POST", "/users", json={"username": "reader", "password": "secret", "properties": properties}).ok


def fill(node: Node, count: int, size: int = 2000) -> list[str]:
    """Sends messages to `reader`, and returns their bodies."""
    bodies = [noise(size) for _ in range(count)]
    for body in bodies:
        answer = post(node, "reader", body)
        assert answer.status_code == 201, answer.text
    return bodies


def add_history(node: Node, folder: pathlib.Path, ages: dict[str, int] = AGES) -> None:
    """Creates the user `ann`, and imports old messages of hers from a dump in `folder`."""
    create_user(node, "ann")
    rows = [{**message("ann", "ann", body), "sentdate": int(time.time() - days * 86400) * 1000} for body, days in ages.items()]
    run(node, write_dump(folder, EXTERNAL_USERS, ofmessagearchive=rows), "--yes")


def archive(node: Node) -> list[str] | None:
    """The bodies of all messages of `reader`, oldest first. `None` if the node responds with an error."""
    bodies, query = [], {"limit": 100}
    while True:
        answer = call(node, "GET", "/users/reader/messages", params=query)
        if not answer.ok:
            return None
        page = answer.json()
        bodies += [message["body"] for message in page["messages"]]
        if not page.get("next"):
            return bodies
        query["after"] = page["next"]


def compact(node: Node) -> dict:
    """Afterwards the messages are in segments, and no longer in the log."""

    def finished() -> dict | None:
        progress = call(node, "POST", "/cluster/compact").json()
        return progress if progress.get("finished") else None

    return eventually(finished, "a compaction")


def segments(node: Node, table: str = "archive") -> list[pathlib.Path]:
    return sorted((node.data / "tables" / table).glob("*.segment"))


def flip_in_log(node: Node, text: str) -> None:
    """Damages every copy of a text in sled's file, once it has moved there from the journal."""
    path, at = node.data / "log/db", -1
    eventually(lambda: text[:40].encode() in path.read_bytes(), "a checkpoint")

    content = path.read_bytes()
    while (at := content.find(text[:40].encode(), at + 1)) >= 0:
        flip(path, at)


def is_in_log(node: Node, text: str) -> bool:
    return any(text[:40].encode() in (node.data / "log" / name).read_bytes() for name in ("journal", "db"))


def stored_files(node: Node) -> list[pathlib.Path]:
    return [path for part in PARTS for path in (node.data / part, *(node.data / part).rglob("*")) if path.is_file()]


def fingerprint(node: Node) -> dict[str, str]:
    return {str(path): hashlib.sha256(path.read_bytes()).hexdigest() for path in stored_files(node)}


def is_healthy(node: Node, size: int) -> bool:
    status = overview(node)
    return len(status.get("voters", [])) == len(status.get("nodes", [])) == size and status["health"]["healthy"]


def repairs(node: Node) -> list[str]:
    """The repairs in the node's own history."""
    history = call(node, "GET", "/cluster/history", params={"node": overview(node)["nodeId"], "series": "memory", "range": "2d"}).json()
    return [event["text"] for one in history["nodes"] for event in one["events"] if event["kind"] == "repair"]


def roll_back(node: Node, older: pathlib.Path, part: str) -> None:
    """Replaces a file or a directory of a stopped node with that of an older copy of its data directory."""
    if (older / part).is_dir():
        shutil.rmtree(node.data / part)
        shutil.copytree(older / part, node.data / part)
    else:
        shutil.copyfile(older / part, node.data / part)


def copy_data(node: Node, to: pathlib.Path) -> pathlib.Path:
    return shutil.copytree(node.data, to, ignore=shutil.ignore_patterns("*.sock", "set-aside-*"))


@contextlib.contextmanager
def restored(node: Node, status: int = 0) -> Iterator[Node]:
    """A new node with a backup of this one. `status` is the exit status of the backup."""
    other = Node(start=False)
    file = other.data.with_name("hearth.backup")
    done = run_cli(node, "backup", file)
    assert done.returncode == run_cli(None, "backup", "verify", file).returncode == status, done.stderr
    run_cli(other, "restore", file, via="data-dir", check=True)
    other.resume()
    try:
        yield other
    finally:
        other.kill()


@contextlib.contextmanager
def small_disk(node: Node, mebibytes: int) -> Iterator[pathlib.Path]:
    """Moves the data of a stopped node to a disk of this size. Yields the path for a file that fills it."""
    old = node.data.rename(node.data.with_name("moved")) if node.data.exists() else None
    node.data.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "tmpfs", node.data], check=True)
    try:
        if old:
            subprocess.run(["cp", "-a", f"{old}/.", node.data], check=True)
        yield node.data / "ballast"
    finally:
        subprocess.run(["umount", "-l", node.data], check=True)
