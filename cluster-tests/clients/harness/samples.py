"""Opens the samples in `released`: what an earlier release has stored, for tests of its meaning after the upgrade.

`tools/samples.py` has written them, and shows what each contains.
"""

import contextlib
import dataclasses
import datetime
import fcntl
import json
import os
import pathlib
import tempfile
import unittest.mock
from typing import Any

from harness.contents.run import unpack
from harness.faults.clock import Clock
from harness.formats import NEWEST_FORMAT
from harness.health import overview
from harness.node import Node, with_faults
from harness.offline import start_all
from harness.paths import RELEASED
from harness.waiting import eventually


@dataclasses.dataclass
class Sample:
    # They have their data, and do not run yet.
    nodes: list[Node]
    # What its writer has noted, such as ids and secrets.
    facts: dict[str, Any]
    # Has its other files, such as a backup or a dump.
    folder: pathlib.Path

    def start(self, config: str = "") -> Node:
        """Starts the nodes, waits until they write the newest format, and returns the first."""
        for node in self.nodes:
            node.data.with_name("hearth.toml").write_text(config)
        start_all(self.nodes)

        eventually(lambda: all(overview(node).get("format") == NEWEST_FORMAT for node in self.nodes), "the newest format")
        return self.nodes[0]


def open_sample(cleanup: contextlib.ExitStack, name: str, age: datetime.timedelta = datetime.timedelta(minutes=1)) -> Sample:
    """Unpacks a sample such as `3/chat`.

    Until `cleanup` ends, every new process has a clock by which the sample is `age` old, so that nothing in it ever expires."""
    unpacked = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="hearth-sample-")))
    unpack(RELEASED / f"{name}.tar.xz", unpacked)
    folder = unpacked / "data"
    facts = json.loads((folder / "facts.json").read_text())

    if "members" in facts or "receiver" in facts:
        _reserve_ports(cleanup, name)

    clock = Clock()
    clock.jump(datetime.datetime.fromisoformat(facts["written"]) + age - clock.now())
    cleanup.enter_context(unittest.mock.patch.dict(os.environ, with_faults(os.environ, [clock])))

    nodes = members(facts["members"]) if "members" in facts else [Node(start=False)]
    for number, node in enumerate(nodes, 1):
        cleanup.callback(_discard, node)
        if (stored := folder / f"node{number}").exists():
            stored.rename(node.data)
    return Sample(nodes, facts, folder)


def members(addresses: list[str], config: str = "") -> list[Node]:
    """The nodes of a cluster with these addresses, not started."""
    common = ["--cluster-seeds", ",".join(addresses), "--cluster-bootstrap-expect", str(len(addresses))]
    return [Node(config, ["--cluster-listen", address, *common], start=False) for address in addresses]


def _reserve_ports(cleanup: contextlib.ExitStack, name: str) -> None:
    """A store names the ports of its members and webhooks. No other sample has them, so this waits for other users of this one."""
    path = pathlib.Path(tempfile.gettempdir()) / f"hearth-sample-{name.replace('/', '-')}-{os.getuid()}.lock"
    fcntl.flock(cleanup.enter_context(path.open("w")), fcntl.LOCK_EX)


def _discard(node: Node) -> None:
    if node.follower:
        node.kill()
    else:
        node.folder.cleanup()
