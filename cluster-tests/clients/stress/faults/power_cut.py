"""Nodes lose everything that they have not synced."""

import asyncio

from stress.faults import fault, stopped


@fault(node_counts=(1, 2, 3), max_duration=10, ends_process=True)
async def inject(company, nodes, rng):
    async with stopped(nodes):
        for node in nodes:
            await asyncio.to_thread(node.cut_power)
        yield "the page cache is lost"
