"""Evicting a detached session at the session limit passes its unacknowledged messages on without duplicates."""

import itertools

import pytest

from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import HEADER, Raw
from harness.xmpp.device import SM
from harness.xmpp.stanzas import exchange

SESSION_LIMIT = 10
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def server():
    node = Node().serving()
    create_user(node, "bob")
    yield node
    assert node.stop() == 0


@pytest.fixture
def user(server):
    name = f"ann{next(NUMBERS)}"
    create_user(server, name)
    return name


class Tab:
    """An available client with a resumable stream, which counts the stanzas that it receives."""

    def __init__(self, node, user, resource):
        self.node, self.user, self.jid, self.count = node, user, f"{user}@{DOMAIN}/{resource}", 0
        self.client = Raw(node, "tls").login(user, resource)
        self.id = self.client.send(f"<enable xmlns='{SM}' resume='true'/>").expect("enabled").get("id")
        self.bodies = self.send("<presence/>")

    def send(self, text=""):
        """Returns the bodies of all messages that arrive until the server has handled `text`."""
        came = exchange(self.client.send(text)) + exchange(self.client)
        # Each exchange leaves out the answer to its barrier.
        self.count += 2 + sum(stanza.name in ("iq", "message", "presence") for stanza in came)
        return [stanza.body for stanza in came if stanza.body]

    def acknowledge(self):
        self.send(f"<a xmlns='{SM}' h='{self.count}'/>")

    def detach(self):
        self.client.socket.close()
        eventually(lambda: not self.node.sessions()[self.jid]["secure"], "a detached session")
        return self

    def resume(self):
        self.client = Raw(self.node, "tls")
        self.client.plain(self.user)
        self.client.send(HEADER).until("</stream:features>")
        self.client.send(f"<resume xmlns='{SM}' previd='{self.id}' h='{self.count}'/>").expect("resumed")
        return self.send()


def fill(node, user, count):
    """Sessions that are connected but get no messages."""
    return [Raw(node, "tls").login(user, f"idle{n}") for n in range(count)]


def write_to(node, user):
    exchange(Raw(node, "tls").login("bob").send(f"<message to='{user}@{DOMAIN}' type='chat'><body>once</body></message>"))


def test_a_session_that_already_has_the_message_does_not_get_it_again(server, user):
    _idle = fill(server, user, SESSION_LIMIT - 3)
    Tab(server, user, "first").detach()
    Tab(server, user, "second").detach()
    _last = Raw(server, "tls").login(user, "last")
    write_to(server, user)
    phone = Tab(server, user, "phone")
    assert phone.bodies == ["once"]
    phone.detach()
    # This evicts the second tab, whose message is queued because no connected client is available.
    _laptop = Raw(server, "tls").login(user, "laptop")
    assert phone.resume() == []
    assert phone.send("<presence type='unavailable'/><presence/>") == []


def test_a_message_that_a_resumed_session_acknowledges_leaves_the_offline_queue(server, user):
    _idle = fill(server, user, SESSION_LIMIT - 2)
    Tab(server, user, "first").detach()
    second = Tab(server, user, "second").detach()
    write_to(server, user)
    phone = Raw(server, "tls").login(user, "phone")
    assert second.resume() == ["once"]
    second.acknowledge()
    second.client.send("</stream:stream>").rest()
    eventually(lambda: second.jid not in server.sessions(), "the end of the session")
    assert [stanza.body for stanza in exchange(phone.send("<presence/>")) + exchange(phone) if stanza.body] == []


def test_a_message_that_was_acknowledged_just_before_detaching_is_not_passed_on(server, user):
    _idle = fill(server, user, SESSION_LIMIT - 3)
    Tab(server, user, "first").detach()
    Tab(server, user, "second").detach()
    tab = Tab(server, user, "third")
    write_to(server, user)
    assert tab.send() == ["once"]
    tab.acknowledge()
    tab.detach()
    assert Tab(server, user, "phone").bodies == []
