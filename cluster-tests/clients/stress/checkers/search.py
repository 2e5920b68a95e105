"""A compliance search finds each matching message that was acknowledged before it began, once, and none that must be in no archive."""

from collections import Counter
from collections.abc import Iterator

from stress.checkers.archiving import unarchived
from stress.checkers.messages import acknowledged
from stress.history import History


def violations(history: History) -> Iterator[str]:
    archived = [message for message in acknowledged(history).values() if message.stores]
    acknowledged_at = {event.text: event.at for event in history.of("acknowledged")}
    hidden = unarchived(history) | {event.text for event in history.of("blocked")}
    for search in history.of("searched"):
        what, found, stores = f"the search of {search.since} for {search.criteria}", Counter(search.texts), set(search.stores)
        yield from (f"{what} has found {text}, which must be in no archive" for text in found if text in hidden)
        for message in archived:
            allowed = 0 if stores.isdisjoint(message.stores) else 1
            required = allowed if acknowledged_at[message.text] < search.since else 0
            if not required <= found[message.text] <= allowed:
                yield f"{what} has found {message.text} {found[message.text]} times instead of {allowed}"
