"""A node loses its majority for a moment. It tells clients nothing that it cannot know."""

import re

import pytest

from harness.cluster import start_cluster
from harness.node import DOMAIN
from harness.process import frozen
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import HEADER, Raw

# Sessions outlast the loss, however slow the machine is.
pytestmark = pytest.mark.timing(down_after_ms=200_000, transfer_after_ms=600_000)
ROOM = f"tea@conference.{DOMAIN}"


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster()
    for user in ("ann", "bob"):
        create_user(nodes[0], user)
    assert nodes[0].api("POST", "/chatrooms", json={"roomName": "tea", "persistent": True}).status_code == 201
    yield nodes
    for node in nodes:
        node.kill()


def wait_for_status(node, status):
    eventually(lambda: node.api("GET", "/users/ann").status_code == status, f"status {status}")


@pytest.fixture(autouse=True)
def all_serve(nodes):
    for node in nodes:
        wait_for_status(node, 200)


@pytest.mark.smoke
def test_stanzas_wait_for_the_majority_and_keep_their_order(nodes):
    """If the entry to the room failed, the words behind it would be refused."""
    clients = {user: Raw(nodes[0], "tls").login(user) for user in ("ann", "bob")}

    def enter_and_say(user):
        enter = f"<presence to='{ROOM}/{user}'><x xmlns='http://jabber.org/protocol/muc'/></presence>"
        clients[user].send(f"<presence/>{enter}<message id='of-{user}' to='{ROOM}' type='groupchat'><body>hello</body></message>")

    with frozen(*nodes[1:]):
        enter_and_say("ann")  # while the node still believes in its majority
        wait_for_status(nodes[0], 503)
        enter_and_say("bob")
    for user, client in clients.items():
        assert [stanza for stanza in client.collect("message", id=f"of-{user}") if stanza.error] == []


def resumable(node, user):
    """A client with a session, and the request that resumes it."""
    client = Raw(node, "tls").login(user, "phone")
    session = client.send("<enable xmlns='urn:xmpp:sm:3' resume='true'/>").expect("enabled").get("id")
    return client, f"<resume xmlns='urn:xmpp:sm:3' previd='{session}' h='0'/>"


def authenticated(node, user):
    client = Raw(node, "tls")
    client.plain(user)
    client.send(HEADER).until("</stream:features>")
    return client


def test_a_node_without_a_majority_does_not_say_that_a_session_is_over(nodes):
    """The client would begin anew, and send again what has arrived."""
    _old, resume = resumable(nodes[1], "ann")
    client = authenticated(nodes[0], "ann")
    with frozen(*nodes[1:]):
        answer = client.send(resume).until("<resource-constraint")
        assert "<stream:error" in answer and "<failed" not in answer, answer
    wait_for_status(nodes[0], 200)
    authenticated(nodes[0], "ann").send(resume).until("<resumed")


def test_a_client_is_not_kept_waiting_if_the_majority_goes_while_its_session_moves(nodes):
    _old, resume = resumable(nodes[1], "bob")
    client = authenticated(nodes[0], "bob")

    def is_remote():
        return nodes[0].sessions().get(f"bob@{DOMAIN}/phone", {}).get("node") == "Remote"

    with frozen(nodes[1]):
        wait_for_status(nodes[0], 200)
        assert is_remote()
        client.send(resume)
        eventually(lambda: not is_remote(), "the move")
        with frozen(nodes[2]):
            # On a slow machine the node has given the session up before.
            assert re.search("<resource-constraint|<item-not-found", client.until("/>"))
