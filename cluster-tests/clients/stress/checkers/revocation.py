"""A revoked credential reads nothing that was written after its revocation."""

from collections.abc import Iterator

from stress.history import History


def violations(history: History) -> Iterator[str]:
    revoked, sent = {event.reader: event.at for event in history.of("revoked")}, {event.text: event.at for event in history.of("sent")}
    for event in history.of("read"):
        # A reader's name starts with that of its credential.
        at = revoked.get(event.reader.partition(" ")[0])
        if at is not None and sent.get(event.text, at) > at:
            yield f"{event.reader} was revoked at {at}, and has read {event.text}, sent at {sent[event.text]}"
