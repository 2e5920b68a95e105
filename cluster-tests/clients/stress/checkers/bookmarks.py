"""A user has their own bookmarks, and a group's for other rooms exactly while they are its member."""

from collections import Counter
from collections.abc import Iterator

from stress.history import History


def violations(history: History) -> Iterator[str]:
    for event in history.of("bookmarks"):
        expected = (event.shared if event.is_member else {}) | event.own
        if Counter(event.seen) != Counter(expected.items()):
            yield f"at {event.at}, the bookmarks of {event.protocol} are {event.seen} instead of {list(expected.items())}"
