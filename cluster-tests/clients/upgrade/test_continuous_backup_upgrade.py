"""An archive whose log begins in the store format of an earlier release, and ends in the newest."""

import json
import os

import pytest

from harness.backups import Archive, BackupFollower, applied_index, backup_key
from harness.chat_api import get
from harness.cli import cli_output
from harness.cluster import start_cluster
from harness.contents.run import KEEPING, Contents
from harness.formats import NEWEST_FORMAT, RELEASED_FORMAT
from harness.node import OLD, Node
from harness.offline import create_group, groups
from harness.samples import open_sample
from harness.waiting import eventually


def upgrade(node):
    node.halt()
    node.resume(os.environ["HEARTH_BIN"])
    eventually(lambda: node.api("GET", "/system/readiness"), "readiness")


@pytest.mark.needs("release")
def test_a_log_that_spans_the_upgrade_is_replayed(cleanup, tmp_path):
    nodes = start_cluster(config=KEEPING, binary=OLD)
    for node in nodes:
        cleanup.callback(node.kill)
    eventually(lambda: get(nodes[0], "/cluster")["format"] == RELEASED_FORMAT, "the released format")

    archive = Archive(tmp_path / "archive")
    cleanup.enter_context(BackupFollower(archive, nodes, backup_key(nodes[0])))
    upgrade(nodes[2])
    archive.wait_for_bases()

    Contents("old", store_format=RELEASED_FORMAT).fill(nodes)
    create_group(nodes[0], "Old")
    old_groups, old_index = groups(nodes[0]), applied_index(nodes[0])
    archive.catch_up(nodes[0])

    for node in nodes[:2]:
        upgrade(node)
    eventually(lambda: get(nodes[0], "/cluster")["format"] == NEWEST_FORMAT, "the newest format")
    Contents("new", store_format=RELEASED_FORMAT).fill(nodes)
    create_group(nodes[0], "New")

    summary = json.loads(cli_output(nodes[0], "backup", tmp_path / "backup", "--json"))
    archive.catch_up(nodes[0])
    eventually(lambda: get(nodes[0], "/backup/followers")["followers"], "the follower's report")

    (base,) = archive.files("base/*")
    assert json.loads(cli_output(None, "backup", "verify", archive.target / base, "--json"))["format"] == RELEASED_FORMAT
    with archive.restored(config=KEEPING) as (restored, _):
        assert groups(restored) == groups(nodes[0])
    with archive.restored("--to-index", old_index, config=KEEPING) as (restored, _):
        assert groups(restored) == old_groups
        assert get(restored, "/cluster")["format"] == NEWEST_FORMAT

    # The replay from the old base must reach the very state that the cluster has.
    archive.add_base(tmp_path / "backup", summary)
    report = archive.verify("--replay")
    assert ([period["bases"] for period in report["periods"]], report["gaps"], report["problems"]) == ([2], [], [])


@pytest.mark.smoke
def test_an_archive_of_format_6_is_continued_after_the_upgrade(cleanup, tmp_path):
    """Its files are not linked, unlike those that follow."""
    sample = open_sample(cleanup, "6/continuous-backup")
    node, archive = sample.start(KEEPING), Archive(sample.folder / "archive")
    old_groups = set(sample.facts["groups"])

    with BackupFollower(archive, [node], sample.facts["key"]):
        create_group(node, "New")
        archive.catch_up(node)
        summary = json.loads(cli_output(node, "backup", tmp_path / "backup", "--json"))
        archive.catch_up(node)
        eventually(lambda: len(get(node, "/backup/followers")["followers"]) == 1, "the follower's report")

    with archive.restored(config=KEEPING) as (restored, _):
        assert groups(restored) == old_groups | {"New"}
    with archive.restored("--to-index", sample.facts["index"], config=KEEPING) as (restored, _):
        assert groups(restored) == old_groups

    archive.add_base(tmp_path / "backup", summary)
    report = archive.verify("--replay")
    assert ([period["bases"] for period in report["periods"]], report["gaps"], report["problems"]) == ([2], [], [])


@pytest.mark.needs("release")
def test_both_releases_continue_and_restore_each_others_archive_until_the_switch(cleanup, tmp_path, monkeypatch):
    node, archive = Node(binary=OLD).serving(), Archive(tmp_path / "archive")
    cleanup.callback(node.kill)
    key, new = backup_key(node), os.environ["HEARTH_BIN"]

    def follow(binary: str, group: str) -> None:
        monkeypatch.setenv("HEARTH_BIN", binary)
        with BackupFollower(archive, [node], key):
            archive.wait_for_bases()
            create_group(node, group)
            archive.catch_up(node)

    for binary, group in ((OLD, "First"), (new, "Second"), (OLD, "Third")):
        follow(binary, group)
    report = archive.verify("--replay")
    assert ([period["bases"] for period in report["periods"]], report["gaps"], report["problems"]) == ([1], [], [])

    monkeypatch.setenv("HEARTH_BIN", new)
    upgrade(node)
    follow(new, "Fourth")
    assert len(get(node, "/backup/followers")["followers"]) == len(archive.files("base/*")) == 1
    with archive.restored() as (restored, _):
        assert groups(restored) == {"First", "Second", "Third", "Fourth"}

    # It would otherwise restore the state before the switch as the latest.
    monkeypatch.setenv("HEARTH_BIN", OLD)
    assert "a newer release" in archive.run("restore", "--data-dir", tmp_path / "old").stderr
