"""`hearth backup follow` beside real nodes, and the commands that read its archive. Replay to every index is tested in process."""

import contextlib
import dataclasses
import datetime
import errno
import itertools
import json
import os
import pathlib
import re
import shutil
import threading
import time
import uuid
from collections.abc import Iterator

import pytest
import requests

from harness import uploads
from harness.backups import RECIPIENT, Archive, BackupFollower, S3Archive, applied_index, backup_key, last_index_of
from harness.chat_api import call, get, ready, send, succeeds
from harness.cli import cli_output, run_cli
from harness.cluster import leader, start_cluster
from harness.faults import MIB, Clock, Disk, Operation
from harness.faults.files import flip
from harness.metrics import metric, metrics_page
from harness.node import Node, jid
from harness.offline import create_group, groups, read, start_all
from harness.process import crash
from harness.rest import create_user
from harness.servers.mock_s3 import MockS3
from harness.servers.seaweedfs import SeaweedFs
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw
from harness.xmpp.stanzas import ask

DAY = datetime.timedelta(days=1)


@pytest.fixture(autouse=True)
def without_aws_variables(monkeypatch):
    """Those of the developer could point the commands at another server."""
    for name in [name for name in os.environ if name.startswith("AWS_") and name != "AWS_EC2_METADATA_DISABLED"]:
        monkeypatch.delenv(name)


def standalone(cleanup: contextlib.ExitStack, **options) -> Node:
    node = Node(**options).serving()
    cleanup.callback(node.kill)
    return node


def now() -> str:
    return datetime.datetime.now(datetime.UTC).isoformat()


def users(node: Node) -> set[str]:
    return {user["username"] for user in read(node, "/users")["users"]} - {"admin"}


def texts(node: Node, user: str) -> list[str]:
    """A restored node responds with 503 until it has indexed its messages."""
    page = eventually(lambda: call(node, "GET", f"/users/{user}/messages"), "the messages").json()
    return [message["body"] for message in page["messages"]]


def upload(node: Node, content: bytes) -> str:
    return succeeds(call(node, "POST", "/files", params={"name": "data.bin"}, data=content)).json()["url"]


def refusal(archive: Archive, folder: pathlib.Path, *options: object, status: int = 1) -> str:
    """The error of a restore that must fail, and leave nothing behind."""
    done = archive.run("restore", "--data-dir", folder / "refused", *options)
    assert done.returncode == status, done
    assert not list(folder.glob("refused/*"))
    return done.stderr


@contextlib.contextmanager
def writing(nodes: list[Node]) -> Iterator[list[str]]:
    """Creates groups at any node that responds. Yields the names of those that were acknowledged."""
    acknowledged, stop = [], threading.Event()

    def write():
        for node in itertools.cycle(nodes):
            if stop.wait(0.02):
                return
            with contextlib.suppress(requests.RequestException):
                if node.api("POST", "/groups", json={"name": (name := uuid.uuid4().hex)}).ok:
                    acknowledged.append(name)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield acknowledged
    finally:
        stop.set()
        writer.join()


def lag(node: Node, follower: str) -> float:
    """A node refreshes this metric every few seconds, so a new follower is missing at first."""
    series = f'hearth_backup_lag_seconds{{follower="{follower}"}}'
    eventually(lambda: series in metrics_page(node), "the metric")
    return metric(node, series)


def wait_for_progress(archive: Archive) -> None:
    index = archive.last_index()
    eventually(lambda: archive.last_index() > index, "another file in the archive")


