"""The properties conversation.messageArchiving and conversation.maxAge."""

from datetime import timedelta

import pytest

from harness.chat_api import (
    account,
    archived,
    bearer,
    bodies,
    call,
    conversations,
    create_key,
    delivered,
    events,
    online,
    position,
    retract,
    send,
    webhook,
)
from harness.directory import use
from harness.faults.clock import Clock
from harness.node import OLD_0_3, Node
from harness.process import let_pass
from harness.servers.webhooks import allowing
from harness.waiting import eventually
from harness.xmpp.stanzas import ask
from harness.xmpp.user import User, body, chat_history, contents, create_room

ARCHIVING, MAX_AGE = "conversation.messageArchiving", "conversation.maxAge"


@pytest.fixture
def clock():
    return Clock()


@pytest.fixture
def node(clock, receiver):
    node = Node(allowing(receiver), faults=[clock]).serving()
    yield node
    node.kill()


def first_offline_message(node, name):
    return User(node, name).send("<presence/>").expect("message", child="delay").body


@pytest.mark.smoke
def test_without_archiving_messages_are_delivered_and_reported_but_in_no_archive(node, receiver):
    ann, bob, away = online(node), online(node), account(node)
    room = create_room(node, ann.jid)
    ann.join(room, "Ann"), bob.join(room, "Bob")
    ann.message(bob.jid, body("before")).settle()
    use(node, {ARCHIVING: "false"})
    start = position(node)
    with webhook(node, receiver, to=[bob.user]):
        ann.message(bob.jid, body("live")).message(f"{room}/Bob", body("whisper"), "last")
        bob.expect("message", id="last")
        eventually(lambda: [one["data"]["body"] for one in delivered(receiver)] == ["live", "whisper"], "the webhook's events")
    assert retract(node, ann.user, send(node, bob.user, "mistake", ann.user)["id"]).ok
    waiting = send(node, away, "waiting", ann.user)["id"]
    ann.say(room, body("public"))
    assert [one["data"]["body"] for one in events(node, start)] == ["live", "whisper", "waiting", "public"]
    assert ask(ann, "<prefs xmlns='urn:xmpp:mam:2'/>").all("prefs")[0].get("default") == "never"

    use(node, {ARCHIVING: "true"})
    for client in (ann, bob):
        assert contents(client.archive()) == bodies(archived(node, client.user)) == ["before"]
    assert bodies(archived(node, room)) == ["public"]
    assert conversations(node, away) == archived(node, ann.user, after=waiting, order="oldest") == []
    assert call(node, "GET", f"/users/{away}/messages/{waiting}").status_code == 404
    exported = call(node, "GET", f"/users/{bob.user}/export").text
    assert ">before<" in exported and ">live<" not in exported
    node.restart()
    assert first_offline_message(node, away) == "waiting"


def test_a_copy_is_deleted_after_a_day_unless_it_is_undelivered(node, clock):
    use(node, {ARCHIVING: "false"})
    ann, away, start = account(node), account(node), position(node)
    assert node.api("PUT", f"/users/{ann}", json={"username": ann, "properties": [{"key": "hearth.offlineQueue", "value": "false"}]}).ok
    send(node, away, "waiting", ann)
    done = send(node, ann, "done", away)["id"]
    let_pass(node, clock, timedelta(hours=22))
    assert len(events(node, start)) == 2
    let_pass(node, clock, timedelta(hours=3))
    eventually(lambda: call(node, "GET", "/messages", params={"after": start}).status_code == 410, "that the feed reports its gap")
    assert retract(node, away, done).status_code == 404
    assert first_offline_message(node, away) == "waiting"


def test_the_maximum_age_expires_archives_but_no_undelivered_message(node, clock):
    use(node, {MAX_AGE: "7"})
    ann, away = account(node), account(node)
    room = create_room(node, ann)
    for to, text in ((room, "older"), (away, "waiting"), (room, "old")):
        old = send(node, to, text, ann)["id"]
    let_pass(node, clock, timedelta(days=6))
    send(node, room, "new", ann)
    assert len(archived(node, room)) == 3 and len(conversations(node, away)) == 1
    let_pass(node, clock, timedelta(days=2))
    eventually(lambda: bodies(archived(node, room)) == ["new"], "that the old messages expire")
    assert archived(node, away) == conversations(node, away) == []
    assert first_offline_message(node, away) == "waiting"
    assert retract(node, room, old).ok and "old" not in chat_history(node, room)


def test_only_administrators_can_set_the_policy_and_only_to_valid_values(node):
    key = bearer(create_key(node, "properties:write")[1])
    for name, valid, invalid in ((ARCHIVING, "false", "no"), (MAX_AGE, "30", "-1")):
        assert node.api("POST", "/system/properties", json={"key": name, "value": valid}, headers=key).status_code == 403
        assert node.api("POST", "/system/properties", json={"key": name, "value": invalid}).status_code == 400


@pytest.mark.slow
@pytest.mark.needs("release-0.3")
def test_the_values_that_an_earlier_release_stored_never_take_effect(cleanup):
    node = Node(binary=OLD_0_3).serving()
    cleanup.callback(node.kill)
    use(node, {ARCHIVING: "false", MAX_AGE: "1"})
    node.halt()
    node.resume(node.environment["HEARTH_BIN"])
    eventually(lambda: all(node.api("GET", f"/system/properties/{key}").status_code == 404 for key in (ARCHIVING, MAX_AGE)), "their removal")
    send(node, ann := account(node), "kept")
    assert bodies(archived(node, ann)) == ["kept"]
