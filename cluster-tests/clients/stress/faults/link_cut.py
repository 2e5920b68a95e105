"""Two nodes cannot reach each other, but both reach all others."""

from stress.faults import fault
from stress.faults.partition import between, dropped


@fault(node_counts=(2,), needs_peers=True)
async def inject(company, nodes, rng):
    with dropped(between(nodes[:1], nodes[1:])):
        yield "in both directions"
