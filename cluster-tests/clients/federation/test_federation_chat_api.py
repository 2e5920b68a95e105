"""The chat API with the users of another server."""

import pytest

from harness.chat_api import (
    archived,
    bot_account,
    conversations,
    edit,
    events,
    failure,
    mark_read,
    position,
    post,
    reactions,
    retract,
    send,
    succeeds,
)
from harness.node import jid
from harness.servers.internet import private_internet
from harness.servers.peers import Hearth
from harness.servers.scripted_peer import chat, scripted_peers
from harness.waiting import eventually
from harness.xmpp.streams import MUC
from harness.xmpp.user import RETRACTION, body, create_room

pytestmark = pytest.mark.needs("dnsmasq", "namespaces")


@pytest.fixture(scope="module")
def hearth():
    with private_internet() as internet, Hearth(internet, size=3) as hearth:
        yield hearth


@pytest.fixture
def peer(hearth):
    with scripted_peers(hearth) as start:
        yield start()


def question(hearth, start, bot):
    (event,) = eventually(lambda: events(hearth.nodes[2], start, to=bot), "the question")
    return event["data"]


def test_a_remote_user_gets_answers_edits_and_retractions_and_theirs_appear_in_the_api(hearth, peer):
    nodes, bot, start = hearth.nodes, bot_account(hearth.node), position(hearth.node)
    peer.send(chat(peer.jid(), jid(bot), "question"))
    asked = question(hearth, start, bot)
    bob, once = asked["from"], {"replyTo": asked["id"], "headers": {"Idempotency-Key": bot}}
    (id,) = {send(node, bob, "Yse", bot, **once)["id"] for node in nodes}
    answer = peer.take("message", sender=jid(bot), to=f"bob@{peer.domain}", body="Yse")
    assert answer.all("reply")[0].get("id") == "question"
    succeeds(edit(nodes[1], bot, id, "Yes"))
    assert peer.take("message", body="Yes").all("replace")[0].get("id") == answer.get("id")

    for name, content in [
        ("bob", body("corrected", "question")),
        ("bob", reactions(answer.get("id"), "👍")),
        ("eve", RETRACTION.format("question")),
        ("eve", body("forged", "question")),
    ]:
        peer.send(f"<message from='{peer.jid(name)}' to='{jid(bot)}' type='chat'>{content}</message>")
    eventually(lambda: archived(nodes[2], bot, text="forged"), "the last message")
    found = archived(nodes[2], bot, updates="true")
    assert [(one["body"], len(one["reactions"])) for one in found] == [("corrected", 0), ("Yes", 1), ("forged", 0)]

    peer.send(chat(peer.jid(), jid(bot), "more"))
    eventually(lambda: conversations(nodes[2], bot)[0] == (bob, "more", 1), "an unread message")
    succeeds(mark_read(nodes[1], bot, bob))
    assert conversations(nodes[2], bot)[0] == (bob, "more", 0)
    succeeds(retract(nodes[2], bot, id))
    assert peer.take("message", child="retract").all("retract")[0].get("id") == answer.get("id")
    assert peer.pending("message") == []

    hearth.allow(peer.domain, "deny")
    eventually(lambda: not post(nodes[1], bob, "denied", bot).ok, "the denial at another node")
    assert failure(post(nodes[1], bob, "denied", bot)) == (404, "UserNotFoundException")


def test_a_private_message_from_a_remote_room_is_answered_in_private(hearth, peer):
    bot, start, occupant = bot_account(hearth.node), position(hearth.node), f"room@{peer.domain}/Bob"
    peer.send(f"<message from='{occupant}' to='{jid(bot)}' type='chat'>{body('psst')}<x xmlns='{MUC}#user'/></message>")
    send(hearth.node, question(hearth, start, bot)["from"], "yes?", bot)
    peer.take("message", to=occupant, type="chat", child="x", body="yes?")


def test_a_remote_occupant_gets_a_private_answer_and_their_messages_can_only_be_moderated(hearth, peer):
    ann, start = hearth.online(), position(hearth.node)
    room = create_room(hearth.node, ann.jid)
    ann.join(room, "Ann")
    peer.join(room)
    peer.send(chat(peer.jid(), f"{room}/Ann", "psst"))
    send(hearth.nodes[1], question(hearth, start, ann.name)["from"], "yes?", ann.name)
    peer.take("message", sender=f"{room}/Ann", to=peer.jid(), type="chat", body="yes?")

    peer.send(f"<message from='{peer.jid()}' to='{room}' type='groupchat' id='m'>{body('spam')}</message>")
    (message,) = eventually(lambda: archived(hearth.nodes[2], room), "the message")
    assert failure(edit(hearth.node, room, message["id"], "forged")) == (409, "NotAllowedException")
    succeeds(retract(hearth.node, room, message["id"]))
    peer.take("message", sender=room, child="moderated")
