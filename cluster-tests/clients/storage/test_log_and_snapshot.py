"""A damaged snapshot costs no node its membership, and a log that is damaged while its node runs costs no write."""

import contextlib
import datetime
import json
import os
import shutil
import subprocess

import pytest

from harness.cluster import leader_and_follower, start_cluster
from harness.faults.clock import Clock
from harness.faults.disk import Disk, Operation
from harness.faults.files import flip
from harness.formats import RELEASED_FORMAT
from harness.health import finding
from harness.metrics import metric
from harness.node import OLD, Node
from harness.offline import succeeds
from harness.process import crash, let_pass
from harness.uploads import LISTENER, People, https, put
from harness.waiting import TIMEOUT, eventually
from storage.support import add_reader, archive, compact, fill, flip_in_log, is_healthy, repairs


@pytest.fixture
def node():
    node = Node(faults=[Clock()]).serving()
    add_reader(node)
    yield node
    node.kill()


@pytest.fixture
def nodes():
    nodes = start_cluster(config=LISTENER)
    add_reader(nodes[0])
    yield nodes
    for node in nodes:
        node.kill()


def identity(node):
    return json.loads((node.data / "node.json").read_text())


def snapshot(node):
    [path] = node.data.glob("snapshots/*.snapshot")
    return path


def has_recovered(node, bodies):
    eventually(lambda: archive(node) == bodies and is_healthy(node, 3), "the repair")


@pytest.mark.smoke
def test_a_running_node_rewrites_its_deleted_or_damaged_log(node):
    bodies, before = fill(node, 3), identity(node)
    shutil.rmtree(node.data / "log")
    bodies += fill(node, 1)
    crash(node)
    node.resume()
    assert archive(node) == bodies

    def is_repaired():
        let_pass(node, node.faults[0], datetime.timedelta(seconds=61))
        return "Rewrote the damaged log" in str(repairs(node)) and not finding(node, "damage")

    flip_in_log(node, bodies[-1])
    eventually(is_repaired, "the repair")
    bodies += fill(node, 3)
    crash(node)
    node.resume()
    assert archive(node) == bodies

    for harm in (lambda: flip_in_log(node, bodies[-2]), lambda: flip(next(node.data.glob("log/snap.*"))), (node.data / "log/db").unlink):
        bodies.extend(fill(node, 3))
        harm()
        node.restart()
        assert archive(node) == bodies
    assert identity(node) == before


def test_a_start_and_a_recovery_use_the_second_copy_of_the_snapshot(node):
    bodies = fill(node, 3)
    compact(node)
    crash(node)
    flip(snapshot(node))
    node.resume()
    assert archive(node) == bodies
    eventually(lambda: snapshot(node).with_suffix(".copy").exists() and "damaged snapshot" in str(repairs(node)), "a new copy")
    node.halt()
    flip(snapshot(node))
    shutil.rmtree(node.data / "log")
    succeeds(node, "recover", "--yes")
    node.resume()
    assert archive(node) == bodies


@pytest.mark.smoke
def test_two_nodes_fetch_their_snapshots_from_the_third(nodes):
    first, second, third = nodes
    bodies, before = fill(first, 5), [identity(node) for node in nodes]
    compact(first)
    bodies += fill(first, 5)
    crash(third)
    bodies += fill(first, 5)
    crash(second)
    flip(snapshot(second))
    snapshot(third).unlink()
    # The first has to take a new one, which is ahead of the log of the third.
    flip(snapshot(first))
    for node in (second, third):
        node._start()
    for node in (second, third):
        has_recovered(node.serving(), bodies)
        assert "Fetched the snapshot" in str(repairs(node)) and not list(node.data.glob("set-aside-*"))
    assert [identity(node) for node in nodes] == before


def test_the_status_says_what_damaged_nodes_wait_for(nodes):
    first, second, third = nodes
    bodies = fill(first, 3)
    compact(first)
    crash(second)
    crash(third)
    snapshot(second).unlink()
    # It cannot store the one that it fetches.
    obstacle = second.data / "snapshots/1.tmp"
    obstacle.mkdir()
    (third.data / "node.json").write_text("{")
    for node in (second, third):
        node._start()
    reasons = ("is waiting for a snapshot", "is damaged, and waiting to rejoin")
    eventually(lambda: all(reason in finding(first, "quorum").get("message", "") for reason in reasons), "both reasons")
    assert not second.url and not third.url
    obstacle.rmdir()
    eventually(lambda: all(archive(node.serving()) == bodies for node in nodes), "the repairs")


