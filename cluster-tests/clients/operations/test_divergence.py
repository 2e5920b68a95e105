"""Follows docs/operations/divergence.md."""

import hashlib
import os
import re
import shutil

import pytest
import requests

from harness.cluster import start_cluster
from harness.formats import RELEASED_FORMAT
from harness.health import absence, finding, node_name, overview
from harness.node import OLD, SECRET
from harness.offline import assert_identical, create_group, groups, log_entries, rejoin_empty, start_all, succeeds
from harness.process import crash, exits
from harness.snapshots import COMPACTING, make_snapshot
from harness.waiting import TIMEOUT, eventually

LOST = {f"lost{number}" for number in range(20)}


@pytest.fixture
def nodes(request):
    nodes = start_cluster(config=getattr(request, "param", ""))
    yield nodes
    for node in nodes:
        node.kill()


def roll_back(nodes, later_writes):
    """Makes two nodes lose writes that they and the first node have committed, and lets them continue without it."""
    witness, restored, absent = nodes
    restored.halt()
    copy = shutil.copytree(restored.data, restored.data.with_name("copy"))
    start_all([restored])
    absent.halt()
    for name in LOST:
        create_group(witness, name)
    # A node protects only the entries that it knows to be committed, and its commit index on disk lags by up to two writes.
    for _ in range(2):
        eventually(lambda: witness.api("POST", "/system/properties", json={"@key": "filler", "@value": "x"}), "a later write")
    crash(witness)
    crash(restored)
    shutil.rmtree(restored.data)
    copy.rename(restored.data)
    start_all([restored, absent])
    for number in range(later_writes):
        create_group(restored, f"later{number}")
    assert not groups(absent) & LOST


def assert_stops(node):
    node._start()
    assert exits(node) == 1
    assert "has diverged from the cluster" in node.log[-1] and "move this directory away" in node.log[-1]


@pytest.mark.parametrize("later_writes", [pytest.param(1, marks=pytest.mark.smoke), 60], ids=["the new log is shorter", "the new log is longer"])
def test_a_node_whose_committed_entries_the_leader_lacks_stops_and_stays_down(nodes, later_writes):
    witness, *others = nodes
    member = overview(witness)["nodeId"]
    roll_back(nodes, later_writes)
    assert_stops(witness)

    name = node_name(others[0], member)
    assert "this node has committed entry" in absence(others, name, "diverged")["message"]
    for node in others:
        assert name in finding(node, "divergence")["message"]
        assert "cluster remove" not in str(overview(node)["health"])

    for node in others:
        crash(node)
    witness.log = []
    assert_stops(witness)
    assert "serving http" not in "".join(witness.log)
    assert sum(entry["command"] == "groups.Create" for entry in log_entries(witness, "--limit", 1000)) >= len(LOST)

    start_all(others)
    rejoin_empty(witness)
    assert groups(witness) == {f"later{number}" for number in range(later_writes)}
    assert_identical(nodes)


@pytest.mark.parametrize("nodes", [COMPACTING], indirect=True, ids=[""])
@pytest.mark.parametrize("later_writes", [0, 40], ids=["the new ledger is shorter", "the new ledger is longer"])
def test_a_snapshot_does_not_hide_the_divergence(nodes, later_writes):
    witness, *others = nodes
    roll_back(nodes, later_writes)
    for node in others:
        make_snapshot(node)
    assert_stops(witness)
    assert "Audit table" in witness.log[-1]


def corrupt(node, text):
    """Changes a letter in the snapshot of a stopped node and fixes the digest, as if memory had failed before it was written."""
    file = max(node.data.glob("snapshots/*.snapshot"), key=os.path.getmtime)
    content = file.read_bytes()[:-32]
    assert text.encode() in content
    content = content.replace(text.encode(), text.upper().encode())
    file.write_bytes(content + hashlib.sha256(content).digest())


def divergence(node):
    page = requests.get(node.url + "/metrics", headers={"Authorization": SECRET}, timeout=TIMEOUT).text
    return int(re.search(r'^hearth_health_check_severity{check="divergence"} (\d)', page, re.MULTILINE)[1])


@pytest.mark.parametrize(
    "release",
    ["this", pytest.param("old", marks=pytest.mark.needs("release"))],
    ids=["of this release", "of the last release"],
)
def test_the_leader_finds_a_node_with_another_state_without_being_asked(release):
    nodes = start_cluster(config=f"[cluster]\nformat = {RELEASED_FORMAT}\n" + COMPACTING)
    try:
        *healthy, faulty = nodes
        assert healthy[0].api("POST", "/groups", json={"name": "g", "description": "qzjxkvwpyfb"}).status_code == 201
        make_snapshot(faulty)
        faulty_id = faulty.api("GET", "/cluster", own=True).json()["nodeId"]
        assert [divergence(node) for node in nodes] == [0, 0, 0]
        for node in (faulty, *healthy):
            crash(node)
        corrupt(faulty, "zjxkvwpyf")
        if release == "old":
            faulty.command[0] = OLD
        start_all(healthy)  # the first comparison is 30 seconds after this election
        start_all([faulty])

        eventually(lambda: all(divergence(node) == 3 for node in healthy), "the metric")
        message = f"the state of {node_name(healthy[0], faulty_id)} has diverged from the majority"
        assert message in healthy[0].api("GET", "/cluster", own=True).text
        assert any(message in line for node in healthy for line in node.log)

        faulty.halt()
        rejoin_empty(faulty)
        eventually(lambda: not any(divergence(node) for node in healthy), "the end of the finding")
    finally:
        for node in nodes:
            node.kill()


def test_the_data_of_the_stopped_node_can_be_kept_instead(nodes):
    witness, *others = nodes
    roll_back(nodes, 1)
    assert_stops(witness)
    for node in others:
        crash(node)
    succeeds(witness, "recover", "--yes")
    start_all([witness])
    for node in others:
        rejoin_empty(node)
        assert groups(node) == LOST
    eventually(lambda: len(witness.voters()) == 3, "the vote of every node")
    assert_identical(nodes)
