"""A message to another server is confirmed by that server or returned to its sender, while peers and nodes fail."""

import signal
import time

import pytest

from federation import fixtures
from harness.node import DOMAIN
from harness.offline import assert_identical
from harness.process import crash
from harness.servers.peers import PEER_KINDS, PEERS, federate, new_name, tidy
from harness.servers.scripted_peer import chat
from harness.waiting import TIMEOUT
from harness.xmpp.stanzas import PING
from harness.xmpp.streams import MUC, SM, numbers

pytestmark = pytest.mark.needs("dnsmasq", "namespaces")

hearth, start_peer = fixtures.hearth, fixtures.start_peer


ROOMS = f"conference.{DOMAIN}"
QUEUE_TIMEOUT = "xmpp.server.queue.seconds"


def without_repetitions(texts):
    return list(dict.fromkeys(texts))


def occupants(hearth, room):
    listed = hearth.node.api("GET", f"/chatrooms/{room.partition('@')[0]}/occupants").json()["occupants"]
    return {one["userAddress"] for one in listed}


def room_with_guest(hearth, peer, node=None):
    """A room with its owner and the peer's user `bob`, and with no message in the queue."""
    owner = hearth.online(node=node)
    room = owner.create_room()
    peer.join(room)
    owner.take("presence", sender=f"{room}/bob")
    hearth.link(peer.domain, ROOMS, queued=0)
    return owner, room


# Order and confirmation


def test_stanzas_of_users_on_every_node_keep_their_order_in_both_directions(hearth, start_peer):
    peer = start_peer()
    ids = [f"{kind}{number}" for number in range(15) for kind in "mpsi"]

    def stanzas(addresses):
        for number in range(15):
            yield f"<message {addresses} type='chat' id='m{number}'><body>{number}</body></message>"
            yield f"<presence {addresses} id='p{number}'/>"
            yield f"<message {addresses} type='chat' id='s{number}'><composing xmlns='http://jabber.org/protocol/chatstates'/></message>"
            yield f"<iq {addresses} type='set' id='i{number}'><query xmlns='example:query'/></iq>"

    for node in hearth.nodes:
        ann = hearth.online(node=node)
        ann.send("".join(stanzas(f"to='{peer.jid()}'")))
        for stanza in stanzas(f"from='{peer.jid()}' to='{ann.full}'"):
            peer.send(stanza)
        for inbox, sender in ((peer, ann.full), (ann, peer.jid())):
            inbox.take("iq", id="i14", sender=sender)
            assert [one.get("id") for one in inbox.stanzas if one.get("from") == sender] == ids[:-1]


def test_inbound_messages_are_confirmed_only_after_they_are_committed(hearth, start_peer):
    peer, node = start_peer(), hearth.nodes[0]
    recipient = hearth.account(new_name())
    acknowledged, pinged = peer.connect(node=node), peer.connect(node=node)
    acknowledged.send(f"<enable xmlns='{SM}'/>").take("enabled")
    assert peer.ask(DOMAIN).get("type") == "result"
    for other in hearth.nodes[1:]:
        other.process.send_signal(signal.SIGSTOP)
    try:
        acknowledged.send(chat(peer.jid(), recipient, "acknowledged") + f"<r xmlns='{SM}'/>")
        pinged.send(chat(peer.jid(), recipient, "pinged") + f"<iq type='get' id='after' from='{peer.domain}' to='{DOMAIN}'>{PING}</iq>")
        time.sleep(1)  # Nothing may happen, so there is no condition to wait for.
        assert acknowledged.pending("a", h="1") + peer.pending("iq", id="after") == []
    finally:
        hearth.signal(signal.SIGCONT)
    acknowledged.take("a", h="1")
    peer.take("iq", id="after", type="result")
    crash(node)
    assert sorted(hearth.login(recipient.partition("@")[0]).archive()) == ["acknowledged", "pinged"]


@pytest.mark.timing
def test_what_a_peer_without_acknowledgements_has_sent_arrives_when_the_quorum_is_back(hearth, start_peer):
    peer, node = start_peer(), hearth.nodes[0]
    recipient, stream = hearth.account(new_name()), peer.connect(node=node)
    stream.send(f"<iq type='get' id='ready' from='{peer.domain}' to='{DOMAIN}'>{PING}</iq>")
    peer.take("iq", id="ready")
    for other in hearth.nodes[1:]:
        other.process.send_signal(signal.SIGSTOP)
    try:
        for text in numbers(50):
            stream.send(chat(peer.jid(), recipient, text) + f"<presence from='{peer.jid()}' to='{recipient}'/>")
        assert stream.ended.wait(TIMEOUT), "the peer is not told to connect to another node"
        stream.drop()
    finally:
        hearth.signal(signal.SIGCONT)
    hearth.start()
    assert hearth.online(recipient.partition("@")[0]).bodies_up_to("49") == numbers(50)


# Failing peers


