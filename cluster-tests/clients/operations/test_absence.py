"""Follows docs/operations/absent-nodes.md. The tests share one cluster, and each brings its absent member back."""

import contextlib
import shutil
import signal
import time

import pytest

from harness.cli import run_cli
from harness.cluster import leader, start_cluster
from harness.console import Visitor, text
from harness.faults.panics import Failpoints
from harness.formats import NEWEST_FORMAT, RELEASED_FORMAT
from harness.health import absence, finding, node_name, overview
from harness.node import Node
from harness.ports import free_address
from harness.process import crash, exits
from harness.terminal import Terminal, install_hearth
from harness.waiting import eventually


@pytest.fixture(scope="module")
def nodes():
    """The last node holds back the store format, like the last old node of an upgrade."""
    nodes = start_cluster(config=lambda index: f"[cluster]\nformat = {RELEASED_FORMAT}\n" if index == 2 else "")
    yield nodes
    for node in nodes:
        node.kill()


def option(node, name):
    return node.command[node.command.index(name) + 1]


def set_option(node, name, value):
    node.command[node.command.index(name) + 1] = value


def await_health(nodes):
    for node in nodes:
        eventually(lambda node=node: overview(node)["health"]["healthy"], "a healthy cluster")


@contextlib.contextmanager
def restored(nodes, node):
    """Afterwards, restarts the node with the command and the environment that it had."""
    command, environment = list(node.command), dict(node.environment)
    yield node_name(node)

    crash(node)
    node.command, node.environment, node.faults = command, environment, []
    node.resume()
    await_health(nodes)


@pytest.mark.smoke
def test_a_killed_node_has_a_reason_a_time_and_advice_that_names_it(nodes, tmp_path):
    *others, lost = nodes
    with restored(nodes, lost) as name:
        crash(lost)
        killed = time.time()

        found = absence(others, name, "connection_refused")
        assert killed - 10 < found["sinceTime"] / 1000 < killed + 1
        assert option(lost, "--cluster-advertise") in found["message"]

        eventually(lambda: f"`hearth cluster remove {name}`" in finding(others[0], "members")["remedy"], "the advice")
        status = run_cli(others[0], "cluster", "status").stdout
        assert f"absent     {name} since " in status and found["message"] in status
        visitor = Visitor(others[0])
        eventually(lambda: found["message"] in text(visitor.get("cluster")), "the card")

        member = next(one["id"] for one in overview(others[0])["nodes"] if one["name"] == name)
        install_hearth(tmp_path)
        with Terminal(f"hearth cluster remove {name}", tmp_path, {"HEARTH_DATA_DIR": str(others[0].data)}, typed=b"n\n") as prompt:
            assert prompt.wait() == 1

        # This key may not remove the node, which the next test needs.
        reader = others[0].api("POST", "/keys", own=True, json={"name": "reader", "scopes": ["cluster:read"], "expires": None}).json()["key"]
        scripted = run_cli(others[0], "cluster", "remove", name, environment={"HEARTH_API_SECRET": reader}).stderr
        for shown in (status, prompt.screen, scripted, text(visitor.get(f"node?id={member}&do=remove"))):
            assert f"switches the cluster to store format {NEWEST_FORMAT} for good" in shown


def test_a_panic_and_a_failed_start_leave_their_errors(nodes):
    *others, failing = nodes
    with restored(nodes, failing) as name:
        failing.faults = [failpoints := Failpoints()]
        failing.restart()
        await_health(nodes)
        failpoints.arm("apply")
        others[0].api("POST", "/groups", json={"name": "fatal"})
        assert exits(failing) == -signal.SIGABRT
        assert "injected panic at apply.rs" in absence(others, name, "fatal_error")["message"]
        assert "cluster remove" not in finding(others[0], "members")["remedy"]

        # A power cut of the others loses neither the name, nor the error, nor the time.
        known = absence(others, name, "fatal_error")
        for node in others:
            file = node.data / "absences"
            eventually(lambda file=file: file.exists() and b"injected panic" in file.read_bytes(), "the saved absence")
        for node in others:
            crash(node)
        for node in others:
            node.resume()
        assert abs(absence(others, name, "fatal_error")["sinceTime"] - known["sinceTime"]) < 2000

        set_option(failing, "--domain", "other.example")
        failing._start()
        assert exits(failing) == 1
        assert "not to other.example" in absence(others, name, "fatal_error")["message"]


def test_another_cluster_secret_is_named_whichever_side_refuses(nodes):
    *others, late = nodes
    with restored(nodes, late) as name:
        secret = late.environment["HEARTH_CLUSTER_SECRET"]
        late.environment["HEARTH_CLUSTER_SECRET"] = "the-previous-cluster-secret"
        # With this, it trusts the others, and only learns from their alerts that they do not trust it.
        late.environment["HEARTH_CLUSTER_ACCEPTED_SECRET"] = secret
        late.restart()

        absence(others, name, "other_secret")
        assert finding(others[0], "members")["message"] == f"{name} is running with another cluster secret"
        eventually(lambda: "another cluster secret" in finding(late, "quorum").get("message", ""), "the reason on the other side")


def test_a_wrong_advertised_address_is_named_in_the_advice(nodes):
    first = leader(nodes)
    mistyped, typo = next(node for node in nodes if node is not first), free_address()
    with restored(nodes, mistyped):
        set_option(mistyped, "--cluster-advertise", typo)
        mistyped.restart()

        def remedy():
            return finding(first, "connectivity").get("remedy", "")

        eventually(lambda: f"{typo}: Connection refused" in remedy() and "`cluster.advertise`" in remedy(), "the advice")


def test_a_clone_is_reported_and_does_not_displace_the_original(nodes):
    first = leader(nodes)
    original = next(node for node in nodes if node is not first)
    name, member = node_name(original), overview(original)["nodeId"]

    def is_up():
        return next(one["up"] for one in overview(first)["nodes"] if one["id"] == member)

    original.halt()
    eventually(lambda: not is_up(), "the end of the original's process")
    options = [word for key in ("--cluster-advertise", "--cluster-seeds", "--cluster-bootstrap-expect") for word in (key, option(original, key))]
    clone = Node(options=["--cluster-listen", own_address := free_address(), *options], start=False)
    try:
        # The clone boots first, and the leader accepts it, although no node can reach it.
        shutil.copytree(original.data, clone.data)
        clone._start()
        eventually(is_up, "the clone's start in the log")

        original.resume()
        assert exits(clone) == 1
        await_health(nodes)
        for node in nodes:
            eventually(lambda node=node: f"a copy of {name} was started at 127." in finding(node, "duplicate_node").get("message", ""), "the finding")

        # Its service manager restarts it, and it finds the original running.
        clone._start()
        assert exits(clone) == 1

        # With an address of its own, it would now pass for a node that has moved.
        original.halt()
        set_option(clone, "--cluster-advertise", own_address)
        clone._start()
        assert exits(clone) == 1 and "this data directory is a copy" in clone.log[-1]
    finally:
        clone.kill()

    original.resume()
    await_health(nodes)
