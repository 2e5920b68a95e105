"""Units and node names on the command line, and that scripts still get plain values."""

import datetime
import json
import time

from harness.cli import cli_output, run_cli, terminal_lines
from harness.cluster import start_cluster
from harness.rest import create_user, node_id
from harness.waiting import eventually
from harness.xmpp.client import Raw
from harness.xmpp.component import LISTENER, connect, register


def test_options_take_durations(node):
    before = time.time()
    key = cli_output(node, "key", "create", "portal", "--scope=users:read", "--expires=90d", "--requests=99", "--seconds=2m").strip()
    stored = node.api("GET", "/keys/portal", own=True).json()
    assert before - 1 <= datetime.datetime.fromisoformat(stored["expires"]).timestamp() - 90 * 86400 <= time.time()
    assert stored["rate"]["seconds"] == 120
    cli_output(node, "key", "edit", "portal", "--requests=98")
    assert node.api("GET", "/keys/portal", own=True).json()["rate"] == {"requests": 98, "seconds": 120}
    refused = run_cli(node, "key", "edit", "portal", "--expires=1y")
    assert refused.returncode == 2 and "90d" in refused.stderr
    cli_output(node, "message", "search", "--start=7d", "--end=1h")
    assert "ends before it starts" in run_cli(node, "message", "search", "--start=1h", "--end=7d").stderr
    assert run_cli(node, "key", "rotate", "portal", "--overlap=1x").returncode == 2
    cli_output(node, "key", "rotate", "portal", "--overlap=1h")
    caller = json.loads(run_cli(node, "whoami", "--json", environment={"HEARTH_API_SECRET": key}, check=True).stdout)
    assert (caller["name"], caller["restricted"], caller["scopes"]) == ("API key portal", True, ["users:read"])


def test_only_a_terminal_shows_units(node):
    key = "xmpp.quota.pubsub.bytes"
    cli_output(node, "property", "set", key, "50MB")
    refused = run_cli(node, "property", "set", key, "10m")
    assert refused.returncode == 1 and "such as 500 KB" in refused.stderr
    assert f"{key}\t52428800\n" in cli_output(node, "property", "list")
    assert [key, "52428800 (50 MB)"] in [line.split(None, 1) for line in terminal_lines(node, "property", "list")]
    assert "pubsub.bytes\t52428800\t" in cli_output(node, "quota", "list")
    assert ["pubsub.bytes", "50", "MB"] in [line.split()[:3] for line in terminal_lines(node, "quota", "list")]


def test_a_document_cannot_control_the_terminal(node):
    name = "Eve\x9b2J"
    assert node.api("POST", "/users", json={"username": "eve", "password": "secret", "name": name}).ok
    assert node.api("PUT", "/users/eve/vcard", data=f"<vCard xmlns='vcard-temp'><FN>{name}</FN></vCard>".encode(), headers={"Content-Type": "text/xml"}).ok

    for command in ("vcard show eve", "user export eve", "user show eve --json", "user list --json=name", "api GET /users/eve"):
        assert name in cli_output(node, *command.split()), command
        shown = "".join(terminal_lines(node, *command.split()))
        assert "Eve\\u009b2J" in shown and "\x9b" not in shown, command


def test_a_confirmation_says_whether_the_change_can_be_undone(node):
    assert "hearth backup undelete" in run_cli(node, "user", "delete", "mira").stderr
    assert "cannot be undone" in run_cli(node, "user", "erase", "mira").stderr


def test_only_a_terminal_shows_node_names(cleanup):
    first, second, _ = nodes = start_cluster(config=LISTENER)
    for node in nodes:
        cleanup.callback(node.kill)
    create_user(second, "ann")
    ann, gateway = Raw(second).start_tls().login("ann", "phone"), connect(second, register(second))
    for client in (ann, gateway):
        cleanup.callback(client.socket.close)
    ann.send("<presence/>")
    eventually(lambda: "\tRemote\t" in cli_output(first, "session", "show", "ann"), "the presence")
    (member,) = [one for one in first.api("GET", "/cluster/nodes", own=True).json() if one["id"] == node_id(second)]
    for command in ("session list", "session list --limit 1", "session show ann", "component list"):
        assert terminal_lines(first, *command.split())[1].split()[3] == member["name"], command
    assert "Remote" in terminal_lines(first, "session", "list", "--filter", "node=Remote")[1]
    assert json.loads("".join(terminal_lines(first, "session", "list", "--json=node"))) == [{"node": "Remote"}]
    assert member["uuid"] in cli_output(first, "component", "list")
