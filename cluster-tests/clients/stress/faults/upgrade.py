"""A node of the last release is stopped, and starts with the binary under test."""

from stress.faults import fault, stopped


@fault(max_duration=10, ends_process=True)
async def inject(company, nodes, rng):
    async with stopped(nodes, gracefully=True):
        nodes[0].command[0] = company.options.binary
        yield "from the last release"
