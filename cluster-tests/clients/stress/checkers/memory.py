"""The memory of a node does not grow, since the number of users, rooms and sessions is constant."""

from collections.abc import Iterator

from stress.history import History

# The caches, which fill over time, relative to the first sample.
MAX_GROWTH_MIB = 400
# A node returns the memory of a burst only after a while. In seconds.
MAX_BURST = 120


def violations(history: History) -> Iterator[str]:
    for node in range(history.nodes):
        samples, last_normal = [event for event in history.of("memory") if event.node == node], None
        for sample in samples:
            if sample.mib <= samples[0].mib + MAX_GROWTH_MIB:
                last_normal = sample
            elif sample.at > last_normal.at + MAX_BURST:
                yield f"node {node} has grown from {samples[0].mib} MiB to {sample.mib} MiB, between {last_normal.at} and {sample.at}"
                break
