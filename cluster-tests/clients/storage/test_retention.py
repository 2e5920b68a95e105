"""The archive's limits do not depend on which node leads, or on which nodes are up."""

import datetime
import os
import pathlib
import re
import shutil

import pytest

from harness.chat_api import archive_path, archived, bodies, call
from harness.cli import cli_output, run_cli
from harness.cluster import start_cluster
from harness.health import overview
from harness.metrics import is_leader, metric
from harness.node import OLD, Node
from harness.samples import open_sample
from harness.waiting import eventually
from storage.support import AGES, UNLIMITED, add_history


def cluster_with_history(cleanup, folder):
    nodes = start_cluster(config=UNLIMITED)
    for node in nodes:
        cleanup.callback(node.kill)
    add_history(nodes[0], folder)
    return nodes


def resume_with(node, config):
    (pathlib.Path(node.folder.name) / "hearth.toml").write_text(config)
    node.resume(os.environ["HEARTH_BIN"])


def restart_as_leader(node, config):
    """Returns when the node has run its first purge."""
    node.halt()
    resume_with(node, config)
    target = {"to": overview(node)["nodeId"]}
    eventually(lambda: node.api("POST", "/cluster/transfer", own=True, params=target).ok and is_leader(node), "the transfer")
    eventually(lambda: metric(node, 'hearth_worker_last_run_time_seconds{worker="archive-retention"}') > 0, "a purge")


def warnings(node, check="archive_retention"):
    return " ".join(one["message"] for one in overview(node)["health"]["findings"] if one["check"] == check)


def kept(node):
    return bodies(archived(node, "ann"))


@pytest.mark.parametrize("limits", [(365, 0), (0, 3)], ids=["days", "messages"])
def test_a_shorter_limit_applies_only_when_all_members_state_it(cleanup, tmp_path, limits):
    shorter = "[xmpp]\narchive_days = {}\narchive_messages = {}\n".format(*limits)
    first, second, third = cluster_with_history(cleanup, tmp_path)
    restart_as_leader(first, shorter)
    assert kept(first) == list(AGES)
    assert "stays 0 (unlimited) until all nodes state the same value" in warnings(second)

    third.halt()
    restart_as_leader(second, shorter)
    assert kept(second) == list(AGES)
    assert "does not answer" in warnings(first)

    resume_with(third, "")
    eventually(lambda: "not set on" in warnings(first), "the finding")
    cli_output(third, "cluster", "compact")
    assert kept(third) == list(AGES)

    third.halt()
    resume_with(third, shorter)
    eventually(lambda: "will delete 1 message," in warnings(first, "pending_retention"), "the delay")
    eventually(lambda: not warnings(first), "the end of the finding")
    assert kept(first) == list(AGES)

    cli_output(second, "cluster", "confirm-retention", "--yes")
    eventually(lambda: kept(first) == list(AGES)[1:], "the purge")


def with_new_backup(cleanup, folder):
    node = Node(UNLIMITED).serving()
    cleanup.callback(node.kill)
    add_history(node, folder)
    cli_output(node, "backup", folder / "backup")
    node.halt()
    shutil.rmtree(node.data)
    return node, folder / "backup"


def with_backup_of_format_4(cleanup, _):
    sample = open_sample(cleanup, "4/unlimited-backup")
    return sample.nodes[0], sample.folder / "backup"


@pytest.mark.parametrize("empty_node", [with_new_backup, with_backup_of_format_4], ids=["stored", "format 4"])
def test_a_restored_cluster_deletes_more_only_after_a_confirmation(cleanup, tmp_path, empty_node):
    node, backup = empty_node(cleanup, tmp_path)
    run_cli(None, "restore", backup, "--data-dir", node.data, check=True)
    resume_with(node, "[xmpp]\narchive_days = 365\n")

    unconfirmed = run_cli(node, "cluster", "confirm-retention")
    assert unconfirmed.returncode == 2 and "This deletes 1 message, 0 files and 0 audit entries" in unconfirmed.stderr
    cli_output(node, "cluster", "confirm-retention", "--dry-run")
    cli_output(node, "cluster", "compact")
    assert kept(node) == list(AGES)
    assert "`hearth cluster confirm-retention` shortens it to 365" in warnings(node)
    limits = node.api("GET", "/cluster/retention", own=True).json()
    assert (limits["days"], limits["requestedDays"], limits["needsConfirmation"]) == (0, 365, True)

    cli_output(node, "cluster", "confirm-retention", "--yes")
    eventually(lambda: kept(node) == list(AGES)[1:], "the purge")
    assert "archive_days" not in warnings(node)

    # The restore has skipped many ids of the audit log, which are not entries.
    cli_output(node, "property", "set", "securityAudit.daystolive", 1)
    announced = eventually(lambda: re.search(r"(\d+) audit entries", warnings(node, "pending_retention")), "the count")
    assert int(announced[1]) == len(node.api("GET", "/logs/security").json()["logs"])


def test_the_count_is_by_the_real_time_although_the_newest_message_is_old(cleanup, tmp_path):
    node = Node().serving()
    cleanup.callback(node.kill)
    add_history(node, tmp_path, {"old": 30})
    cli_output(node, "property", "set", "conversation.maxAge", 9)
    assert node.api("GET", "/cluster/retention", own=True).json()["deletes"]["messages"] == 1


@pytest.mark.needs("release")
def test_the_default_limits_of_the_last_release_end_with_the_upgrade(cleanup):
    node = Node(binary=OLD).serving()
    cleanup.callback(node.kill)

    def limits():
        found = node.api("GET", "/cluster/retention", own=True).json()
        return found["days"], found["messages"]

    eventually(lambda: metric(node, 'hearth_worker_last_run_time_seconds{worker="archive-retention"}') > 0, "the stored limits")
    assert limits() == (365, 100_000_000)
    node.halt()
    resume_with(node, "")
    assert limits() == (0, 0) and not warnings(node)


def test_unarchived_messages_of_format_4_stay_until_they_are_discarded_or_cleared(cleanup):
    sample = open_sample(cleanup, "4/unarchived-messages", age=datetime.timedelta(days=2))
    node, rooms = sample.start(), sample.facts["rooms"]

    def stored():
        export = node.api("GET", "/users/ann/export", own=True, headers={"Accept": "*/*"}).text
        return [export.count(f"<body>{name} ") for name in rooms]

    cli_output(node, "cluster", "discard-unarchived", "--dry-run")
    cli_output(node, "cluster", "compact")
    assert stored() == [26, 26, 26]
    assert call(node, "DELETE", archive_path(rooms["cleared"])).ok
    assert stored() == [26, 26, 0]
    assert "26" in cli_output(node, "cluster", "discard-unarchived", "--yes")
    assert stored() == [26, 25, 0]
