"""A store of format 3 moves its tables out of sled once the cluster writes format 4."""

import pathlib

import pytest

from harness.cluster import start_cluster
from harness.faults.files import leave_free
from harness.faults.power import power_supply
from harness.health import expect, finding
from harness.node import Node
from harness.process import crash
from harness.waiting import eventually
from storage.support import add_reader, archive, compact, fill, flip_in_log, segments, small_disk

# A store of less than 16 MiB is migrated at once. These messages take about 20 MiB, depending on how sled batches them.
MESSAGES, SIZE = 190, 30_000
OLD_FORMAT = "[cluster]\nformat = 3\n"


def allow_format_4(node):
    (pathlib.Path(node.folder.name) / "hearth.toml").write_text("")


def is_migrated(node):
    return "Migrated the tables" in "".join(node.log)


@pytest.mark.smoke
def test_a_small_store_is_migrated_at_once():
    node = Node(OLD_FORMAT).serving()
    add_reader(node)
    bodies = fill(node, 3)
    allow_format_4(node)
    node.restart()
    eventually(lambda: segments(node), "the migration")
    node.restart()
    assert archive(node) == bodies
    assert node.stop() == 0


def test_damage_in_the_old_layout_is_reported_with_its_remedy():
    node = Node(OLD_FORMAT).serving()
    add_reader(node)
    bodies = fill(node, 200, 3000)
    compact(node)
    # From the second start on, sled's page table saves it from reading the record.
    node.restart()
    node.restart()
    node.halt()
    flip_in_log(node, bodies[20])
    allow_format_4(node)
    node.resume()
    expect(node, "damage", "critical", "restore a backup")
    node.kill()


def test_the_nodes_migrate_one_at_a_time_while_the_cluster_serves():
    nodes = start_cluster(config=OLD_FORMAT)
    add_reader(nodes[0])
    bodies = fill(nodes[0], MESSAGES, SIZE)
    for node in nodes:
        assert not (node.data / "tables").exists()
        allow_format_4(node)
        node.restart()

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
def test_a_node_without_the_space_serves_from_the_old_layout():
    node = Node(OLD_FORMAT).serving()
    add_reader(node)
    bodies = fill(node, MESSAGES, SIZE)
    node.halt()
    allow_format_4(node)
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
    node.folder.cleanup()


@pytest.mark.needs("loop")
def test_power_cuts_during_the_migration_lose_nothing():
    node = Node(OLD_FORMAT, start=False)
    with power_supply(node.data) as cut:
        node.resume()
        add_reader(node)
        bodies = fill(node, MESSAGES, SIZE)
        node.halt()
        allow_format_4(node)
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
    node.folder.cleanup()
