"""Once clients have been unable to use a node for 30 seconds, no node says that the cluster is healthy."""

import itertools
import math
from collections.abc import Iterator

from stress.history import History

# In seconds: how long an outage may go unreported, and how long the first client may need after its end.
DETECTION, RESUMPTION = 30, 10
# A fault must last this long for a wrong status to be caught.
MIN_FAULT_DURATION = DETECTION + RESUMPTION + 10
# The kinds of event that show that a client has used a node.
USES = {"written": "write to the API", "logged in": "log in with XMPP"}


def violations(history: History) -> Iterator[str]:
    healthy = [status for status in history.of("status") if status.is_healthy]

    for node, (kind, use) in itertools.product(range(history.nodes), USES.items()):
        times = [event.at for event in history.of(kind) if event.node == node]
        # A port that never works counts from the first status on.
        began = [status.since for status in history.of("status")[:1]]

        for last, resumed in itertools.pairwise([*sorted(began + times), math.inf]):
            claim = next((one for one in healthy if last + DETECTION < one.since and one.at < resumed - RESUMPTION), None)
            if claim:
                yield f"no client could {use} at node {node} from {last} to {resumed}, but at {claim.at} node {claim.node} said: {claim.summary}"
