"""Support for tests with earlier releases, and of the switch from their store formats."""

import os

import pytest

from harness.node import OLD, OLD_0_3, OLD_0_4, OLD_0_5, Node
from harness.paths import RELEASED

# The newest store formats of the last release and of the binary under test.
RELEASED_FORMAT = max(int(store.parent.name) for store in RELEASED.glob("*/store.tar.xz"))
NEWEST_FORMAT = RELEASED_FORMAT + 1

FORMAT_3 = "[cluster]\nformat = 3\n"
FORMAT_4 = "[cluster]\nformat = 4\n"

LAST_RELEASE = pytest.param(OLD, id="the last release", marks=pytest.mark.needs("release"))
RELEASE_0_3 = pytest.param(OLD_0_3, id="release 0.3.0", marks=[pytest.mark.slow, pytest.mark.needs("release-0.3")])
RELEASE_0_4 = pytest.param(OLD_0_4, id="release 0.4.0", marks=[pytest.mark.slow, pytest.mark.needs("release-0.4")])
RELEASE_0_5 = pytest.param(OLD_0_5, id="release 0.5.0", marks=[pytest.mark.slow, pytest.mark.needs("release-0.5")])
# Values for `binary` of a node with `FORMAT_3` or `FORMAT_4`. CI builds only the last release, so this one stands in for the older there.
WRITERS_OF_FORMAT_3 = [pytest.param("", id="pinned"), RELEASE_0_3]
WRITERS_OF_FORMAT_4 = [pytest.param("", id="pinned"), RELEASE_0_4]


def upgrade_from_format_3(node: Node) -> None:
    _upgrade_from(node, 3)


def upgrade_from_format_4(node: Node) -> None:
    _upgrade_from(node, 4)


def _upgrade_from(node: Node, pinned: int) -> None:
    """Restarts a node with the binary under test, and without the pinned format."""
    node.halt()
    config = node.data.parent / "hearth.toml"
    config.write_text(config.read_text().replace(f"format = {pinned}\n", ""))
    node.resume(os.environ["HEARTH_BIN"])
