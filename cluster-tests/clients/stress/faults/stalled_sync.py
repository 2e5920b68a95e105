"""Disks stop completing syncs."""

import contextlib

from harness.faults import Operation
from stress.faults import fault


@fault(node_counts=(1, 2), weight=2)
async def inject(company, nodes, rng):
    with contextlib.ExitStack() as stack:
        stalls = [stack.enter_context(node.disk.stall(Operation.SYNC)) for node in nodes]
        yield "all files"
    company.history.announce(f"calls that stalled_sync has hit: {sum(stall.hits for stall in stalls)}")
