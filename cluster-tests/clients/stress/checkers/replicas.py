"""All replicas end equal."""

from collections.abc import Iterator

from stress.history import History


def violations(history: History) -> Iterator[str]:
    checksums = [event.checksum for event in history.of("replica")]
    if None in checksums or len(set(checksums)) > 1:
        yield f"the checksums of the state are {checksums}"
    if not all(event.is_audit_intact for event in history.of("replica")):
        yield "an audit log does not verify"
    first = {}
    for event in history.of("stored"):
        if first.setdefault(event.store, event).texts != event.texts:
            yield f"{event.store} differs between nodes {first[event.store].node} and {event.node}"
