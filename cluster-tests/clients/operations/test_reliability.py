"""Crashes, missing backups and lost redundancy are warnings, and the live status follows an outage."""

import os
import subprocess

import pytest

from harness.chat_api import archived, bodies
from harness.cli import cli_environment, run_cli, terminal_lines
from harness.cluster import leader, start_cluster
from harness.health import expect, finding, node_name, overview
from harness.libfaketime import on_day
from harness.node import Node
from harness.waiting import TIMEOUT, eventually


def crash(node):
    node.process.kill()
    node.process.wait(TIMEOUT)


def wait_for_workers(node, *names):
    eventually(lambda: set(names) <= {one["name"] for one in overview(node)["workers"] if one["lastRunDate"]}, "the first runs")


def test_only_unclean_exits_count_as_crashes_and_are_announced_without_delay(cleanup):
    node = Node('[notifications]\nxmpp = ["admin"]\ndelay_s = 600\n').serving()
    cleanup.callback(node.kill)
    for stop in [Node.halt] * 3 + [crash] * 3:
        wait_for_workers(node, "metrics-history", "reliability")
        assert not any(finding(node, check) for check in ("crashes", "backup", "redundancy"))
        stop(node)
        node.resume()
    expect(node, "crashes", "warning", "crashed 3 times")
    remedy = finding(node, "crashes")["remedy"]
    assert remedy in run_cli(node, "cluster", "status").stdout
    eventually(lambda: any("[crashes]" in body and remedy in body for body in bodies(archived(node, "admin"))), "the notification")


@pytest.mark.needs("libfaketime")
def test_a_failed_or_old_backup_is_a_warning_until_the_next_one(cleanup, tmp_path):
    node = Node().serving()
    cleanup.callback(node.kill)
    assert run_cli(node, "backup", tmp_path / "missing" / "backup").returncode == 1
    node.restart()
    expect(node, "backup", "warning", "a backup failed")
    run_cli(node, "backup", tmp_path / "backup", check=True)
    eventually(lambda: not finding(node, "backup"), "the end of the finding")
    node.environment.update(on_day(20))
    node.restart()
    expect(node, "backup", "warning", "no backup has been completed since")


def test_two_voters_are_one_warning_and_a_dead_leader_is_not_shown_as_up(cleanup, tmp_path):
    *nodes, removed = start_cluster()
    for node in (*nodes, removed):
        cleanup.callback(node.kill)
    name = node_name(removed)
    removed.halt()
    eventually(lambda: run_cli(nodes[0], "cluster", "remove", name, "--yes").returncode == 0, "the removal")
    expect(nodes[0], "redundancy", "warning", "only two voters")
    assert [one["node"] for one in overview(nodes[1])["health"]["findings"] if one["check"] == "redundancy"] == [None]

    dead = leader(nodes)
    (survivor,) = (node for node in nodes if node is not dead)
    name, output = node_name(dead), tmp_path / "output"
    command, environment = [os.environ["HEARTH_BIN"], "cluster"], cli_environment(survivor)
    watch = cleanup.enter_context(subprocess.Popen([*command, "status", "--watch"], env=environment, stdout=cleanup.enter_context(output.open("w"))))
    cleanup.callback(watch.kill)
    eventually(lambda: "[redundancy]" in output.read_text(), "the first frame")
    crash(dead)
    eventually(lambda: "Critical: no quorum" in output.read_text(), "the outage")
    status = overview(survivor)
    assert status["leader"] is None
    assert [(one["up"], one["leader"], one["senior"]) for one in status["nodes"] if one["name"] == name] == [(False, False, False)]
    for one in status["nodes"]:
        assert [one[resource] is not None for resource in ("memory", "disk", "connections")] == [one["reachable"]] * 3

    table = terminal_lines(survivor, "cluster", "nodes")
    assert table[2].startswith(name) and table[2].split()[2:4] == ["unreachable", "voter"]

    crash(survivor)
    eventually(lambda: "Status unknown" in output.read_text(), "the lost connection")
    assert watch.poll() is None and max(map(len, table + output.read_text().splitlines())) <= 100
