"""Drains and planned maintenance, through the command line and the console."""

import threading
from concurrent.futures import ThreadPoolExecutor

from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.console import Console
from harness.health import finding, node_name, overview
from harness.metrics import is_leader
from harness.node import Node
from harness.rest import node_id
from harness.waiting import TIMEOUT, eventually


def cluster(cleanup, size=3):
    nodes = start_cluster(size)
    for node in nodes:
        cleanup.callback(node.kill)
    run_cli(nodes[0], "cluster", "next", "--wait", check=True)
    return nodes


def drain(node, *options):
    return run_cli(node, "cluster", "drain", *options, via="data-dir", timeout=4 * TIMEOUT)


def is_ready(node):
    return node.api("GET", "/system/readiness").ok


def in_maintenance(node):
    return [one["name"] for one in overview(node)["nodes"] if one["maintenance"]]


def test_nodes_that_all_wait_at_once_restart_in_turn(cleanup):
    nodes, turn = cluster(cleanup), threading.Lock()

    def restart(node):
        done = drain(node, "--wait")
        assert done.stdout.startswith(f"{node_name(node)} is drained and can be stopped"), done
        assert turn.acquire(blocking=False), "two nodes have the turn"
        assert [one for one in nodes if not is_ready(one)] == [node] and not is_leader(node)
        node.restart()
        turn.release()

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(restart, nodes))
    eventually(lambda: not in_maintenance(nodes[0]), "the end of the last turn")

    # Of plain drains at the same moment, at most one succeeds, and the others are undone.
    with ThreadPoolExecutor(3) as pool:
        drained = [node for node, done in zip(nodes, pool.map(drain, nodes), strict=True) if done.returncode == 0]
    assert len(drained) <= 1
    eventually(lambda: [node for node in nodes if not is_ready(node)] == drained, "the others to serve")


def test_an_overdue_node_keeps_its_turn_until_it_is_removed(cleanup):
    first, second, _, away = cluster(cleanup, 4)
    name = node_name(away)
    assert drain(away).returncode == 0
    away.halt()
    eventually(lambda: overview(first)["health"]["status"] == "warning", "a warning only")
    assert f"{name}: away" in finding(first, "drained")["message"]
    assert drain(first, "--node", name, "--deadline", "1s").returncode == 0
    eventually(lambda: finding(first, "drained")["severity"] == "critical", "the escalation")
    refused = drain(second, "--wait=1")
    assert refused.returncode == 5 and f"{name} is in maintenance" in refused.stderr and is_ready(second), refused
    eventually(lambda: run_cli(first, "cluster", "remove", name, "--yes").returncode == 0, "the removal")
    assert drain(second, "--wait").returncode == 0


def test_a_drain_that_would_lose_the_quorum_needs_force(cleanup):
    first, *others = nodes = cluster(cleanup)
    # A load balancer's retry drains no second node.
    for node in nodes:
        assert node.api("POST", "/cluster/drain", own=True, headers={"Idempotency-Key": "drain"}).ok
    assert [node for node in nodes if is_ready(node)] == others
    assert drain(first).returncode == 0
    for refused in (drain(others[0]), drain(first, node_name(others[1]))):
        assert refused.returncode == 5 and f"would lose the quorum: {node_name(first)} is about to stop" in refused.stderr, refused
    assert in_maintenance(first) == [node_name(first)] and all(map(is_ready, others))

    drains = [drain(node, "--force") for node in nodes]
    assert [(done.returncode, "not safe" in done.stderr) for done in drains] == [(0, False), (0, True), (0, True)], drains
    eventually(lambda: overview(first)["health"]["summary"].startswith("Critical: no node is ready"), "the finding")
    assert f"undrain --node {node_name(others[0])}" in run_cli(first, "cluster", "undrain", check=True).stderr
    assert not finding(first, "readiness") and len(in_maintenance(first)) == 2

    # The status shows the failure before the node is declared down.
    run_cli(others[0], "cluster", "undrain", check=True)
    others[1].kill()
    assert drain(first).returncode == 5
    others[0].kill()
    alone = drain(first)
    assert alone.returncode == 0 and "may not have recorded" in alone.stderr, alone


def test_a_drain_does_not_wait_for_a_turn_that_cannot_come(cleanup):
    node, reason = Node().serving(), "needs 3 voters"
    cleanup.callback(node.kill)
    for option, words in [("--wait", reason), *((f"--deadline={bad}", "between 1s and 30d") for bad in ("0s", "31d", "5", "é"))]:
        refused = drain(node, option)
        assert refused.returncode == 1 and words in refused.stderr and is_ready(node), refused
    done = drain(node)
    assert done.stdout.startswith(f"{node_name(node)} is drained") and reason in done.stderr and not is_ready(node), done


def test_the_console_asks_before_a_drain(cleanup):
    node = Node().serving()
    cleanup.callback(node.kill)
    console, number = Console(node), node_id(node)
    for question in (console.get("node", id=number, do="drain"), console.post("node", "drain", node=number)):
        assert f"cannot spare {node_name(node)}" in question.text and is_ready(node)
    assert console.post("node", "drain", node=number, deadline="2h", anyway="yes").ok
    planned = overview(node)["nodes"][0]["maintenance"]
    assert planned["deadlineTime"] - planned["startTime"] == 2 * 3600 * 1000 and not is_ready(node)
    assert drain(node).returncode == 0
    assert overview(node)["nodes"][0]["maintenance"]["deadlineTime"] > planned["deadlineTime"] - 1000


def test_a_recovered_node_is_not_in_maintenance(cleanup):
    node, *others = cluster(cleanup)
    assert drain(node).returncode == 0
    for one in (node, *others):
        one.halt()
    run_cli(node, "recover", "--yes", via="data-dir", check=True)
    node.resume()
    assert not in_maintenance(node)
