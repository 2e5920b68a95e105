"""What another server learns when an account ends or its domain is denied, and what its users can do in our rooms."""

import pytest

from federation import fixtures
from federation.fixtures import befriend
from harness.chat_api import call
from harness.node import DOMAIN
from harness.waiting import eventually
from harness.xmpp.streams import DISCO_INFO, MUC
from harness.xmpp.user import create_room

pytestmark = pytest.mark.needs("dnsmasq", "namespaces")
hearth, start_peer = fixtures.hearth, fixtures.start_peer


def room_path(room):
    return f"/chatrooms/{room.partition('@')[0]}"


def enter(peer, room, name):
    """Returns the error of a join, or None."""
    peer.send(f"<presence from='{peer.jid(name)}' to='{room}/{name}'><x xmlns='{MUC}'/></presence>")
    return peer.take("presence", sender=f"{room}/{name}", to=peer.jid(name)).error


def test_deleting_a_user_cancels_both_subscriptions_also_while_the_peer_is_down(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    bob = befriend(ann, peer)
    peer.stop()
    assert hearth.node.api("DELETE", f"/users/{ann.name}").ok
    peer.listen()
    peer.connect()
    for kind in ("unsubscribe", "unsubscribed"):
        peer.take("presence", type=kind, sender=ann.jid, to=bob)


def test_cancellations_outlast_a_denial_and_the_queue_timeout(hearth, start_peer):
    peer, ann, other = start_peer(), hearth.online(), hearth.online()
    bob = befriend(ann, peer)
    peer.stop()
    with hearth.setting("xmpp.server.queue.seconds", "1"):
        assert hearth.node.api("DELETE", f"/users/{ann.name}").ok
        assert other.say(bob, "expires").take("message", type="error").error == "remote-server-timeout"
    other.say(bob, "denied").settle()
    hearth.allow(peer.domain, "deny")
    assert other.take("message", type="error").error == "remote-server-not-found"
    peer.listen()
    hearth.allow(peer.domain)
    for kind in ("unsubscribe", "unsubscribed"):
        peer.take("presence", type=kind, sender=ann.jid, to=bob)


def test_a_rename_does_not_tell_a_blocked_contact_the_new_jid(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    bob, renamed = befriend(ann, peer), f"{ann.name}-renamed"
    ann.change(f"<block xmlns='urn:xmpp:blocking'><item jid='{bob}'/></block>")
    assert hearth.node.api("PUT", f"/users/{ann.name}", json={"username": renamed}).ok
    hearth.online().say(bob, "later")
    peer.take("message", body="later")
    assert peer.pending("presence", sender=f"{renamed}@{DOMAIN}") == []


def test_renaming_a_user_ends_the_old_jid_and_asks_again_from_the_new_one(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    bob, renamed = befriend(ann, peer), f"{ann.name}-renamed"
    assert hearth.node.api("PUT", f"/users/{ann.name}", json={"username": renamed}).ok
    peer.take("presence", type="unavailable", sender=ann.full)
    for kind in ("unsubscribe", "unsubscribed"):
        peer.take("presence", type=kind, sender=ann.jid, to=bob)
    peer.take("presence", type="subscribe", sender=f"{renamed}@{DOMAIN}", to=bob)
    peer.send(f"<presence type='subscribe' from='{bob}' to='{renamed}@{DOMAIN}'/>")
    peer.take("presence", type="subscribed", sender=f"{renamed}@{DOMAIN}", to=bob)


def test_a_probe_without_a_subscription_corrects_the_peer_whether_or_not_the_account_exists(hearth, start_peer):
    peer = start_peer()
    for user in (hearth.online().jid, f"nobody@{DOMAIN}"):
        peer.send(f"<presence type='probe' from='bob@{peer.domain}' to='{user}'/>")
        for kind in ("unsubscribed", "unsubscribe"):
            peer.take("presence", type=kind, sender=user)


def test_denying_a_domain_ends_our_presence_and_its_occupancy_at_the_peer(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    befriend(ann, peer)
    room = create_room(hearth.node, ann.jid, publicRoom=True)
    ann.join(room, "ann")
    peer.join(room)
    hearth.allow(peer.domain, "deny")
    peer.take("presence", type="unavailable", sender=ann.full)
    peer.take("presence", type="unavailable", sender=f"{room}/bob", to=peer.jid(), code=110)
    ann.take("presence", type="unavailable", sender=f"{room}/bob")


def test_banning_a_domain_removes_its_users_and_admits_only_those_with_an_affiliation(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    room = create_room(hearth.node, ann.jid, publicRoom=True, members=[f"friend@{peer.domain}"])
    peer.join(room)
    ann.change(f"<query xmlns='{MUC}#admin'><item affiliation='outcast' jid='{peer.domain}'/></query>", room)
    peer.take("presence", type="unavailable", sender=f"{room}/bob", to=peer.jid(), code=301)
    assert [enter(peer, room, name) for name in ("cid", "friend")] == ["forbidden", None]


def test_a_domain_can_be_a_member(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    room = create_room(hearth.node, ann.jid, membersOnly=True, subject="confidential")
    assert enter(peer, room, "bob") == "registration-required"
    assert "confidential" not in peer.ask(room, f"<query xmlns='{DISCO_INFO}'/>")
    assert hearth.node.api("POST", f"{room_path(room)}/members/{peer.domain}").ok
    assert enter(peer, room, "bob") is None
    assert hearth.node.api("DELETE", f"{room_path(room)}/members/{peer.domain}").ok
    peer.take("presence", type="unavailable", sender=f"{room}/bob", to=peer.jid(), code=321)


def test_an_erasure_removes_a_message_that_waits_for_a_peer(hearth, start_peer):
    peer, ann = start_peer(listens=False), hearth.online()
    ann.say(peer.jid(), "ZQXJKVWPHB").settle()
    eventually(lambda: b"ZQXJKVWPHB" in call(hearth.node, "GET", "/backup").content, "the queued message")
    assert call(hearth.node, "POST", f"/users/{ann.name}/erasure?messages=true").ok
    assert b"ZQXJKVWPHB" not in call(hearth.node, "GET", "/backup").content


def test_communication_rules_apply_in_both_directions(hearth, start_peer):
    peer, ann = start_peer(), hearth.online()
    bob, parties = befriend(ann, peer), (f"user:{ann.name}", f"domain:{peer.domain}")
    for sender, recipient in (parties, parties[::-1]):
        assert call(hearth.node, "POST", "/communication-rules", json={"action": "deny", "from": sender, "to": recipient}).ok
    assert ann.say(bob, "out").take("message", type="error").error == "not-allowed"
    for name, kind, content in (("message", "chat", "<body>in</body>"), ("presence", "subscribe", "")):
        peer.send(f"<{name} from='{peer.jid('eve')}' to='{ann.jid}' type='{kind}' id='in'>{content}</{name}>")
        assert peer.take(name, type="error", id="in").error == "not-allowed"
