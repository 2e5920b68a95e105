"""After each round, all clients that are awake come to see the right presence, occupants and roster."""

from collections.abc import Iterator

from stress.history import History


def violations(history: History) -> Iterator[str]:
    for event in history.of("views"):
        yield from (f"at {event.at}, {client} {difference}" for client, difference in event.differences.items())
