"""A takeover never sends a webhook's receiver more than it got before, unless the administrator says so."""

import pytest

from harness.chat_api import account, call, create_key, failure, get, ready, send, succeeds
from harness.cli import cli_output
from harness.console import Console, text
from harness.node import Node
from harness.samples import open_sample
from harness.servers.webhooks import Receiver, allowing
from harness.waiting import eventually

INVALID = (400, "IllegalArgumentException")


@pytest.fixture
def receiver(tmp_path):
    receiver = Receiver(tmp_path)
    yield receiver
    receiver.server.shutdown()


@pytest.fixture
def node(receiver):
    node = Node(allowing(receiver)).serving()
    yield ready([node])[0]
    node.kill()


def delivered(receiver):
    return b"".join(payload for _, payload in list(receiver.deliveries)).decode()


def vendor(node, receiver, user):
    """Returns the name of a key for one account, and the id of its webhook."""
    name, key = create_key(node, "archive:read", account=user)
    return name, succeeds(call(node, "POST", "/webhooks", key, json={"url": receiver.url, "messages": {}})).json()["id"]


def take_over(node, webhook, **reach):
    return call(node, "POST", f"/webhooks/{webhook}/takeover", json=reach or None)


def assert_only_own_messages_arrive(node, receiver, user, webhooks=1):
    send(node, account(node), "confidential")
    send(node, user, "a question")
    eventually(lambda: delivered(receiver).count("a question") >= webhooks, "the account's message")
    assert "confidential" not in delivered(receiver)


@pytest.mark.smoke
def test_a_webhook_keeps_the_account_of_its_deleted_key(node, receiver):
    user = account(node)
    key, webhook = vendor(node, receiver, user)
    succeeds(call(node, "DELETE", f"/keys/{key}"))
    send(node, account(node), "confidential, while suspended")
    assert f"archive:read for the account {user}" in text(Console(node).post("webhooks", "take-over", name=webhook))
    cli_output(node, "webhook", "take-over", webhook, "--unlimited", "--dry-run")
    succeeds(take_over(node, webhook))
    assert get(node, f"/webhooks/{webhook}")["reach"] == {"unlimited": False, "scopes": ["archive:read"], "account": user}
    assert_only_own_messages_arrive(node, receiver, user)

    for reach in [{"scopes": [scope]} for scope in ("archive:read", "users:read", "tea")] + [{"account": user, "unlimited": True}]:
        assert failure(take_over(node, webhook, **reach)) == INVALID
    assert failure(take_over(node, webhook, account="nobody")) == (404, "UserNotFoundException")
    cli_output(node, "webhook", "take-over", webhook, "--unlimited")
    send(node, account(node), "now permitted")
    eventually(lambda: "now permitted" in delivered(receiver), "another account's message")


def test_a_webhook_keeps_the_scopes_of_its_deleted_key(node, receiver):
    name, key = create_key(node, "groups:read")
    webhook = call(node, "POST", "/webhooks", key, json={"url": receiver.url}).json()["id"]
    succeeds(call(node, "DELETE", f"/keys/{name}"))
    cli_output(node, "webhook", "take-over", webhook)
    account(node)
    succeeds(node.api("POST", "/groups", json={"name": "Crew"}))
    eventually(lambda: "groups.created" in delivered(receiver), "the new group")
    assert "users.created" not in delivered(receiver) and '"by"' not in delivered(receiver)

    wider = {"url": receiver.url, "types": ["users"]}
    assert failure(call(node, "PUT", f"/webhooks/{webhook}", json=wider)) == INVALID
    cli_output(node, "webhook", "take-over", webhook, "--scope", "users:read,groups:read")
    succeeds(call(node, "PUT", f"/webhooks/{webhook}", json=wider))


def test_the_reach_of_a_key_that_was_deleted_in_format_4_must_be_stated(cleanup, tmp_path):
    sample = open_sample(cleanup, "4/deleted-keys")
    receiver = Receiver(tmp_path, sample.facts["receiver"])
    cleanup.callback(receiver.close)
    node, user = sample.start(allowing(receiver)), "desk"
    by_cli, by_console, known = sample.facts["webhooks"]

    assert get(node, f"/webhooks/{by_cli}")["reach"] is None
    assert failure(take_over(node, by_cli)) == INVALID
    cli_output(node, "webhook", "take-over", by_cli, "--account", user)
    console = Console(node)
    assert "not recorded" in text(console.post("webhooks", "take-over", name=by_console))
    assert console.post("webhooks", "take-over", name=by_console, account=user).ok
    succeeds(call(node, "DELETE", "/keys/surviving"))
    succeeds(take_over(node, known))
    assert_only_own_messages_arrive(node, receiver, user, webhooks=3)