@pytest.mark.smoke
def test_the_archive_has_every_write_although_the_leader_and_the_follower_are_killed(cleanup, tmp_path):
    nodes = start_cluster()
    for node in nodes:
        cleanup.callback(node.kill)
    first = leader(ready(nodes))
    survivors = [node for node in nodes if node is not first]

    archive, key, picture = Archive(tmp_path / "archive", tmp_path / "key"), backup_key(first), b"a confidential picture" * 1000
    follower = cleanup.enter_context(BackupFollower(archive, [first, *survivors], key))
    archive.wait_for_bases()

    with writing(nodes) as acknowledged:
        wait_for_progress(archive)
        url = upload(first, picture)
        crash(first)
        archive.catch_up(leader(survivors))

        follower.restart()
        wait_for_progress(archive)
        earlier = {name: (archive.target / name).read_bytes() for name in archive.files()}

        with BackupFollower(archive, survivors[::-1], key):
            for _ in range(2):
                wait_for_progress(archive)
            follower.restart()
            wait_for_progress(archive)
    archive.catch_up(leader(survivors))

    assert len(get(survivors[0], "/backup/followers")["followers"]) == 1
    assert {name: (archive.target / name).read_bytes() for name in earlier} == earlier
    assert all(content.startswith(b"age-encryption.org/v1") for content in earlier.values())
    assert "--identity" in refusal(Archive(archive.target), tmp_path)

    report = archive.verify("--replay")
    assert (len(report["periods"]), report["periods"][0]["bases"], report["gaps"], report["problems"]) == (1, 1, [], [])

    with archive.restored() as (restored, output):
        assert "this undoes" not in output
        assert groups(restored) == groups(survivors[0]) >= set(acknowledged) != set()
        assert uploads.https(restored, "GET", url).data == picture


def test_a_follower_that_is_killed_at_any_sync_leaves_a_valid_archive(cleanup, tmp_path):
    node, archive = standalone(cleanup), Archive(tmp_path / "archive")
    key, disk, urls = backup_key(node), Disk(archive.target), {}

    # Each process gets one sync further than the last. The first stop in the base, and the later ones in uploads and in the log.
    for skip in range(6):
        with disk.stall(Operation.SYNC, skip=skip) as stall, BackupFollower(archive, [node], key, faults=[disk]):
            eventually(lambda: urls.update({upload(node, content := os.urandom(100)): content}) or stall.hits, "a sync")

    with BackupFollower(archive, [node], key):
        archive.catch_up(node)

    report = archive.verify("--replay")
    assert (len(report["periods"]), report["gaps"], report["problems"]) == (1, [], [])
    with archive.restored() as (restored, _):
        assert {url: uploads.https(restored, "GET", url).data for url in urls} == urls


def test_a_full_target_is_reported_once_and_delays_only_the_archive(cleanup, tmp_path):
    node, archive = standalone(cleanup), Archive(tmp_path / "archive")
    disk = Disk(archive.target)
    follower = cleanup.enter_context(BackupFollower(archive, [node], backup_key(node), faults=[disk]))
    archive.catch_up(node)

    (listed,) = eventually(lambda: get(node, "/backup/followers")["followers"], "the follower's report")
    assert str(archive.target) in listed["target"] and listed["id"] in (archive.target / "hearth-archive.json").read_text()
    assert listed["id"] in cli_output(node, "backup", "followers")

    with disk.fail(Operation.WRITE, errno.ENOSPC) as full:
        create_group(node, "Late")
        eventually(lambda: full.hits >= 3 and lag(node, listed["id"]) >= 1, "retries, and a lag")
        eventually(lambda: "No space left on device" in cli_output(node, "backup", "followers"), "the error")
        eventually(lambda: re.search(r"^hearth_backup_follower_failing\{.*/archive.*\} 1$", metrics_page(node), re.MULTILINE), "the metric")
    assert follower.log().count("No space left on device") == 1

    archive.catch_up(node)
    assert not list(archive.target.rglob(".*"))
    with archive.restored() as (restored, _):
        assert groups(restored) == {"Late"}


def test_a_follower_that_has_stopped_is_a_finding_until_it_is_retired(cleanup, tmp_path):
    clock, archive = Clock(), Archive(tmp_path / "archive")
    node = standalone(cleanup, faults=[clock])

    def findings():
        return [one["message"] for one in get(node, "/cluster")["health"]["findings"] if one["check"] == "backup"]

    with BackupFollower(archive, [node], backup_key(node)):
        (listed,) = eventually(lambda: get(node, "/backup/followers")["followers"], "the follower's report")
        eventually(lambda: re.search(r"^hearth_last_backup_time_seconds [1-9]", metrics_page(node), re.MULTILINE), "the time of the base")
        assert findings() == []

    create_group(node, "Unsaved")
    clock.advance(datetime.timedelta(minutes=4))
    eventually(lambda: node.api("GET", "/system/readiness") and findings(), "the finding")
    eventually(lambda: 240 <= lag(node, listed["id"]) < 240 + TIMEOUT, "the age of the write")

    cli_output(node, "backup", "retire", listed["id"])
    eventually(lambda: not findings(), "the end of the finding")
    assert "hearth_backup_lag_seconds{" not in metrics_page(node)
    assert run_cli(node, "backup", "retire", listed["id"]).returncode == 3


