"""Server-to-server streams of one node with a scripted peer: authentication, addresses, policy, confirmations and size limits."""

import base64

import pytest

from harness.chat_api import call
from harness.node import DOMAIN
from harness.servers.internet import DomainAuthority, private_internet
from harness.servers.peers import Hearth, tidy
from harness.servers.scripted_peer import chat, scripted_peers
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.component import stream_error
from harness.xmpp.stanzas import PING
from harness.xmpp.streams import SM, numbers

pytestmark = pytest.mark.needs("dnsmasq", "namespaces")


@pytest.fixture(scope="module")
def hearth():
    with private_internet() as internet, Hearth(internet) as hearth:
        yield hearth


@pytest.fixture
def start_peer(hearth):
    with tidy(hearth), scripted_peers(hearth) as start:
        yield start


@pytest.fixture
def ann(hearth):
    return hearth.online()


def invalid_certificate(hearth, peer, defect):
    internet = hearth.internet
    if defect == "untrusted":
        return DomainAuthority(internet.directory("untrusted"), name="Another CA").certify(peer.domain)
    names = {"other_domain": "other.example", "srv_target": f"host-{peer.address.replace('.', '-')}.hosting.example"}
    return internet.authority.certify(names[defect])


def assert_nothing_arrived(client):
    client.say(client.jid, "barrier")
    assert client.bodies_up_to("barrier") == ["barrier"]
    assert client.archive() == ["barrier"]


def ending(stream):
    """The condition of the error with which Hearth ends a followed stream."""
    condition = stream_error(stream.take("error"))
    assert stream.ended.wait(TIMEOUT)
    return condition


# Inbound authentication


@pytest.mark.parametrize("usage", ["serverAuth,clientAuth", "serverAuth"])
def test_a_peer_authenticates_with_its_certificate(start_peer, ann, usage):
    peer = start_peer(usage=usage)
    stream = peer.dial().secure(peer.certificate)
    assert stream.external(base64.b64encode(peer.domain.encode()).decode())
    stream.send(chat(peer.jid(), ann.jid, "hello"))
    assert "jabber:server" not in ann.take("message", sender=peer.jid(), body="hello")


@pytest.mark.parametrize("defect", ["missing", "untrusted", "other_domain", "srv_target"])
def test_a_peer_without_a_valid_certificate_cannot_authenticate(hearth, start_peer, ann, defect):
    peer = start_peer()
    certificate = None if defect == "missing" else invalid_certificate(hearth, peer, defect)
    for method in ("external", "dialback"):
        stream = peer.dial().secure(certificate)
        assert stream.features.all("mechanism") == []
        assert not getattr(stream, method)()
        stream.send(chat(peer.jid(), ann.jid, "unauthenticated")).rest()
    assert_nothing_arrived(ann)


def test_a_certificate_does_not_authorize_another_allowed_domain(start_peer):
    peer, other = start_peer(), start_peer()
    assert not peer.dial().secure(peer.certificate).external(base64.b64encode(other.domain.encode()).decode())
    assert not peer.dial(sender=other.domain).secure(peer.certificate).external()

    stream = peer.dial().secure(peer.certificate)
    stream.sender = other.domain
    assert not stream.dialback("a-guess")


def test_dialback_for_a_denied_second_domain_does_not_end_the_stream(start_peer, ann):
    peer = start_peer()
    stream = peer.dial().secure(peer.certificate)
    assert stream.external()
    stream.send(f"<db:result from='denied.example' to='{DOMAIN}'>key</db:result>" + chat(peer.jid(), ann.jid, "hello"))
    assert stream.next_stanza().matches("result", type="invalid")
    ann.take("message", body="hello")
    assert stream_error(stream.send(chat("eve@denied.example", ann.jid, "forged")).next_stanza()) == "invalid-from"


def test_a_stanza_before_authentication_ends_the_stream(start_peer, ann):
    peer = start_peer()
    plain = peer.dial().open()
    assert plain.features.all("required") and not plain.features.all("mechanism")
    for stream in (plain, peer.dial().secure(peer.certificate)):
        assert stream_error(stream.send(chat(peer.jid(), ann.jid, "early")).rest()) in ("not-authorized", "policy-violation")
    assert_nothing_arrived(ann)


def test_there_is_no_authentication_without_tls(hearth, start_peer):
    peer = start_peer()
    hearth.allow(peer.domain, dialback=True)
    assert not peer.dial().open().external()
    assert not peer.dial().open().dialback()


def test_a_stream_to_a_domain_that_is_not_served_is_refused(start_peer):
    assert stream_error(start_peer().dial("elsewhere.example").open().features) == "host-unknown"


