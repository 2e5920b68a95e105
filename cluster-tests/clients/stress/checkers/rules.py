"""A message that a communication rule forbids gets an error, and is neither delivered nor archived. No other message gets that error."""

from collections.abc import Iterator

from stress.checkers.messages import acknowledged
from stress.history import History


def violations(history: History) -> Iterator[str]:
    forbidden, blocked = ({event.text for event in history.of(kind)} for kind in ("forbidden", "blocked"))
    # An unacknowledged message may have arrived after the next change of the rules.
    for text, message in acknowledged(history).items():
        if text in forbidden and text not in blocked:
            yield f"{text}, sent at {message.at} against a rule, has got no error"
        elif text in blocked and text not in forbidden:
            yield f"{text}, sent at {message.at}, was blocked without a rule"
    yield from (f"{event.reader} has read {event.text}, which was blocked" for event in history.of("read") if event.text in blocked)
    for event in history.of("stored"):
        yield from (f"{event.store} at node {event.node} has {text}, which was blocked" for text in event.texts if text in blocked)