def test_the_interval_sets_how_often_a_file_is_written(cleanup, tmp_path):
    node, archive = standalone(cleanup), Archive(tmp_path / "archive")

    start = time.monotonic()
    with writing([node]), BackupFollower(archive, [node], backup_key(node), "--interval", 3):
        eventually(lambda: len(archive.files("log/*")) >= 2, "two files")
        assert time.monotonic() - start >= 3


def test_a_follower_exits_if_its_key_is_refused(cleanup, tmp_path):
    node = standalone(cleanup)
    weak = succeeds(call(node, "POST", "/keys", json={"name": "portal", "scopes": ["users:read"], "expires": None})).json()["key"]

    for key in (weak, "no-such-key"):
        done = run_cli(node, "backup", "follow", tmp_path / "archive", environment={"HEARTH_API_SECRET": key})
        assert done.returncode == 4, done


def test_after_a_gap_a_new_base_follows_and_the_missing_period_is_named(cleanup, tmp_path):
    node, archive = standalone(cleanup), Archive(tmp_path / "archive")
    follower = cleanup.enter_context(BackupFollower(archive, [node], backup_key(node)))
    archive.wait_for_bases()
    create_group(node, "Before")
    archive.catch_up(node)

    # The compaction does not wait for the follower.
    follower.kill()
    create_group(node, "During")
    moment, index = now(), applied_index(node)
    create_group(node, "Later")
    cli_output(node, "cluster", "compact")

    follower.start()
    archive.wait_for_bases(2)
    create_group(node, "After")
    archive.catch_up(node)

    report = archive.verify("--replay")
    (gap,), (before, after) = report["gaps"], report["periods"]
    start, missed, end = map(datetime.datetime.fromisoformat, (gap["from"], moment, gap["to"]))
    assert start < missed < end and before["lastIndex"] < index < after["firstIndex"] and report["problems"] == []
    assert gap["from"] in follower.log()

    listed = json.loads(archive.run("backup list", "--json", check=True).stdout)
    assert (listed["periods"], [base["file"] for base in listed["bases"]]) == ([before, after], list(map(str, archive.files("base/*"))))

    for point in (("--to", moment), ("--to-index", index)):
        error = refusal(archive, tmp_path, *point)
        assert all(f"{one['from']} to {one['to']} (log index {one['firstIndex']} to {one['lastIndex']} " in error for one in (before, after))
    with archive.restored("--to-index", before["lastIndex"]) as (restored, _):
        assert groups(restored) == {"Before"}
    with archive.restored() as (restored, _):
        assert groups(restored) == {"Before", "During", "Later", "After"}


def test_a_return_to_a_disk_snapshot_begins_a_history_and_a_compaction_does_not(cleanup, tmp_path):
    node, archive = standalone(cleanup), Archive(tmp_path / "archive")
    follower = cleanup.enter_context(BackupFollower(archive, [node], backup_key(node)))
    archive.wait_for_bases()
    eventually(lambda: get(node, "/backup/followers")["followers"], "the follower's report")
    for name in ("ann", "bob"):
        create_user(node, name)
    succeeds(node.api("DELETE", "/users/ann"))
    cli_output(node, "cluster", "compact")
    node.halt()
    shutil.copytree(node.data, tmp_path / "snapshot")

    node.resume()
    create_group(node, "Abandoned")
    succeeds(node.api("DELETE", "/users/bob"))
    archive.catch_up(node)
    follower.kill()
    crash(node)
    shutil.rmtree(node.data)
    shutil.copytree(tmp_path / "snapshot", node.data)

    # Only the content of the log can now tell the follower.
    node.resume()
    create_group(node, "Real")
    while applied_index(node) <= archive.last_index():
        succeeds(node.api("POST", "/system/properties", json={"key": "filler", "value": uuid.uuid4().hex}))
    follower.start()
    archive.wait_for_bases(2)

    report = archive.verify("--replay")
    assert ([period["history"] for period in report["periods"]], report["gaps"], report["problems"]) == ([1, 2], [], [])
    assert "To undelete: 1 user." in archive.run("backup undelete", "--missing", node=node, check=True).stdout
    for options, expected in (((), "Real"), (("--history", 1), "Abandoned")):
        with archive.restored(*options) as (restored, _):
            assert groups(restored) == {expected}


