"""A node that gets no further threads, or little CPU time, keeps serving and says what it lacks."""

import time

import pytest

from harness.cli import run_cli
from harness.cluster import leader, start_cluster
from harness.faults import ThreadLimit
from harness.health import finding, node_name, overview
from harness.metrics import metric
from harness.node import Node
from harness.rest import create_user
from harness.throttle import HighPriority, throttled
from harness.waiting import eventually

# After this many seconds, Tokio ends an idle thread.
THREAD_KEEP_ALIVE = 10
ADVICE = "raise the node's limit of threads"


def test_a_node_that_cannot_start_threads_works_with_those_that_it_has(request):
    node = Node(faults=[limit := ThreadLimit()]).serving()
    request.addfinalizer(node.kill)
    eventually(lambda: metric(node, 'hearth_worker_last_run_time_seconds{worker="health-checks"}'), "the end of the start")

    with limit.reached():
        time.sleep(THREAD_KEEP_ALIVE + 1)
        assert node.process.poll() is None, node.log[-1]
        create_user(node, "ann")
        assert node.api("GET", "/users/ann/messages", own=True).ok

        # A compaction and a download need a thread of their own.
        compacted = run_cli(node, "cluster", "compact", via="url")
        assert "503" in compacted.stderr and ADVICE in compacted.stderr, compacted.stderr
        refused = node.api("GET", "/backup", own=True, accept="*/*")
        assert refused.status_code == 503 and ADVICE in refused.text, refused.text
        assert not finding(node, "panics")

    assert run_cli(node, "cluster", "compact", via="url").returncode == 0
    assert node.api("GET", "/backup", own=True, accept="*/*").ok


@pytest.mark.timing
def test_a_throttled_leader_is_named_until_it_hands_over(request):
    nodes = start_cluster(faults=lambda _: [HighPriority()])
    for node in nodes:
        request.addfinalizer(node.kill)
    slow = leader(nodes)
    name, other = node_name(slow), next(node for node in nodes if node is not slow)

    def health_that_names_it() -> dict | None:
        # On a busy machine, another node can get a warning first.
        health = overview(other)["health"]
        return health if health["summary"].startswith(f"Degraded: {name}: the leader gets too little CPU time") else None

    with throttled(slow):
        health = eventually(health_that_names_it, "the finding")
        assert leader(nodes) is slow

        message = next(one["message"] for one in health["findings"] if (one["check"], one["severity"]) == ("cpu", "degraded"))
        advice = message.split("`")[1].split()
        assert advice[:3] == ["hearth", "cluster", "transfer"]
        assert run_cli(other, *advice[1:], via="url").returncode == 0
        eventually(lambda: finding(other, "cpu").get("severity") == "warning", "that it is only a warning")
