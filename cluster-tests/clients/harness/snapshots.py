"""Makes a node take a snapshot and compact its log."""

from harness.node import Node
from harness.waiting import eventually

# A node that was away needs a snapshot.
COMPACTING = "[store]\nsnapshot_log_entries = 100\nkept_log_bytes = 0\n"


def make_snapshot(node: Node) -> None:
    """Fills the log with entries that are not audited, until the node has taken two snapshots."""
    seen = set()

    def compacted():
        for _ in range(10):
            node.api("GET", "/cluster?checksum=true", own=True)
        seen.update(node.data.glob("snapshots/*.snapshot"))
        return len(seen) > 1

    # The deadline is for the snapshots alone: writing their entries takes as long as the machine needs.
    if not any(compacted() for _ in range(30)):
        eventually(compacted, "two snapshots")