def test_a_restore_stops_and_lists_the_jobs_that_were_running(cleanup, tmp_path):
    node, archive = standalone(cleanup), Archive(tmp_path / "archive")
    create_user(node, "ann")
    lines = [{"method": "POST", "path": "groups", "body": {"name": f"group-{number}"}} for number in range(600)]
    lines.append({"method": "DELETE", "path": "users/ann"})

    with BackupFollower(archive, [node], backup_key(node)):
        archive.wait_for_bases()
        body = "\n".join(map(json.dumps, lines))
        job = succeeds(call(node, "POST", "/jobs", data=body, headers={"Content-Type": "application/x-ndjson"})).json()["id"]
        eventually(lambda: "ann" not in users(node), "the last line")
        archive.catch_up(node)

    # The id of a job is the index of its first entry. Its upload takes three entries, and its lines about ten.
    with archive.restored("--to-index", int(job) + 5) as (restored, output):
        assert f"stopped job {job} of" in output
        assert (get(restored, f"/jobs/{job}")["state"], users(restored)) == ("stopped", {"ann"})


def test_a_new_base_follows_each_day_and_old_chains_expire(cleanup, tmp_path):
    clock, archive = Clock(), Archive(tmp_path / "archive")
    node = standalone(cleanup, faults=[clock])
    follower = cleanup.enter_context(BackupFollower(archive, [node], backup_key(node), "--keep-days", 1, faults=[clock]))
    archive.wait_for_bases()
    url = upload(node, b"old")

    def next_day(name: str) -> pathlib.PurePath:
        """Both processes are restarted, so that no timer has to catch up."""
        create_group(node, name)
        archive.catch_up(node)
        last = archive.files("base/*")[-1]

        follower.kill()
        node.halt()
        clock.jump(1.1 * DAY)
        node.resume()
        create_group(node, f"After {name}")
        follower.start()

        base = eventually(lambda: (newest := archive.files("base/*")[-1]) != last and newest, "the daily base")
        archive.catch_up(node)
        return base

    second = next_day("Monday")
    report = archive.verify("--replay")
    assert ([period["bases"] for period in report["periods"]], report["problems"]) == ([2], [])

    third = next_day("Tuesday")
    eventually(lambda: archive.files("base/*") == [second, third] and not archive.files("files/*"), "the expiry of the first chain")
    eventually(lambda: all(last_index_of(file) >= last_index_of(second) for file in archive.files("log/*")), "the expiry of its log")
    assert archive.verify("--replay")["problems"] == []

    with archive.restored("--to-index", last_index_of(second)) as (restored, _):
        assert groups(restored) == {"Monday", "After Monday"}
        assert uploads.https(restored, "GET", url).data == b"old"


def test_a_replay_that_differs_from_the_next_base_is_a_problem(cleanup, tmp_path):
    node, archive = standalone(cleanup), Archive(tmp_path / "archive")
    key = backup_key(node)
    with BackupFollower(archive, [node], key):
        archive.wait_for_bases()
    node.halt()

    # A copy of the data directory keeps the cluster id, and continues with another history.
    twin = Node(start=False)
    shutil.copytree(node.data, twin.data)
    twin.resume()
    cleanup.callback(twin.kill)
    create_group(twin, "Other")
    summary = json.loads(cli_output(twin, "backup", tmp_path / "backup", "--json"))

    node.resume()
    with BackupFollower(archive, [node], key):
        while archive.last_index() <= summary["index"]:
            archive.catch_up(node)
    base = archive.add_base(tmp_path / "backup", summary)

    assert archive.verify()["problems"] == []
    (problem,) = archive.verify("--replay")["problems"]
    assert base.name in problem


