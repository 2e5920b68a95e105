"""Reads and writes through the API are linearizable, and each write is applied once. cluster-tests/src/history decides that."""

from collections.abc import Iterator

from stress.history import History


def violations(history: History) -> Iterator[str]:
    yield from (event.output for event in history.of("registers") if not event.is_linearizable)
