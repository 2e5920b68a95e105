"""A node loses its majority for a moment. It tells clients nothing that it cannot know."""

import contextlib
import re
import signal

import pytest

from conftest import DOMAIN, create_user, eventually, start_cluster
from xmpp_client import HEADER, Raw

# Sessions outlast the loss, however slow the machine is.
PATIENT = "[cluster]\ndown_after_ms = 200000\ntransfer_after_ms = 600000\n"
ROOM = f"tea@conference.{DOMAIN}"


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster(config=PATIENT)
    for user in ("ann", "bob"):
        create_user(nodes[0], user)
    assert nodes[0].api("POST", "/chatrooms", json={"roomName": "tea", "persistent": True}).status_code == 201
    yield nodes
    for node in nodes:
        node.kill()


def wait_for_status(node, status):
    eventually(lambda: node.api("GET", "/users/ann").status_code == status, f"status {status}")


@contextlib.contextmanager
def first_alone(nodes):
    for node in nodes[1:]:
        node.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        for node in nodes[1:]:
            node.process.send_signal(signal.SIGCONT)
    wait_for_status(nodes[0], 200)


def test_stanzas_wait_for_the_majority_and_keep_their_order(nodes):
    """If the entry to the room failed, the words behind it would be refused."""
    clients = {user: Raw(nodes[0], "tls").login(user) for user in ("ann", "bob")}

    def enter_and_say(user):
        enter = f"<presence to='{ROOM}/{user}'><x xmlns='http://jabber.org/protocol/muc'/></presence>"
        clients[user].send(f"<presence/>{enter}<message id='of-{user}' to='{ROOM}' type='groupchat'><body>hello</body></message>")

    with first_alone(nodes):
        enter_and_say("ann")  # while the node still believes in its majority
        wait_for_status(nodes[0], 503)
        enter_and_say("bob")
    for user, client in clients.items():
        assert "type='error'" not in client.until(f"id='of-{user}'") + client.until("</message>")


def test_a_node_without_a_majority_does_not_say_that_a_session_is_over(nodes):
    """The client would begin anew, and send again what has arrived."""
    old = Raw(nodes[1], "tls").login("ann", "phone")
    session = re.search("id='([^']+)'", old.send("<enable xmlns='urn:xmpp:sm:3' resume='true'/>").until("/>"))[1]
    resume = f"<resume xmlns='urn:xmpp:sm:3' previd='{session}' h='0'/>"

    def logged_in():
        client = Raw(nodes[0], "tls")
        client.plain("ann")
        client.send(HEADER).until("</stream:features>")
        return client

    client = logged_in()
    with first_alone(nodes):
        answer = client.send(resume).until("<resource-constraint")
        assert "<stream:error" in answer and "<failed" not in answer, answer
    logged_in().send(resume).until("<resumed")
