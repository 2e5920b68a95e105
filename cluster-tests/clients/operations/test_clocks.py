"""One wrong clock on real nodes. The simulation covers the rules under other faults."""

import datetime
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.cluster import leader, start_cluster
from harness.faults import Clock
from harness.health import finding, node_name, overview
from harness.node import Node
from harness.process import crash
from harness.rest import create_user
from harness.waiting import eventually

DAY = datetime.timedelta(days=1)


def assert_right_time(node, username):
    eventually(lambda: node.api("GET", "/system/readiness").ok, "that the node serves")
    create_user(node, username)
    entry = next(one for one in node.api("GET", "/logs/security").json()["logs"] if one["summary"].endswith(username))
    assert abs(entry["timestamp"] - time.time()) < 60


def blamed(node):
    return [one["message"] for one in overview(node)["health"]["findings"] if one["check"] == "clock"]


@pytest.mark.smoke
def test_one_wrong_clock_never_becomes_cluster_time(cleanup):
    clocks = [Clock() for _ in range(3)]
    nodes = start_cluster(faults=lambda index: [clocks[index]])
    for node in nodes:
        cleanup.callback(node.kill)
    wrong = leader(nodes)
    right, dead = (node for node in nodes if node is not wrong)
    clock, name = clocks[nodes.index(wrong)], node_name(wrong)

    clock.jump(25 * DAY)
    crash(dead)
    assert_right_time(wrong, "ann")
    (message,) = eventually(lambda: blamed(right), "the finding")
    assert name in message and "25 days ahead" in message

    # It starts with a clock that is years off, and only one other node can tell it the time.
    crash(wrong)
    clock.jump(-2025 * DAY)
    wrong.resume()
    assert_right_time(wrong, "bob")
    (message,) = eventually(lambda: blamed(right), "the finding")
    assert name in message and "2000 days behind" in message

    # After both have restarted, nothing shows which of the two is right.
    for node in (wrong, right):
        crash(node)
    with ThreadPoolExecutor() as pool:
        list(pool.map(Node.resume, (wrong, right)))
    assert_right_time(wrong, "eve")
    eventually(lambda: "no majority" in finding(right, "cluster_time").get("message", ""), "the finding")
    assert not blamed(right)
