"""An acknowledged edit or retraction is never lost: no read shows an older version than one that was acknowledged or read before it began."""

from collections import Counter, defaultdict
from collections.abc import Iterator

from stress.history import Event, History


def by_message(history: History) -> dict[str, list[Event]]:
    """The versions of each acknowledged message, oldest first. The last may be unacknowledged, and may still take effect."""
    versions = defaultdict(list)
    for change in history.of("change"):
        if change.id is not None:
            versions[change.id].append(change)
    return dict(versions)


def is_done(write: Event, before: float) -> bool:
    return write.done is not None and write.done < before


def violations(history: History) -> Iterator[str]:
    versions, first_shown = by_message(history), defaultdict(dict)
    ids = {change.content["body"]: id for id, changes in versions.items() for change in changes if "body" in change.content}
    for read in sorted(history.of("shown"), key=lambda read: read.at):
        what = f"at {read.at}, {read.route} shows {read.id} as {read.content}"
        if read.id not in versions:
            if original := ids.get(read.content.get("body")):
                yield f"{what}, which is a version of {original}"
            continue
        changes = versions[read.id]
        shown = next((number for number, change in enumerate(changes) if change.content == read.content and change.at <= read.at), None)
        if shown is None:
            yield f"{what}, which nobody has written"
            continue
        known = [number for number, change in enumerate(changes) if is_done(change, read.since)]
        known += [number for number, at in first_shown[read.id].items() if at < read.since]
        if shown < max(known, default=0):
            yield f"{what}, after it has become {changes[max(known)].content}"
        first_shown[read.id].setdefault(shown, read.at)
    for listing in history.of("listed"):
        counts = Counter(listing.ids)
        for id, changes in versions.items():
            if changes[0].conversation == listing.conversation and counts[id] != 1:
                yield f"{listing.route} has {id} {counts[id]} times"
