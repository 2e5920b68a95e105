"""The memory of a node does not grow, since the number of users, rooms and sessions is constant."""

from collections.abc import Iterator

from stress.history import History

RECENT = 3
# The company's state and sessions, and the caches, which fill over time.
MAX_GROWTH_MIB = 500


def violations(history: History) -> Iterator[str]:
    for node in range(history.nodes):
        samples = [event.mib for event in history.of("memory") if event.node == node]
        # The lowest of the last samples, because a node returns the memory of a burst only after a while.
        if len(samples) > RECENT and min(samples[-RECENT:]) > samples[0] + MAX_GROWTH_MIB:
            yield f"node {node} has grown: {samples} MiB after each round"
