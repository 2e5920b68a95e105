"""Well-behaved clients of healthy nodes keep their connections, and sleeping phones their sessions."""

from collections.abc import Iterator

from stress.history import Event, History

# How long a client may need to notice that its node is silent, in seconds.
DETECTION = 30
MAX_SLEEP_HOURS = 72
# In seconds: how long a node may need to detach a session, and for how long `days` fires the timeouts of requests in flight.
DETACHING, CLOCK_STEPS = 5, 15


def may_end_session(fault: Event, resumption: Event) -> bool:
    """A sleeping session must survive `days`, unless it is being detached or handed over just then."""
    periods = [(resumption.since, resumption.since + DETACHING), (resumption.woke, resumption.at)]
    return fault.name != "days" or any(since <= fault.at + CLOCK_STEPS and fault.at <= until for since, until in periods)


def violations(history: History) -> Iterator[str]:
    for event in history.of("disconnected"):
        since = event.at - DETECTION if event.reason.startswith("TimeoutError") else event.at
        if not history.is_impaired(event.node, history.faults(since, event.at)):
            yield f"{event.client} was disconnected from node {event.node} at {event.at}: {event.reason}"
    for event in history.of("resumption"):
        faults = [fault for fault in history.faults(event.since, event.at) if may_end_session(fault, event)]
        if not event.is_resumed and event.hours < MAX_SLEEP_HOURS and not any(history.is_impaired(node, faults) for node in event.nodes):
            yield f"{event.client} could not resume after {event.hours:.1f} hours, at {event.at} (asleep since {event.since}, nodes {event.nodes})"
