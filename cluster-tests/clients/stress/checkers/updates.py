"""The feed with `updates=true` reports each acknowledged message, edit and retraction once. It may omit what was retracted later."""

from collections import Counter
from collections.abc import Iterator

from stress.checkers.versions import by_message
from stress.history import History


def event_counts(history: History) -> Iterator[tuple[str, int, int, int]]:
    """For each message and type of event: a description, how many the feed has reported, and how many it must and may report."""
    reported = Counter((event.id, event.type) for event in history.of("reported"))
    for id, (original, *changes) in by_message(history).items():
        if not original.is_followed:
            continue
        retractions = [change for change in changes if "retracted" in change.content]
        edits = [change for change in changes if "retracted" not in change.content]
        for kind, causes in (("messages.created", [original]), ("messages.updated", edits), ("messages.deleted", retractions)):
            required = 0 if retractions and causes is not retractions else sum(change.done is not None for change in causes)
            yield f"{kind} for {id}, sent at {original.at}", reported[id, kind], required, len(causes)


def unreported(history: History) -> Iterator[str]:
    yield from (f"the feed has {count} of {required} {what}" for what, count, required, _ in event_counts(history) if count < required)


def violations(history: History) -> Iterator[str]:
    # A run that has ended early has not waited for the feed.
    if history.of("followed"):
        yield from unreported(history)
    yield from (f"the feed has {count} instead of {allowed} {what}" for what, count, _, allowed in event_counts(history) if count > allowed)
    versions = by_message(history)
    for event in history.of("reported"):
        if event.type == "messages.created" and event.id in versions and event.content != versions[event.id][0].content:
            yield f"the feed reports {event.id} as {event.content}, which was sent as {versions[event.id][0].content}"
