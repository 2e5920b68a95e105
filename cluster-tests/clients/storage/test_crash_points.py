"""Whatever a kill or a power cut leaves at any sync, rename or unlink, the node starts with every acknowledged write and its vote.

`HEARTH_CRASH_POINTS` is a regular expression that selects kinds of points, such as `rename log/`.
"""

import collections
import dataclasses
import os
import pathlib
import random
import re
import shutil

import pytest

from harness.metrics import metric
from harness.node import Node
from harness.process import crash
from harness.seeds import SEED
from harness.waiting import TIMEOUT
from storage.crash_points.filesystem import Crash, Tree
from storage.crash_points.replay import CrashPoint, Replay
from storage.crash_points.trace import Trace
from storage.support import add_reader, archive, compact, fill

pytestmark = pytest.mark.needs("strace")

# A snapshot and a purge after every few messages.
CONFIG = "[store]\nsnapshot_log_entries = 8\nkept_log_bytes = 0\n"
RESTARTS = 6


@dataclasses.dataclass(frozen=True)
class Acknowledged:
    """What the node had promised at a position of the trace."""

    position: int
    bodies: list[str]
    term: float


@dataclasses.dataclass(frozen=True)
class Recording:
    node: Node
    trace: Trace
    promises: list[Acknowledged]

    def replay(self) -> Replay:
        return Replay(self.node.data.parent)

    def promised_at(self, point: CrashPoint) -> Acknowledged:
        return [promise for promise in self.promises if promise.position < point.position][-1]


@pytest.fixture(scope="module")
def recording(tmp_path_factory):
    """A first start, purges, snapshots, a defragmentation and restarts. The sizes of the messages spread them over sled's segments."""
    trace, chance = Trace(tmp_path_factory.mktemp("trace") / "calls"), random.Random(SEED)
    node = Node(CONFIG, faults=[trace]).serving()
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

    node.halt()
    yield Recording(node, trace, promises)
    node.kill()


def fault_after(node: Node, tree: Tree, promised: Acknowledged) -> str | None:
    """Starts the node on this state."""
    shutil.rmtree(node.data, ignore_errors=True)
    for path, content in sorted(tree.items()):
        if content is None:
            (node.data.parent / path).mkdir()
        else:
            (node.data.parent / path).write_bytes(content)

    try:
        node._start()
        if not node.told.wait(TIMEOUT) or not node.url:
            return f"it does not start: {''.join(node.log[-3:])}"
        if (term := metric(node, "hearth_raft_term")) < promised.term:
            return f"its term is {term} instead of {promised.term}"
        if promised.bodies and (archive(node) or [])[: len(promised.bodies)] != promised.bodies:
            return f"some of {len(promised.bodies)} acknowledged messages are lost"
        return None
    finally:
        crash(node)


def faults(recording: Recording, is_chosen) -> list[str]:
    node, replay, found, tried = Node(CONFIG, start=False), recording.replay(), [], set()

    for point in replay.crash_points(recording.trace.calls()):
        for kind in Crash:
            if not (is_chosen(point, kind) and re.search(os.environ.get("HEARTH_CRASH_POINTS", ""), point.kind)):
                continue

            tree, promised = replay.file_system.after(kind, random.Random(f"{SEED} {point}")), recording.promised_at(point)
            state = hash((frozenset(tree.items()), promised.position))
            if state not in tried and (fault := fault_after(node, tree, promised)):
                found.append(f"after {kind.value} at {point.kind} (position {point.position}), {fault}")
            tried.add(state)

    print(f"{len(tried)} states")
    node.folder.cleanup()
    return found


def test_the_replay_of_the_trace_gives_the_files_of_the_node(recording):
    replay = recording.replay()
    kinds = {point.kind for point in replay.crash_points(recording.trace.calls())}
    assert {"rename data/log/db", "rename data/snapshots/#-#-#.snapshot", "fdatasync data/log/copy/db"} <= kinds, kinds

    data = recording.node.data
    real = {pathlib.PurePath(path.relative_to(data.parent)): None if path.is_dir() else path.read_bytes() for path in [data, *data.rglob("*")]}
    replayed = replay.file_system.after(Crash.KILL, random.Random())
    assert [path for path in real | replayed if real.get(path, 0) != replayed.get(path, 0)] == []


def test_a_crash_at_one_point_of_each_kind_loses_nothing(recording):
    by_kind = collections.defaultdict(list)
    for point in recording.replay().crash_points(recording.trace.calls()):
        by_kind[point.kind].append(point)

    chance = random.Random(SEED)
    chosen = {(chance.choice(points), chance.choice(list(Crash))) for _, points in sorted(by_kind.items())}
    assert not (found := faults(recording, lambda point, kind: (point, kind) in chosen)), "\n".join(found)


@pytest.mark.slow
def test_a_crash_at_any_point_loses_nothing(recording):
    assert not (found := faults(recording, lambda point, kind: True)), "\n".join(found)
