"""Whatever a kill or a power cut leaves at any sync, rename or unlink, the node starts with every acknowledged write and its vote.

`HEARTH_CRASH_POINTS` is a regular expression that selects kinds of points, such as `rename log/`.
"""

import collections
import contextlib
import dataclasses
import os
import pathlib
import random
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator, Sequence

import pytest

from harness.chat_api import call
from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.metrics import metric
from harness.node import Node
from harness.process import crash
from harness.seeds import SEED
from harness.waiting import TIMEOUT, eventually
from storage.crash_points.filesystem import Crash, Tree
from storage.crash_points.replay import CrashPoint, Replay
from storage.crash_points.trace import Trace
from storage.support import add_reader, archive, compact, fill

pytestmark = pytest.mark.needs("strace")

# A snapshot and a purge after every few messages.
CONFIG = "[store]\nsnapshot_log_entries = 8\nkept_log_bytes = 0\n"
RESTARTS = 6
SERVER_KINDS = frozenset(
    {"rename data/log/db", "fdatasync data/log/db", "rename data/log/journal", "fdatasync data/log/journal", "rename data/snapshots/#-#-#.snapshot"}
)


@dataclasses.dataclass(frozen=True)
class Acknowledged:
    """What the node had promised at a position of the trace."""

    position: int
    bodies: list[str]
    term: float


class Recording:
    """The trace of a workload. It stops the node, which from then on serves to try states.

    `command` is an offline command that the operator runs again after a crash. `kinds` of points must be in the trace."""

    def __init__(self, node: Node, trace: Trace, promises: list[Acknowledged], command: Sequence[object] = (), kinds: frozenset[str] = SERVER_KINDS):
        node.halt()
        node.faults = []
        self.node, self.trace, self.promises, self.command, self.kinds = node, trace, promises, command, kinds
        self.root = node.data.parent

        paths = [node.data, *node.data.rglob("*")]
        self.files: Tree = {pathlib.PurePath(path.relative_to(self.root)): None if path.is_dir() else path.read_bytes() for path in paths}

    def crash_points(self, replay: Replay) -> Iterator[CrashPoint]:
        """Those after the first promise."""
        return (point for point in replay.crash_points(self.trace.calls()) if point.position > self.promises[0].position)

    def promised_at(self, point: CrashPoint) -> Acknowledged:
        return [promise for promise in self.promises if promise.position < point.position][-1]


def standalone_node(trace: Trace, cleanup: contextlib.ExitStack) -> Recording:
    """A first start, purges, snapshots, a defragmentation and restarts. The sizes of the messages spread them over sled's segments."""
    node, chance = Node(CONFIG, faults=[trace]).serving(), random.Random(SEED)
    cleanup.callback(node.kill)
    promises = [Acknowledged(0, [], 0)]
    add_reader(node)

    for restart in range(RESTARTS):
        term = metric(node, "hearth_raft_term")
        for _ in range(chance.randrange(10, 30)):
            bodies = promises[-1].bodies + fill(node, 1, chance.choice([100, 20_000, 30_000]))
            promises.append(Acknowledged(trace.position(), bodies, term))
        if restart == RESTARTS // 2:
            compact(node)
        node.restart()
    return Recording(node, trace, promises)


def follower_that_installs_a_snapshot(trace: Trace, cleanup: contextlib.ExitStack) -> Recording:
    """The other nodes keep running, so after each crash it must catch up, and must not take its data for damaged."""
    node, *others = start_cluster(config=CONFIG, faults=lambda index: [trace] if index == 0 else [])
    for one in (node, *others):
        cleanup.callback(one.kill)
    add_reader(node)
    bodies, term = fill(node, 5), metric(node, "hearth_raft_term")

    node.halt()
    applied = max(metric(other, "hearth_raft_applied_index") for other in others)
    while min(metric(other, "hearth_raft_purged_index") for other in others) <= applied + 10:
        bodies += fill(others[0], 1)

    promise = Acknowledged(trace.position(), bodies, term)
    node.resume()
    eventually(lambda: archive(node) == bodies, "the snapshot")
    assert "receiving a snapshot" in "".join(node.log)
    return Recording(node, trace, [promise])


def run_traced(trace: Trace, *command: object) -> None:
    subprocess.run([*trace.launcher, *map(str, command)], check=True, capture_output=True)


def offline_command(node: Node, trace: Trace, bodies: list[str], command: list[object], kind: str) -> Recording:
    promise = Acknowledged(trace.position(), bodies, 0)
    run_traced(trace, os.environ["HEARTH_BIN"], *command, "--data-dir", node.data)
    node.resume()
    return Recording(node, trace, [promise], command, frozenset({kind}))


