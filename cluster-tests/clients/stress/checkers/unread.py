"""An unread count has the messages after the last one that was marked as read, without those that were retracted.

A write that overlaps the read, or was never acknowledged, may or may not count."""

from collections import defaultdict
from collections.abc import Callable, Iterator

from stress.checkers.versions import is_done
from stress.history import Event, History

UNREAD_MAX = 100


def bounds(read: Event, messages: list[Event], retractions: list[Event], marks: list[Event]) -> tuple[int, int]:
    def is_certain(write: Event) -> bool:
        return is_done(write, read.since)

    def is_possible(write: Event) -> bool:
        return write.at <= read.at

    def count(is_sent: Callable[[Event], bool], is_removed: Callable[[Event], bool]) -> int:
        retracted, marked = {one.id for one in retractions if is_removed(one)}, {one.up_to for one in marks if is_removed(one)}
        first = max((at + 1 for at, one in enumerate(messages) if one.id in marked), default=0)
        return min(UNREAD_MAX, sum(is_sent(one) and one.id not in retracted for one in messages[first:]))

    return count(is_certain, is_possible), count(is_possible, is_certain)


def violations(history: History) -> Iterator[str]:
    messages, retractions, marks, ids = defaultdict(list), defaultdict(list), defaultdict(list), set()
    for change in history.of("change"):
        if change.id is None or change.id not in ids:
            messages[change.conversation].append(change)
            ids.add(change.id)
        elif "retracted" in change.content:
            retractions[change.conversation].append(change)
    for mark in history.of("marked"):
        marks[mark.conversation].append(mark)
    for read in history.of("counted"):
        name = read.conversation
        low, high = bounds(read, messages[name], retractions[name], marks[name])
        if not low <= read.unread <= high:
            yield f"at {read.at}, {name} has {read.unread} unread messages instead of {low} to {high}"
        if read.total != sum(read.counts):
            yield f"at {read.at}, the list that has {name} has a total of {read.total} for the counts {read.counts}"
