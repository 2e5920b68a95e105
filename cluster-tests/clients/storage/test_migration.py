"""A store of format 3 moves its tables out of sled after the upgrade."""

import shutil
import subprocess

import pytest

from harness.faults.files import leave_free
from harness.faults.power import power_supply
from harness.health import expect, finding
from harness.process import crash
from harness.samples import open_sample
from harness.waiting import eventually
from storage.support import archive, fill, flip_in_log, segments, small_disk


def is_migrated(node):
    return "Migrated the tables" in "".join(node.log)


@pytest.mark.smoke
def test_a_small_store_is_migrated_at_once(cleanup):
    sample = open_sample(cleanup, "3/few-messages")
    node, bodies = sample.start(), sample.facts["bodies"]
    eventually(lambda: segments(node), "the migration")
    node.restart()
    assert archive(node) == bodies
    assert node.stop() == 0


def test_damage_in_the_old_layout_is_reported_with_its_remedy(cleanup):
    sample = open_sample(cleanup, "3/compacted-messages")
    flip_in_log(sample.nodes[0], sample.facts["bodies"][20])
    expect(sample.start(), "damage", "critical", "restore a backup")


def test_the_nodes_migrate_one_at_a_time_while_the_cluster_serves(cleanup):
    sample = open_sample(cleanup, "3/large-cluster")
    nodes, bodies = sample.nodes, sample.facts["bodies"]
    sample.start()

    def are_migrated():
        bodies.extend(fill(nodes[0], 1))
        return all(map(is_migrated, nodes))

    eventually(are_migrated, "the migration")
    periods = sorted([line.split('"')[3] for line in node.log if "migrating the tables" in line or "Migrated" in line] for node in nodes)
    assert periods[0][-1] < periods[1][0] and periods[1][-1] < periods[2][0], periods
    for node in nodes:
        assert archive(node) == bodies and segments(node)
    eventually(lambda: not finding(nodes[0], "migration"), "the end of the finding")
    assert [node.stop() for node in nodes] == [0] * 3


@pytest.mark.needs("mount")
def test_a_node_without_the_space_serves_from_the_old_layout(cleanup):
    sample = open_sample(cleanup, "3/large-store")
    (node,), bodies = sample.nodes, sample.facts["bodies"]
    with small_disk(node, 96) as ballast:
        leave_free(ballast, 26)
        node.resume()
        expect(node, "migration", "warning", "more free space")
        bodies += fill(node, 1)
        assert archive(node) == bodies and not (node.data / "tables").exists()
        ballast.unlink()
        eventually(lambda: is_migrated(node) and not finding(node, "migration"), "the migration")
        node.restart()
        assert archive(node) == bodies
        node.halt()


@pytest.mark.needs("loop")
def test_power_cuts_during_the_migration_lose_nothing(cleanup):
    sample = open_sample(cleanup, "3/large-store")
    (node,), bodies = sample.nodes, sample.facts["bodies"]
    stored = node.data.rename(node.data.with_name("stored"))
    with power_supply(node.data) as cut:
        shutil.copytree(stored, node.data, dirs_exist_ok=True)
        subprocess.run(["sync", "--file-system", node.data], check=True)
        for step in ('"percent":0', '"percent":9', "Migrated the tables", "defragmented"):
            node.log = []
            node.resume()
            bodies += fill(node, 1)
            eventually(lambda step=step: step in "".join(node.log) or is_migrated(node) or not finding(node, "migration") and segments(node), step)
            crash(node)
            cut()
        node.resume()
        assert archive(node) == bodies and segments(node)
        node.halt()
