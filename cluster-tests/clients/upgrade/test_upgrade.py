"""A cluster of a released version becomes one of this version, node by node, while people talk and programs write.

OLD names the binary of the release; `make upgrade-test` builds it if need be. Old and new nodes apply the same log, so in every
phase all of them must hold the same bytes and give the same answers. A rule that has changed without its format shows here.
"""

import asyncio
import functools
import itertools
import os
import pathlib
import random
import re
import socket
import subprocess
import threading
import time
import uuid
from collections import Counter

import pytest
import requests

from harness.cluster import start_cluster
from harness.contents import SERVICE
from harness.contents.queries import answers
from harness.contents.run import KEEPING, Contents, unpack
from harness.fuzzing import throw_requests
from harness.node import Node
from harness.paths import RELEASED
from harness.released import differences, expected
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.conversation import Talker, check, check_archives, check_room, check_seats

OLD, NEW = os.environ.get("OLD"), os.environ.get("HEARTH_BIN")

# Between two messages or writes of one client, in seconds: it must not matter how fast the machine is.
PAUSE = 0.2
# Whoever was away needs a snapshot.
CONFIG = KEEPING + "[store]\nsnapshot_log_entries = 100\nkept_log_bytes = 0\n"


@functools.cache
def newest_format(binary):
    """The newest store format of a binary. A new standalone node writes it from the start."""
    node = Node(binary=binary).serving()
    try:
        return node.api("GET", "/cluster", own=True).json()["format"]
    finally:
        node.stop()


class Program(threading.Thread):
    """Writes one property again and again, at any node, and reads it at another.

    Each write is acknowledged, read everywhere at once, and done once."""

    def __init__(self, number, nodes):
        super().__init__(daemon=True)
        self.key, self.nodes, self.value = f"program{number}", nodes, 0
        self.ended, self.failure = threading.Event(), None
        self.start()

    def run(self):
        try:
            while not self.ended.wait(PAUSE):
                self.value += 1
                self.ask("POST", "/system/properties", json={"key": self.key, "value": str(self.value)})
                found = self.ask("GET", f"/system/properties/{self.key}").json()["value"]
                assert found == str(self.value), f"{found} instead of {self.value}"
        except Exception as failure:  # It is told at the end.
            self.failure = failure

    def ask(self, method, path, **more):
        """Tries one node after the other, as a client does, under the same key."""
        headers, deadline = {"Idempotency-Key": str(uuid.uuid4())}, time.monotonic() + TIMEOUT
        for at in itertools.count(random.randrange(len(self.nodes))):
            try:
                answer = self.nodes[at % len(self.nodes)].api(method, path, headers=headers, **more)
                if answer.status_code != 503:
                    assert answer.ok, f"{method} {path}: {answer.status_code} {answer.text}"
                    return answer
            except requests.RequestException:
                pass  # That node is away.
            assert time.monotonic() < deadline, f"no node answers {method} {path}"
            time.sleep(0.05)

    def finish(self):
        self.ended.set()
        self.join()
        if self.failure:
            raise self.failure


def check_programs(programs, node):
    """Each value was written once: the audit log has every change."""
    written = Counter()
    for offset in itertools.count(step=5000):
        logs = node.api("GET", f"/logs/security?limit=5000&offset={offset}").json()["logs"]
        written.update(log["summary"] for log in logs)
        if len(logs) < 5000:
            break
    for program in programs:
        assert written[f"Updated server property {program.key}"] == program.value > 20


