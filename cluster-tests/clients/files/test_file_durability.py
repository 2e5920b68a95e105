"""Uploaded files survive membership changes and corrupt copies, and every loss is reported."""

import hashlib
import os
import random
import shutil
from datetime import timedelta

import pytest

from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.faults.clock import Clock
from harness.metrics import metric
from harness.node import Node
from harness.ports import free_ports
from harness.process import let_pass
from harness.rest import create_user
from harness.uploads import LISTENER, People, https, put
from harness.waiting import eventually

UNHEALTHY = 7


@pytest.fixture
def nodes():
    """The test adds its nodes to this list, and they are killed at its end."""
    started = []
    yield started
    for node in started:
        node.kill()


def start(nodes, size=3, config=LISTENER, **more):
    nodes.extend(start_cluster(size, config=config, **more))
    create_user(nodes[0], "ann")
    return sorted(nodes, key=node_id)


def join(nodes, seed, config=LISTENER):
    """Starts one more node, and waits until it votes."""
    (port,) = free_ports(1)
    seeds = ",".join(address(node) for node in nodes[-3:])
    new = Node(config, options=["--cluster-listen", f"127.0.0.1:{port}", "--cluster-seeds", seeds, "--cluster-bootstrap-expect", "3"])
    nodes.append(new.serving())
    eventually(lambda: node_id(new) in seed.voters(), "the vote of the new node")
    return new


def address(node):
    return node.command[node.command.index("--cluster-listen") + 1]


def node_id(node):
    def listed():
        """A node that has just joined may not have applied its own entry yet."""
        answer = node.api("GET", "/cluster/nodes", own=True)
        return answer.ok and [member["id"] for member in answer.json() if member["address"] == address(node)]

    return max(eventually(listed, "the node among the members"))


def copy_of(node, data):
    return node.data / "files" / hashlib.sha256(data).hexdigest()


def is_intact(node, data):
    try:
        return copy_of(node, data).read_bytes() == data
    except FileNotFoundError:
        return False


def upload(cluster, count=1, size=300_000):
    """Uploads files, and waits until every node stores them. Returns their contents by URL."""
    people, contents = People(), [random.Random(n).randbytes(size) for n in range(count)]
    files = {put(cluster[0], people, "ann", f"{n}.jpg", data): data for n, data in enumerate(contents)}
    eventually(lambda: all(copy_of(node, data).exists() for node in cluster for data in contents), "the files on every node")
    return files


