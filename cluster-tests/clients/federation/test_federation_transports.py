"""Federation with certificates that allow server authentication only, as public CAs issue them, and over direct TLS (XEP-0368)."""

import pytest

from harness.servers.internet import STARTTLS_PORT, TLS_PORT, private_internet
from harness.servers.peers import PEER_KINDS, PEERS, Hearth, federate, new_name, tidy
from harness.waiting import eventually

VARIANTS = {"dialback": {"usage": "serverAuth", "dialback": True}, "direct_tls": {"srv": "xmpps-server"}}


@pytest.fixture(scope="module")
def internet():
    with private_internet() as internet:
        yield internet


@pytest.fixture(scope="module", params=VARIANTS)
def variant(request):
    return request.param


@pytest.fixture(scope="module")
def hearth(internet, variant):
    with Hearth(internet, size=3, **VARIANTS[variant]) as hearth:
        yield hearth


@pytest.fixture(params=PEER_KINDS)
def peer(request, internet, hearth, variant):
    with PEERS[request.param](internet, f"{request.param}.example", **VARIANTS[variant]) as peer, tidy(hearth, peer):
        federate(hearth, peer)
        yield peer


@pytest.mark.needs("dnsmasq", "namespaces")
def test_messages_and_rooms_work_in_both_directions(hearth, peer, variant):
    name = new_name()
    users = [server.online(name) for server in (hearth, peer)]
    for near, far in (users, users[::-1]):
        near.say(far.jid, "hello")
        far.take("message", sender=near.full, body="hello")
        room = near.create_room()
        far.join(room, "guest")
        far.say(room, "welcome", kind="groupchat")
        for client in (near, far):
            client.take("message", sender=f"{room}/guest", body="welcome")
    eventually(lambda: not any(link["queued"] for link in hearth.links() if link["domain"].endswith(peer.domain)), "empty queues")
    port = TLS_PORT if variant == "direct_tls" else STARTTLS_PORT
    assert hearth.link(peer.domain, state="connected")["address"] == f"{peer.addresses[0]}:{port}"
