"""Intact files that lack records, or have outdated ones, are damage. A gap that no node can fill waits for an operator."""

import json
import shutil

import pytest

from harness.chat_api import account, call, get, online, retract, send, upload
from harness.cli import cli_output, run_cli
from harness.cluster import start_cluster
from harness.faults.disk import Disk, Operation
from harness.faults.files import flip
from harness.health import expect, finding
from harness.node import Node
from harness.offline import rejoin_empty, start_all, stored_bytes, succeeds
from harness.process import crash
from harness.samples import open_sample
from harness.uploads import LISTENER
from harness.waiting import eventually
from storage.support import add_reader, archive, compact, copy_data, fill, is_healthy, repairs, restored, roll_back, segments


@pytest.fixture
def nodes():
    nodes = start_cluster(faults=lambda _: [Disk()])
    add_reader(nodes[0])
    yield nodes
    for node in nodes:
        node.kill()


def scrub(node):
    done = run_cli(node, "cluster", "scrub", "--json")
    return done.returncode, json.loads(done.stdout)["nodes"]


@pytest.mark.smoke
def test_an_older_table_serves_no_retracted_text_and_the_scrub_repairs_it(nodes, tmp_path):
    first, second, node = nodes
    assert first.api("POST", "/users", json={"username": "author", "password": "secret"}).ok
    message = send(first, "reader", "top secret", sender="author")
    compact(first)
    shutil.copytree(node.data / "tables/archive", tmp_path / "tables/archive")
    assert retract(first, "author", message["id"]).ok
    fill(first, 5)
    compact(first)
    node.halt()
    roll_back(node, tmp_path, "tables/archive")
    flip(node.data / "tables/audit/manifest")
    node.resume()
    assert archive(node) in (None, archive(first))
    flip(segments(second)[0])
    status, results = scrub(first)
    assert status == 0 and any(one["repairs"] for one in results) and repairs(second)
    assert archive(node) == archive(second) == archive(first)
    assert b"top secret" not in stored_bytes(node.data / "tables") and not list(node.data.glob("set-aside-*"))


@pytest.mark.timing
def test_a_gap_that_no_node_can_fill_is_a_finding_until_it_is_accepted(nodes, tmp_path):
    first, _, third = nodes
    parts = []
    for number, node in enumerate(nodes):
        parts.append(fill(first, 5))
        compact(first)
        shutil.copytree(node.data / "tables/archive", tmp_path / f"{number}/tables/archive")
    fill(first, 5)
    compact(first)
    kept = [body for part in parts for body in part] + fill(first, 2)
    for number, node in enumerate(nodes):
        crash(node)
        roll_back(node, tmp_path / str(number), "tables/archive")
    assert "lacks     archived messages 6 to 20" in succeeds(first, "recover")
    start_all(nodes)
    lost = [{"table": "archive", "first": 16, "last": 20, "accepted": False}]
    status, results = scrub(first)
    assert status == 7 and all("archived messages 16 to 20;" in one["problem"] for one in results), results
    assert get(first, "/cluster/losses")["losses"] == lost and not any(map(archive, nodes))
    with restored(first, status=7) as other:
        expect(other, "damage", "critical", "accept-loss")

    crash(third)
    eventually(lambda: "may have a good copy" in run_cli(first, "cluster", "accept-loss", "--yes").stderr, "the refusal")
    rejoin_empty(third)
    eventually(lambda: call(third, "GET", "/cluster/losses").json().get("losses") == lost, "the replacement")
    assert archive(third) is None and run_cli(first, "cluster", "accept-loss").returncode == 2
    cli_output(first, "cluster", "accept-loss", "--yes")
    eventually(lambda: all(archive(node) == kept for node in nodes) and is_healthy(first, 3), "the remaining messages")
    assert "accepted the loss of archived messages 16 to 20" in first.api("GET", "/logs/security").text
    with restored(third) as other:
        assert archive(other) == kept and scrub(other)[0] == 0


def test_a_backup_waits_for_the_repair_of_what_it_finds_damaged(nodes):
    bodies = fill(nodes[0], 20)
    compact(nodes[0])
    flip(segments(nodes[0])[0])
    with restored(nodes[0]) as other:
        assert archive(other) == bodies


@pytest.mark.timing
def test_an_interrupted_transfer_continues_and_needs_no_second_copy(nodes):
    first, _, new = nodes
    bodies = fill(first, 20, 30_000)
    compact(first)
    crash(new)
    shutil.rmtree(new.data)
    # The records arrive, but their checkpoint is the last thing that the node writes.
    with new.faults[0].fail(Operation.SYNC, path="snapshots", skip=1):
        new._start()
        eventually((new.data / "transfer").exists, "the checkpoint")
        crash(new)
    arrived = segments(new)
    assert sum(path.stat().st_size for path in (new.data / "snapshots").iterdir()) < 100_000
    shutil.rmtree(new.data / "snapshots")
    start_all([new])
    assert archive(new) == bodies and segments(new) == arrived and not repairs(new) and "resuming the transfer" in "".join(new.log)


def test_the_loss_of_audit_and_feed_entries_can_be_accepted(tmp_path):
    node = Node().serving()
    add_reader(node)
    compact(node)
    node.halt()
    older = copy_data(node, tmp_path / "older")
    node.resume()
    cursor = get(node, "/changes")["next"]
    assert node.api("POST", "/groups", json={"name": "lost"}).ok
    compact(node)
    node.halt()
    roll_back(node, older, "tables")
    node.resume()
    assert node.api("GET", "/logs/security").status_code == call(node, "GET", "/changes", params={"after": cursor}).status_code == 503
    cli_output(node, "cluster", "accept-loss", "--yes")
    assert "reader" in node.api("GET", "/logs/security").text and not finding(node, "damage")
    assert call(node, "GET", "/changes", params={"after": cursor}).status_code == 410
    assert "accepted loss" in str(get(node, "/audit/verification"))
    assert "audit entries" in cli_output(node, "backup", tmp_path / "backup")
    node.kill()


def test_a_loss_locks_nobody_out_and_no_command_hides_it():
    node = Node(LISTENER).serving()
    name = account(node)
    send(node, name, "lost")
    assert upload(node, "lost.png", b"lost content").ok
    compact(node)
    node.halt()
    segments(node)[0].unlink()
    node.resume()
    send(node, name, "kept")
    assert online(node, name).expect("message").body == "kept"
    assert "would be incomplete" in call(node, "GET", "/export").text
    assert "expired data cannot be deleted" in call(node, "POST", "/cluster/compact").text
    cli_output(node, "cluster", "accept-loss", "--yes")
    assert "were lost" in str(call(node, "POST", "/archive/search", json={"criteria": {"text": "lost"}}).json()["warnings"])
    flip(next(path for path in (node.data / "files").rglob("*") if path.is_file() and path.read_bytes() == b"lost content"))
    assert [scrub(node)[0] for _ in range(2)] == [7, 7]
    node.kill()


def test_a_gap_that_0_4_has_left_is_found(cleanup, tmp_path):
    sample = open_sample(cleanup, "4/gap")
    assert "lost      archived messages" in succeeds(sample.nodes[0], "recover")
    node = sample.start()
    assert scrub(node)[0] == 7 and archive(node) is None
    cli_output(node, "cluster", "accept-loss", "--yes")
    eventually(lambda: archive(node) == sample.facts["kept"], "the remaining messages")
    cli_output(node, "backup", tmp_path / "backup")