@dataclasses.dataclass
class Mistakes:
    """A node whose administrator has removed and revoked things after `time` and `index`. No follower runs any more."""

    node: Node
    archive: Archive
    time: str
    index: int

    def needed_file(self, pattern: str) -> pathlib.PurePath:
        """Of the log, the part with `index`, which is neither older than the base nor the last."""
        return next(file for file in self.archive.files(pattern) if file.parent.name != "log" or last_index_of(file) >= self.index)


@pytest.fixture(scope="module")
def mistakes(node, tmp_path_factory) -> Mistakes:
    archive = Archive(tmp_path_factory.mktemp("mistakes") / "archive")
    with BackupFollower(archive, [node], backup_key(node)):
        archive.wait_for_bases()

        for name in ("deleted", "erased", "locked", "reset", "demoted", "bystander"):
            create_user(node, name)
        succeeds(call(node, "PUT", "/users/demoted/rights", json={"scopes": ["users:read"]}))
        backup_key(node, "leaked")
        upload(node, b"a picture")
        archive.catch_up(node)

        send(node, "deleted", "Before", "bystander")
        index, moment = applied_index(node), now()
        archive.catch_up(node)

        send(node, "deleted", "After", "bystander")
        succeeds(node.api("POST", "/users/deleted/groups/Crew"))
        succeeds(node.api("DELETE", "/users/deleted"))
        succeeds(call(node, "POST", "/users/erased/erasure"))
        succeeds(node.api("POST", "/lockouts/locked"))
        succeeds(node.api("PUT", "/users/reset", json={"username": "reset", "password": "another secret"}))
        succeeds(call(node, "DELETE", "/users/demoted/rights"))
        succeeds(call(node, "DELETE", "/keys/leaked"))
        archive.catch_up(node)

    return Mistakes(node, archive, moment, index)


@pytest.mark.smoke
@pytest.mark.parametrize("option", ["--to", "--to-index"])
def test_a_restore_to_an_earlier_point_lists_what_it_undoes(mistakes, option):
    with mistakes.archive.restored(option, mistakes.time if option == "--to" else mistakes.index) as (restored, output):
        assert users(restored) == {"deleted", "erased", "locked", "reset", "demoted", "bystander"}
        assert (texts(restored, "bystander"), groups(restored)) == (["Before"], set())
        assert get(restored, "/keys/leaked") and get(restored, "/audit/verification")["intact"]
        for name in ("locked", "reset"):
            Raw(restored).start_tls().login(name).socket.close()

    point, _, undone = output.partition("this undoes:\n")
    index = int(re.search(r"log index (\d+) of cluster", point)[1])
    # A report of the follower can be between the index and the time.
    assert index == mistakes.index or option == "--to" and index == mistakes.index + 1

    lines = {line.split()[-1]: line for line in undone.splitlines()}
    words = {"deleted": "deletion", "erased": "erasure", "locked": "lockout", "reset": "password", "demoted": "permissions", "leaked": "API key"}
    assert lines.keys() == words.keys() and all(word in lines[name] for name, word in words.items()), output


def test_a_restore_lists_the_restrictions_of_groups_and_rooms(cleanup, tmp_path):
    node, archive = standalone(cleanup), Archive(tmp_path / "archive")
    for name in ("bob", "eve"):
        create_user(node, name)
    for command in ("group create Banned", "group create Denied", "group create Later", "room create lobby --outcast-group=Banned"):
        cli_output(node, *command.split())
    for path in ("/chatrooms/lobby/admins/bob", "/chatrooms/lobby/outcasts/eve", "/users/eve/groups/Denied"):
        succeeds(node.api("POST", path))
    succeeds(call(node, "POST", "/communication-rules", json={"action": "deny", "from": "group:Denied", "to": "guests"}))

    with BackupFollower(archive, [node], backup_key(node)):
        archive.wait_for_bases()
        create_group(node, "Harmless")
        index = applied_index(node)

        for group in ("Banned", "Denied", "Harmless"):
            succeeds(node.api("POST", f"/users/admin/groups/{group}"))
        stricter = {"membersOnly": True, "moderated": True, "password": "secret", "groupAffiliations": {"Later": "outcast"}}
        succeeds(call(node, "PATCH", "/rooms/lobby", json=stricter | {"affiliations": {jid("bob"): "member"}}))
        for old, new in (("bob", "robert"), ("eve", "eva")):
            succeeds(node.api("PUT", f"/users/{old}", json={"username": new}))
        archive.catch_up(node)

    with archive.restored("--to-index", index) as (_, output):
        undone = [re.sub(r"@\S+", "", line.strip()) for line in output.partition("this undoes:\n")[2].splitlines()]
    assert undone == [
        "the addition of admin to the banned or restricted group Banned",
        "the addition of admin to the banned or restricted group Denied",
        "the ban of the group Later from the room lobby",
        "the demotion of bob in the room lobby",
        'the change to "members-only" of the room lobby',
        'the change to "moderated" of the room lobby',
        "the new password of the room lobby",
    ]