@pytest.mark.parametrize("kind", PEER_KINDS)
def test_messages_to_a_peer_that_hangs_and_dies_arrive_after_its_restart(hearth, kind):
    with PEERS[kind](hearth.internet, f"{kind}.example") as peer, tidy(hearth, peer):
        federate(hearth, peer)
        ann = hearth.online()
        remote = peer.online(ann.name)
        ann.say(remote.jid, "before")
        remote.take("message", body="before")
        hearth.link(peer.domain, state="connected", queued=0)

        peer.signal(signal.SIGSTOP)
        ann.say(remote.jid, *numbers(20)).settle()
        hearth.link(peer.domain, queued=20)
        peer.kill()
        hearth.link(peer.domain, state="failed", queued=20)
        peer.start()

        # The recipient logs in afterwards, so that the peer does not mix offline and live delivery.
        witness = peer.online().say(ann.jid, "back")
        hearth.link(peer.domain, state="connected", queued=0)
        ann.query(PING, witness.full)
        assert (ann.bodies_up_to("back"), ann.pending("message", type="error")) == (["back"], [])
        assert [text for text in without_repetitions(peer.online(ann.name).bodies_up_to("19")) if text != "before"] == numbers(20)


def test_subscriptions_and_invitations_wait_for_the_peer_and_requests_do_not(hearth, start_peer):
    peer, ann = start_peer(listens=False), hearth.online()
    bob, room = f"bob@{peer.domain}", ann.create_room()
    ann.presence(bob, "subscribe").message(room, f"<x xmlns='{MUC}#user'><invite to='{bob}'/></x>", kind="normal")
    ann.presence(f"room@{peer.domain}/ann", content=f"<x xmlns='{MUC}'/>")
    failures = ("remote-server-not-found", "remote-server-timeout")
    assert ann.ask(PING, peer.jid()).error in failures
    assert ann.take("presence", type="error", sender=f"room@{peer.domain}/ann").error in failures
    peer.listen()
    peer.connect()
    peer.take("presence", type="subscribe", sender=ann.jid, to=bob)
    peer.take("message", sender=room, to=bob, child="invite")
    assert peer.pending("iq", sender=ann.full) + peer.pending("presence", to=f"room@{peer.domain}/ann", type=None) == []


@pytest.mark.timing
def test_a_connection_from_the_peer_ends_the_backoff(hearth, start_peer):
    peer, ann = start_peer(listens=False), hearth.online()
    ann.say(peer.jid(), "waiting")
    hearth.link(peer.domain, state="failed")
    time.sleep(7.5)  # The retries are after 1, 3, 7 and 15 seconds.
    peer.listen()
    started = time.monotonic()
    peer.connect(node=hearth.nodes[-1])
    peer.take("message", body="waiting")
    assert time.monotonic() - started < 5


def test_after_the_queue_timeout_the_sender_gets_an_error_even_if_offline(hearth, start_peer):
    peer, ann, bob = start_peer(listens=False), hearth.online(), hearth.online()
    with hearth.setting(QUEUE_TIMEOUT, "2"):
        bob.say(peer.jid(), "from-bob").logout()
        ann.say(peer.jid(), "from-ann")
        assert ann.take("message", id="from-ann", sender=peer.jid()).error == "remote-server-timeout"
    assert hearth.online(bob.name).take("message", id="from-bob", sender=peer.jid()).error == "remote-server-timeout"
    peer.listen()
    peer.connect()
    ann.say(peer.jid(), "new")
    assert peer.bodies_up_to("new") == ["new"]


def test_errors_follow_a_renamed_sender_and_do_not_reach_a_new_account_of_the_old_name(hearth, start_peer):
    peer, ann, name = start_peer(listens=False), hearth.online(), new_name()
    ann.say(peer.jid(), "waiting").presence(peer.jid(), "subscribe").settle()
    assert hearth.node.api("PUT", f"/users/{ann.name}", json={"username": name}).ok
    hearth.accounts.add(name)
    hearth.register(ann.name)
    renamed, namesake = hearth.online(name), hearth.online(ann.name)
    with hearth.setting(QUEUE_TIMEOUT, "2"):
        assert renamed.take("message", id="waiting").error == "remote-server-timeout"
        assert renamed.take("presence", type="error").error == "remote-server-timeout"
    namesake.settle()
    assert namesake.pending("message", type="error") + namesake.pending("presence", type="error") == []


def test_a_sender_with_a_thousand_waiting_messages_is_refused_and_others_are_not(hearth, start_peer):
    peer, ann, bob = start_peer(listens=False), hearth.online(), hearth.online()
    ann.say(peer.jid(), *numbers(1000)).settle().say(peer.jid(), "1000")
    refusal = ann.take("message", type="error")
    assert (refusal.get("id"), refusal.error) == ("1000", "resource-constraint")
    bob.say(peer.jid(), "other").settle()
    hearth.link(peer.domain, queued=1001)
    peer.listen()
    peer.connect()
    assert peer.bodies_up_to("other") == [*numbers(1000), "other"]
    hearth.link(peer.domain, queued=0)
    ann.say(peer.jid(), "again")
    assert peer.bodies_up_to("again") == ["again"]


