"""Read errors, write errors, bit flips, power cuts and older versions hit every kind of file of one node, while clients write and read.

HEARTH_TEST_SEED repeats the faults of a run.
"""

import concurrent.futures
import contextlib
import random
import shutil
import threading
import time

import pytest
import requests

from harness.chat_api import call, post
from harness.cli import cli_output
from harness.cluster import start_cluster
from harness.faults.disk import Disk, Operation
from harness.faults.files import flip
from harness.faults.power import power_supply
from harness.health import overview
from harness.node import Node
from harness.process import crash
from harness.seeds import SEED
from harness.waiting import eventually
from storage.support import add_reader, archive, compact, copy_data, fingerprint, is_healthy, noise, restored, roll_back, segments

pytestmark = pytest.mark.needs("loop")

FILES = ("log/db", "log/journal", "log/s", "tables/archive/0", "tables/audit/0", "tables/changes/0", "manifest", "snapshots/", "index/", "node.json")
FAULTS = ("read error", "write error", "bit flip", "power cut")
ROLLED_BACK = ("tables/archive/manifest", "segment", "tables", "snapshots", "index", "log/db", "log")
CONFIG = "[store]\nsnapshot_log_entries = 40\nkept_log_bytes = 100000\n"


@pytest.fixture
def rng():
    return random.Random(SEED)


def is_complete(found, acknowledged):
    """A write whose response was lost may be there too."""
    known = set(acknowledged)
    return [body for body in found if body in known] == acknowledged


@contextlib.contextmanager
def traffic(writing, reading):
    """Yields the acknowledged messages. A reader may get an error, but never less than those."""
    acknowledged, done = [], threading.Event()

    def write():
        while not done.wait(0.02):
            with contextlib.suppress(requests.RequestException):
                if post(writing, "reader", body := noise(500)).ok:
                    acknowledged.append(body)

    def read():
        while not done.wait(0.5):
            before = list(acknowledged)
            with contextlib.suppress(requests.RequestException):
                found = archive(reading)
                assert found is None or is_complete(found, before)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        tasks = [pool.submit(task) for task in (write, read)]
        try:
            yield acknowledged
        finally:
            done.set()
        for task in tasks:
            task.result()


def inject(rng, node, cut):
    """Leaves the node stopped. Returns the function that undoes lasting damage."""
    fault, part = rng.choice(FAULTS), rng.choice(FILES)
    print(fault, part)
    if fault.endswith("error"):
        operations = Operation.READ if fault == "read error" else rng.choice([Operation.WRITE, Operation.SYNC])
        with node.faults[0].fail(operations, path=part, skip=rng.randrange(3), times=rng.choice([1, 2, None])):
            time.sleep(1)
            crash(node)
            node._start()
            node.told.wait(60)
    else:
        time.sleep(1 + rng.random())
    crash(node)
    if fault != "bit flip":
        cut()
    elif files := sorted(path for path in node.data.rglob("*") if part in str(path) and "set-aside" not in str(path) and path.is_file()):
        path = rng.choice(files)
        if used := len(path.read_bytes().rstrip(b"\0")):
            flip(path, at := rng.randrange(used))
            print(path, at)
            return lambda: flip(path, at)
    return lambda: None


def roll_back_each(rng, victim, healthy, folder):
    """Restarts the victim once for each kind of file, with the version that it had at the previous restart."""
    older = None
    for number, part in enumerate([None, *rng.sample(ROLLED_BACK, len(ROLLED_BACK))]):
        print("older version of", part)
        eventually(lambda: is_healthy(healthy, 3), "full health")
        compact(healthy)
        crash(victim)
        current = copy_data(victim, folder / str(number))
        if part == "segment":
            shutil.copyfile(max(older.glob("tables/archive/*.segment")), segments(victim)[-1])
        elif part:
            roll_back(victim, older, part)
        older = current
        victim.resume()


@pytest.mark.parametrize("rounds", [3, pytest.param(60, marks=pytest.mark.slow)])
@pytest.mark.timing
def test_a_cluster_with_one_damaged_node_loses_nothing_and_heals(rng, rounds, tmp_path):
    nodes = start_cluster(config=CONFIG, faults=lambda _: [Disk()])
    healthy, victim = nodes[0], nodes[2]
    victim.halt()
    shutil.rmtree(victim.data)
    try:
        with power_supply(victim.data) as cut:
            victim.resume()
            add_reader(healthy)
            with traffic(healthy, victim) as acknowledged:
                for _ in range(rounds):
                    eventually(lambda: is_healthy(healthy, 3), "full health")
                    inject(rng, victim, cut)
                    victim.resume()
                roll_back_each(rng, victim, healthy, tmp_path)
            for node in nodes:
                eventually(lambda node=node: is_complete(archive(node) or [], acknowledged), "all messages")
                eventually(lambda node=node: call(node, "GET", "/audit/verification").json().get("intact"), "the audit log")
            eventually(lambda: is_healthy(healthy, 3), "full health")
            assert len({member["checksum"]["value"] for member in call(healthy, "GET", "/cluster?checksum=true").json()["nodes"]}) == 1
            assert overview(victim)["health"]["healthy"]
            cli_output(healthy, "cluster", "scrub")
            with restored(victim) as other:
                for node in (*nodes, other):
                    eventually(lambda node=node: archive(node) == archive(healthy) is not None, "the same messages")
            crash(victim)
    finally:
        for node in nodes:
            node.kill()


@pytest.mark.parametrize("rounds", [3, pytest.param(60, marks=pytest.mark.slow)])
def test_a_standalone_node_serves_correct_data_or_refuses_with_its_files_unchanged(rng, rounds):
    node = Node(CONFIG, start=False, faults=[Disk()])
    with power_supply(node.data) as cut:
        node.resume()
        add_reader(node)
        with traffic(node, node) as acknowledged:
            for _ in range(rounds):
                undo = inject(rng, node, cut)
                before = fingerprint(node)
                node._start()
                node.told.wait(60)
                if not node.url:
                    assert node.process.wait(60) == 1 and fingerprint(node) == before, node.log[-1]
                    undo()
                    node.resume()
        found = archive(node)
        assert is_complete(found, acknowledged) if found is not None else eventually(lambda: "damaged on disk" in str(overview(node)), "the finding")
        crash(node)
    node.folder.cleanup()
