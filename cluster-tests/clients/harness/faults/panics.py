"""Injects panics at the failpoints of a node, which must have been built with the `testing` features."""

import pathlib
import tempfile

from harness.metrics import metric
from harness.node import Node


class Failpoints:
    """A node that is started with it contains panics, as in production. Other test nodes abort at every panic."""

    launcher = ("sh", "-c", 'ulimit -c 0 && exec "$@"', "sh")

    def __init__(self) -> None:
        self._folder = tempfile.TemporaryDirectory(prefix="hearth-failpoints-")
        self.environment = {"HEARTH_FAILPOINTS": self._folder.name, "HEARTH_ABORT_ON_PANIC": ""}

    def arm(self, name: str) -> None:
        """The next thread that passes this failpoint panics."""
        pathlib.Path(self._folder.name, name).touch()


def panics(node: Node, protocol: str) -> int:
    """How many connections of this protocol have been ended by a panic."""
    return int(metric(node, f'hearth_connection_panics_total{{protocol="{protocol}"}}'))
