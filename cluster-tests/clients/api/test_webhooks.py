"""Receivers of webhooks, which check the signatures with the library of Standard Webhooks."""

import json

import pytest
from standardwebhooks import Webhook, WebhookVerificationError

from harness.cluster import leader, start_cluster
from harness.node import Node
from harness.rest import create_user
from harness.servers.webhooks import Receiver, allowing, subjects
from harness.waiting import eventually


@pytest.fixture
def receiver(tmp_path):
    receiver = Receiver(tmp_path)
    yield receiver
    receiver.server.shutdown()


@pytest.mark.smoke
def test_changes_arrive_signed_and_again_until_they_are_accepted(receiver):
    node = Node(allowing(receiver)).serving()

    def ask(method, path="", **body):
        answer = node.api(method, f"/webhooks{path}", own=True, **({"json": body} if body else {}))
        assert answer.status_code < 300, answer.text
        return answer.json() if answer.text else None

    def create(name):
        assert node.api("POST", "/users", json={"username": name, "password": "p"}).status_code == 201

    made = ask("POST", url=receiver.url, types=["users"])
    path, first = f"/{made['id']}", Webhook(made["secret"])
    assert "secret" not in ask("GET", path)
    receiver.answers = [302]  # it leads nowhere
    create("ann")
    headers, body = receiver.delivery(0)
    first.verify(body, headers)
    assert subjects(body) == ["users/ann"]
    eventually(lambda: ask("GET", path)["lastError"] == "the receiver answered 302", "the webhook")
    again, repeated = receiver.delivery(1)
    assert (again["webhook-id"], json.loads(repeated)["events"]) == (headers["webhook-id"], json.loads(body)["events"])
    eventually(lambda: ask("GET", path)["lastError"] is None, "the webhook")

    # Two secrets count while one takes the place of the other.
    second = Webhook(ask("POST", f"{path}/rotate", overlap=60)["secret"])
    create("bob")
    headers, body = receiver.delivery(2)
    first.verify(body, headers), second.verify(body, headers)
    with pytest.raises(WebhookVerificationError):
        second.verify(body + b" ", headers)

    receiver.answers = [410]
    create("cid")
    eventually(lambda: ask("GET", path)["state"] == "off", "the webhook")
    ask("PUT", path, url=receiver.url, types=["users"])
    assert subjects(receiver.delivery(4)[1]) == ["users/cid"]
    assert node.stop() == 0


def news(receiver) -> list[str]:
    """What a receiver has learnt that ignores all that is not later than what it has."""
    last, told = (0, 0), []
    for _, body in list(receiver.deliveries):
        for event in json.loads(body)["events"]:
            _, index, number = event["id"].split("-")
            if (place := (int(index), int(number))) > last:
                last = place
                told.append(event["subject"])
    return told


@pytest.mark.smoke
def test_deliveries_go_on_in_order_after_the_leader_was_killed(receiver):
    nodes = start_cluster(config=allowing(receiver))
    assert nodes[0].api("POST", "/webhooks", own=True, json={"url": receiver.url, "types": ["users"]}).status_code == 201
    dies = leader(nodes)
    others = [node for node in nodes if node is not dies]
    names = [f"u{number}" for number in range(30)]
    for number, name in enumerate(names):
        create_user(others[number % 2], name)
        if number == 10:
            eventually(lambda: news(receiver), "the webhook")
            dies.kill()
    told = [f"users/{name}" for name in names]
    eventually(lambda: len(news(receiver)) >= len(told), "the webhook")
    assert news(receiver) == told
    for node in others:
        assert node.stop() == 0


def test_an_address_inside_is_refused_unless_it_is_allowed(receiver):
    node = Node(f'[webhooks]\nca = "{receiver.certificate}"\n').serving()
    made = node.api("POST", "/webhooks", own=True, json={"url": receiver.url}).json()
    node.api("POST", "/users", json={"username": "ann", "password": "p"})
    shown = lambda: node.api("GET", f"/webhooks/{made['id']}", own=True).json()  # noqa: E731
    eventually(lambda: shown()["lastError"], "the webhook")
    assert "127.0.0.1 is neither a public address" in shown()["lastError"]
    assert receiver.deliveries == []
    assert node.stop() == 0