def test_a_point_outside_the_archive_is_refused(mistakes, tmp_path):
    (period,) = mistakes.archive.verify()["periods"]

    for point in (("--to", "2020-01-01T00:00:00Z"), ("--to", "2099-01-01T00:00:00Z"), ("--to-index", 1), ("--to-index", period["lastIndex"] + 1)):
        error = refusal(mistakes.archive, tmp_path, *point)
        assert period["from"] in error and period["to"] in error


def truncate(path: pathlib.Path) -> None:
    os.truncate(path, path.stat().st_size - 1)


@pytest.mark.smoke
@pytest.mark.parametrize("damage", [flip, truncate])
@pytest.mark.parametrize("pattern", ["base/*", "log/*.log", "files/*"])
def test_a_corrupt_file_is_named_and_nothing_is_restored(mistakes, tmp_path, pattern, damage):
    archive = Archive(shutil.copytree(mistakes.archive.target, tmp_path / "archive"))
    file = archive.files(pattern)[-1]
    (archive.target / file).chmod(0o600)
    damage(archive.target / file)

    assert file.name in refusal(archive, tmp_path)
    assert any(file.name in problem for problem in archive.verify()["problems"])


@pytest.mark.parametrize("pattern", ["base/*", "log/*.log", "files/*"])
def test_a_missing_file_is_reported_and_nothing_is_restored(mistakes, tmp_path, pattern):
    archive = Archive(shutil.copytree(mistakes.archive.target, tmp_path / "archive"))
    (archive.target / mistakes.needed_file(pattern)).unlink()

    assert refusal(archive, tmp_path)
    assert archive.verify()["problems"]


def test_the_error_for_a_missing_part_of_the_log_names_an_index_that_can_be_restored(mistakes, tmp_path):
    archive = Archive(shutil.copytree(mistakes.archive.target, tmp_path / "archive"))
    (archive.target / mistakes.needed_file("log/*")).unlink()

    index = int(re.search(r"--to-index (\d+)", refusal(archive, tmp_path))[1])
    assert index < mistakes.index
    with archive.restored("--to-index", index) as (restored, _):
        assert "erased" in users(restored)


def test_an_account_that_is_younger_than_the_base_is_undeleted_as_it_was_last(mistakes):
    node, archive = mistakes.node, mistakes.archive
    assert "To undelete: 1 user." in archive.run("backup undelete", "--missing", node=node, check=True).stdout
    assert archive.run("backup undelete", "--user", "erased", "--yes", node=node).returncode == 6
    assert not {"deleted", "erased"} & users(node)

    archive.run("backup undelete", "--user", "deleted", "--yes", node=node, check=True)
    Raw(node).start_tls().login("deleted").socket.close()
    assert texts(node, "deleted") == ["Before", "After"]
    assert read(node, "/users/deleted/groups")["groupnames"] == ["Crew"]