@pytest.mark.needs("mount")
def test_a_node_rejoins_with_its_uploads_and_its_mount_points(nodes, tmp_path):
    node, bodies, content = nodes[2], fill(nodes[0], 3), os.urandom(1000)
    url = put(node, People(), "reader", "photo.jpg", content)
    compact(node)
    node.halt()
    parts = [node.data / part for part in ("files", "log", "tables", "snapshots", "index")]
    with contextlib.ExitStack() as stack:
        for part in parts:
            volume = shutil.move(part, tmp_path)
            part.mkdir()
            subprocess.run(["mount", "--bind", volume, part], check=True)
            stack.callback(subprocess.run, ["umount", "-l", part], check=True)
        uploads = lambda: {path: path.stat().st_mtime_ns for path in parts[0].rglob("*") if path.is_file()}
        before = uploads()
        os.truncate(node.data / "log/db", 100)
        node.resume()
        has_recovered(node, bodies)
        [aside] = node.data.glob("set-aside-*")
        assert (aside / "log/db").stat().st_size == 100 and not (aside / "files").exists()
        assert before and uploads() == before and https(node, "GET", url).data == content
        crash(node)


@pytest.mark.needs("release")
def test_a_node_without_its_snapshot_heals_among_nodes_of_the_last_release(cleanup):
    nodes = start_cluster(binary=OLD)
    for node in nodes:
        cleanup.callback(node.kill)
    add_reader(node)
    bodies = fill(node, 3)
    compact(node)
    node.halt()
    flip(snapshot(node))
    node.resume(os.environ["HEARTH_BIN"])
    has_recovered(node, bodies)


@pytest.mark.needs("release")
def test_the_last_release_opens_a_rewritten_log_and_two_snapshots(cleanup):
    node = Node(f"[cluster]\nformat = {RELEASED_FORMAT}\n").serving()
    cleanup.callback(node.kill)
    add_reader(node)
    bodies = fill(node, 3)
    flip_in_log(node, bodies[0])
    node.halt()
    assert snapshot(node).with_suffix(".copy").exists()
    node.resume(OLD)
    assert archive(node) == bodies


def test_a_stop_writes_a_deleted_snapshot_and_identity_again(node):
    bodies, before = fill(node, 3), identity(node)
    compact(node)
    shutil.rmtree(node.data / "snapshots")
    (node.data / "node.json").unlink()
    node.restart()
    assert archive(node) == bodies and identity(node) == before


def test_a_start_writes_damaged_settings_of_sled_again(node):
    bodies = fill(node, 3)
    node.halt()
    flip(node.data / "log/conf")
    node.resume()
    assert archive(node) == bodies


def test_a_start_ends_whichever_segment_of_a_purged_log_is_damaged(cleanup, tmp_path):
    """sled skips the rest of an older segment after a bad checksum, and can then loop in its own tree."""
    node = Node("[store]\nsnapshot_log_entries = 600\nkept_log_bytes = 100000\n").serving()
    cleanup.callback(node.kill)
    add_reader(node)
    bodies = fill(node, 600, 8000)
    eventually(lambda: metric(node, "hearth_raft_purged_index") > 500, "the purge")
    bodies += fill(node, 20, 100)
    node.halt()
    stopped = shutil.copytree(node.data, tmp_path / "stopped")

    segments = range(0, (stopped / "log/db").stat().st_size - 3000, 512 * 1024)
    for offset in segments[-8:]:
        shutil.rmtree(node.data)
        shutil.copytree(stopped, node.data)
        flip(node.data / "log/db", offset + 3000)

        node._start()
        assert node.told.wait(TIMEOUT), f"the start hangs after damage at {offset}"
        assert archive(node) == bodies if node.url else "is damaged" in node.log[-1], node.log[-3:]
        crash(node)


def test_a_follower_whose_disk_hangs_does_not_keep_the_leader_from_purging(cleanup):
    nodes = start_cluster(config="[store]\nsnapshot_log_entries = 20\nkept_log_bytes = 0\n", faults=lambda _: [Disk()])
    for node in nodes:
        cleanup.callback(node.kill)
    leader, follower = leader_and_follower(nodes)
    add_reader(leader)

    with follower.faults[0].stall(Operation.SYNC):
        bodies = fill(leader, 50, 100)
        applied = metric(leader, "hearth_raft_applied_index")
        eventually(lambda: bodies.extend(fill(leader, 1, 100)) or metric(leader, "hearth_raft_purged_index") > applied, "the purge")
    has_recovered(follower, bodies)
