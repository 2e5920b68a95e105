"""A node of a cluster repairs its store from the others, or becomes a new member."""

import datetime
import json
import shutil
import uuid

import pytest

from harness.chat_api import call
from harness.cluster import leader_and_follower, start_cluster
from harness.faults.clock import Clock
from harness.faults.disk import Disk, Operation
from harness.faults.files import flip
from harness.health import finding, node_name, overview
from harness.offline import rejoin_empty
from harness.process import crash, exits, let_pass
from harness.waiting import eventually
from storage.support import add_reader, archive, compact, fill, fingerprint, flip_in_log, is_healthy, repairs, segments


@pytest.fixture
def nodes():
    nodes = start_cluster(faults=lambda _: [Disk(), Clock()])
    add_reader(nodes[0])
    yield nodes
    for node in nodes:
        node.kill()


def node_id(node):
    return json.loads((node.data / "node.json").read_text())["node_id"]


def has_recovered(node, bodies):
    return eventually(lambda: archive(node) == bodies and is_healthy(node, 3), "the repair")


@pytest.mark.smoke
def test_a_damaged_table_is_repaired_and_a_damaged_log_makes_a_new_member(nodes):
    node, bodies = nodes[2], fill(nodes[0], 20)
    compact(node)
    node.halt()
    flip(segments(node)[0])
    node.resume()
    has_recovered(node, bodies)
    eventually(lambda: any("Repaired archived messages" in text for text in repairs(node)), "the event")

    bodies += fill(node, 3)
    node.halt()
    flip_in_log(node, bodies[-2])
    old, damaged = node_id(node), (node.data / "log/db").read_bytes()
    node.resume()
    has_recovered(node, bodies)
    [aside] = node.data.glob("set-aside-*")
    assert old not in node.voters() and (aside / "log/db").read_bytes() == damaged
    assert any(aside.name in text for text in repairs(node))
    assert compact(node)["setAside"] == [{"node": node_id(node), "name": node_name(node), "path": str(aside)}]


def test_the_scrub_finds_what_nobody_reads(nodes):
    node, bodies = nodes[1], fill(nodes[0], 300, 200)
    node.restart()  # The first scrub begins a minute after a start, and filling can take that long.
    compact(node)
    flip(segments(node, "audit")[0], 10)
    segments(node)[0].unlink()
    flip(node.data / "tables/payloads/manifest")
    flip(next(node.data.glob("snapshots/*.snapshot")))
    let_pass(node, node.faults[1], datetime.timedelta(seconds=61))
    wanted = ("audit entries", "archived messages", "snapshot", "manifest")
    eventually(lambda: all(word in str(repairs(node)) for word in wanted), "the repairs")
    node.restart()
    has_recovered(node, bodies)
    assert not list(node.data.glob("set-aside-*"))


@pytest.mark.timing
def test_a_leader_replaces_its_damaged_snapshot_for_a_new_node(nodes):
    leader, follower = leader_and_follower(nodes)
    bodies = fill(leader, 5)
    compact(leader)
    flip(next(leader.data.glob("snapshots/*.snapshot")))
    crash(follower)
    rejoin_empty(follower)
    has_recovered(follower, bodies)
    assert "snapshot" in str(repairs(leader))


def test_a_damaged_cluster_id_makes_a_new_member(nodes):
    node, bodies = nodes[2], fill(nodes[0], 3)
    node.halt()
    identity = json.loads((node.data / "node.json").read_text())
    (node.data / "node.json").write_text(json.dumps({**identity, "cluster_id": str(uuid.uuid4())}))
    node.resume()
    has_recovered(node, bodies)
    assert identity["node_id"] not in node.voters()


def test_a_segment_that_a_flush_cannot_read_is_repaired(nodes):
    node, bodies = nodes[1], fill(nodes[0], 3)
    compact(node)
    with node.faults[0].fail(Operation.READ, path=f"archive/{segments(node)[0].name}"):
        bodies += fill(node, 3)
        compact(node)
        has_recovered(node, bodies)
        eventually(lambda: repairs(node), "the event")


def test_a_transient_read_error_triggers_no_repair_and_a_lasting_one_does(nodes):
    node, bodies = nodes[1], fill(nodes[0], 20)
    compact(node)
    disk, old = node.faults[0], node_id(node)
    node.halt()
    with disk.fail(Operation.READ, path="log/db", times=1):
        node._start()
        assert exits(node) == 1
    node.resume()
    with disk.fail(Operation.READ, path="tables/archive", times=2) as fault:
        eventually(lambda: archive(node) == bodies and fault.calls > 5, "the second attempt")
    assert node_id(node) == old and repairs(node) == []
    node.restart()
    with disk.fail(Operation.READ, path=f"archive/{segments(node)[0].name}"):
        has_recovered(node, bodies)
        eventually(lambda: repairs(node), "the event")


def test_no_good_copy_is_given_up_while_another_node_is_damaged_or_down(nodes, tmp_path):
    first, second, third = nodes
    bodies = fill(first, 20)
    compact(first)
    bodies += fill(first, 3)
    eventually(lambda: archive(third) == bodies, "replication")
    third.halt()
    shutil.rmtree(third.data / "log")
    for node in (first, second):
        node.halt()
        intact = shutil.copytree(node.data / "tables", tmp_path / str(node_id(node)))
        flip(segments(node)[0])
    before = fingerprint(third)
    third._start()
    first._start()
    eventually(lambda: "cannot rejoin" in "".join(third.log), "the wait")
    crash(third)
    second.resume()
    first.serving()
    eventually(lambda: archive(first) is None and finding(first, "damage"), "the finding")
    assert not overview(first)["health"]["healthy"]
    assert "only good copy" in call(first, "DELETE", f"/cluster/nodes/{node_id(third)}").text
    third._start()
    eventually(lambda: "has damaged data too" in "".join(third.log), "the reason")
    assert fingerprint(third) == before
    crash(second)
    shutil.rmtree(second.data / "tables")
    shutil.copytree(intact, second.data / "tables")
    second.resume()
    has_recovered(third.serving(), bodies)
    has_recovered(first, bodies)
