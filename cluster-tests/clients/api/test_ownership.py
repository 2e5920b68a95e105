"""Administrators, and what they and their API keys issue: every right follows the account, and ends with it."""

import pytest
import requests

from harness.chat_api import account, bearer, call, create_key, failure, get, send
from harness.cli import cli_output, run_cli
from harness.console import Console, stored, text
from harness.health import expect
from harness.login_tokens import listed, request_token, session
from harness.node import PASSWORD, Node, jid
from harness.rest import create_user
from harness.samples import open_sample
from harness.servers.webhooks import Receiver, allowing
from harness.waiting import TIMEOUT, eventually

ADMINS = "admin.authorizedJIDs"
JID_LISTS = ["xmpp.muc.sysadmin.jid", "xmpp.muc.create.jid", "xmpp.pubsub.sysadmin.jid", "xmpp.pubsub.create.jid"]


@pytest.fixture
def receiver(tmp_path):
    receiver = Receiver(tmp_path)
    yield receiver
    receiver.server.shutdown()


@pytest.fixture
def node(receiver):
    node = Node(allowing(receiver) + "[throttle]\nper_address = 0\n").serving()
    yield node
    node.kill()


def set_property(node, key, value):
    answer = node.api("POST", "/system/properties", json={"key": key, "value": value})
    assert answer.status_code == 201, answer.text


def as_user(node, name, method="GET", path="/cluster", password="secret", **more):
    return requests.request(method, f"{node.url}/hearth/v1{path}", auth=(name, password), timeout=TIMEOUT, **more)


def administrator(node, name):
    create_user(node, name)
    cli_output(node, "user", "grant", name, "--administrator")


def rename(node, old, new):
    assert node.api("PUT", f"/users/{old}", json={"username": new}).ok


def was_delivered(receiver, words):
    return any(words.encode() in payload for _, payload in list(receiver.deliveries))


@pytest.mark.smoke
def test_an_empty_list_of_administrators_promotes_nobody_and_the_socket_is_the_way_back(node):
    administrator(node, "ann")
    set_property(node, ADMINS, jid("ann"))
    assert node.api("DELETE", "/users/ann").ok
    create_user(node, "ann")
    assert [as_user(node, "admin", password=PASSWORD).status_code, as_user(node, "ann").status_code] == [401, 401]
    assert run_cli(node, "user", "grant", "admin", "--administrator", via="data-dir").returncode == 0
    assert as_user(node, "admin", password=PASSWORD).ok


def test_the_first_administrator_keeps_the_role_through_a_rename_and_leaves_it_to_nobody(node):
    rename(node, "admin", "root")
    create_user(node, "admin")
    assert [as_user(node, "root", password=PASSWORD).status_code, as_user(node, "admin").status_code] == [200, 401]


def test_every_list_of_jids_follows_an_account_in_any_spelling(node):
    create_user(node, "ann")
    create_user(node, "bob")
    for key in JID_LISTS:
        set_property(node, key, f"Ann@Example.ORG, {jid('bob')}")
    rename(node, "ann", "anna")
    assert {stored(node, key) for key in JID_LISTS} == {f"{jid('anna')},{jid('bob')}"}
    assert node.api("DELETE", "/users/anna").ok
    assert {stored(node, key) for key in JID_LISTS} == {jid("bob")}


@pytest.mark.smoke
def test_a_webhook_follows_its_owner_is_suspended_with_them_and_loses_nothing_in_a_takeover(node, receiver):
    administrator(node, "ann")
    reader = account(node)
    webhook = as_user(node, "ann", "POST", "/webhooks", json={"url": receiver.url, "messages": {}}).json()["id"]
    rename(node, "ann", "anna")
    send(node, reader, "while renamed")
    eventually(lambda: was_delivered(receiver, "while renamed"), "a delivery")
    assert get(node, f"/webhooks/{webhook}")["issuedBy"] == "anna"

    assert node.api("DELETE", "/users/anna").ok
    administrator(node, "anna")
    send(node, reader, "while suspended")
    expect(node, "webhooks", "warning", "take-over")
    assert get(node, f"/webhooks/{webhook}")["issuedBy"] == "anna (deleted)"
    assert not was_delivered(receiver, "while suspended")

    _, key = create_key(node, "archive:read", "keys:write")
    assert call(node, "POST", f"/webhooks/{webhook}/takeover", key).status_code == 403
    cli_output(node, "webhook", "take-over", webhook)
    eventually(lambda: was_delivered(receiver, "while suspended"), "the missed message")
    expect(node, "webhooks", None)


