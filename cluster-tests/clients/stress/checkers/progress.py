"""Every workload works again after the last fault, so that no other checker passes for lack of events."""

from collections.abc import Iterator

from stress.history import History


def violations(history: History) -> Iterator[str]:
    for expected in history.of("expected"):
        for kind in expected.kinds:
            if not any(event.workload == expected.name and event.at > expected.at for event in history.of(kind)):
                yield f"the workload {expected.name} has had no event {kind!r} since {expected.at}"
