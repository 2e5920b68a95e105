"""A node keeps serving when the reader of its standard error stalls."""

import pytest

from harness.cluster import leader_and_follower, start_cluster
from harness.health import finding, overview
from harness.metrics import metric
from harness.node import Node
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually

DROPPED = "hearth_logging_dropped_lines_total"


def block(node: Node) -> None:
    node.log_is_read.clear()

    # The reader may be about to take one more buffer.
    for _ in range(3):
        node.fill_log_pipe()
        node.api("GET", "/users", headers={"Authorization": "outdated"})


def test_a_leader_with_a_blocked_log_survives_a_follower_and_can_be_stopped():
    nodes = start_cluster()
    try:
        leader, follower = leader_and_follower(nodes)
        (other,) = set(nodes) - {leader, follower}
        block(leader)

        other.process.kill()
        eventually(lambda: finding(follower, "members"), "the loss of the follower")
        create_user(follower, "ann")

        found = eventually(lambda: finding(follower, "logging"), "the finding")
        assert (found["severity"], found["node"]) == ("warning", overview(leader)["nodeId"])

        leader.process.terminate()
        assert leader.process.wait(TIMEOUT) == 0
    finally:
        for node in nodes:
            node.kill()


@pytest.mark.smoke
def test_dropped_lines_are_counted_and_the_last_lines_appear():
    node = Node('[log]\nfilter = "info,openraft=debug"\n').serving()
    try:
        block(node)

        def has_dropped():
            for _ in range(20):
                node.api("POST", "/system/properties", json={"key": "noise", "value": "x"}).raise_for_status()
            return metric(node, DROPPED) > 0

        eventually(has_dropped, "a full queue")
        assert "have been dropped" in finding(node, "logging")["message"]

        node.log_is_read.set()
        eventually(lambda: any("dropped log lines" in line for line in node.log), "the report in the log")

        node.halt()
        assert any('"stopping"' in line for line in node.log)
    finally:
        node.kill()