def test_the_console_shows_issuers_and_takes_over_and_revokes(node, receiver):
    name, key = create_key(node, "archive:read", "keys:write")
    assert call(node, "POST", "/keys", key, json={"name": "child", "scopes": ["archive:read"], "expires": None}).ok
    other, other_key = create_key(node, "archive:read")
    webhook = call(node, "POST", "/webhooks", other_key, json={"url": receiver.url, "messages": {}}).json()["id"]
    console = Console(node)
    assert f"issued by API key {name}" in text(console.get("keys"))
    assert "child" in text(console.post("keys", "end-issued", name=name))
    assert console.post("keys", "end-issued", name=name, sure="yes").ok
    assert [one["name"] for one in get(node, "/keys")["keys"]] == [other]
    assert call(node, "DELETE", f"/keys/{other}").ok
    assert "Take over" in text(console.get("webhooks"))
    assert console.post("webhooks", "take-over", name=webhook, sure="yes").ok
    assert "issued by admin" in text(console.get("webhooks"))


@pytest.mark.parametrize("revokes", [pytest.param(True, marks=pytest.mark.smoke), False])
def test_only_revoke_issued_ends_what_a_leaked_key_has_issued(node, receiver, revokes):
    scopes = ["keys:write", "logins:write", "archive:read"]
    user, (name, leaked) = account(node), create_key(node, *scopes)
    child = call(node, "POST", "/keys", leaked, json={"name": "child", "scopes": scopes, "expires": None}).json()["key"]
    assert call(node, "POST", "/webhooks", child, json={"url": receiver.url, "messages": {}}).ok
    token = request_token(node, user, headers=bearer(child)).json()
    client = session(node, user, token["password"], "stolen")
    assert [one["issuedBy"] for one in listed(node, user)] == ["API key child"]

    cli_output(node, "key", "delete", name, "--yes", *["--revoke-issued"] * revokes)
    left = [get(node, "/keys")["keys"], get(node, "/webhooks")["webhooks"], listed(node, user), node.sessions()]
    assert [len(one) for one in left] == [0 if revokes else 1] * 4
    if revokes:
        assert "not-authorized" in client.rest()
    else:
        assert left[0][0]["paused"] and call(node, "GET", "/keys", child).status_code == 401


def test_the_command_line_names_suspended_keys_and_signs_out(node):
    name, maker = create_key(node, "keys:write")
    assert call(node, "POST", "/keys", maker, json={"name": "child", "scopes": ["keys:read"], "expires": None}).ok
    assert "(child)" in run_cli(node, "key", "delete", name, "--yes").stderr

    user = account(node)
    client = session(node, user, "secret", "phone")
    for password, options, sessions in (("second", ["--keep-sessions"], 1), ("third", [], 0)):
        result = run_cli(node, "user", "password", user, "--password-file", "-", *options, stdin=password)
        assert (result.returncode, result.stderr, len(node.sessions())) == (0, "", sessions)
    assert "not-authorized" in client.rest()


def test_a_key_cannot_touch_a_stronger_one(node):
    (strong, _), (_, weak) = create_key(node, "backup:read"), create_key(node, "keys:write")
    condition = {"If-Match": call(node, "GET", f"/keys/{strong}").headers["ETag"]}
    changed = call(node, "PUT", f"/keys/{strong}", weak, condition, json={"scopes": ["keys:read"], "expires": None})
    assert [failure(changed)[0], failure(call(node, "DELETE", f"/keys/{strong}", weak))[0]] == [403, 403]


def test_what_format_3_has_stored_keeps_working_and_is_shown_without_an_issuer(cleanup, tmp_path):
    sample = open_sample(cleanup, "3/no-issuers")
    receiver = Receiver(tmp_path, sample.facts["receiver"])
    cleanup.callback(receiver.close)
    node, webhook = sample.start(allowing(receiver)), sample.facts["webhook"]

    assert stored(node, ADMINS) == jid("admin") and as_user(node, "admin", password=PASSWORD).ok
    assert node.api("GET", "/users", headers=bearer(sample.facts["key"])).ok
    assert [get(node, path)["issuedBy"] for path in ("/keys/portal", f"/webhooks/{webhook}")] == [None, None]
    send(node, "reader", "after the upgrade")
    eventually(lambda: was_delivered(receiver, "after the upgrade"), "a delivery")
    expect(node, "webhooks", "warning", "no recorded owner")
    cli_output(node, "webhook", "take-over", webhook)
    expect(node, "webhooks", None)
