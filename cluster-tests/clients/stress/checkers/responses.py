"""A valid request succeeds, or gets a response that asks for a retry."""

from collections.abc import Iterator

from stress.history import History


def violations(history: History) -> Iterator[str]:
    yield from (f"at {event.at}, {event.text}" for event in history.of("unexpected"))
