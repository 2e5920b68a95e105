"""Disks stop completing syncs."""

import contextlib

from harness.faults import Operation
from stress.faults import fault


@fault(node_counts=(1, 2), weight=2)
async def inject(company, nodes, rng):
    with contextlib.ExitStack() as stack:
        for node in nodes:
            stack.enter_context(node.disk.stall(Operation.SYNC))
        yield "all files"