# Failing nodes


@pytest.mark.timing
def test_the_next_owner_of_a_link_repeats_what_was_not_confirmed(hearth, start_peer):
    peer = start_peer()
    hearth.online().say(peer.jid(), "confirmed")
    peer.take("message", body="confirmed")
    hearth.link(peer.domain, queued=0)
    owner, peer.confirms = hearth.owner(peer.domain), False
    doomed, survivor = hearth.online(node=owner), hearth.online(node=next(node for node in hearth.nodes if node is not owner))
    doomed.presence(peer.jid()).say(peer.jid(), *numbers(10)).settle()
    peer.take("message", body="0")
    crash(owner)
    assert peer.incoming[-1].ended.wait(10)
    peer.clear()
    peer.confirms = True

    survivor.say(peer.jid(), *numbers(10, 20))
    assert peer.bodies_up_to("19") == numbers(20)
    peer.take("presence", type="unavailable", sender=doomed.full)
    hearth.link(peer.domain, state="connected", queued=0)
    assert survivor.pending("message", type="error") == []
    hearth.start()
    assert_identical(hearth.nodes)


@pytest.mark.timing
def test_a_remote_occupant_stays_when_the_nodes_of_both_connections_die(hearth, start_peer):
    peer = start_peer()
    hearth.online().say(peer.jid(), "hello")
    owning = hearth.owner(peer.domain)
    accepting, surviving = (node for node in hearth.nodes if node is not owning)
    peer.links[ROOMS, peer.domain] = peer.connect(ROOMS, node=accepting)
    owner, room = room_with_guest(hearth, peer, surviving)
    for number, node in enumerate((owning, accepting)):
        crash(node)
        owner.say(room, f"death{number}", kind="groupchat")
        peer.take("message", sender=f"{room}/owner", to=peer.jid(), body=f"death{number}")
        peer.send(f"<message from='{peer.jid()}' to='{room}' type='groupchat'><body>answer{number}</body></message>")
        owner.take("message", sender=f"{room}/bob", body=f"answer{number}")
        hearth.start()
    assert occupants(hearth, room) == {owner.full, peer.jid()}
    assert owner.pending("presence", type="unavailable") == []


# Occupants who are gone


def test_a_remote_occupant_is_removed_when_a_room_message_bounces(hearth, start_peer):
    peer = start_peer()
    owner, room = room_with_guest(hearth, peer)
    owner.say(room, "anyone", kind="groupchat")
    peer.answer(peer.take("message", body="anyone"), "service-unavailable")
    owner.take("presence", sender=f"{room}/bob", type="unavailable", code=333)
    assert occupants(hearth, room) == {owner.full}


def test_after_a_broken_link_only_the_occupants_who_fail_the_ping_are_removed(hearth, start_peer):
    peer = start_peer()
    owner, room = room_with_guest(hearth, peer)
    peer.join(room, "cid")
    peer.ping_errors[peer.jid("bob")] = "service-unavailable"
    peer.break_links()
    owner.take("presence", sender=f"{room}/bob", type="unavailable", code=333)
    peer.take("presence", sender=f"{room}/bob", to=peer.jid("cid"), type="unavailable")
    assert occupants(hearth, room) == {owner.full, peer.jid("cid")}


def test_a_remote_occupant_is_removed_when_its_server_stays_unreachable(hearth, start_peer):
    peer = start_peer()
    owner, room = room_with_guest(hearth, peer)
    with hearth.setting(QUEUE_TIMEOUT, "2"):
        peer.stop()
        owner.say(room, "anyone", kind="groupchat")
        owner.take("presence", sender=f"{room}/bob", type="unavailable", code=333)
    assert occupants(hearth, room) == {owner.full}
    assert owner.pending("message", type="error") == []


def test_after_a_broken_link_a_user_learns_which_remote_room_has_dropped_them(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    kept, lost = (f"{name}@conference.{peer.domain}/ann" for name in ("kept", "lost"))
    item = f"<x xmlns='{MUC}#user'><item affiliation='none' role='participant'/><status code='110'/></x>"
    for occupant in (kept, lost):
        ann.presence(occupant, content=f"<x xmlns='{MUC}'/>")
        peer.take("presence", sender=ann.full, to=occupant)
        peer.send(f"<presence from='{occupant}' to='{ann.full}'>{item}</presence>")
        ann.take("presence", sender=occupant)
    peer.ping_errors[lost] = "not-acceptable"
    peer.break_links()
    assert ann.take("presence", sender=lost, type="unavailable").codes >= {110, 333}
    peer.take("iq", sender=ann.full, to=kept, child="ping")
    peer.send(chat(kept, ann.full, "barrier"))
    ann.take("message", body="barrier")
    assert ann.pending("presence", sender=kept) + ann.pending("iq", sender=kept) + ann.pending("iq", sender=lost) == []
