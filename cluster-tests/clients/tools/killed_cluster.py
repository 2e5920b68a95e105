"""Writes released/<format>/killed: the data directories of three nodes that were killed during writes.

HEARTH_BIN=<the binary of the release> PYTHONPATH=cluster-tests/clients python -m tools.killed_cluster <format>
"""

import concurrent.futures
import contextlib
import sys
import time
from unittest import mock

from harness.contents.run import pack
from harness.metrics import is_leader
from harness.node import DOMAIN, Node
from harness.offline import create_group, groups, start_all
from harness.process import crash, frozen
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import Raw
from harness.xmpp.stanzas import finish
from upgrade import killed_clusters as killed

# So that each store has a snapshot, and a log after it.
CONFIG = "[store]\nsnapshot_log_entries = 30\n"
# Enough to sync an entry, and too little for the leader to lose its lease.
SYNC_SECONDS = 1


def write_half(node: Node, names: list[str], text: str) -> None:
    ann = Raw(node).start_tls().login("ann")
    ann.send(f"<message type='chat' to='bob@{DOMAIN}'><body>{text}</body></message>")
    finish(ann)
    for name in names:
        create_group(node, name)


def write_and_kill(store_format: int, leader: Node, follower: Node, behind: Node) -> None:
    start_all([leader, follower, behind])
    eventually(lambda: len(leader.voters()) == 3, "all voters")
    eventually(lambda: leader.api("GET", "/cluster", own=True).json().get("format", 1) == store_format, "the release's format")
    for name in ("ann", "bob"):
        create_user(leader, name)
    write_half(leader, killed.EARLY_GROUPS, killed.EARLY_MESSAGE)
    assert groups(behind) == set(killed.EARLY_GROUPS)

    crash(behind)
    write_half(leader, killed.LATE_GROUPS, killed.LATE_MESSAGE)
    assert is_leader(leader)

    with concurrent.futures.ThreadPoolExecutor() as pool, frozen(follower):
        writes = [pool.submit(leader.api, "POST", "/groups", json={"name": name}) for name in killed.UNCOMMITTED_GROUPS]
        time.sleep(SYNC_SECONDS)
        assert not any(write.done() for write in writes)
        crash(leader)
        crash(follower)


if __name__ == "__main__":
    written_format = int(sys.argv[1])
    with contextlib.ExitStack() as cleanup:
        if written_format == 1:  # its release does not know the keys that the harness adds
            cleanup.enter_context(mock.patch("harness.node.completed", lambda config, is_member: config))
        nodes = killed.members(written_format, CONFIG)
        for node in nodes.values():
            cleanup.callback(node.kill)
        write_and_kill(written_format, **nodes)

        for role, node in nodes.items():
            killed.store(written_format, role).parent.mkdir(exist_ok=True)
            pack(node.data, killed.store(written_format, role))
