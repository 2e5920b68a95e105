"""A standalone node serves correct data, or refuses with its files unchanged. `hearth recover` saves what is readable."""

import datetime
import errno
import re
import shutil
import subprocess

import pytest

from harness.chat_api import call, get
from harness.cli import cli_output
from harness.faults.clock import Clock
from harness.faults.disk import Disk, Operation
from harness.faults.files import flip
from harness.health import expect, finding, overview
from harness.node import Node
from harness.offline import stored_bytes, succeeds
from harness.process import crash, exits, let_pass
from harness.waiting import eventually
from storage.support import add_reader, archive, compact, fill, fingerprint, flip_in_log, is_in_log, restored, segments


@pytest.fixture
def disk():
    return Disk()


@pytest.fixture
def node(disk):
    node = Node(faults=[disk]).serving()
    add_reader(node)
    yield node
    node.kill()


def refusal(node):
    """The error of a start that fails and changes nothing."""
    before, node.log = fingerprint(node), []
    node._start()
    assert exits(node) == 1
    assert fingerprint(node) == before
    return node.log[-1]


@pytest.mark.smoke
def test_a_start_that_fails_changes_nothing_and_tells_a_read_error_from_damage(node, disk):
    bodies = fill(node, 5)
    compact(node)
    bodies += fill(node, 5)
    crash(node)
    for path in ("log/db", "log/journal", "manifest", "snapshots/"):
        with disk.fail(Operation.READ, path=path):
            error = refusal(node)
            assert "Input/output error" in error and "damaged" not in error
    flip(node.data / "tables/archive/manifest", 5)
    flip(node.data / "log/db", 5)
    assert "is damaged" in refusal(node)
    flip(node.data / "log/db", 5)
    node.resume()
    assert archive(node) == bodies


def test_a_read_error_in_the_recovery_of_the_log_is_not_taken_for_its_end(node, disk):
    bodies = fill(node, 40, 20_000)
    node.halt()
    for skip in (0, 1, 2, 3, 8, 30):
        with disk.fail(Operation.READ, path="recovered/db", skip=skip, times=1) as fault:
            node._start()
            node.told.wait(60)
            assert fault.hits == 1
        if node.url:
            assert archive(node) == bodies
            node.halt()
        else:
            assert exits(node) == 1 and "damaged" not in node.log[-1], node.log[-1]
    node.resume()
    assert archive(node) == bodies


@pytest.mark.smoke
def test_compaction_removes_erased_and_retracted_text_from_every_file(node):
    assert node.api("POST", "/users", json={"username": "leaver", "password": "secret"}).ok
    kept = fill(node, 3)
    assert call(node, "POST", "/messages", json={"from": "leaver", "to": "reader", "body": "top secret"}).ok
    compact(node)
    assert b"top secret" in stored_bytes(node.data)
    cli_output(node, "user", "erase", "leaver", "--messages", "--yes")
    (node.data / "set-aside-earlier").mkdir()
    assert "has set aside" in cli_output(node, "cluster", "compact")
    assert b"top secret" not in stored_bytes(node.data)
    assert archive(node) == kept


def test_the_command_waits_for_a_compaction_that_outlasts_a_request(node, disk):
    fill(node, 3)
    with disk.delay(Operation.SYNC, datetime.timedelta(seconds=26), path="snapshots/", times=1):
        assert "all nodes are compacted" in cli_output(node, "cluster", "compact")
    # A request with an index that is covered writes nothing.
    with disk.fail(Operation.WRITE, path="snapshots/"):
        assert call(node, "POST", "/cluster/compact?index=5").json()["finished"]


def test_a_snapshot_waits_for_disk_space_and_survives_a_read_error():
    disk, clock = Disk(), Clock()
    node = Node(faults=[disk, clock]).serving()
    add_reader(node)
    bodies = fill(node, 3)
    compact(node)
    bodies += fill(node, 3)
    with disk.fail(Operation.READ, path="tables/archive", times=1) as fault:
        compact(node)
        assert fault.hits == 1
    bodies += fill(node, 3)
    with disk.fail(Operation.WRITE, errno.ENOSPC, path="snapshots/"):
        let_pass(node, clock, datetime.timedelta(minutes=61))
        eventually(lambda: "cannot write a snapshot" in "".join(node.log), "the failure")
        bodies += fill(node, 3)
    let_pass(node, clock, datetime.timedelta(seconds=11))
    compact(node)
    assert sorted(path.suffix for path in (node.data / "snapshots").iterdir()) == [".copy", ".snapshot"]
    node.restart()
    assert archive(node) == bodies
    assert node.stop() == 0


