"""The status is not "Healthy" during an outage, and returns to it unaided."""

import itertools
import math
from collections.abc import Iterator

from stress.history import History

# The manual's 15 s, and the pause between two writes.
DETECTION = 17
# How long the first write may need once the cluster is healthy.
RESUMPTION = 5


def violations(history: History) -> Iterator[str]:
    for last, resumed in itertools.pairwise([*(event.at for event in history.of("written")), math.inf]):
        claims = [one for one in history.of("status") if one.is_healthy and last + DETECTION < one.since and one.at < resumed - RESUMPTION]
        if claims:
            yield f"nothing was written from {last} to {resumed}, but at {claims[0].at} node {claims[0].node} said: {claims[0].summary}"
    for event in history.of("recovery"):
        if any(event.complaints):
            yield f"the cluster has not recovered between {event.since} and {event.at}: {event.complaints}"
