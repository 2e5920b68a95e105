"""Fills a server with something of every kind, and asks for all of it again.

It works with any release, with one node or with several of different releases. As a program it writes what
`cluster-tests/released` keeps of a release: `HEARTH_BIN=… python contents.py FOLDER`. The folder is named after the store format.
"""

import itertools
import json
import pathlib
import re
import sys
import tarfile
import uuid

from asking import everything
from conftest import DOMAIN, Node, eventually
from subjects import SERVICE, clients, pubsub, rooms, system, users
from xmpp_client import Raw

# Messages stay for ever, whenever the tests are run.
KEEPING = "[xmpp]\narchive_days = 0\n"

# What a server is filled with, in this order.
PARTS = (
    users.add_users,
    users.add_groups,
    users.add_rosters,
    rooms.add_rooms,
    system.set_up,
    clients.use_account,
    clients.talk,
    rooms.meet,
)


class Contents:
    """What a run with this mark has stored. Several runs can fill the same server."""

    def __init__(self, mark, secrets=None, store_format=1):
        self.mark = mark
        # The run uses only features that this store format can hold.
        self.store_format = store_format
        # What only its first answer tells: API keys by their name.
        self.secrets = secrets or {}

    def name(self, user):
        return f"{user}{self.mark}"

    def jid(self, user):
        return f"{self.name(user)}@{DOMAIN}"

    def room(self, name):
        return f"{name}{self.mark}@{SERVICE}"

    def fill(self, nodes):
        """Does everything that leaves something behind, at one node after the other."""
        self.nodes = itertools.cycle(nodes)
        for fill in PARTS:
            fill(self)
        if self.store_format >= 2:
            pubsub.publish(self)

    def api(self, method, path, body=None, status=None, key=None, **more):
        """A write that is repeated at the next node until one can answer."""
        headers = {"Idempotency-Key": key or str(uuid.uuid4()), **more.pop("headers", {})}
        if body is not None:
            more["json"] = body

        def answer():
            found = next(self.nodes).api(method, path, headers=headers, **more)
            return [found] if found.status_code != 503 else []

        (answer,) = eventually(answer, f"{method} {path}")
        wanted = status or (201 if method == "POST" else 200)
        assert answer.status_code == wanted, f"{method} {path}: {answer.status_code} {answer.text}"
        return answer

    def log_in(self, user, resource="desk", password="secret"):
        client = Raw(next(self.nodes)).start_tls()
        assert "<success" in client.plain(self.name(user), password)
        client.bind(resource)
        return client


def write(folder):
    """Writes a store with a snapshot and a log behind it, and what its server answers."""
    folder.mkdir(parents=True, exist_ok=True)
    node = Node(KEEPING + "[store]\nsnapshot_log_entries = 100\n").serving()
    runs = [Contents(mark, store_format=int(folder.name)) for mark in "12"]
    data = pathlib.Path(node.folder.name) / "data"
    runs[0].fill([node])
    eventually(lambda: list((data / "snapshots").glob("*.snapshot")), "a snapshot")
    (data.parent / "hearth.toml").write_text(KEEPING)
    node.restart()
    runs[1].fill([node])
    node.halt()
    pack(data, folder / "store.tar.xz")
    node.resume()
    found = everything(runs, node)
    kept = {"secrets": {run.mark: run.secrets for run in runs}, "answers": found}
    (folder / "answers.json").write_text(json.dumps(kept, ensure_ascii=False, indent=1) + "\n")
    assert node.stop() == 0


def pack(data, file):
    """Packs a data directory without what each start makes anew."""

    def wanted(entry):
        entry.uid = entry.gid = 0
        entry.uname = entry.gname = ""
        return None if re.search(r"\.(pem|sock)$", entry.name) else entry

    with tarfile.open(file, "w:xz") as archive:
        archive.add(data, "data", filter=wanted)


def unpack(file, folder):
    """The opposite of `pack`."""
    with tarfile.open(file) as store:
        store.extractall(folder, filter="data")


if __name__ == "__main__":
    write(pathlib.Path(sys.argv[1]))