def flip_bit(node, data, keep_mtime=True):
    """Corrupts a copy as a failing disk does: the modification time stays."""
    path = copy_of(node, data)
    before = path.stat()
    with path.open("r+b") as file:
        file.seek(len(data) // 2)
        file.write(bytes([data[len(data) // 2] ^ 1]))
    if keep_mtime:
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def leave_only_copy_on(holder, cluster, data):
    """Deletes the other copies, and kills the node that has the last one."""
    for node in cluster:
        if node is not holder:
            copy_of(node, data).unlink()
    holder.process.kill()
    holder.process.wait()


def refusal(node, removed):
    """Waits until the removal is refused because of files that only that node has."""
    return eventually(lambda: "only copies of 1 " in run_cli(node, "cluster", "remove", removed, "--yes").stderr, "the refusal")


@pytest.mark.smoke
def test_replacing_every_node_in_turn_keeps_all_files(nodes):
    cluster = start(nodes)
    files = upload(cluster, count=60, size=2000)
    for _ in range(3):
        old = cluster[0]
        new, removed = join(nodes, old), node_id(old)
        old.halt()
        eventually(lambda new=new, removed=removed: run_cli(new, "cluster", "remove", removed, "--yes").returncode == 0, "the removal")
        cluster = [*cluster[1:], new]
        assert all(sum(is_intact(node, data) for node in cluster) >= 2 for data in files.values())
    assert all(https(cluster[0], "GET", url).data == data for url, data in files.items())
    eventually(lambda: run_cli(cluster[0], "cluster", "status").returncode == 0, "a healthy cluster")


def test_a_node_with_the_only_copy_is_removed_only_after_the_others_have_fetched_it(nodes):
    asked, other, holder = cluster = start(nodes)
    ((url, data),) = upload(cluster).items()
    removed = node_id(holder)
    leave_only_copy_on(holder, cluster, data)
    refusal(asked, removed)
    refusal(other, removed)
    holder.resume()
    eventually(lambda: run_cli(asked, "cluster", "remove", removed, "--yes").returncode == 0, "the removal")
    assert is_intact(asked, data) and is_intact(other, data)
    assert https(other, "GET", url).data == data


@pytest.mark.parametrize("way_out", ["delete", "force"])
def test_a_dead_node_can_be_removed_when_its_files_are_lost_for_good(nodes, way_out):
    _, asked, holder = cluster = start(nodes)
    lost, kept = upload(cluster, count=2).items()
    removed = node_id(holder)
    leave_only_copy_on(holder, cluster, lost[1])
    refusal(asked, removed)
    (number,) = run_cli(asked, "file", "list", "--unavailable", "--quiet").stdout.split()
    if way_out == "delete":
        assert run_cli(asked, "file", "delete", number, "--yes").returncode == 0
    done = run_cli(asked, "cluster", "remove", removed, "--yes", *["--force"] * (way_out == "force"))
    assert done.returncode == 0, done.stderr
    assert https(asked, "GET", kept[0]).data == kept[1]
    if way_out == "force":
        eventually(lambda: "1 uploaded file is on no reachable node" in run_cli(asked, "cluster", "status").stdout, "the loss in the status")
        assert run_cli(asked, "cluster", "status").returncode == UNHEALTHY
        eventually(lambda: sum(metric(node, "hearth_files_under_replicated") for node in cluster[:2]) == 1, "the leader's count")
        eventually(lambda: metric(asked, "hearth_files_missing") == 1, "the node's count")
        assert run_cli(asked, "file", "delete", number, "--yes").returncode == 0
    eventually(lambda: run_cli(asked, "cluster", "status").returncode == 0, "a healthy cluster")


@pytest.mark.timing
def test_automatic_removal_waits_for_the_files_of_a_silent_node(nodes):
    *others, holder = cluster = start(nodes, 4, LISTENER + "[cluster]\nremove_after_s = 8\n")
    ((_, data),) = upload(cluster).items()
    removed = node_id(holder)
    leave_only_copy_on(holder, cluster, data)
    eventually(lambda: any("only copies of 1 " in line for node in others for line in node.log), "the postponed removal in the log")
    assert removed in others[0].voters()
    shutil.copy(copy_of(holder, data), others[1].data / "salvaged")
    (others[1].data / "salvaged").rename(copy_of(others[1], data))
    eventually(lambda: len(others[0].voters()) == 3, "the removal")
    assert sum(is_intact(node, data) for node in others) >= 2


@pytest.mark.smoke
def test_a_corrupt_copy_is_never_served_and_is_replaced(nodes, tmp_path):
    bad, *_ = cluster = start(nodes)
    ((url, data),) = upload(cluster).items()
    flip_bit(bad, data)
    assert https(bad, "GET", url).data == data
    eventually(lambda: is_intact(bad, data), "the repair after a download")

    flip_bit(bad, data, keep_mtime=False)
    assert https(bad, "GET", url, headers={"Range": "bytes=149000-150999"}).data == data[149_000:151_000]
    eventually(lambda: is_intact(bad, data), "the repair after a range request")

    flip_bit(bad, data)
    done = run_cli(bad, "backup", tmp_path / "backup")
    assert done.returncode == 0, done.stderr
    assert is_intact(bad, data)
    assert metric(bad, "hearth_files_corrupt_total") == 3
    assert os.listdir(bad.data / "files") == [copy_of(bad, data).name]


def test_a_new_node_skips_peers_with_corrupt_copies(nodes):
    *bad, good = cluster = start(nodes)
    files = upload(cluster, count=8)
    for node in bad:
        for data in files.values():
            flip_bit(node, data)
    new = join(nodes, good)
    eventually(lambda: all(is_intact(new, data) for data in files.values()), "intact copies on the new node")


def test_the_scrub_repairs_files_that_nobody_reads(nodes):
    cluster = start(nodes, config=LISTENER + "scrub_interval_s = 1\n")
    flipped, deleted = upload(cluster, count=2).values()
    flip_bit(cluster[1], flipped)
    copy_of(cluster[1], deleted).unlink()
    eventually(lambda: is_intact(cluster[1], flipped) and is_intact(cluster[1], deleted), "the repair")


def test_the_scrub_starts_after_ten_minutes_and_runs_again_after_a_day(nodes):
    clock = Clock()
    node = Node(LISTENER, faults=[clock]).serving()
    nodes.append(node)
    create_user(node, "ann")
    for data, span in zip(upload([node], count=2).values(), (timedelta(minutes=11), timedelta(hours=25)), strict=True):
        flip_bit(node, data)
        let_pass(node, clock, span)
        eventually(lambda data=data: not copy_of(node, data).exists(), "the removal of the corrupt copy")


def test_a_backup_that_lacks_files_fails_and_keeps_older_backups(nodes, tmp_path):
    node = Node(LISTENER).serving()
    nodes.append(node)
    create_user(node, "ann")
    (url, lost), (_, kept) = upload([node], count=2).items()
    backups = tmp_path / "backups"
    backups.mkdir()
    older = backups / "hearth-2020-01-01T000000Z.backup"
    assert run_cli(node, "backup", older).returncode == 0
    last_backup = metric(node, "hearth_last_backup_time_seconds")
    flip_bit(node, lost)
    assert https(node, "GET", url).status == 503

    done = run_cli(node, "backup", "--keep", 1, backups)
    assert (done.returncode, "lacks 1 of the uploaded files" in done.stderr) == (UNHEALTHY, True), done.stderr
    assert metric(node, "hearth_last_backup_time_seconds") == last_backup
    _, incomplete = sorted(backups.iterdir())
    assert [run_cli(node, "backup", "verify", backup).returncode for backup in (older, incomplete)] == [0, UNHEALTHY]
    done = run_cli(node, "restore", incomplete, "--data-dir", tmp_path / "partial")
    assert (done.returncode, "lacks 1 of the uploaded files" in done.stderr) == (0, True), done.stderr
    assert os.listdir(tmp_path / "partial/files") == [copy_of(node, kept).name]

    # The manual's procedure for getting a lost file back from an older backup.
    assert run_cli(node, "restore", older, "--data-dir", tmp_path / "scratch").returncode == 0
    (tmp_path / "scratch/files" / copy_of(node, lost).name).rename(copy_of(node, lost))
    eventually(lambda: https(node, "GET", url).data == lost, "the file")
    eventually(lambda: run_cli(node, "cluster", "status").returncode == 0, "a healthy node")
