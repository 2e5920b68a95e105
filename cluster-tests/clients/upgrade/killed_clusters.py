"""What the clusters in released/<format>/killed hold. `tools.killed_cluster` writes them."""

import pathlib

from harness.node import Node
from harness.paths import RELEASED

# The leader has a tail that no other node has received. The node that is behind lacks the later half of the writes.
ROLES = ("leader", "follower", "behind")

EARLY_GROUPS = [f"early-{number}" for number in range(20)]
LATE_GROUPS = [f"late-{number}" for number in range(20)]
UNCOMMITTED_GROUPS = [f"uncommitted-{number}" for number in range(3)]
# From ann to bob.
EARLY_MESSAGE, LATE_MESSAGE = "early", "late"


def store(store_format: int, role: str) -> pathlib.Path:
    return RELEASED / str(store_format) / "killed" / f"{role}.tar.xz"


def members(store_format: int, config: str = "") -> dict[str, Node]:
    """The node of each role, not started. Their addresses are fixed, because the stores have them."""
    addresses = {role: f"127.0.{40 + store_format}.{host}:5275" for host, role in enumerate(ROLES, 1)}
    common = ["--cluster-seeds", ",".join(addresses.values()), "--cluster-bootstrap-expect", "3"]
    return {role: Node(config, options=["--cluster-listen", address, *common], start=False) for role, address in addresses.items()}
