"""A zone is cut off from all others, or two zones from each other."""

from stress.faults import fault
from stress.faults.partition import between, dropped


@fault(node_counts=(1, 2), hits_zones=True, needs_peers=True)
async def inject(company, nodes, rng):
    zone = [node for node in nodes if node.zone == nodes[0].zone]
    others = [node for node in nodes if node not in zone] or [node for node in company.nodes if node not in zone]
    with dropped(between(zone, others)):
        yield f"zone {zone[0].zone} from {', '.join(sorted({node.zone for node in others}))}"