def recovery_of_a_damaged_log(trace: Trace, cleanup: contextlib.ExitStack) -> Recording:
    """Only the watermark is lost, so every entry can be saved."""
    node = Node(faults=[trace]).serving()
    cleanup.callback(node.kill)
    add_reader(node)
    bodies = fill(node, 3)
    compact(node)
    bodies += fill(node, 3)
    node.halt()

    run_traced(trace, "rm", node.data / "log/synced")
    run_traced(trace, "sync", node.data / "log")
    return offline_command(node, trace, bodies, ["recover", "--yes"], "rename data/log/synced")


def restore_of_a_backup(trace: Trace, cleanup: contextlib.ExitStack) -> Recording:
    source, node = Node().serving(), Node(start=False, faults=[trace])
    for one in (source, node):
        cleanup.callback(one.kill)
    add_reader(source)
    bodies, backup = fill(source, 3), source.data.with_name("hearth.backup")
    run_cli(source, "backup", backup, check=True)
    return offline_command(node, trace, bodies, ["restore", backup], "rename data/node.json")


WORKLOADS = [standalone_node, follower_that_installs_a_snapshot, recovery_of_a_damaged_log, restore_of_a_backup]


@pytest.fixture(scope="module", params=WORKLOADS, ids=lambda workload: workload.__name__)
def recording(request, tmp_path_factory):
    with contextlib.ExitStack() as cleanup:
        yield request.param(Trace(tmp_path_factory.mktemp("trace") / "calls"), cleanup)


def stored_messages(node: Node) -> list[str]:
    """Waits while the node is catching up."""
    eventually(lambda: call(node, "GET", "/users/reader/messages").status_code < 500, "a read")
    return archive(node) or []


def fault_after(recording: Recording, tree: Tree, promised: Acknowledged) -> str | None:
    """Starts the node on this state."""
    node = recording.node
    shutil.rmtree(node.data, ignore_errors=True)
    for path, content in sorted(tree.items()):
        if content is None:
            (node.data.parent / path).mkdir()
        else:
            (node.data.parent / path).write_bytes(content)

    if recording.command:
        run_cli(node, *recording.command, via="data-dir")  # it refuses if it had finished
    set_aside = set(node.data.glob("set-aside-*")) if recording.command else set()

    node._start()
    try:
        if not node.told.wait(TIMEOUT) or not node.url or set(node.data.glob("set-aside-*")) != set_aside:
            return f"it does not start with its data: {''.join(node.log[-3:])}"
        if promised.bodies and stored_messages(node)[: len(promised.bodies)] != promised.bodies:
            return f"some of {len(promised.bodies)} acknowledged messages are lost"
        if (term := metric(node, "hearth_raft_term")) < promised.term:
            return f"its term is {term} instead of {promised.term}"
        return None
    finally:
        crash(node)


def faults(recording: Recording, is_chosen: Callable[[CrashPoint, Crash], bool]) -> list[str]:
    replay, found, tried = Replay(recording.root), [], set()

    for point in recording.crash_points(replay):
        for kind in Crash:
            if not (is_chosen(point, kind) and re.search(os.environ.get("HEARTH_CRASH_POINTS", ""), point.kind)):
                continue

            tree, promised = replay.file_system.after(kind, random.Random(f"{SEED} {point}")), recording.promised_at(point)
            state = hash((frozenset(tree.items()), promised.position))
            if state not in tried and (fault := fault_after(recording, tree, promised)):
                found.append(f"after {kind.value} at {point.kind} (position {point.position}), {fault}")
            tried.add(state)

    print(f"{len(tried)} states")
    return found


def test_the_replay_of_the_trace_gives_the_files_of_the_node(recording):
    replay = Replay(recording.root)
    kinds = {point.kind for point in recording.crash_points(replay)}
    assert recording.kinds <= kinds, kinds

    real, replayed = recording.files, replay.file_system.after(Crash.KILL, random.Random())
    assert [path for path in real | replayed if real.get(path, 0) != replayed.get(path, 0)] == []


def test_a_crash_at_one_point_of_each_kind_loses_nothing(recording):
    by_kind = collections.defaultdict(list)
    for point in recording.crash_points(Replay(recording.root)):
        by_kind[point.kind].append(point)

    chance = random.Random(SEED)
    chosen = {(chance.choice(points), chance.choice(list(Crash))) for _, points in sorted(by_kind.items())}
    assert not (found := faults(recording, lambda point, kind: (point, kind) in chosen)), "\n".join(found)


@pytest.mark.slow
def test_a_crash_at_any_point_loses_nothing(recording):
    assert not (found := faults(recording, lambda point, kind: True)), "\n".join(found)
