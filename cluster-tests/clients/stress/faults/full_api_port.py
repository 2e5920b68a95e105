"""Programs leak connections to the API, until it has as many as `limits.connections` allows."""

from harness.node import SECRET
from stress.api import OPENFIRE, hold_connection
from stress.checkers.availability import MIN_FAULT_DURATION
from stress.deployment import API_CONNECTIONS
from stress.faults import fault

# These wait in the listen backlog, and take the place of any connection that ends.
SURPLUS = 50


@fault(node_counts=(1, 1, 2), min_duration=MIN_FAULT_DURATION, max_duration=MIN_FAULT_DURATION + 10)
async def inject(company, nodes, rng):
    async def leak(node) -> None:
        address = company.new_address()
        while True:
            await company.pause(1)
            await hold_connection(node, f"{OPENFIRE}/system/properties/stress.probe", SECRET, address)

    count = API_CONNECTIONS + SURPLUS
    tasks = [company.spawn(leak(node)) for node in nodes for _ in range(count)]
    yield f"{count} idle connections"

    for task in tasks:
        task.cancel()