def test_the_dialback_switch_accepts_one_domain_without_a_valid_certificate(hearth, start_peer, ann):
    peer, other = start_peer(), start_peer()
    for one in (peer, other):
        one.certificate = invalid_certificate(hearth, one, "untrusted")
    hearth.allow(peer.domain, dialback=True)
    assert not other.dial().secure(other.certificate).dialback()
    assert not peer.dial().secure(peer.certificate).dialback("a-wrong-key")
    peer.send(chat(peer.jid(), ann.jid, "in"))
    ann.take("message", sender=peer.jid(), body="in")
    ann.say(peer.jid(), "out")
    peer.take("message", sender=ann.full, body="out")


# Addresses


@pytest.mark.parametrize(
    ("addresses", "conditions"),
    [
        ("from='bob@{other}' to='{ann}'", {"invalid-from"}),
        ("from='bob@conference.{peer}' to='{ann}'", {"invalid-from"}),
        ("from='{ann}/r' to='{ann}'", {"invalid-from"}),
        ("from='{peer}@{other}/{peer}' to='{ann}'", {"invalid-from"}),
        ("to='{ann}'", {"improper-addressing", "invalid-from"}),
        ("from='bob@{peer}'", {"improper-addressing"}),
        ("from='bob@{peer}' to='bob@{other}'", {"host-unknown", "improper-addressing"}),
    ],
)
def test_addresses_outside_the_authenticated_pair_end_the_stream(start_peer, ann, addresses, conditions):
    peer, other = start_peer(), start_peer()
    addresses = addresses.format(peer=peer.domain, other=other.domain, ann=ann.jid)
    assert ending(peer.connect().send(f"<message {addresses} type='chat'><body>spoofed</body></message>")) in conditions
    assert_nothing_arrived(ann)
    ann.say(other.jid(), "barrier")
    assert other.bodies_up_to("barrier") == ["barrier"]


def test_addresses_are_normalised_before_they_are_checked(start_peer, ann):
    peer = start_peer()
    peer.connect().send(chat(f"Bob@{peer.domain.upper()}/r", ann.jid.upper(), "shouted"))
    assert ann.take("message", body="shouted").get("from") == peer.jid()


def test_a_stanza_id_in_the_name_of_the_recipient_is_removed(start_peer, ann):
    peer = start_peer()
    forged = f"<stanza-id xmlns='urn:xmpp:sid:0' by='{ann.jid}' id='forged'/>"
    peer.send(f"<message from='{peer.jid(ann.name)}' to='{ann.jid}' type='chat'><body>text</body>{forged}</message>")
    (own,) = ann.take("message", body="text").all("stanza-id")
    assert own.get("id") != "forged"


def test_a_peer_learns_no_presence_by_a_probe_or_an_unrequested_approval(start_peer, ann):
    peer = start_peer()
    namesake = f"{ann.name}@{peer.domain}"
    for kind in ("subscribed", "probe"):
        peer.send(f"<presence from='{namesake}' to='{ann.jid}' type='{kind}'/>")
    assert peer.ask(DOMAIN).get("type") == "result"
    ann.say(namesake, "barrier")
    peer.take("message", body="barrier")
    assert (peer.pending("presence", sender=ann.full), ann.roster()) == ([], {})


# Outbound authentication


@pytest.mark.parametrize("defect", ["untrusted", "other_domain", "srv_target", "no_tls"])
def test_nothing_is_sent_to_a_peer_without_a_valid_certificate(hearth, start_peer, ann, defect):
    peer = start_peer(offers_tls=defect != "no_tls")
    valid = peer.certificate
    if peer.offers_tls:
        peer.certificate = invalid_certificate(hearth, peer, defect)
    ann.say(peer.jid(), "confidential")
    assert hearth.link(peer.domain, state="failed", queued=1)["error"]["step"] == ("certificate" if peer.offers_tls else "tls")
    assert peer.stanzas == []
    peer.certificate, peer.offers_tls = valid, True
    peer.take("message", body="confidential")
    assert peer.incoming[-1].server_name == peer.domain


def test_hearth_falls_back_to_dialback_and_confirms_only_its_own_key(hearth, start_peer, ann):
    peer = start_peer(offers_external=False)
    ann.say(peer.jid(), "hello")
    peer.take("message", body="hello")
    hearth.link(peer.domain, authentication="dialback", queued=0)
    first = peer.incoming[0]

    def verify(id, key):
        stream = peer.dial().secure(peer.certificate)
        return stream.send(f"<db:verify from='{peer.domain}' to='{DOMAIN}' id='{id}'>{key}</db:verify>").expect("verify", id=id).get("type")

    assert [verify(first.id, first.key), verify("another", first.key), verify(first.id, "0" * 64)] == ["valid", "invalid", "invalid"]


