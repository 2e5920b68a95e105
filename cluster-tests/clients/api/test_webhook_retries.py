"""A retried delivery is the same delivery, and carries the Authorization header of its webhook."""

import datetime
import email.utils
import re
import time

import pytest

from harness.cli import run_cli
from harness.cluster import leader, start_cluster
from harness.console import console_session
from harness.node import Node
from harness.rest import create_user
from harness.servers.webhooks import Receiver, allowing, subjects
from harness.waiting import eventually


@pytest.fixture
def receiver(tmp_path):
    receiver = Receiver(tmp_path)
    yield receiver
    receiver.server.shutdown()


def subscribe(node, receiver, **more):
    answer = node.api("POST", "/webhooks", own=True, json={"url": receiver.url, "types": ["users"], **more})
    assert answer.status_code == 201, answer.text
    return f"/webhooks/{answer.json()['id']}"


@pytest.mark.parametrize("fails_over", [False, True])
def test_a_retry_has_the_same_id_and_events(receiver, fails_over):
    nodes = start_cluster(config=allowing(receiver)) if fails_over else [Node(allowing(receiver)).serving()]
    subscribe(nodes[0], receiver)
    receiver.answers = [504]
    old_leader = leader(nodes) if fails_over else None
    create_user(nodes[0], "ann")
    headers, body = receiver.delivery(0)
    create_user(nodes[0], "bob")
    if old_leader:
        old_leader.kill()
        nodes.remove(old_leader)
    again, repeated = receiver.delivery(1)
    assert (again["webhook-id"], repeated) == (headers["webhook-id"], body)
    assert subjects(receiver.delivery(2)[1]) == ["users/bob"]
    for node in nodes:
        assert node.stop() == 0


def test_retry_after_can_be_a_date(receiver):
    node = Node(allowing(receiver)).serving()
    path, later = subscribe(node, receiver), time.time() + 600
    receiver.answers = [503]
    receiver.headers = {"Retry-After": email.utils.formatdate(later, usegmt=True)}
    create_user(node, "ann")
    next_try = eventually(lambda: node.api("GET", path, own=True).json()["nextTry"], "the failure")
    assert datetime.datetime.fromisoformat(next_try).timestamp() == pytest.approx(later, abs=20)
    assert node.stop() == 0


def test_the_command_line_never_takes_the_receiver_for_the_cluster(receiver):
    node = Node(allowing(receiver)).serving()

    def webhook(*arguments):
        return run_cli(node, "webhook", *arguments)

    def stored():
        (only,) = node.api("GET", "/webhooks", own=True).json()["webhooks"]
        return only

    assert webhook("create", receiver.url, "--types", "users", "--url", node.url).returncode == 0
    assert stored()["url"] == receiver.url
    assert webhook("edit", str(stored()["id"]), "--receiver", f"{receiver.url}/other").returncode == 0
    refused = webhook("edit", str(stored()["id"]), "--url", receiver.url)
    assert refused.returncode == 2 and "--receiver" in refused.stderr
    assert stored()["url"] == f"{receiver.url}/other"
    assert not receiver.deliveries
    assert node.stop() == 0


def test_the_authorization_header_is_sent_and_never_shown(receiver):
    node = Node(allowing(receiver)).serving()
    path = subscribe(node, receiver, authorization="Bearer hunter2")

    def edit(*options, text=""):
        return run_cli(node, "webhook", "edit", path.rsplit("/", 1)[1], *options, stdin=text).returncode

    def header_for(name):
        create_user(node, name)
        sent = eventually(lambda: [headers for headers, body in receiver.deliveries if f"users/{name}" in subjects(body)], name)
        return sent[0].get("authorization")

    assert header_for("ann") == "Bearer hunter2"
    shown = node.api("GET", path, own=True)
    assert shown.json()["hasAuthorization"]
    assert "hunter2" not in shown.text + node.api("GET", "/logs/security").text + "".join(node.log)
    assert edit("--types", "users,groups") == 0
    assert header_for("bob") == "Bearer hunter2"
    assert edit("--receiver", f"{receiver.url}/other") == 1
    assert node.api("PUT", path, own=True, json={"url": receiver.url, "authorization": "a\r\nb: c"}).status_code == 400
    assert edit("--authorization-file", "-", text="Basic YTpi\n") == 0
    assert header_for("cid") == "Basic YTpi"
    assert edit("--no-authorization") == 0
    assert header_for("dee") is None
    assert node.stop() == 0


def test_the_console_takes_an_authorization_header_and_never_shows_it(receiver):
    node = Node(allowing(receiver)).serving()
    browser, form = console_session(node), f"{node.url}/console/new-webhook"
    browser.headers["Origin"] = node.url

    def create(url):
        page = browser.get(form).text
        assert 'name="authorization" type="password"' in page
        hidden = dict(re.findall(r'<input type="hidden" name="(\w+)" value="(.*?)"', page.split('action="new-webhook"')[1].split("</form>")[0]))
        return browser.post(form, data={**hidden, "url": url, "type": "users", "authorization": "Bearer hunter2"}).text

    rejected, created, listed = create("http://127.0.0.1/"), create(receiver.url), browser.get(f"{node.url}/console/webhooks").text
    assert "whsec_" not in rejected and "whsec_" in created and "sends an Authorization header" in listed
    assert "hunter2" not in rejected + created + listed
    create_user(node, "ann")
    assert receiver.delivery(0)[0]["authorization"] == "Bearer hunter2"
    assert node.stop() == 0


@pytest.mark.parametrize("section", ["webhooks", "directory"])
def test_config_check_reads_the_ca_files(receiver, tmp_path, section):
    config = tmp_path / "hearth.toml"
    for ca, is_good in [(receiver.certificate, True), (tmp_path / "missing.pem", False), (config, False)]:
        config.write_text(f'[{section}]\nca = "{ca}"\n')
        done = run_cli(None, "config", "check", "--config", config)
        assert (done.returncode == 0, f"{section}.ca: {ca}" in done.stderr) == (is_good, not is_good), done.stderr
