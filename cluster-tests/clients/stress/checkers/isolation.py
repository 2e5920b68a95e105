"""A key for one account reads only that account's messages and rooms."""

from collections.abc import Iterator

from stress.history import History


def violations(history: History) -> Iterator[str]:
    yield from (f"at {event.at}, the key has read {event.route}" for event in history.of("admitted"))
    for event in history.of("disclosed"):
        if not set(event.parties) & set(event.own):
            yield f"at {event.at}, {event.route} has shown the key {event.id}, a message between {event.parties}"
