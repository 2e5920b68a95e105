"""The part of `make test` that starts real processes: a cluster serves an XMPP client, and survives a killed leader and a restart."""

import asyncio

import pytest

from harness.cluster import leader, start_cluster
from harness.node import DOMAIN, jid
from harness.process import crash
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import logged_in

pytestmark = pytest.mark.quick


@pytest.fixture
def nodes():
    nodes = start_cluster()
    yield nodes
    for node in nodes:
        node.kill()


def usernames(node):
    """Waits until the node has a quorum."""
    users = eventually(lambda: node.api("GET", "/users"), "a successful read").json()["users"]
    return {user["username"] for user in users}


async def chat(senders_node, recipients_node):
    """Sends a message from ann to bob with slixmpp, and returns the sender and the text that bob receives."""
    async with logged_in(senders_node, "ann") as ann, logged_in(recipients_node, "bob") as bob:
        # The answer to the ping shows that the node has processed the presence.
        bob.send_presence()
        await bob.plugin["xep_0199"].ping(DOMAIN)

        ann.send_message(jid("bob"), "hello", mtype="chat")
        message = await bob.wait("message")
        return message["from"].bare, message["body"]


def test_xmpp_clients_on_different_nodes_exchange_a_message(nodes):
    for name in ("ann", "bob"):
        create_user(nodes[0], name)

    assert asyncio.run(chat(nodes[1], nodes[2])) == (jid("ann"), "hello")


def test_the_cluster_survives_a_killed_leader_which_then_catches_up(nodes):
    victim = leader(nodes)
    survivors = [node for node in nodes if node is not victim]
    create_user(victim, "before")

    crash(victim)
    create_user(survivors[0], "after")
    assert usernames(survivors[1]) == {"admin", "before", "after"}

    victim.resume()
    assert usernames(victim) == {"admin", "before", "after"}


def test_a_restarted_node_keeps_its_accounts_and_their_passwords(node):
    for name in ("ann", "bob"):
        create_user(node, name)

    node.restart()

    assert usernames(node) == {"admin", "ann", "bob"}
    assert asyncio.run(chat(node, node)) == (jid("ann"), "hello")