# Finding the peer, and policy


def test_a_domain_without_srv_records_is_reached_at_its_own_address(start_peer, ann):
    peer = start_peer(srv=None)
    ann.say(peer.jid(), "hello")
    assert peer.take("message").body == "hello"


def test_the_next_srv_target_is_tried_when_one_refuses(hearth, start_peer, ann):
    peer, internet = start_peer(), hearth.internet
    internet.publish(peer.domain, [internet.address(), internet.address(), peer.address, internet.address()])
    assert ann.query(PING, peer.domain).get("from") == peer.domain


def assert_not_found(client, domain):
    assert client.say(f"bob@{domain}", "lost").take("message", id="lost", sender=f"bob@{domain}").error == "remote-server-not-found"
    assert client.ask(PING, domain).error == "remote-server-not-found"


def test_a_domain_that_does_not_exist_is_not_found(hearth, ann):
    hearth.allow("missing.example")
    assert_not_found(ann, "missing.example")


def test_a_private_address_outside_allow_is_never_dialled(start_peer, ann):
    peer = start_peer(address="127.0.2.1")
    assert_not_found(ann, peer.domain)
    assert peer.incoming == []


def is_accepted(peer, sender=None):
    stream = peer.dial(sender=sender)
    return stream.open().features.name == "features" and peer.dial(sender=sender).secure(peer.certificate).external()


def test_by_default_only_allowed_domains_federate(hearth, start_peer, ann):
    peer = start_peer(policy=None)
    assert_not_found(ann, peer.domain)
    assert (is_accepted(peer), peer.incoming) == (False, [])
    hearth.allow(peer.domain)
    hearth.allow(f"pubsub.{peer.domain}", "deny")
    assert [is_accepted(peer, f"{prefix}{peer.domain}") for prefix in ("", "conference.", "pubsub.")] == [True, True, False]
    assert ann.query(PING, f"conference.{peer.domain}")
    assert_not_found(ann, f"pubsub.{peer.domain}")


def test_with_a_blacklist_all_but_the_denied_domains_federate(hearth, start_peer, ann):
    unlisted, denied = start_peer(policy=None), start_peer(policy="deny")
    with hearth.setting("xmpp.server.permission", "blacklist"):
        assert ann.query(PING, unlisted.domain)
        assert_not_found(ann, denied.domain)
        assert (is_accepted(denied), denied.incoming) == (False, [])


def test_deleting_a_rule_ends_the_open_streams_and_returns_the_queue(hearth, start_peer, ann):
    peer = start_peer(confirms=False)
    stream = peer.connect()
    ann.say(peer.jid(), "unconfirmed")
    peer.take("message", body="unconfirmed")
    assert call(hearth.node, "DELETE", f"/federation/domains/{peer.domain}").ok
    stream.send(chat(peer.jid(), ann.jid, "late"))
    assert stream.ended.wait(TIMEOUT) and peer.incoming[0].ended.wait(TIMEOUT)
    assert ann.take("message", id="unconfirmed").error == "remote-server-not-found"
    assert ann.archive() == ["unconfirmed"]


def test_a_push_domain_gets_only_requests_and_sends_only_responses(start_peer, ann):
    peer = start_peer(policy="push")
    assert ann.say(peer.jid(), "out").take("message", id="out").error == "remote-server-not-found"
    ann.presence(peer.jid())
    stream = peer.connect()
    stream.send(chat(peer.jid(), ann.jid, "in") + f"<presence from='{peer.jid()}' to='{ann.jid}' type='subscribe'/>")
    stream.send(f"<iq from='{peer.jid()}' to='{ann.full}' type='get' id='in'>{PING}</iq>")
    stream.send(f"<iq from='{peer.jid()}' to='{ann.full}' type='result' id='response'/>")
    ann.take("iq", id="response")
    assert ann.query(PING, peer.domain)
    assert [one for one in ann.stanzas if peer.domain in (one.get("from") or "") and one.get("type") != "error"] == []
    assert [one for one in peer.stanzas if one.name != "iq" and one.get("type") != "error"] == []


# Confirmations


