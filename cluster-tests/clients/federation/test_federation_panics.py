"""A panic on a connection with another server ends only that connection, and the link loses no message."""

import pytest

from harness.faults.panics import Failpoints, panics
from harness.servers.internet import private_internet
from harness.servers.peers import Hearth
from harness.servers.scripted_peer import chat, scripted_peers
from harness.waiting import TIMEOUT, eventually

pytestmark = pytest.mark.needs("dnsmasq", "namespaces")


@pytest.fixture(scope="module")
def failpoints():
    return Failpoints()


@pytest.fixture(scope="module")
def hearth(failpoints):
    with private_internet() as internet, Hearth(internet, faults=[failpoints]) as hearth:
        yield hearth


@pytest.fixture
def start_peer(hearth):
    with scripted_peers(hearth) as start:
        yield start


def test_a_panic_ends_only_its_incoming_stream(hearth, failpoints, start_peer):
    peer, ann = start_peer(), hearth.online()
    stream, other = peer.connect(), peer.connect()
    for one, text in ((stream, "first"), (other, "second")):
        one.send(chat(peer.jid(), ann.jid, text))
        assert ann.bodies_up_to(text) == [text]
    before = panics(hearth.node, "s2s")

    failpoints.arm("xmpp-read")
    stream.send(chat(peer.jid(), ann.jid, "lost"))
    assert stream.ended.wait(TIMEOUT)

    other.send(chat(peer.jid(), ann.jid, "later"))
    assert ann.bodies_up_to("later") == ["later"]
    assert panics(hearth.node, "s2s") == before + 1


def test_a_link_sends_its_unconfirmed_messages_again_after_a_panic(hearth, failpoints, start_peer):
    peer, ann = start_peer(confirms=False), hearth.online()
    ann.say(peer.jid(), "unconfirmed")
    peer.take("message", body="unconfirmed")
    before = panics(hearth.node, "s2s")

    failpoints.arm("xmpp-read")
    peer.incoming[-1].send("<r xmlns='urn:xmpp:sm:3'/>")
    eventually(lambda: panics(hearth.node, "s2s") == before + 1, "the panic")

    peer.take("message", body="unconfirmed")
    assert len(peer.incoming) == 2
