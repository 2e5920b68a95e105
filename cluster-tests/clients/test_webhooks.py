"""Receivers of webhooks, which check the signatures with the library of Standard Webhooks."""

import http.server
import json
import pathlib
import ssl
import subprocess
import threading
import time

import pytest
from standardwebhooks import Webhook, WebhookVerificationError

from conftest import PATIENCE, Node, create_user, start_cluster
from test_xmpp_failover import leader


class Receiver:
    """Listens at 127.0.0.1, and answers with the next of `answers`, or else with 204."""

    def __init__(self, folder: pathlib.Path):
        key, self.certificate = folder / "key.pem", folder / "receiver.pem"
        names = ["-subj", "/CN=receiver", "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE"]
        curve = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]
        command = ["openssl", "req", "-x509", *curve, "-keyout", key, "-out", self.certificate, "-days", "2", *names]
        subprocess.run(command, check=True, capture_output=True)
        self.deliveries: list[tuple[dict, bytes]] = []
        self.answers: list[int] = []
        self.headers: dict[str, str] = {}
        receiver = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["content-length"]))
                status = receiver.answers.pop(0) if receiver.answers else 204
                receiver.deliveries.append((dict(self.headers), body))
                self.send_response(status)
                self.send_header("Location", "/elsewhere")
                self.send_header("Content-Length", "0")
                for name, value in receiver.headers.items():
                    self.send_header(name, value)
                self.end_headers()

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, key)
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.url = f"https://127.0.0.1:{self.server.server_port}/in"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def delivery(self, number: int) -> tuple[dict, bytes]:
        wait(lambda: len(self.deliveries) > number)
        return self.deliveries[number]


def wait(condition):
    end = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < end, "it does not happen"
        time.sleep(0.05)


@pytest.fixture
def receiver(tmp_path):
    receiver = Receiver(tmp_path)
    yield receiver
    receiver.server.shutdown()


def subjects(body: bytes) -> list[str]:
    return [event["subject"] for event in json.loads(body)["events"]]


def allowing(receiver) -> str:
    """The configuration of nodes that may tell this receiver."""
    return f'[webhooks]\nallow = ["127.0.0.1"]\nca = "{receiver.certificate}"\n'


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
    wait(lambda: ask("GET", path)["lastError"] == "the receiver answered 302")
    again, repeated = receiver.delivery(1)
    assert (again["webhook-id"], json.loads(repeated)["events"]) == (headers["webhook-id"], json.loads(body)["events"])
    wait(lambda: ask("GET", path)["lastError"] is None)

    # Two secrets count while one takes the place of the other.
    second = Webhook(ask("POST", f"{path}/rotate", overlap=60)["secret"])
    create("bob")
    headers, body = receiver.delivery(2)
    first.verify(body, headers), second.verify(body, headers)
    with pytest.raises(WebhookVerificationError):
        second.verify(body + b" ", headers)

    receiver.answers = [410]
    create("cid")
    wait(lambda: ask("GET", path)["state"] == "off")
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


def test_deliveries_go_on_in_order_after_the_leader_was_killed(receiver):
    nodes = start_cluster(config=allowing(receiver))
    assert nodes[0].api("POST", "/webhooks", own=True, json={"url": receiver.url, "types": ["users"]}).status_code == 201
    dies = leader(nodes)
    others = [node for node in nodes if node is not dies]
    names = [f"u{number}" for number in range(30)]
    for number, name in enumerate(names):
        create_user(others[number % 2], name)
        if number == 10:
            wait(lambda: news(receiver))
            dies.kill()
    told = [f"users/{name}" for name in names]
    wait(lambda: len(news(receiver)) >= len(told))
    assert news(receiver) == told
    for node in others:
        assert node.stop() == 0


def test_an_address_inside_is_refused_unless_it_is_allowed(receiver):
    node = Node(f'[webhooks]\nca = "{receiver.certificate}"\n').serving()
    made = node.api("POST", "/webhooks", own=True, json={"url": receiver.url}).json()
    node.api("POST", "/users", json={"username": "ann", "password": "p"})
    shown = lambda: node.api("GET", f"/webhooks/{made['id']}", own=True).json()  # noqa: E731
    wait(lambda: shown()["lastError"])
    assert "127.0.0.1 is no public address" in shown()["lastError"]
    assert receiver.deliveries == []
    assert node.stop() == 0
