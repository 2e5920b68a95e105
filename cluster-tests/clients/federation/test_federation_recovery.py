"""What users see after a peer has crashed, its rule has changed, or a node has hung or stopped; and what a peer can make the cluster keep."""

import os
import signal
import time

import pytest

from federation import fixtures
from federation.fixtures import befriend
from harness.chat_api import get
from harness.cli import cli_output, run_cli
from harness.metrics import metric
from harness.node import DOMAIN, Node, is_listening
from harness.servers.internet import STARTTLS_PORT
from harness.servers.peers import new_name
from harness.servers.scripted_peer import chat
from harness.waiting import eventually
from harness.xmpp.stanzas import PING
from harness.xmpp.streams import MUC, PUBSUB, SM, form

pytestmark = pytest.mark.needs("dnsmasq", "namespaces")

hearth, start_peer = fixtures.hearth, fixtures.start_peer


def show(peer, ann, client):
    peer.send(f"<presence from='{client}' to='{ann.jid}'/>")
    ann.take("presence", type=None, sender=client)


def join(ann, peer):
    occupant = f"room@conference.{peer.domain}/ann"
    ann.presence(occupant, content=f"<x xmlns='{MUC}'/>")
    peer.take("presence", sender=ann.full, to=occupant)
    return occupant


def test_after_a_peers_crash_the_clients_that_it_no_longer_reports_go_offline(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    bob = befriend(ann, peer)
    for resource in ("kept", "lost"):
        show(peer, ann, f"{bob}/{resource}")
    peer.break_links()
    peer.take("presence", type="probe", sender=ann.jid)
    show(peer, ann, f"{bob}/kept")
    ann.take("presence", type="unavailable", sender=f"{bob}/lost")
    assert ann.settle().pending("presence", type="unavailable") == []


def test_after_a_peers_crash_a_user_learns_that_its_room_is_gone(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    occupant = join(ann, peer)
    peer.ping_errors[occupant] = "item-not-found"
    peer.break_links()
    peer.answer(peer.take("iq", sender=ann.full, to=occupant.partition("/")[0], child="query"), "item-not-found")
    assert ann.take("presence", sender=occupant, type="unavailable").codes >= {110, 333}


def test_denying_a_domain_ends_its_presence_and_rooms_and_allowing_it_again_sends_presence(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    client = f"{befriend(ann, peer)}/desk"
    show(peer, ann, client)
    occupant = join(ann, peer)
    hearth.allow(peer.domain, "deny")
    for sender in (client, occupant):
        ann.take("presence", type="unavailable", sender=sender)
    hearth.link(peer.domain, state="idle")
    ann.send("<presence><status>changed</status></presence>").settle()
    peer.break_links()
    hearth.allow(peer.domain)
    peer.take("presence", sender=ann.full, containing="changed")
    peer.take("presence", type="probe", sender=ann.jid)
    peer.take("iq", child="ping")


@pytest.mark.timing
def test_a_node_that_was_declared_down_delivers_a_peers_old_messages_but_not_its_old_presence(hearth, start_peer):
    peer, (healthy, _, frozen) = start_peer(), hearth.nodes
    ann, stream = hearth.online(node=healthy), peer.connect(node=frozen)
    stream.send(chat(peer.jid(), ann.jid, "before"))
    ann.take("message", body="before")
    frozen.process.send_signal(signal.SIGSTOP)
    try:
        os.waitid(os.P_PID, frozen.process.pid, os.WSTOPPED)
        stream.send(f"<presence from='{peer.jid()}' to='{ann.jid}'/>" + chat(peer.jid(), ann.jid, "late"))
        eventually(lambda: sum(one["up"] for one in get(healthy, "/cluster")["nodes"]) == 2, "that the node is down")
    finally:
        frozen.process.send_signal(signal.SIGCONT)
    ann.take("message", body="late")
    assert ann.settle().pending("presence", sender=peer.jid()) == []
    eventually(lambda: all(one["up"] for one in get(healthy, "/cluster")["nodes"]), "that the node is up again")


def test_a_stopping_node_closes_its_port_first_and_still_reads_what_the_peer_has_sent(hearth, start_peer):
    peer, (staying, _, stopping) = start_peer(), hearth.nodes
    ann, stream = hearth.online(node=staying), peer.dial(node=stopping).secure(peer.certificate)
    assert stream.external(), stream.features
    stopping.process.terminate()
    eventually(lambda: not is_listening(stopping.address, STARTTLS_PORT), "that the port is closed")
    stream.send(chat(peer.jid(), ann.jid, "crossing") + "</stream:stream>")
    ann.take("message", body="crossing")
    assert "stream:error" not in stream.rest()
    assert stopping.process.wait(30) == 0


def test_a_node_without_a_quorum_closes_its_port_and_serves_the_first_connection_after_it_opens(hearth, start_peer):
    peer, (node, *others) = start_peer(), hearth.nodes
    recipient = hearth.account(new_name())
    for other in others:
        other.process.send_signal(signal.SIGSTOP)
    try:
        eventually(lambda: not is_listening(node.address, STARTTLS_PORT), "that the port is closed")
    finally:
        hearth.signal(signal.SIGCONT)
    eventually(lambda: is_listening(node.address, STARTTLS_PORT), "that the port is open")
    peer.connect(node=node).send(chat(peer.jid(), recipient, "first"))
    hearth.start()
    assert hearth.online(recipient.partition("@")[0]).bodies_up_to("first") == ["first"]


def test_a_message_that_has_waited_says_since_when(hearth, start_peer):
    peer, ann = start_peer(listens=False), hearth.online()
    ann.say(peer.jid(), "waiting").settle()
    time.sleep(5.5)  # Shorter delays are not reported.
    peer.listen()
    peer.connect()
    assert [one.get("from") for one in peer.take("message", body="waiting").all("delay")] == [DOMAIN]


def test_the_error_for_an_acknowledged_message_survives_a_crash(hearth, start_peer):
    peer, ann = start_peer(listens=False), hearth.online()
    stream = peer.connect()
    stream.send(f"<enable xmlns='{SM}'/>").take("enabled")
    with hearth.setting("xmpp.quota.messages.bytes", "1"):
        stream.send(chat(peer.jid(), ann.jid, "refused") + f"<r xmlns='{SM}'/>").take("a", h="1")
    hearth.kill()
    peer.listen()
    hearth.start()
    assert peer.take("message", id="refused", sender=ann.jid, to=peer.jid()).error == "resource-constraint"
    hearth.link(peer.domain, queued=0)


def test_names_that_do_not_exist_leave_no_link_behind(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    assert ann.ask(PING, f"nowhere.{peer.domain}").error == "remote-server-not-found"
    assert [one for one in hearth.links() if one["domain"].startswith("nowhere.")] == []


def test_a_peer_cannot_keep_out_the_subscription_requests_of_local_users(hearth, start_peer):
    peer, ann, bob = start_peer(), hearth.online(), hearth.online()
    for number in range(51):
        peer.send(f"<presence type='subscribe' from='u{number}@{peer.domain}' to='{ann.jid}'/>")
    refusal = peer.take("presence", type="error")
    assert (refusal.get("to"), refusal.error) == (f"u50@{peer.domain}", "resource-constraint")
    bob.presence(ann.jid, "subscribe")
    ann.take("presence", type="subscribe", sender=bob.jid)


def test_a_retraction_from_the_author_at_another_server_removes_the_text_from_the_archive(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    addresses = f"to='{ann.jid}' type='chat'"
    for id in ("kept", "secret"):
        peer.send(f"<message from='{peer.jid()}' {addresses} id='{id}'><body>{id}</body></message>")
    for sender, id in ((peer.jid("cid"), "kept"), (peer.jid(), "secret")):
        peer.send(f"<message from='{sender}' {addresses} id='not-{id}'><retract xmlns='urn:xmpp:message-retract:1' id='{id}'/></message>")
    ann.take("message", id="not-secret")
    assert ann.archive() == ["kept"]


def test_only_a_contact_can_subscribe_to_a_users_open_node(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    befriend(ann, peer)
    options = form(f"{PUBSUB}#publish-options", {"pubsub#access_model": "open"})

    def publish(id):
        item = f"<item id='{id}'><note xmlns='urn:example:notes'/></item>"
        ann.change(f"<pubsub xmlns='{PUBSUB}'><publish node='notes'>{item}</publish><publish-options>{options}</publish-options></pubsub>")

    def subscribe(name):
        return peer.ask(ann.jid, f"<pubsub xmlns='{PUBSUB}'><subscribe node='notes' jid='{peer.jid(name)}'/></pubsub>", "set", name)

    publish("first")
    assert (subscribe("cid").error, subscribe("bob").get("type")) == ("not-authorized", "result")
    publish("second")
    peer.take("message", sender=ann.jid, to=peer.jid("bob"), containing="id='second'")


def test_a_restore_leaves_out_the_queue_unless_it_is_asked_for(hearth, start_peer, tmp_path):
    peer, ann = start_peer(listens=False), hearth.online()
    ann.say(peer.jid(), "waiting").settle()
    cli_output(hearth.node, "backup", tmp_path / "backup")
    for options, queued in (([], False), (["--resend-queued"], True)):
        node = Node(start=False)
        restored = run_cli(None, "restore", tmp_path / "backup", "--data-dir", node.data, *options, check=True)
        assert ("were left out" in restored.stderr) != queued
        node.resume()
        assert (metric(node, "hearth_federation_queued_stanzas") > 0) == queued
        node.kill()