class Upgrade:
    """The cluster, and what is done with it."""

    def __init__(self, nodes, old_format):
        self.nodes, self.old_format = nodes, old_format
        self.runs: list[Contents] = []
        self.since = time.monotonic()

    def status(self, node=0, query=""):
        answer = self.nodes[node].api("GET", f"/cluster{query}", own=True)
        return answer.json() if answer.ok else {"nodes": [], "leader": None}

    def tell(self, what):
        print(f"{time.monotonic() - self.since:4.0f} s: {what}", flush=True)

    def replace(self, number, binary, what):
        """Goes on with another binary at one node. In the meantime it misses so much that it needs a snapshot."""
        self.tell(what)
        node = self.nodes[number]
        # A leader keeps what it was just sending, so a node that stops at such a moment goes on with the log.
        for _ in range(4):
            node.halt()
            self.fill()
            last = self.status(self.running()[0])["applied"]
            node.log = []
            node.resume(binary)
            eventually(lambda: self.status(number).get("applied", 0) >= last, "what the node has missed")
            if any("receiving a snapshot" in line for line in node.log):
                break
        else:
            raise AssertionError("no snapshot was needed")
        eventually(self.is_whole, "a cluster of three that are up")

    def is_whole(self):
        seen = [self.status(node) for node in range(3)]
        return all(status["leader"] and sum(one["up"] and one["voter"] for one in status["nodes"]) == 3 for status in seen)

    def lead(self, node):
        """Has this node lead."""
        number = self.status(node)["nodeId"]
        self.nodes[node].api("POST", f"/cluster/transfer?to={number}", own=True)
        eventually(lambda: all(self.status(asked)["leader"] == number for asked in self.running()), "the new leader")

    def running(self):
        return [number for number, node in enumerate(self.nodes) if node.process.poll() is None]

    def fill(self):
        """Makes use of everything at all nodes that run."""
        run = Contents(f"run{len(self.runs)}", store_format=self.old_format)
        run.fill([self.nodes[node] for node in self.running()])
        self.runs.append(run)

    def wait_for_newest_format(self):
        newest = newest_format(NEW)
        eventually(lambda: self.status().get("format") == newest, f"format {newest}")
        assert self.status()["nextFormat"] is None

    def same_bytes(self):
        """All nodes hold the same state at the same entry of the log."""

        def sums():
            found = [one["checksum"] for one in self.status(query="?checksum=true")["nodes"]]
            return found if found and all(found) else None

        found = eventually(sums, "the checksum of every node")
        assert len({one["value"] for one in found}) == 1, found

    def compare(self):
        """All nodes hold the same bytes, and give the same answers about the last run."""
        self.same_bytes()
        first, *others = [as_expected(answers(self.runs[-1], node), self.old_format) for node in self.nodes]
        for other in others:
            assert differences(first, other) == {}


def as_expected(found, old_format):
    """The answers of any release, without the differences that are meant."""
    return {question: expected(question, answer, old_format) for question, answer in found.items()}


def upgrade(cluster):
    """The way from three old nodes to three new ones, with steps back."""
    cluster.tell("three old nodes")
    cluster.lead(0)
    cluster.fill()
    cluster.replace(2, NEW, "an old leader sends a snapshot to a new node")
    cluster.compare()
    cluster.lead(2)
    cluster.tell("a new node leads two old ones")
    cluster.fill()
    cluster.same_bytes()
    cluster.replace(1, OLD, "a new leader sends a snapshot to an old node")
    cluster.compare()
    cluster.replace(1, NEW, "two new nodes")
    cluster.lead(0)
    cluster.tell("an old node leads two new ones")
    cluster.fill()
    cluster.same_bytes()
    cluster.replace(2, OLD, "one goes back")
    cluster.same_bytes()
    cluster.replace(2, NEW, "and comes again")
    told = cluster.status(1)
    assert told["format"] == cluster.old_format
    assert told["nextFormat"]["format"] == cluster.old_format + 1
    assert [one["id"] for one in told["nextFormat"]["waitsFor"]] == [cluster.status(0)["nodeId"]]
    cluster.replace(0, NEW, "three new nodes")
    cluster.wait_for_newest_format()
    cluster.fill()
    cluster.compare()


async def settled(talkers, is_enough):
    """Has everybody listen until all has arrived."""
    listening = [asyncio.ensure_future(talker.listen()) for talker in talkers]
    try:
        for _ in range(300):
            if await asyncio.to_thread(is_enough):
                return
            await asyncio.sleep(0.1)
        raise AssertionError("not everything has arrived")
    finally:
        for one in listening:
            one.cancel()


