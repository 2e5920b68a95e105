"""Nodes are killed or stopped, and stay down for a while."""

from stress.faults import fault, stopped


@fault(node_counts=(1, 1, 1, 2, 3), weight=2, ends_process=True, suits_last_release=True)
async def inject(company, nodes, rng):
    async with stopped(nodes, gracefully := rng.random() < 0.3):
        yield "SIGTERM" if gracefully else "SIGKILL"
