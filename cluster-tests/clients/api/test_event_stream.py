"""The change feed as server-sent events."""

import contextlib
import http.server
import json
import os
import re
import subprocess
import threading

import pytest
import requests

from harness import npm
from harness.node import SECRET, Node
from harness.paths import ROOT
from harness.ports import free_port
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually

MANUAL = ROOT / "docs/guides/change-feed.md"


class Gateway(http.server.ThreadingHTTPServer):
    """A load balancer in front of one node. It answers 503 while `upstream` is None."""

    def __init__(self, upstream):
        super().__init__(("127.0.0.1", free_port()), GatewayHandler)
        self.upstream, self.rejected, self.streams = upstream, 0, 0
        threading.Thread(target=self.serve_forever, daemon=True).start()


class GatewayHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if not (upstream := self.server.upstream):
            self.send_error(503)
            self.server.rejected += 1
            return
        with requests.get(upstream + self.path, headers=dict(self.headers), stream=True, timeout=TIMEOUT) as answer:
            self.send_response(answer.status_code)
            self.send_header("Content-Type", answer.headers.get("Content-Type", "text/plain"))
            self.end_headers()
            with contextlib.suppress(OSError):
                for chunk in answer.iter_content(None):
                    self.wfile.write(chunk)
                    self.server.streams += b"event: position" in chunk

    def log_message(self, *_):
        pass


@pytest.mark.smoke
def test_the_first_position_and_the_heartbeat_are_named_events_with_data(node):
    headers = {"Authorization": SECRET, "Accept": "text/event-stream"}
    with requests.get(f"{node.url}/hearth/v1/changes?types=keys", headers=headers, stream=True, timeout=60) as answer:
        lines = answer.iter_lines(chunk_size=None, decode_unicode=True)
        for name in ("position", "heartbeat"):
            frame = dict(line.split(": ", 1) for line in iter(lambda: next(lines), ""))
            assert (frame["event"], json.loads(frame["data"])) == (name, {"position": frame["id"]})


def test_another_origin_may_send_last_event_id(node):
    assert "last-event-id" in node.api("OPTIONS", "/changes", own=True).headers["Access-Control-Allow-Headers"]


@pytest.mark.needs("npm")
def test_the_client_in_the_manual_misses_nothing_across_a_503(tmp_path):
    folder = npm.install("eventsource", tmp_path)
    (folder / "follow.mjs").write_text(re.search(r"```js\n(import \{ EventSource.*?)```", MANUAL.read_text(), re.DOTALL)[1])
    output = folder / "events"

    def subjects():
        return [json.loads(line)["subject"] for line in output.read_text().split("\n")[:-1]]

    with contextlib.ExitStack() as cleanup:
        node = Node().serving()
        cleanup.callback(node.stop)
        gateway = Gateway(node.url)
        cleanup.callback(gateway.shutdown)
        key = node.api("POST", "/keys", own=True, json={"name": "portal", "scopes": ["users:read"], "expires": None}).json()["key"]
        environment = {**os.environ, "HEARTH_URL": f"http://127.0.0.1:{gateway.server_port}", "HEARTH_KEY": key}
        client = subprocess.Popen(["node", "follow.mjs"], cwd=folder, env=environment, stdout=cleanup.enter_context(output.open("w")))
        cleanup.callback(client.wait)
        cleanup.callback(client.kill)
        eventually(lambda: gateway.streams, "the first position")
        # The first outage comes before any change, so the client has only the position event to resume from.
        for name in ("ann", "bob"):
            gateway.upstream, gateway.rejected = None, 0
            node.restart()
            create_user(node, name)
            eventually(lambda: gateway.rejected >= 2, "a retry after a 503")
            gateway.upstream = node.url
            eventually(lambda name=name: f"users/{name}" in subjects(), f"the event of {name}")
        assert subjects() == ["users/ann", "users/bob"]
        assert node.api("DELETE", "/keys/portal", own=True).ok
        assert client.wait(TIMEOUT) == 1