def test_the_follower_continues_with_a_restored_cluster_in_the_same_archive(cleanup, tmp_path):
    node, archive = standalone(cleanup), Archive(tmp_path / "archive")
    cleanup.enter_context(BackupFollower(archive, [node], backup_key(node)))
    archive.wait_for_bases()
    create_group(node, "Common")
    index = applied_index(node)
    for number in range(20):
        create_group(node, f"Abandoned {number}")
    archive.catch_up(node)

    crash(node)
    shutil.rmtree(node.data)
    output = archive.run("restore", "--data-dir", node.data, "--to-index", index, check=True).stdout
    old, new = re.search(r"of cluster ([\w-]+)\).* new cluster ([\w-]+)", output).groups()

    node.resume()
    archive.wait_for_bases(2)
    create_group(node, "New")
    archive.catch_up(node, new)

    report = archive.verify("--replay")
    assert ([period["cluster"] for period in report["periods"]], report["problems"]) == ([old, new], [])

    shared = report["periods"][1]["firstIndex"]
    assert shared <= report["periods"][0]["lastIndex"]
    assert "--cluster" in refusal(archive, tmp_path, "--to-index", shared, status=2)

    with archive.restored("--cluster", old) as (restored, _):
        assert groups(restored) == {"Common", *(f"Abandoned {number}" for number in range(20))}
    with archive.restored("--cluster", new) as (restored, _):
        assert groups(restored) == {"Common", "New"}


def test_a_backup_neither_deletes_nor_replaces_one_of_another_cluster(mistakes, tmp_path):
    foreign, own = (tmp_path / f"hearth-2020-01-0{day}T000000Z.backup" for day in (1, 2))
    shutil.copy(pathlib.Path(__file__).parents[2] / "released/7/backup", foreign)
    content = foreign.read_bytes()
    for _ in range(2):
        cli_output(mistakes.node, "backup", "--recipient", RECIPIENT, own)

    refused = run_cli(mistakes.node, "backup", foreign)
    assert refused.returncode == 1 and "it is a backup of cluster" in refused.stderr, refused

    rotated = run_cli(mistakes.node, "backup", "--keep", 1, tmp_path, check=True)
    assert "leaves the backups of the other cluster" in rotated.stderr
    assert (foreign.read_bytes(), own.exists(), len(list(tmp_path.iterdir()))) == (content, False, 2)


def new_ids(node: Node, count: int) -> tuple[list[str], set[int]]:
    """Sends messages and creates groups. Returns the ids of the messages, and those of the audit entries of the groups."""
    messages = [send(node, "bob", "Hello", "ann")["id"] for _ in range(count)]
    for _ in range(count):
        create_group(node, uuid.uuid4().hex)
    return messages, set(sorted(entry["logId"] for entry in read(node, "/logs/security")["logs"])[-count:])


def assert_no_id_is_reused(node: Node, kept: str, lost: tuple[list[str], set[int]], survived_until: str) -> None:
    assert survived_until in json.dumps(read(node, "/logs/security"))
    eventually(lambda: survived_until in cli_output(node, "cluster", "history", "--events"), "the event")

    (lost_messages, lost_entries), (messages, entries) = lost, new_ids(node, 5)
    assert not set(messages) & set(lost_messages) and min(entries) > max(lost_entries)
    assert get(node, "/audit/verification")["intact"]

    assert len(texts(node, "bob")) == 6 and get(node, f"/users/bob/messages/{kept}")
    bob = Raw(node).start_tls().login("bob")
    for id in lost_messages:
        assert call(node, "GET", f"/users/bob/messages/{id}").status_code == 404
        query = f"<query xmlns='urn:xmpp:mam:2'><set xmlns='http://jabber.org/protocol/rsm'><after>{id}</after></set></query>"
        assert "item-not-found" in ask(bob, query, kind="set")
    bob.socket.close()


def first_message(node: Node) -> str:
    for name in ("ann", "bob"):
        create_user(node, name)
    return send(node, "bob", "Kept", "ann")["id"]


@pytest.mark.parametrize("source", ["file", "archive"])
def test_a_restore_reuses_no_id(cleanup, tmp_path, source):
    node, archive = standalone(cleanup), Archive(tmp_path / source)
    if source == "file":
        kept = first_message(node)
        cli_output(node, "backup", archive.target)
    else:
        with BackupFollower(archive, [node], backup_key(node)):
            archive.wait_for_bases()
            kept = first_message(node)
            archive.catch_up(node)
    lost = new_ids(node, 3)

    with archive.restored() as (restored, output):
        assert_no_id_is_reused(restored, kept, lost, re.search(r"restored the \w+ of (\S+)", output)[1])


