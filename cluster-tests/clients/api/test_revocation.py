"""A revocation holds on a single node, and on a follower that has not applied it yet when a request arrives."""

import contextlib
import http.client
import json
import signal

import pytest

from harness.chat_api import account, bearer, call, create_key, ready, send
from harness.cli import cli_output
from harness.cluster import leader, leader_and_follower, start_cluster
from harness.console import Console
from harness.network import Network
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.user import User

# The follower may apply the revocation before it reads the request, so each case is repeated.
ATTEMPTS = 5


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster()
    yield ready(nodes)
    for node in nodes:
        node.kill()


@contextlib.contextmanager
def lagging_read(nodes, path, headers, change, method="GET", query=""):
    """The response of a follower that was frozen while `change` ran at the leader and the request arrived."""
    first = leader(nodes)
    follower = next(node for node in nodes if node is not first)
    with contextlib.closing(http.client.HTTPConnection(follower.url.removeprefix("http://"), timeout=TIMEOUT)) as connection:
        connection.request("GET", path, headers=headers | {"Accept": "application/json"})
        before = connection.getresponse()
        assert before.status == 200 and before.read()
        follower.process.send_signal(signal.SIGSTOP)
        try:
            change(first)
            connection.request(method, path + query, headers=headers)
        finally:
            follower.process.send_signal(signal.SIGCONT)
        yield connection.getresponse()


@pytest.mark.smoke
@pytest.mark.parametrize(
    ("method", "path", "accept"),
    [
        ("GET", "/messages", "text/event-stream"),
        ("GET", "/messages", "application/json"),
        ("GET", "/users/{}/messages", "application/json"),
        ("HEAD", "/users/{}/messages", "application/json"),
    ],
    ids=["stream", "poll", "archive", "head"],
)
def test_a_deleted_key_reads_nothing_on_a_lagging_follower(nodes, method, path, accept):
    ann = account(nodes[0])
    for _ in range(ATTEMPTS):
        name, key = create_key(nodes[0], "archive:read")

        def revoke(node, name=name):
            assert call(node, "DELETE", f"/keys/{name}").ok
            send(node, ann, "confidential")

        with lagging_read(nodes, "/hearth/v1" + path.format(ann), bearer(key) | {"Accept": accept}, revoke, method) as response:
            # Repeated failures are throttled.
            assert response.status in (401, 429)


@pytest.mark.smoke
def test_a_read_on_a_lagging_follower_is_limited_to_the_remaining_scopes(nodes):
    for attempt in range(ATTEMPTS):
        name, key = create_key(nodes[0], "users:read", "groups:read")
        start = call(nodes[0], "GET", "/changes").json()["next"]

        def restrict(node, name=name, attempt=attempt):
            condition = {"If-Match": call(node, "GET", f"/keys/{name}").headers["ETag"]}
            changed = call(node, "PUT", f"/keys/{name}", headers=condition, json={"scopes": ["groups:read"], "expires": None})
            assert changed.ok, changed.text
            account(node)
            assert node.api("POST", "/groups", json={"name": f"team{attempt}"}).status_code == 201

        with lagging_read(nodes, f"/hearth/v1/changes?after={start}", bearer(key), restrict) as response:
            assert response.status == 200
            assert [event["subject"] for event in json.load(response)["events"]] == [f"groups/team{attempt}"]


def test_a_former_administrator_reads_nothing_in_the_console_of_a_lagging_follower(nodes):
    for _ in range(ATTEMPTS):
        name = account(nodes[0])
        cli_output(nodes[0], "user", "grant", name, "--administrator")
        cookie = "; ".join(f"{key}={value}" for key, value in Console(nodes[0], "secret", name).session.cookies.items())

        def revoke(node, name=name):
            assert node.api("POST", f"/lockouts/{name}").ok
            create_user(node, f"confidential-{name}")

        with lagging_read(nodes, "/console/users", {"Cookie": cookie}, revoke) as response:
            assert response.status in (303, 403) and b"confidential" not in response.read()


def test_a_deleted_key_gets_no_dry_run_on_a_lagging_follower(nodes):
    ann = account(nodes[0])
    for _ in range(ATTEMPTS):
        name, key = create_key(nodes[0], "users:write")

        def revoke(node, name=name):
            assert call(node, "DELETE", f"/keys/{name}").ok

        with lagging_read(nodes, f"/plugins/restapi/v1/users/{ann}", bearer(key), revoke, "DELETE", "?dryRun=true") as response:
            assert response.status in (401, 429)


def test_a_replaced_key_writes_nothing_through_a_lagging_follower(nodes):
    for _ in range(ATTEMPTS):
        ann, (name, key) = account(nodes[0]), create_key(nodes[0], "users:write")

        def replace(node, name=name):
            assert call(node, "DELETE", f"/keys/{name}").ok
            assert call(node, "POST", "/keys", json={"name": name, "scopes": ["users:write"], "expires": None}).ok

        with lagging_read(nodes, f"/plugins/restapi/v1/users/{ann}", bearer(key), replace, "DELETE") as response:
            assert response.status in (401, 403, 429)


def test_a_locked_users_client_reads_nothing_on_a_lagging_follower(nodes):
    first, follower = leader_and_follower(nodes)
    for _ in range(ATTEMPTS):
        client = User(follower)
        follower.process.send_signal(signal.SIGSTOP)
        try:
            assert first.api("POST", f"/lockouts/{client.user}").ok
            contact = {"jid": "confidential@example.org", "subscriptionType": 0}
            assert first.api("POST", f"/users/{client.user}/roster", json=contact).ok
            client.send("<iq type='get' id='roster'><query xmlns='jabber:iq:roster'/></iq>")
        finally:
            follower.process.send_signal(signal.SIGCONT)
        assert "confidential" not in client.rest()


@pytest.mark.parametrize("accept", ["text/event-stream", "application/json"], ids=["stream", "poll"])
def test_a_waiting_reader_of_a_single_node_gets_nothing_after_its_key_is_deleted(node, accept):
    ann, (name, key) = account(node), create_key(node, "archive:read")
    start = call(node, "GET", "/messages").json()["next"]
    with contextlib.closing(http.client.HTTPConnection(node.url.removeprefix("http://"), timeout=TIMEOUT)) as connection:
        connection.request("GET", f"/hearth/v1/messages?after={start}&wait=30", headers=bearer(key) | {"Accept": accept})
        eventually(lambda: call(node, "GET", f"/keys/{name}").json()["used"], "the request")
        assert call(node, "DELETE", f"/keys/{name}").ok
        send(node, ann, "confidential")
        assert b"confidential" not in connection.getresponse().read()


@pytest.mark.timing
def test_a_node_without_a_quorum_does_not_reject_a_key_that_it_has_not_heard_of(cleanup):
    network = Network()
    nodes = ready(start_cluster(network=network))
    for node in nodes:
        cleanup.callback(node.kill)
    first, isolated = leader_and_follower(nodes)
    network.cut(nodes.index(isolated))
    _, key = create_key(first, "users:read")
    assert call(isolated, "GET", "/users", key).status_code == 503
    network.heal(nodes.index(isolated))
    eventually(lambda: call(isolated, "GET", "/users", key).ok, "the key")
    assert call(first, "GET", "/users", "wrong").status_code == 401