def test_hearth_counts_the_stanzas_that_it_acknowledges(start_peer, ann):
    peer = start_peer()
    stream = peer.connect()
    assert stream.features.all("sm")
    stream.send(f"<enable xmlns='{SM}'/>").take("enabled")
    stream.send(chat(peer.jid(), ann.jid, "stored") + chat(peer.jid(), f"nobody@{DOMAIN}", "returned"))
    stream.send(f"<presence from='{peer.jid()}' to='{ann.full}'/><r xmlns='{SM}'/>").take("a", h="3")
    assert ann.archive() == ["stored"]


@pytest.mark.parametrize("offers_acks", [True, False], ids=["acknowledgements", "pings"])
def test_exactly_the_unconfirmed_messages_are_repeated_after_a_broken_link(hearth, start_peer, ann, offers_acks):
    peer = start_peer(offers_acks=offers_acks)
    ann.say(peer.jid(), "confirmed")
    peer.take("message", body="confirmed")
    hearth.link(peer.domain, queued=0)
    assert offers_acks or peer.pending("iq", sender=DOMAIN, to=peer.domain, child="ping")
    peer.confirms = False
    ann.say(peer.jid(), *numbers(3))
    peer.take("message", body="0")
    hearth.link(peer.domain, queued=3)

    (first,) = peer.incoming
    peer.stop()
    assert first.ended.wait(TIMEOUT)
    peer.clear()
    peer.confirms = True
    peer.listen()
    assert peer.bodies_up_to("2") == numbers(3)
    hearth.link(peer.domain, state="connected", queued=0)


def test_an_error_in_answer_to_the_ping_confirms_too(hearth, start_peer, ann):
    peer = start_peer(offers_acks=False)
    peer.ping_errors[peer.domain] = "service-unavailable"
    ann.say(peer.jid(), "hello")
    peer.take("message", body="hello")
    hearth.link(peer.domain, state="connected", queued=0)
    assert len(peer.incoming) == 1


# Stanzas that cannot be delivered


@pytest.mark.parametrize(("limit", "text"), [(None, ">" * 70_000), (10_000, "x" * 10_000)], ids=["escaped", "announced"])
def test_an_oversized_stanza_is_returned_alone(hearth, start_peer, ann, limit, text):
    peer = start_peer(limit=limit)
    ann.say(peer.jid(), "before").message(peer.jid(), f"<body>{text}</body>", "large").say(peer.jid(), "after")
    assert ann.take("message", id="large").error == "policy-violation"
    assert peer.bodies_up_to("after") == ["before", "after"]
    assert ann.ask(f"<query xmlns='urn:example'>{text}</query>", peer.jid()).error == "policy-violation"
    hearth.link(peer.domain, queued=0)
    assert (ann.pending("message"), len(peer.incoming)) == ([], 1)


@pytest.mark.parametrize("offers_acks", [True, False], ids=["acknowledgements", "pings"])
def test_a_stanza_that_keeps_ending_the_stream_is_returned_alone(hearth, start_peer, ann, offers_acks):
    peer = start_peer(rejects="poison", offers_acks=offers_acks)
    ann.say(peer.jid(), "0", "1", "poison", "2", "3")
    refusal = ann.take("message", type="error")
    assert (refusal.get("id"), refusal.error) == ("poison", "policy-violation")
    assert list(dict.fromkeys(peer.bodies_up_to("3"))) == numbers(4)
    hearth.link(peer.domain, queued=0)
    assert peer.rejections >= 2 and ann.pending("message") == []


def test_a_stanza_that_ends_the_stream_once_is_delivered(start_peer, ann):
    peer = start_peer(rejects="unlucky")
    ann.say(peer.jid(), "unlucky")
    eventually(lambda: peer.rejections, "the end of the stream")
    peer.rejects = None
    assert peer.take("message").body == "unlucky"


def test_an_oversized_inbound_stanza_ends_only_its_stream(start_peer, ann):
    peer = start_peer()
    stream = peer.connect().send(f"<message from='{peer.jid()}' to='{ann.jid}' type='chat'><body>{'x' * 2_000_000}</body></message>")
    assert stream.ended.wait(TIMEOUT)
    peer.send(chat(peer.jid(), ann.jid, "small"))
    assert ann.bodies_up_to("small") == ["small"]


def test_a_stanza_that_escaping_has_made_six_times_as_large_does_not_end_the_stream(start_peer, ann):
    peer = start_peer()
    large = f"<message from='{peer.jid()}' to='{ann.jid}' type='chat' id='large'><body>{'&apos;' * 260_000}</body></message>"
    peer.connect().send(chat(peer.jid(), ann.jid, "before") + large + chat(peer.jid(), ann.jid, "after"))
    assert ann.bodies_up_to("after") == ["before", "'" * 260_000, "after"]
