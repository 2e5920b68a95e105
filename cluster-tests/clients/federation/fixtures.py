"""A three-node cluster on a private network, scripted peers for it, and contacts at those peers."""

import pytest

from harness.servers.internet import private_internet
from harness.servers.peers import Hearth, tidy
from harness.servers.scripted_peer import scripted_peers


@pytest.fixture(scope="module")
def hearth():
    with private_internet() as internet, Hearth(internet, size=3) as hearth:
        yield hearth


@pytest.fixture
def start_peer(hearth):
    with tidy(hearth), scripted_peers(hearth) as start:
        yield start
        hearth.start()


def befriend(ann, peer):
    """A mutual subscription with the peer's user `bob`. Returns his bare JID."""
    bob = f"bob@{peer.domain}"
    ann.presence(bob, "subscribe")
    peer.take("presence", type="subscribe", sender=ann.jid)
    for kind in ("subscribed", "subscribe"):
        peer.send(f"<presence type='{kind}' from='{bob}' to='{ann.jid}'/>")
    ann.take("presence", type="subscribe", sender=bob)
    ann.presence(bob, "subscribed")
    peer.take("presence", type=None, sender=ann.full)
    return bob