def test_a_recovery_reuses_no_id(cleanup):
    nodes = start_cluster()
    for node in nodes:
        cleanup.callback(node.kill)
    first = leader(ready(nodes))
    survivor, other = (node for node in nodes if node is not first)

    kept = first_message(first)
    assert texts(survivor, "bob") == ["Kept"]
    survivor.halt()
    lost = new_ids(first, 3)
    for node in (first, other):
        crash(node)

    preview = run_cli(survivor, "recover", via="data-dir", check=True).stdout
    run_cli(survivor, "recover", "--yes", via="data-dir", check=True)
    start_all([survivor])
    assert_no_id_is_reused(survivor, kept, lost, re.search(r"data +until (\S+)", preview)[1])


def test_a_strict_s3_server_gets_an_archive_that_is_restored_although_every_fifth_request_fails(cleanup, tmp_path):
    node, server = standalone(cleanup), MockS3(page_size=2)
    cleanup.callback(server.stop)
    archive = S3Archive(server, "chat")

    # Three parts in the base, which is too large to be fetched at once.
    large = os.urandom(16 * MIB + 1000)
    url = upload(node, large)
    faults = itertools.cycle(fault for kind in ("cut", 503, "reset", 429) for fault in (None, None, None, None, kind))
    server.fault = lambda *_: next(faults)

    with BackupFollower(archive, [node], backup_key(node)):
        archive.wait_for_bases()
        create_group(node, "Late")
        archive.catch_up(node)

    cuts = iter(["cut", "cut"])
    server.fault = lambda _, key: key.endswith(".backup") and next(cuts, None) or next(faults)
    with archive.restored() as (restored, output):
        assert (groups(restored), uploads.https(restored, "GET", url).data == large) == ({"Late"}, True), output

    server.fault = lambda _, key: 403 if key.endswith(".log") else None
    assert archive.run("backup verify").returncode == 1


@pytest.mark.needs("seaweedfs")
def test_an_archive_in_s3_is_written_once_the_server_is_reachable_and_is_restored(cleanup, tmp_path):
    node, server = standalone(cleanup), SeaweedFs(tmp_path / "s3")
    archive = S3Archive(server, "site a/chat", tmp_path / "key")

    # A part of a multipart upload has 8 MiB, so the base has two.
    large = os.urandom(8 * MIB + 1000)
    files = {upload(node, large): large}
    follower = cleanup.enter_context(BackupFollower(archive, [node], backup_key(node)))
    eventually(lambda: "refused" in follower.log(), "the error")

    cleanup.callback(server.stop)
    server.start()
    archive.wait_for_bases()
    assert server.objects(archive.prefix)[str(*archive.files("base/*"))].endswith("-2")

    create_user(node, "ann")
    files[upload(node, b"a picture")] = b"a picture"
    archive.catch_up(node)

    report = archive.verify()
    assert (len(report["periods"]), report["periods"][0]["bases"], report["problems"]) == (1, 1, [])
    with archive.restored() as (restored, _):
        assert users(restored) == {"ann"}
        assert all(uploads.https(restored, "GET", url).data == content for url, content in files.items())

    archive.environment["AWS_SECRET_ACCESS_KEY"] = "wrong"
    denied = archive.run("backup verify")
    assert denied.returncode and "SignatureDoesNotMatch" in denied.stderr, denied


@pytest.mark.slow
@pytest.mark.needs("seaweedfs")
def test_the_follower_continues_its_chain_after_the_s3_server_was_killed(cleanup, tmp_path):
    node, server = standalone(cleanup), SeaweedFs(tmp_path / "s3")
    cleanup.callback(server.stop)
    server.start()

    archive = S3Archive(server, "chat")
    follower = cleanup.enter_context(BackupFollower(archive, [node], backup_key(node)))
    archive.wait_for_bases()

    server.stop()
    create_group(node, "Late")
    eventually(lambda: "refused" in follower.log(), "the error")
    server.start()
    archive.catch_up(node)

    assert [period["bases"] for period in archive.verify()["periods"]] == [1]
    with archive.restored() as (restored, _):
        assert groups(restored) == {"Late"}
