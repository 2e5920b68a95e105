"""Fills a server with data of every kind, and packs data directories.

It works with any release, with one node or with several of different releases.
"""

import itertools
import re
import tarfile
import uuid

from harness.contents import SERVICE, clients, pubsub, rooms, system, users
from harness.node import DOMAIN
from harness.waiting import eventually
from harness.xmpp.client import Raw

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
        # Debian 12 has Python 3.11.2, which lacks extraction filters.
        store.extraction_filter = getattr(tarfile, "data_filter", None)
        store.extractall(folder)
