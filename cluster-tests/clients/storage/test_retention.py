"""The archive's limits do not depend on which node leads, or on which nodes are up."""

import os
import pathlib
import time

import pytest

from harness.chat_api import archived, bodies
from harness.cluster import start_cluster
from harness.health import overview
from harness.imports import EXTERNAL_USERS, message
from harness.metrics import is_leader, metric
from harness.node import OLD
from harness.openfire import run, write_dump
from harness.rest import create_user
from harness.waiting import eventually

UNLIMITED = "[xmpp]\narchive_days = 0\narchive_messages = 0\n"
AGES = {"old": 400, "recent": 2, "newer": 1, "newest": 0}


def cluster_with_history(cleanup, folder, binary=""):
    nodes = start_cluster(config=UNLIMITED, binary=binary)
    for node in nodes:
        cleanup.callback(node.kill)
    create_user(nodes[0], "ann")
    rows = [{**message("ann", "ann", body), "sentdate": int(time.time() - days * 86400) * 1000} for body, days in AGES.items()]
    run(nodes[0], write_dump(folder, EXTERNAL_USERS, ofmessagearchive=rows), "--yes")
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


def warnings(node):
    return " ".join(one["message"] for one in overview(node)["health"]["findings"] if one["check"] == "archive_retention")


def kept(node):
    return bodies(archived(node, "ann"))


@pytest.mark.parametrize("shorter", ["", "[xmpp]\narchive_days = 0\narchive_messages = 3\n"], ids=["days", "messages"])
def test_a_shorter_limit_applies_only_when_all_members_state_it(cleanup, tmp_path, shorter):
    first, second, third = cluster_with_history(cleanup, tmp_path)
    restart_as_leader(first, shorter)
    assert kept(first) == list(AGES)
    assert "the nodes differ" in warnings(second)

    third.halt()
    restart_as_leader(second, shorter)
    assert kept(second) == list(AGES)
    assert "does not answer" in warnings(first)

    resume_with(third, shorter)
    eventually(lambda: kept(first) == list(AGES)[1:], "the purge")
    eventually(lambda: not warnings(first), "the end of the finding")


@pytest.mark.needs("release")
def test_nothing_is_purged_while_a_member_is_too_old_to_state_its_limits(cleanup, tmp_path):
    node, *_ = cluster_with_history(cleanup, tmp_path, OLD)
    restart_as_leader(node, "")
    assert kept(node) == list(AGES)
    assert "runs a release before 0.5" in warnings(node)
