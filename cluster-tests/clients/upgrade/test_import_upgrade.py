"""Repeating an import of 0.4, which left out the room messages that only the Monitoring plugin had."""

import http.server
import json
import os
import subprocess
import threading
import time
from contextlib import contextmanager

import pytest
import requests

from harness.chat_api import send
from harness.cli import cli_environment
from harness.imports import EXTERNAL_USERS, SERVICE, archive, compare, counts
from harness.node import DOMAIN, OLD, Node, jid
from harness.openfire import run, run_import, write_dump
from harness.rest import create_user
from harness.waiting import TIMEOUT

pytestmark = pytest.mark.needs("release")

LOGGED, UNLOGGED = (f"{name}@conference.{DOMAIN}" for name in ("lobby", "deals"))
# The logged messages need more than one request.
MESSAGES = [(LOGGED if number % 12 != 5 else UNLOGGED, f"text {number}") for number in range(1200)]


@pytest.fixture
def dump(tmp_path):
    rows = list(enumerate(MESSAGES, int(time.time()) - 86400))
    return write_dump(
        tmp_path,
        EXTERNAL_USERS,
        ofmucservice=SERVICE,
        ofmucroom=[
            {"serviceid": 1, "roomid": 1, "name": "lobby", "logenabled": 1},
            {"serviceid": 1, "roomid": 2, "name": "deals", "logenabled": 0},
        ],
        ofmucconversationlog=[
            {"roomid": 1, "sender": jid("ann"), "nickname": "Ann", "logtime": at * 1000, "body": body} for at, (room, body) in rows if room == LOGGED
        ],
        ofmessagearchive=[
            {"fromjid": jid("ann"), "tojid": room, "tojidresource": "Ann", "sentdate": at * 1000 + 1, "body": body} for at, (room, body) in rows
        ],
    )


@contextmanager
def proxy(node, interrupts):
    """The URL of a proxy for imports, which may refuse everything after the first batch of messages."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            lines = self.rfile.read(int(self.headers["Content-Length"]))
            if interrupts and not self.path.endswith("before=0"):
                self.send_error(400)
                return
            answer = requests.post(node.url + self.path, data=lines, headers=dict(self.headers), timeout=TIMEOUT)
            self.send_response(answer.status_code)
            self.send_header("Content-Length", str(len(answer.content)))
            self.end_headers()
            self.wfile.write(answer.content)

        def do_GET(self):
            self.send_error(404)

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@pytest.mark.parametrize("interrupted", [False, True], ids=["finished", "interrupted"])
def test_a_repeated_import_adds_the_history_of_unlogged_rooms_and_duplicates_nothing(dump, cleanup, interrupted):
    node = Node(binary=OLD).serving()
    cleanup.callback(node.kill)
    create_user(node, "ann")
    with proxy(node, interrupted) as url:
        environment = {**cli_environment(node), "HEARTH_URL": url}
        done = subprocess.run([OLD, "import", "--yes", dump], env=environment, capture_output=True, timeout=TIMEOUT, check=False)
    assert bool(done.returncode) == interrupted, done
    stored = len(archive(node, "ann", to=LOGGED))
    assert 0 < stored < 1100 if interrupted else stored == 1100
    assert archive(node, "ann", to=UNLOGGED) == []
    send(node, "ann", "a live message")
    node.halt()
    node.resume(os.environ["HEARTH_BIN"])

    report = json.loads(run_import("--check", "--against-cluster", "--json", dump, url=node.url)[1])["report"]
    assert counts(report["tables"]["ofmessagearchive"]) == {"read": 1200, "imported": 100, "duplicates": 1100}
    missing = len(MESSAGES) - stored
    status, kinds = compare(node, dump)
    assert (status, counts(kinds["messages"])) == (1, {"same": stored, "new": missing})
    assert counts(run(node, dump, "--yes")["messages"]) == {"new": missing}
    assert "messages" not in run(node, dump, "--yes")
    status, kinds = compare(node, dump)
    assert (status, counts(kinds["messages"])) == (0, {"same": len(MESSAGES)})
    for room in (LOGGED, UNLOGGED):
        assert archive(node, "ann", to=room) == [body for to, body in MESSAGES if to == room]
