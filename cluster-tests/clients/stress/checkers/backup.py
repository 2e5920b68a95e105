"""The last backup restores, with every message that was acknowledged before it began."""

from collections.abc import Iterator

from stress.history import History


def violations(history: History) -> Iterator[str]:
    for backup in history.of("restored"):
        if backup.error is not None:
            yield f"the backup of {backup.since} does not restore: {backup.error}"
            continue
        expected = {event.text for event in history.of("sent") if backup.store in event.stores} - set(backup.texts)
        lost = [event.text for event in history.of("acknowledged") if event.at < backup.since and event.text in expected]
        if lost:
            yield f"the backup of {backup.since} lacks {len(lost)} messages, such as {lost[0]}"
