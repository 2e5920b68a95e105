"""Support for tests of the switch from store format 3."""

import os

import pytest

from harness.node import OLD_0_3, Node

_PIN = "format = 3\n"
FORMAT_3 = f"[cluster]\n{_PIN}"

RELEASE_0_3 = pytest.param(OLD_0_3, id="release 0.3.0", marks=[pytest.mark.slow, pytest.mark.needs("release-0.3")])
# Values for `binary` of a node with `FORMAT_3`. CI builds only the last release, so this one stands in for 0.3.0 there.
WRITERS_OF_FORMAT_3 = [pytest.param("", id="pinned"), RELEASE_0_3]


def upgrade_from_format_3(node: Node) -> None:
    """Restarts a node with the binary under test, and without the pinned format."""
    node.halt()
    config = node.data.parent / "hearth.toml"
    config.write_text(config.read_text().replace(_PIN, ""))
    node.resume(os.environ["HEARTH_BIN"])