async def live_during(cluster, work):
    """People talk to each other and in a room, and programs write. Nothing that was acknowledged is lost, doubled or out of order."""
    nodes, stop = cluster.nodes, asyncio.Event()
    programs = [Program(number, nodes) for number in range(3)]
    friends = [Talker(f"friend{at}", nodes, at, pause=PAUSE) for at in range(3)]
    guests = [Talker(f"guest{at}", nodes, at, f"lab@{SERVICE}", PAUSE) for at in range(3)]
    talking = [asyncio.ensure_future(one.run([other for other in group if other is not one], stop)) for group in (friends, guests) for one in group]
    try:
        await asyncio.to_thread(work, cluster)
    finally:
        stop.set()
    for program in programs:
        await asyncio.to_thread(program.finish)
    check_programs(programs, nodes[0])
    await asyncio.wait_for(asyncio.gather(*talking), TIMEOUT)
    sent = sum(len(one.acked) for one in friends)
    await settled(friends, lambda: sum(len({archived for *_, archived in one.got}) for one in friends) >= sent)
    check(friends)
    await check_archives(friends)
    await settled(guests, lambda: not check_seats(guests))
    await check_room(guests)
    assert min(sent, sum(len(one.acked) for one in guests)) > 100


def end(nodes):
    for node in nodes:
        if node.process.poll() is None:
            node.stop()


@pytest.mark.needs("release")
def test_old_nodes_become_new_ones_while_people_talk():
    nodes = start_cluster(config=CONFIG, binary=OLD)
    try:
        for at in range(3):
            create_user(nodes[0], f"friend{at}")
            create_user(nodes[0], f"guest{at}")
        form = {"roomName": "lab", "persistent": True, "logEnabled": True}
        assert nodes[0].api("POST", "/chatrooms", json=form).status_code == 201
        asyncio.run(live_during(Upgrade(nodes, newest_format(OLD)), upgrade))
    finally:
        end(nodes)


@pytest.mark.needs("release")
def test_seeds_of_two_releases_form_a_cluster_and_apply_all_requests_alike(tmp_path):
    nodes = start_cluster(binary=OLD, founder=NEW)
    try:
        cluster = Upgrade(nodes, newest_format(OLD))
        assert cluster.status()["format"] == cluster.old_format
        for node in nodes:
            # Whether the answers are right is tested elsewhere.
            print(throw_requests(node, tmp_path, "1", os.environ.get("EXAMPLES", "5"), "fuzzing").stdout[-2000:])
            cluster.same_bytes()
        for node in nodes:
            if node.command[0] == OLD:
                node.halt()
                node.resume(NEW)
        cluster.wait_for_newest_format()
        cluster.same_bytes()
    finally:
        end(nodes)


@pytest.mark.needs("release")
def test_a_node_goes_back_as_long_as_it_writes_the_old_format():
    old = newest_format(OLD)
    node = Node(KEEPING + f"[cluster]\nformat = {old}\n", start=False)
    unpack(RELEASED / str(old) / "store.tar.xz", node.folder.name)
    node.resume(NEW)
    run = Contents("back", store_format=old)
    run.fill([node])
    before = answers(run, node)
    folder = pathlib.Path(node.folder.name)
    told = subprocess.run([NEW, "cluster", "status", "--data-dir", folder / "data"], capture_output=True, text=True, check=True).stdout
    assert re.search(f"format +{old}; {old + 1} waits for {socket.gethostname()} .*cluster.format = {old}", told), told
    node.halt()
    node.resume(OLD)
    assert differences(as_expected(answers(run, node), old), as_expected(before, old)) == {}
    node.halt()
    (folder / "hearth.toml").write_text(KEEPING)
    node.resume(NEW)
    node.halt()
    with pytest.raises(RuntimeError, match=f"format {newest_format(NEW)}"):
        node.resume(OLD)
