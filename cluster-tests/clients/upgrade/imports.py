"""The dumps that earlier releases import for `test_import_upgrade.py`, and what an administrator removes afterwards."""

import http.server
import subprocess
import threading
import time
from contextlib import contextmanager

import requests

from harness.cli import cli_environment
from harness.imports import EXTERNAL_USERS, SERVICE, group_jid
from harness.node import DOMAIN, jid
from harness.openfire import write_dump
from harness.waiting import TIMEOUT

LOGGED, UNLOGGED = (f"{name}@conference.{DOMAIN}" for name in ("lobby", "deals"))
# The logged messages need more than one request.
MESSAGES = [(LOGGED if number % 12 != 5 else UNLOGGED, f"text {number}") for number in range(1200)]

# What an administrator deletes after the first import, and how the report of an import names it.
REMOVALS = {
    "/users/fired": "account fired",
    "/groups/Temps": "group Temps",
    "/chatrooms/deals": f"room {UNLOGGED}",
    "/chatrooms/lobby/members/group/Sales": f"affiliation group Sales of {LOGGED}",
    f"/users/ann/roster/{jid('bob')}": f"contact {jid('bob')} of ann",
}
# All that `remove` removes, as far as the audit log records it.
REMOVED = {*REMOVALS.values(), "account maiden", "account erased", "vCard of bob"}
COLOUR = "example.colour"


def write_rooms(folder):
    rows = list(enumerate(MESSAGES, int(time.time()) - 86400))
    return write_dump(
        folder,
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


def write_company(folder, names=("ann", "bob", "fired", "maiden", "erased")):
    start = int(time.time()) - 86400
    return write_dump(
        folder,
        {COLOUR: "green"},
        ofuser=[{"username": name, "plainpassword": "secret", "creationdate": 1_600_000_000_000} for name in names],
        ofvcard=[{"username": name, "vcard": '<vCard xmlns="vcard-temp"><FN>Old</FN></vCard>'} for name in names],
        ofroster=[{"rosterid": 1, "username": "ann", "jid": jid("bob"), "sub": 3}],
        ofgroup=[{"groupname": name} for name in ("Sales", "Temps")],
        ofmucservice=SERVICE,
        ofmucroom=[
            {"serviceid": 1, "roomid": n, "name": name, "logenabled": 1, "creationdate": 1_600_000_000_000}
            for n, name in ((1, "lobby"), (2, "deals"))
        ],
        ofmucmember=[{"roomid": 1, "jid": group_jid("Sales")}],
        ofmucconversationlog=[{"roomid": 1, "sender": jid("ann"), "nickname": "Ann", "logtime": (start + n) * 1000, "body": n} for n in range(1100)],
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


def import_with(binary, node, dump, *options, interrupted=False):
    with proxy(node, interrupted) as url:
        environment = {**cli_environment(node), "HEARTH_URL": url}
        done = subprocess.run([binary, "import", "--yes", dump, *options], env=environment, capture_output=True, timeout=TIMEOUT, check=False)
    assert bool(done.returncode) == interrupted, done


def remove(node):
    for path in (*REMOVALS, "/users/bob/vcard"):
        assert node.api("DELETE", path).ok, path
    assert node.api("PUT", "/users/maiden", json={"username": "married"}).ok
    assert node.api("POST", "/users/erased/erasure", own=True).ok
