"""Repeating an import of an earlier release, which has left no receipt."""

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
from harness.formats import LAST_RELEASE, RELEASE_0_4, RELEASE_0_5
from harness.imports import EXTERNAL_USERS, SERVICE, archive, compare, counts, group_jid
from harness.node import DOMAIN, OLD_0_4, Node, jid
from harness.openfire import run, run_import, write_dump
from harness.rest import create_user
from harness.waiting import TIMEOUT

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


def import_with(binary, node, dump, *options, interrupted=False):
    with proxy(node, interrupted) as url:
        environment = {**cli_environment(node), "HEARTH_URL": url}
        done = subprocess.run([binary, "import", "--yes", dump, *options], env=environment, capture_output=True, timeout=TIMEOUT, check=False)
    assert bool(done.returncode) == interrupted, done


def upgrade(node):
    node.halt()
    node.resume(os.environ["HEARTH_BIN"])


@pytest.mark.slow
@pytest.mark.needs("release-0.4")
@pytest.mark.parametrize("interrupted", [False, True], ids=["finished", "interrupted"])
def test_a_repeated_import_adds_the_history_of_unlogged_rooms_and_duplicates_nothing(dump, cleanup, interrupted):
    """0.4 left out the room messages that only the Monitoring plugin had."""
    node = Node(binary=OLD_0_4).serving()
    cleanup.callback(node.kill)
    create_user(node, "ann")
    import_with(OLD_0_4, node, dump, interrupted=interrupted)
    stored = len(archive(node, "ann", to=LOGGED))
    assert 0 < stored < 1100 if interrupted else stored == 1100
    assert archive(node, "ann", to=UNLOGGED) == []
    send(node, "ann", "a live message")
    upgrade(node)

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


# What an administrator deletes after the first import, and how the report of an import names it.
REMOVALS = {
    "/users/fired": "account fired",
    "/groups/Temps": "group Temps",
    "/chatrooms/deals": f"room {UNLOGGED}",
    "/chatrooms/lobby/members/group/Sales": f"affiliation group Sales of {LOGGED}",
    f"/users/ann/roster/{jid('bob')}": f"contact {jid('bob')} of ann",
}
COLOUR = "example.colour"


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


def remove(node):
    """Returns the names of what it has removed, as far as the audit log records it."""
    for path in (*REMOVALS, "/users/bob/vcard"):
        assert node.api("DELETE", path).ok, path
    assert node.api("PUT", "/users/maiden", json={"username": "married"}).ok
    assert node.api("POST", "/users/erased/erasure", own=True).ok
    return {*REMOVALS.values(), "account maiden", "account erased", "vCard of bob"}


def left_out(kinds):
    return {name for tally in kinds.values() for name, _ in tally["removals"]}


@pytest.mark.parametrize("interrupted", [False, True], ids=["finished", "interrupted"])
@pytest.mark.parametrize("release", [LAST_RELEASE, RELEASE_0_5, RELEASE_0_4])
def test_what_was_removed_under_an_earlier_release_stays_removed(tmp_path, cleanup, release, interrupted):
    node = Node(binary=release).serving()
    cleanup.callback(node.kill)
    dump = write_company(tmp_path)
    import_with(release, node, dump, interrupted=interrupted)
    removed = remove(node)
    upgrade(node)

    assert removed <= left_out(compare(node, dump)[1])
    for options in ((), ("--replace",)):
        assert removed <= left_out(run(node, dump, *options))
    paths = ("/users/fired", "/users/maiden", "/users/erased", "/groups/Temps", "/chatrooms/deals")
    assert [node.api("GET", path).status_code for path in paths] == [404] * len(paths)
    assert not node.api("GET", "/chatrooms/lobby").json().get("memberGroups")
    assert not node.api("GET", "/users/ann/roster").json().get("rosterItem")
    assert node.api("GET", f"/system/properties/{COLOUR}").json()["value"] == "green"
    assert len(archive(node, "ann", to=LOGGED)) == 1100

    # The receipt survives a restart, and an account that no import has stored arrives with its data.
    node.restart()
    kinds = run(node, write_company(tmp_path, names=("ann", "bob", "fired", "late")), "--only", "users")
    assert (kinds["users"]["new"], kinds["vcards"]["new"]) == (1, 1) and "vCard of bob" in left_out(kinds)


@pytest.mark.parametrize("release", [RELEASE_0_5, RELEASE_0_4])
def test_the_comparison_lists_what_an_earlier_release_has_revived(tmp_path, cleanup, release):
    """Before 0.6, a repeated import added removed items again."""
    node = Node(binary=release).serving()
    cleanup.callback(node.kill)
    dump = write_company(tmp_path)
    import_with(release, node, dump)
    removed = remove(node)
    assert node.api("DELETE", f"/system/properties/{COLOUR}").ok
    import_with(release, node, dump)
    upgrade(node)

    def revived():
        out = run_import("--check", "--against-cluster", "--json", dump, url=node.url)[1]
        return {line.split(" (removed ")[0] for line in json.loads(out)["revived"]}

    assert revived() == removed | {f"property {COLOUR}"}
    assert "Probably revived by an earlier import\n  account " in run_import("--check", "--against-cluster", dump, url=node.url)[1]

    assert node.api("DELETE", "/users/fired").ok
    run(node, dump)
    assert "account fired" not in revived() and node.api("GET", "/users/fired").status_code == 404