def test_recover_lists_damaged_messages_and_keeps_the_others(node):
    bodies = fill(node, 40)
    compact(node)
    node.halt()
    flip(segments(node)[0])
    node.resume()
    refused = call(node, "GET", "/users/reader/messages", params={"limit": 100})
    assert refused.status_code == 503 and "cannot read archived messages" in refused.text
    expect(node, "damage", "critical", "archived messages")
    node.restart()
    assert finding(node, "damage")
    node.halt()
    before = fingerprint(node)
    first, last = map(int, re.search(r"lost +archived messages (\d+) to (\d+)", succeeds(node, "recover")).groups())
    assert fingerprint(node) == before and last - first < 8
    succeeds(node, "recover", "--yes")
    node.resume()
    assert archive(node) == bodies[: first - 1] + bodies[last:]
    assert not finding(node, "damage")
    assert get(node, "/cluster/losses")["losses"] == [{"table": "archive", "first": first, "last": last, "accepted": True}]
    with restored(node) as other:
        assert archive(other) == archive(node) and not finding(other, "damage")


@pytest.mark.parametrize("part", ["entry", "log", "manifest", "log/snap.*", "node.json"])
def test_recover_saves_the_snapshot_and_the_readable_beginning_of_the_log(node, part):
    old = fill(node, 10)
    compact(node)
    new = fill(node, 10)
    node.restart()  # sled writes its page table at a start
    node.halt()
    if part == "entry":
        flip_in_log(node, new[6])
    elif part == "log":
        shutil.rmtree(node.data / "log")
    elif part == "manifest":
        flip(node.data / "tables/archive/manifest")
        (node.data / "node.json").unlink()
    elif part == "node.json":
        (node.data / part).unlink()
    else:
        flip(next(node.data.glob(part)))
    assert "hearth recover" in refusal(node)
    before = fingerprint(node)
    assert "dry run" in succeeds(node, "recover") and fingerprint(node) == before
    assert "set-aside-" in succeeds(node, "recover", "--yes")
    node.resume()
    saved = archive(node)
    assert saved == (old + new)[: len(saved)] and len(saved) >= (10 if part in ("entry", "log") else 20)
    saved += fill(node, 2)
    node.restart()
    assert archive(node) == saved and get(node, "/audit/verification")["intact"]


@pytest.mark.needs("mount")
@pytest.mark.parametrize("part", ["log", "index"])
def test_recover_replaces_a_part_that_has_a_volume_of_its_own(node, tmp_path, part):
    bodies, log = fill(node, 3), node.data / "log"
    node.halt()
    (log / "synced").unlink()
    damaged = (log / "db").read_bytes()
    mounted = node.data / part
    volume = shutil.move(mounted, tmp_path)
    mounted.mkdir()
    subprocess.run(["mount", "--bind", volume, mounted], check=True)
    try:
        succeeds(node, "recover", "--yes")
        [aside] = node.data.glob("set-aside-*")
        assert (aside / "log/db").read_bytes() == damaged
        node.resume()
        assert archive(node) == bodies
    finally:
        subprocess.run(["umount", "-l", mounted], check=True)


def test_an_unfinished_switch_of_the_log_is_discarded_if_another_release_has_written_since(node, tmp_path):
    bodies, log = fill(node, 3), node.data / "log"
    node.halt()
    unfinished = shutil.copytree(log, tmp_path / "next", ignore=shutil.ignore_patterns("synced"))
    (unfinished / "base").write_text("1")

    node.resume()
    bodies += fill(node, 3)
    node.halt()
    shutil.move(unfinished, log)
    node.resume()
    assert archive(node) == bodies and not (log / "next").exists()


def test_a_node_does_not_start_on_an_interrupted_restore():
    node = Node(start=False)
    (node.data / "restoring").mkdir(parents=True)
    assert "run `hearth restore` again" in refusal(node)


def test_recover_deletes_the_records_of_lost_entries(node):
    bodies = fill(node, 3)
    compact(node)
    # Enough for a flush without a snapshot.
    lost = fill(node, 150, 30_000)[0].encode()
    eventually(lambda: lost in stored_bytes(node.data / "tables"), "a flush")
    node.halt()
    shutil.rmtree(node.data / "log")
    succeeds(node, "recover", "--yes")
    assert lost not in stored_bytes(node.data / "tables")
    node.resume()
    assert archive(node) == bodies


def test_an_idle_node_purges_its_log_within_two_hours():
    clock = Clock()
    node = Node(faults=[clock]).serving()
    add_reader(node)
    text = fill(node, 3)[-1]
    assert is_in_log(node, text)
    let_pass(node, clock, datetime.timedelta(minutes=61))
    eventually(lambda: any(one["name"] == "snapshots" and one["lastRunDate"] for one in overview(node)["workers"]), "the first run")
    let_pass(node, clock, datetime.timedelta(minutes=61))
    eventually(lambda: not is_in_log(node, text), "the purge")
    assert node.stop() == 0


def test_expired_messages_free_their_space_and_the_log_forgets_them_within_hours():
    clock = Clock()
    node = Node("[xmpp]\narchive_messages = 10\n", faults=[clock]).serving()
    add_reader(node)
    bodies = fill(node, 100, 20_000)
    size = lambda: sum(path.stat().st_size for path in segments(node))

    def is_gone():
        let_pass(node, clock, datetime.timedelta(minutes=31))
        return 0 < size() < 12 * 20_000 and not is_in_log(node, bodies[0])

    eventually(is_gone, "the expiry")
    assert archive(node) == bodies[-10:]
    assert node.stop() == 0
