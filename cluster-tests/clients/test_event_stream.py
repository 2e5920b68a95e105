"""The change feed as server-sent events."""

import json

import requests

from conftest import SECRET


def test_the_first_position_and_the_heartbeat_are_named_events_with_data(node):
    headers = {"Authorization": SECRET, "Accept": "text/event-stream"}
    with requests.get(f"{node.url}/hearth/v1/changes?types=keys", headers=headers, stream=True, timeout=60) as answer:
        lines = answer.iter_lines(chunk_size=None, decode_unicode=True)
        for name in ("position", "heartbeat"):
            frame = dict(line.split(": ", 1) for line in iter(lambda: next(lines), ""))
            assert (frame["event"], json.loads(frame["data"])) == (name, {"position": frame["id"]})


def test_another_origin_may_send_last_event_id(node):
    assert "last-event-id" in node.api("OPTIONS", "/changes", own=True).headers["Access-Control-Allow-Headers"]
