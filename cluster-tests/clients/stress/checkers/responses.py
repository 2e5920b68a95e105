"""A valid request succeeds. Only during a fault may it fail, and then an API request gets a response that asks for a retry."""

from collections.abc import Iterator

from stress.history import History


def violations(history: History) -> Iterator[str]:
    yield from (f"at {event.at}, {event.text}" for event in history.of("unexpected"))
    sent = {event.text: event.at for event in history.of("sent")}
    failures = [(event.since, event) for event in history.of("failed")]
    failures += [(sent.get(event.text, event.at), event) for event in history.of("refused")]
    for since, event in failures:
        if not history.faults(since, event.at):
            yield f"at {event.at}, {event.text} has failed without a fault: {event.reason}"
