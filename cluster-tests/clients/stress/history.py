"""Everything that the clients and the monitor have observed, and every fault."""

import contextvars
import json
import math
import pathlib
import time
from collections import defaultdict
from types import SimpleNamespace as Event

# How long after its end a fault may still affect clients, in seconds.
AFTERMATH = 20
# The name of the workload that has started the current task.
WORKLOAD = contextvars.ContextVar("workload", default="")


def aftermath_end(fault: Event) -> float:
    return getattr(fault, "until", math.inf) + AFTERMATH


class History:
    """Times are seconds since the start of the run. Nodes are numbered from 0."""

    def __init__(self, nodes: int) -> None:
        self.nodes, self.began = nodes, time.monotonic()
        self.events: dict[str, list[Event]] = defaultdict(list)

    def now(self) -> float:
        return round(time.monotonic() - self.began, 3)

    def record(self, kind: str, **fields: object) -> Event:
        event = Event(**{"at": self.now(), "kind": kind, "workload": WORKLOAD.get(), **fields})
        self.events[kind].append(event)
        return event

    def announce(self, text: str) -> None:
        """Prints a line of progress, and keeps it in the history."""
        print(f"{self.record('announcement', text=text).at:5.0f} s  {text}", flush=True)

    def of(self, kind: str) -> list[Event]:
        return self.events[kind]

    def faults(self, since: float, until: float) -> list[Event]:
        """The faults that may have had an effect on clients in this period."""
        return [fault for fault in self.of("fault") if not fault.is_harmless and fault.at <= until and since <= aftermath_end(fault)]

    def is_impaired(self, node: int, faults: list[Event]) -> bool:
        """Whether these faults have hit a node, or enough others at once to leave it without a quorum."""
        at_once = [{one for other in faults if other.at <= fault.at <= aftermath_end(other) for one in other.nodes} for fault in faults]
        return any(node in hit or len(hit) * 2 > self.nodes for hit in at_once)

    def save(self, path: pathlib.Path) -> None:
        events = sorted((event for events in self.events.values() for event in events), key=lambda event: event.at)
        path.write_text("".join(json.dumps(vars(event)) + "\n" for event in events))
