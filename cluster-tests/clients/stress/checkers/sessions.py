"""Well-behaved clients of healthy nodes keep their connections, and sleeping phones their sessions."""

from collections.abc import Iterator

from stress.history import History

# How long a client may need to notice that its node is silent, in seconds.
DETECTION = 30
MAX_SLEEP_HOURS = 72


def violations(history: History) -> Iterator[str]:
    for event in history.of("disconnected"):
        since = event.at - DETECTION if event.reason.startswith("TimeoutError") else event.at
        if not history.is_impaired(event.node, history.faults(since, event.at)):
            yield f"{event.client} was disconnected from node {event.node} at {event.at}: {event.reason}"
    for event in history.of("resumption"):
        faults = [fault for fault in history.faults(event.since, event.at) if fault.name != "days"]
        if not event.is_resumed and event.hours < MAX_SLEEP_HOURS and not any(history.is_impaired(node, faults) for node in event.nodes):
            yield f"{event.client} could not resume after {event.hours:.1f} hours, at {event.at}"
