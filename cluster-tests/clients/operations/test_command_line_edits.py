"""Commands change the object and the node that you mean, and do not overwrite a concurrent change."""

import contextlib
import http.server
import json
import threading

import pytest
import requests

from harness.cli import cli_output, run_cli
from harness.formats import NEWEST_FORMAT
from harness.node import Node
from harness.rest import create_user


@contextlib.contextmanager
def proxy(node, intercept):
    """The URL of a proxy for the node, which calls `intercept` with the method before it forwards a request."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def forward(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            intercept(self.command)
            response = requests.request(self.command, node.url + self.path, headers=dict(self.headers), data=body, timeout=30)
            self.send_response(response.status_code)
            self.send_header("Connection", "close")
            self.send_header("ETag", response.headers.get("ETag", ""))
            self.end_headers()
            self.wfile.write(response.content)

        do_GET = do_PUT = do_POST = do_DELETE = forward

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def race(node, command):
    """Runs the command, and again with another value before its first write. Returns its result and the number of its writes."""
    writes = []

    def intercept(method):
        if method == "PUT":
            writes.append(method)
            if len(writes) == 1:
                cli_output(node, *f"{command}1".split())

    with proxy(node, intercept) as url:
        return run_cli(None, *f"{command}99".split(), environment={"HEARTH_URL": url}), len(writes)


@pytest.mark.parametrize("store_format", [4, NEWEST_FORMAT])
def test_an_edit_is_applied_again_after_a_concurrent_one(store_format):
    node = Node(f"[cluster]\nformat = {store_format}\n[webhooks]\nallow = ['127.0.0.1']").serving()
    create_user(node, "ann")
    for command in (
        "group create crew",
        "room create tea",
        "roster add ann bob@example.org",
        "key create portal --scope=users:read --expires=never",
        "bookmark set tea --everyone",
    ):
        cli_output(node, *command.split())
    receiver = node.url.replace("http:", "https:")
    webhook = json.loads(cli_output(node, "webhook", "create", receiver, "--types=users", "--json"))["id"]
    for since, command in (
        (1, "user edit ann --name="),
        (1, "group edit crew --description="),
        (1, "room edit tea --description="),
        (1, "roster edit ann bob@example.org --nickname="),
        (1, "key edit portal --requests="),
        (5, "bookmark edit tea --name="),
        (5, f"webhook edit {webhook} --receiver={receiver}/"),
    ):
        result, writes = race(node, command)
        assert (result.returncode, writes) == (0, 2 if since <= store_format else 1), (command, result.stderr)
    assert node.api("GET", "/keys/portal", own=True).json()["rate"] == {"requests": 99, "seconds": 60}
    assert node.api("GET", "/bookmarks/tea", own=True).json()["everyone"]
    assert node.stop() == 0


def test_each_option_of_a_webhook_edit_changes_only_what_it_names():
    node = Node("[webhooks]\nallow = ['127.0.0.1']").serving()
    for name in ("ann", "desk"):
        create_user(node, name)
    cli_output(node, "room", "create", "tea", "--log-enabled")
    receiver = node.url.replace("http:", "https:")
    webhook = str(json.loads(cli_output(node, "webhook", "create", receiver, "--messages", "--to=desk", "--json"))["id"])

    def settings():
        stored = node.api("GET", f"/webhooks/{webhook}", own=True).json()
        messages = stored.get("messages", {})
        rooms = [room.partition("@")[0] for room in messages.get("room", [])]
        flags = {name: messages.get(name, False) for name in ("offline", "updates")}
        return {"url": stored["url"], "types": stored["types"], "messages": bool(messages), "to": messages.get("to", []), "room": rooms} | flags

    for options, status, change in (
        ("--updates", 0, {"updates": True}),
        ("--messages", 0, {}),
        ("--messages --offline", 0, {"offline": True}),
        ("--room=tea", 0, {"room": ["tea"]}),
        ("--to=ann", 0, {"to": ["ann"]}),
        (f"--receiver={receiver}/other", 0, {"url": f"{receiver}/other"}),
        ("--no-authorization", 0, {}),
        ("--updates=false", 0, {"updates": False}),
        ("--offline=false", 0, {"offline": False}),
        ("--to=", 3, {}),
        ("--no-to", 0, {"to": []}),
        ("--no-room --to=desk", 0, {"room": [], "to": ["desk"]}),
        ("--types=users --updates", 2, {}),
        ("--types=users", 0, {"types": ["users"], "messages": False, "to": []}),
        ("--updates", 2, {}),
        ("--no-to", 2, {}),
        ("--messages --to=ann", 0, {"types": [], "messages": True, "to": ["ann"]}),
    ):
        before = settings()
        result = run_cli(node, "webhook", "edit", webhook, *options.split())
        assert (result.returncode, settings()) == (status, before | change), (options, result.stderr)
    assert node.stop() == 0


def test_an_edit_with_a_secret_reports_a_conflict(node, tmp_path):
    create_user(node, "ann")
    for name in ("1", "99"):
        (tmp_path / name).write_text(f"secret {name}")
    result, writes = race(node, f"user password ann --password-file={tmp_path}/")
    assert (result.returncode, writes) == (6, 1) and "run the command again" in result.stderr


def test_an_edit_of_a_component_needs_an_option(node):
    refused = run_cli(node, "component", "edit", "irc")
    assert refused.returncode == 2 and "--upload" in refused.stderr


def test_affiliations_are_set_in_the_named_service(node):
    cli_output(node, "service", "create", "annex")
    services = ["--service=conference", "--service=annex"]
    for service in services:
        cli_output(node, "room", "create", "hall", service)
    cli_output(node, "room", "affiliation", "set", "hall", "outcasts", "bob@example.org", "--service=annex")
    assert [cli_output(node, "room", "affiliation", "list", "hall", "outcasts", "-q", one) for one in services] == ["", "bob@example.org\n"]


def test_a_drain_without_a_name_goes_to_the_first_url_without_a_probe(node):
    first, second = [], []
    with proxy(node, first.append) as one, proxy(node, second.append) as other:
        for verb in ("drain", "undrain"):
            run_cli(None, "cluster", verb, "--url", f"{one},{other}")
    assert (first, second) == (["POST", "DELETE"], [])


def test_an_edit_of_a_suspended_key_names_the_takeover_that_resumes_it(node):
    create_user(node, "holder")
    assert node.api("PUT", "/users/holder/rights", own=True, json={"scopes": ["users:read", "keys:write"]}).ok
    new = {"name": "held", "scopes": ["users:read"], "expires": None}
    secret = node.api("POST", "/keys", own=True, json=new, auth=("holder", "secret")).json()["key"]
    assert node.api("POST", "/lockouts/holder").ok

    def works():
        return node.api("GET", "/users", headers={"Authorization": secret}).ok

    edited = run_cli(node, "key", "edit", "held", "--scope", "users:read")
    assert edited.returncode == 0 and "hearth key takeover held" in edited.stderr, edited.stderr
    assert not works()

    cli_output(node, "key", "takeover", "held")
    assert works()
