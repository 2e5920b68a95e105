"""A chat message that is sent while archiving is off is in no archive. It expires positions of the message feed only after a day."""

from collections.abc import Iterator

from stress.checkers.messages import acknowledged
from stress.history import History

DAY = 24 * 3600


def unarchived(history: History) -> set[str]:
    """An unacknowledged message may have arrived after archiving was switched on again."""
    return {event.text for event in history.of("unarchived")} & acknowledged(history).keys()


def violations(history: History) -> Iterator[str]:
    texts = unarchived(history)
    for event in history.of("stored"):
        yield from (f"{event.store} at node {event.node} has {text}, sent while archiving was off" for text in event.texts if text in texts)
    for event in history.of("expired"):
        if not any(switch.clock + DAY <= event.clock for switch in history.of("switched off")):
            yield f"at {event.at}, the feed position of {event.reader} has expired, although no message was due to be discarded"
