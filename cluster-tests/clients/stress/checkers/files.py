"""An acknowledged upload is never missing or changed. It may be unavailable, but not at the end."""

from collections.abc import Iterator

from stress.history import History


def violations(history: History) -> Iterator[str]:
    digests = {event.url: event.digest for event in history.of("uploaded")}
    for event in history.of("downloaded"):
        if event.status == 200 and event.digest != digests[event.url]:
            yield f"node {event.node} has served other bytes for {event.url} at {event.at}"
        elif event.status == 404 or event.is_final and event.status != 200:
            yield f"node {event.node} has responded with {event.status} for {event.url} at {event.at}"
