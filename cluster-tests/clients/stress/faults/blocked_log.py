"""The reader of a node's standard error stops, as a stalled log driver does, while failed logins give the node lines to write."""

import asyncio

from stress.api import OPENFIRE, hold_connection
from stress.checkers.availability import MIN_FAULT_DURATION
from stress.faults import fault


@fault(node_counts=(1, 1, 2), min_duration=MIN_FAULT_DURATION, max_duration=MIN_FAULT_DURATION + 10, is_harmless=True)
async def inject(company, nodes, rng):
    async def provoke(node) -> None:
        # Another fault may restart the node, which then has an empty pipe.
        while True:
            node.fill_log_pipe()
            tasks.append(company.spawn(hold_connection(node, f"{OPENFIRE}/users", "outdated", company.new_address())))
            await asyncio.sleep(2)

    for node in nodes:
        node.log_is_read.clear()
    tasks = [company.spawn(provoke(node)) for node in nodes]
    yield "the pipe is full"

    for task in tasks:
        task.cancel()
    for node in nodes:
        node.log_is_read.set()
