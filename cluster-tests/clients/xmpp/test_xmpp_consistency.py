"""A node that is behind decides no stanza by what it knew before."""

import contextlib

import pytest

from harness.chat_api import account, call, online
from harness.cluster import leader, leader_and_follower, start_cluster
from harness.network import Network
from harness.node import DOMAIN
from harness.process import frozen
from harness.rest import create_user
from harness.xmpp.client import Raw
from harness.xmpp.stanzas import ask, change

PING = "<ping xmlns='urn:xmpp:ping'/>"


class Lagging:
    """Three nodes, of which one learns late what the others do."""

    def __init__(self):
        self.network = Network()
        self.nodes = start_cluster(network=self.network)
        for user in ("ann", "bob", "cid", "dee"):
            create_user(self.nodes[0], user)

    def log_in(self, user, resource):
        return Raw(self.ahead, "tls").login(user, resource)

    @contextlib.contextmanager
    def client(self, user):
        """A client at a node that hears nothing of the others until the block ends."""
        self.ahead = leader(self.nodes)
        at, behind = next((at, node) for at, node in enumerate(self.nodes) if node is not self.ahead)
        client, witness = (Raw(behind, "tls").login(user, resource) for resource in ("behind", "witness"))
        self.network.cut(at)
        try:
            yield client
            # Now the node has what the client has sent.
            ask(witness, PING)
        finally:
            self.network.heal(at)


@pytest.fixture(scope="module")
def lagging():
    lagging = Lagging()
    yield lagging
    for node in lagging.nodes:
        node.kill()


STANZAS = {
    "request": "<iq type='get' id='it' to='{}'><query xmlns='jabber:iq:version'/></iq>",
    "presence": "<presence id='it' to='{}'/>",
    "headline": "<message type='headline' id='it' to='{}'><body>news</body></message>",
    "typing": "<message type='chat' id='it' to='{}'><composing xmlns='http://jabber.org/protocol/chatstates'/></message>",
}


@pytest.mark.parametrize("kind", STANZAS)
def test_a_stanza_reaches_who_has_just_logged_in_elsewhere(lagging, kind):
    with lagging.client("ann") as ann:
        bob = lagging.log_in("bob", kind)
        ann.send(STANZAS[kind].format(f"bob@{DOMAIN}/{kind}"))
    bob.until("id='it'")


# What is set, and how it is asked for.
OWN = {
    "roster": ("<query xmlns='jabber:iq:roster'>{}</query>", "<item jid='new@example.net'/>"),
    "vcard": ("<vCard xmlns='vcard-temp'>{}</vCard>", "<FN>new@example.net</FN>"),
    "private": ("<query xmlns='jabber:iq:private'><notes xmlns='example:notes'>{}</notes></query>", "new@example.net"),
}


@pytest.mark.parametrize("kind", OWN)
def test_a_device_reads_what_another_has_just_written(lagging, kind):
    request, content = OWN[kind]
    with lagging.client("cid") as desk:
        change(lagging.log_in("cid", "phone"), request.format(content))
        desk.send(f"<iq type='get' id='it'>{request.format('')}</iq>")
    assert "new@example.net" in desk.expect("iq", id="it")


@pytest.mark.smoke
def test_a_message_reaches_who_was_just_unblocked(lagging):
    item = f"xmlns='urn:xmpp:blocking'><item jid='bob@{DOMAIN}'/"
    change(Raw(lagging.nodes[0], "tls").login("dee"), f"<block {item}></block>")
    with lagging.client("dee") as desk:
        bob = lagging.log_in("bob", "unblocked")
        change(lagging.log_in("dee", "phone"), f"<unblock {item}></unblock>")
        desk.send(f"<message type='chat' to='bob@{DOMAIN}/unblocked'><body>sorry</body></message>")
    bob.until("<body>sorry</body>")


def test_a_room_is_entered_in_a_service_that_was_just_made(lagging):
    with lagging.client("ann") as ann:
        assert lagging.ahead.api("POST", "/chatservices", json={"serviceName": "club"}).status_code == 201
        ann.send(f"<presence to='tea@club.{DOMAIN}/ann'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
    assert 110 in ann.expect("presence", sender=f"tea@club.{DOMAIN}/ann").codes


def test_clients_of_a_lagging_follower_see_a_deleted_colleague_go_offline(cluster):
    first, follower = leader_and_follower(cluster)
    names = [account(first), account(first)]
    assert call(first, "POST", "/groups", json={"name": names[0], "shared": True, "members": names}).ok
    watcher, leaver = online(follower, names[0]), online(first, names[1])
    watcher.expect("presence", sender=f"{leaver.jid}/r")
    with frozen(follower):
        assert first.api("DELETE", f"/users/{names[1]}").ok
    watcher.expect("presence", sender=f"{leaver.jid}/r", type="unavailable")
