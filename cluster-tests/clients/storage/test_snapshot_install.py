"""A node that installs a snapshot frees its previous state, which shares no memory with the new one."""

import pytest

from harness.cluster import leader_and_follower, start_cluster
from harness.faults import MIB
from harness.metrics import memory_parts, metric, metrics_page
from harness.node import Node
from harness.pagination import API, get, items
from harness.process import frozen
from harness.snapshots import COMPACTING
from harness.waiting import eventually

STATE_BYTES = 48 * MIB
USERS = 48
INSTALLS = 3


def add_large_users(node: Node) -> None:
    properties = [{"key": f"note{number}", "value": "x" * (STATE_BYTES // USERS // 64)} for number in range(64)]
    for number in range(USERS):
        user = {"username": f"user{number}", "password": "correct-horse", "properties": properties}
        node.api("POST", "/users", json=user).raise_for_status()


def install_snapshot(leader: Node, follower: Node) -> None:
    """Freezes the follower until the leader has purged entries that it lacks."""
    with frozen(follower):
        # The socket's buffer may still deliver the first entries.
        missed = metric(leader, "hearth_raft_applied_index") + 100

        def has_purged() -> bool:
            for number in range(20):
                leader.api("POST", "/system/properties", json={"key": "filler", "value": str(number)}).raise_for_status()
            return metric(leader, "hearth_raft_purged_index") > missed

        eventually(has_purged, "the purge")

    eventually(lambda: metric(follower, "hearth_raft_applied_index") > missed, "the snapshot")


def unexplained_memory(node: Node) -> float:
    """The part of the memory that includes the state."""
    return memory_parts(metrics_page(node))["unexplained"]


@pytest.mark.smoke
def test_memory_holds_one_state_after_snapshot_installs(cleanup):
    nodes = start_cluster(config=f"{COMPACTING}[limits]\navailable_memory_bytes = {256 * MIB}\n")
    for node in nodes:
        cleanup.callback(node.kill)
    leader, follower = leader_and_follower(nodes)
    add_large_users(leader)

    # The follower starts with the whole state, and its allocator returns freed memory at once.
    install_snapshot(leader, follower)
    follower.environment["MIMALLOC_PURGE_DELAY"] = "0"
    follower.restart()
    before = unexplained_memory(follower)

    for _ in range(INSTALLS):
        first_page = get(leader, f"{API}/users?limit=1")  # pins the state on every node
        eventually(lambda: follower.api("GET", "/users/user0").ok, "that the follower has caught up")
        install_snapshot(leader, follower)

    # A single retained state exceeds this limit.
    eventually(lambda: unexplained_memory(follower) < before + 0.75 * STATE_BYTES, "that the earlier states are freed")

    second_page = get(follower, first_page.links["next"]["url"])
    assert [user["username"] for user in items(first_page) + items(second_page)] == ["admin", "user0"]
