"""Acknowledged messages are neither lost nor reordered, and repeated only as the manual allows."""

from collections import defaultdict
from collections.abc import Iterator

from stress.history import Event, History

# A listener that loses its connection this soon after a message may miss it. In seconds.
IN_FLIGHT = 90


def acknowledged(history: History) -> dict:
    """The messages that were acknowledged and not returned, by text."""
    texts = {event.text for event in history.of("acknowledged")} - {event.text for event in history.of("refused")}
    return {event.text: event for event in history.of("sent") if event.text in texts}


def missing(history: History) -> Iterator[tuple[str, Event]]:
    """The deliveries that are still owed: each reader with its message."""
    read = {(event.reader, event.text) for event in history.of("read")}
    interruptions = defaultdict(list)
    for event in history.of("disconnected"):
        interruptions[event.client].append(event.at)
    for message in acknowledged(history).values():
        connected = [one for one in message.listeners if not any(message.at <= at < message.at + IN_FLIGHT for at in interruptions[one])]
        yield from ((one, message) for one in message.readers + connected if (one, message.text) not in read)


def undelivered(history: History) -> Iterator[str]:
    yield from (f"{reader} lacks {message.text}, sent at {message.at}" for reader, message in missing(history))


def violations(history: History) -> Iterator[str]:
    sent, accepted = {event.text: event for event in history.of("sent")}, acknowledged(history)
    order, lists = {text: at for at, text in enumerate(sent)}, defaultdict(list)
    for event in history.of("read"):
        lists[event.reader].append((event.text, event.id))
    for event in history.of("stored"):
        name, texts = f"{event.store} at node {event.node}", set(event.texts)
        lists[name] = [(text, None) for text in event.texts]
        yield from (f"{name} lacks {one.text}, sent at {one.at}" for one in accepted.values() if event.store in one.stores and one.text not in texts)
    # A run that has ended early has not waited for the deliveries.
    if history.of("stored"):
        yield from undelivered(history)
        uninspected = {store for one in accepted.values() for store in one.stores} - {event.store for event in history.of("stored")}
        yield from (f"no workload has recorded the content of {store}" for store in sorted(uninspected))
    for reader, messages in lists.items():
        ids, last = {}, {}
        for text, id in messages:
            if text in ids:
                # Delivery is at least once where a message has an id to recognise it by.
                if (id is None or id != ids[text]) and not (text in sent and sent[text].may_repeat):
                    yield f"{reader} has {text} twice"
            elif message := accepted.get(text):
                if order[text] < order[last.get(message.sender, text)]:
                    yield f"{reader} has {text} after {last[message.sender]}"
                last[message.sender] = text
            ids.setdefault(text, id)
