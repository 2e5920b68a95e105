"""The memory of a node does not grow, since the number of users, rooms and sessions is constant. Nor does its unexplained part.

The memory of the last release is not judged."""

from collections.abc import Iterator

from stress.history import Event, History

UNEXPLAINED = "unexplained"
# The caches, which fill over time, relative to the first sample.
MAX_GROWTH_MIB = 400
# The first sample may be of a process that has just started. It then still pages in its code, and its heap fragments.
MAX_UNEXPLAINED_GROWTH_MIB = 200
# A node returns the memory of a burst only after a while. In seconds.
MAX_BURST = 120


def resident_growth(samples: list[Event]) -> Iterator[str]:
    last_normal = None
    for sample in samples:
        if sample.is_old or sample.mib <= samples[0].mib + MAX_GROWTH_MIB:
            last_normal = sample
        elif sample.at > last_normal.at + MAX_BURST:
            yield f"has grown from {samples[0].mib} MiB to {sample.mib} MiB, between {last_normal.at} and {sample.at}"
            break


def unexplained_growth(samples: list[Event]) -> Iterator[str]:
    """An outage leaves a gap in the metrics, so an excess is timed from its own first sample."""
    series = [(one.at, one.parts[UNEXPLAINED]) for one in samples if UNEXPLAINED in one.parts]
    if samples and not series:
        yield "has never reported its unexplained memory"
    since = None
    for at, mib in series:
        if mib <= series[0][1] + MAX_UNEXPLAINED_GROWTH_MIB:
            since = None
        elif since is None:
            since = at
        elif at > since + MAX_BURST:
            yield f"cannot explain {mib} MiB at {at}, against {series[0][1]} MiB at first, and has been over the limit since {since}"
            break


def violations(history: History) -> Iterator[str]:
    for node in range(history.nodes):
        samples = [event for event in history.of("memory") if event.node == node]
        for text in (*resident_growth(samples), *unexplained_growth([one for one in samples if not one.is_old])):
            yield f"node {node} {text}"
