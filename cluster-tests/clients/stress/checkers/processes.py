"""No node exits or hangs unless the schedule has caused it."""

import signal
from collections.abc import Iterator

from stress.history import History

MAX_SILENCE = 30


def violations(history: History) -> Iterator[str]:
    for event in history.of("exit"):
        is_provoked = any(fault.ends_process and event.node in fault.nodes for fault in history.faults(event.at, event.at))
        # A node that gives up says why and exits with 1. A panic or a failed allocation ends it with a signal.
        if not is_provoked or event.status not in (0, 1, -signal.SIGTERM):
            yield f"node {event.node} has exited with {event.status} at {event.at}: {event.last_line}"
    for node in range(history.nodes):
        last = None
        for probe in (event for event in history.of("probe") if event.node == node):
            if probe.is_live or last is None or history.is_impaired(node, history.faults(probe.since, probe.at)):
                last = probe.at
            elif probe.at - last > MAX_SILENCE:
                yield f"node {node} has failed its liveness probe from {last} to {probe.at}"
                break
