"""Unread counts, and marking a conversation as read through the API."""

import asyncio
import json

import pytest

from harness.chat_api import (
    INVALID,
    NOT_ALLOWED,
    OLDER_SCOPES,
    STORE,
    Dialogue,
    account,
    archived,
    block,
    call,
    conversations,
    create_key,
    displayed,
    events,
    failure,
    get,
    mark_read,
    name_of,
    position,
    reactions,
    ready,
    send,
    stanza_id,
    succeeds,
)
from harness.cli import cli_output, run_cli
from harness.cluster import start_cluster
from harness.node import DOMAIN, jid
from harness.rest import create_user
from harness.waiting import TIMEOUT
from harness.xmpp import component
from harness.xmpp.pubsub import PUBSUB, PubSubClient
from harness.xmpp.stanzas import ask, change
from harness.xmpp.user import User, body, create_room

SYNC = "urn:xmpp:mds:displayed:0"


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster(config=component.LISTENER)
    yield ready(nodes)
    for node in nodes:
        node.kill()


def inbox(talk):
    """The last text and the unread count of Bob's only conversation. One node answers each time, so that its cache is tested."""
    (found,) = conversations(talk.nodes[2], talk.bob.user)
    assert found[0] == talk.to_ann
    return found[1:]


def synced(client, contact):
    """The stanza id up to which the user's clients take a conversation for displayed (XEP-0490), and its archive."""
    items = ask(client, f"<pubsub xmlns='{PUBSUB}'><items node='{SYNC}'><item id='{contact}'/></items></pubsub>")
    return [(one.get("id"), one.get("by")) for one in items.all("stanza-id")]


@pytest.mark.smoke
def test_a_conversation_is_marked_as_read_up_to_a_message_or_to_its_end(nodes, talk):
    ids = [stanza_id(talk.say(by, f"number {number}")) for number, by in enumerate(["api", "api", "client", "client"])]
    bob, archive, start = talk.bob.user, talk.archive if talk.is_room else talk.bob.jid, position(nodes[0])
    assert inbox(talk) == ("number 3", 4)
    for up_to, unread, last_read in [(ids[1], 2, ids[1]), (ids[0], 2, ids[1]), (None, 0, ids[3]), (ids[2], 0, ids[3])]:
        succeeds(mark_read(nodes[0], bob, talk.to_ann, up_to))
        assert inbox(talk) == ("number 3", unread)
        assert synced(talk.bob, talk.to_ann) == [(last_read, archive)]
    assert not any(one.all("displayed") for one in talk.ann.settle())
    assert list(talk.ann.archive(talk.archive if talk.is_room else "")) == ids
    assert events(nodes[2], start, updates="true") == [] and len(archived(nodes[2], talk.bobs_archive, updates="true")) == 4
    talk.post("new")
    assert inbox(talk) == ("new", 1)


def test_the_users_clients_get_a_carbon_copy_of_the_marker_once(nodes):
    talk = Dialogue(nodes, "chat")
    change(talk.bob, "<enable xmlns='urn:xmpp:carbons:2'/>")
    message = talk.write(body("text"))
    for node in nodes:
        succeeds(mark_read(node, talk.bob.user, talk.ann.user, headers={"Idempotency-Key": talk.bob.user}))
    talk.ann.message(talk.bob.jid, body("next"), "next")
    (copy,) = [one for one in talk.bob.collect("message", id="next") if one.all("sent")]
    assert (copy.all("message")[0].get("to"), copy.all("displayed")[0].get("id")) == (talk.ann.jid, message.get("id"))


def test_a_retry_does_not_mark_what_has_arrived_since(nodes, talk):
    once = {"Idempotency-Key": talk.bob.user}
    first = talk.post("seen")
    succeeds(mark_read(nodes[0], talk.bob.user, talk.to_ann, headers=once))
    talk.post("not seen")
    succeeds(mark_read(nodes[2], talk.bob.user, talk.to_ann, headers=once))
    assert inbox(talk) == ("not seen", 1)
    assert synced(talk.bob, talk.to_ann)[0][0] == stanza_id(first)


def test_slixmpp_and_the_api_learn_what_the_other_has_read(nodes):
    ann, bob = account(nodes[0]), account(nodes[0])
    first, second, _ = (send(nodes[0], ann, text, bob)["id"] for text in ("first", "second", "third"))

    async def read():
        client = PubSubClient(ann, "phone", SYNC)
        client.register_plugin("xep_0490")
        await client.arrive(nodes[1])
        try:
            # The API creates the node, whose configuration must meet the publish options of clients.
            succeeds(mark_read(nodes[0], ann, bob, first))
            assert await client.told(SYNC) == ("items", [("item", jid(bob))])
            (item,) = (await client.plugin["xep_0490"].catch_up(timeout=TIMEOUT))["pubsub"]["items"]
            assert (item["id"], item["displayed"]["stanza_id"]["id"]) == (jid(bob), first)
            await client.plugin["xep_0490"].flag_chat(jid(bob), second, timeout=TIMEOUT)
            assert conversations(nodes[2], ann) == [(jid(bob), "third", 1)]
        finally:
            await client.disconnect()

    asyncio.run(read())


def test_contacts_cannot_read_the_synchronised_markers(nodes):
    talk = Dialogue(nodes, "chat")
    for sender, recipient in ((talk.ann, talk.bob), (talk.bob, talk.ann)):
        succeeds(nodes[0].api("POST", f"/users/{sender.user}/roster", json={"jid": recipient.jid, "subscriptionType": 3}))
    talk.post("text")
    succeeds(mark_read(nodes[0], talk.bob.user, talk.ann.user))
    assert ask(talk.ann, f"<pubsub xmlns='{PUBSUB}'><items node='{SYNC}'/></pubsub>", talk.bob.jid).get("type") == "error"


def test_receipts_markers_reactions_and_corrections_neither_count_nor_hide_a_conversation(talk):
    messages = [talk.write(body(f"number {number}")) for number in range(3)]
    name = talk.name(messages[-1])
    assert inbox(talk) == ("number 2", 3)
    noise = [f"<received xmlns='urn:xmpp:receipts' id='{name}'/>{STORE}", displayed(name), reactions(name, "👍")]
    for content in noise * 90:
        talk.ann.message(talk.to_bob, content)
    talk.ann.settle()
    assert inbox(talk) == ("number 2", 3)
    for content in (noise[0], noise[2]):
        talk.answer(content)
    assert inbox(talk) == ("number 2", 3), "neither a receipt nor a reaction says that a message is read"
    talk.edit("client", messages[0], "an older one, edited")
    assert inbox(talk) == ("number 2", 3)
    talk.edit("api", messages[2], "edited")
    assert inbox(talk) == ("edited", 3)
    (conversation,) = get(talk.nodes[0], f"/users/{talk.bob.user}/conversations")["conversations"]
    assert conversation["lastMessage"] == talk.state(messages[2])
    talk.answer(displayed(talk.name(messages[1])))
    assert inbox(talk) == ("edited", 1)


def test_editing_an_own_message_does_not_mark_later_ones_as_read(talk):
    own = talk.answer(body("own"))
    talk.post("unread")
    talk.answer(body("own, edited", own.get("id")))
    assert inbox(talk) == ("unread", 1)


def test_a_retracted_message_is_not_unread(talk):
    messages = [talk.write(body(f"number {number}")) for number in range(3)]
    assert inbox(talk) == ("number 2", 3)
    talk.retract("api", messages[0])
    assert inbox(talk) == ("number 2", 2)
    talk.retract("client", messages[2])
    assert inbox(talk) == (None, 1)


def test_a_read_message_stays_read_when_it_is_edited_or_retracted(nodes, talk):
    _, message = talk.write(body("first")), talk.write(body("second"))
    talk.answer(displayed(talk.name(message)))
    talk.edit("client", message, "edited")
    assert inbox(talk) == ("edited", 0)
    talk.retract("client", message)
    assert inbox(talk) == (None, 0)


def test_an_update_does_not_move_a_conversation_up(nodes):
    talk, cyd = Dialogue(nodes, "chat"), account(nodes[0])
    message = talk.post("older")
    send(nodes[0], talk.bob.user, "newer", cyd)
    talk.write(reactions(talk.name(message), "👍"))
    talk.edit("api", message, "edited")
    succeeds(mark_read(nodes[0], talk.bob.user, talk.ann.user))
    assert conversations(nodes[2], talk.bob.user) == [(jid(cyd), "newer", 1), (talk.ann.jid, "edited", 0)]


def test_a_user_marks_a_room_without_being_in_it_and_the_messages_of_the_server_and_of_blocked_or_deleted_contacts(nodes):
    ann, blocked, deleted = User(nodes[0]), account(nodes[0]), account(nodes[0])
    room = create_room(nodes[0], jid(blocked), members=[ann.jid])
    for to, sender in ((room, blocked), (ann.user, None), (ann.user, blocked), (ann.user, deleted)):
        send(nodes[0], to, "text", sender)
    block(ann, jid(blocked))
    succeeds(nodes[0].api("DELETE", f"/users/{deleted}"))
    contacts = [jid(deleted), jid(blocked), DOMAIN, room]
    for done, contact in enumerate(contacts, 1):
        succeeds(mark_read(nodes[1], ann.user, contact))
        assert conversations(nodes[2], ann.user) == [(one, "text", int(number >= done)) for number, one in enumerate(contacts)]
    assert conversations(nodes[2], blocked) == [(ann.jid, "text", 0), (room, "text", 0)]


def test_the_list_follows_membership_and_does_not_pass_to_the_next_owner_of_a_name(nodes):
    ann, bob = account(nodes[0]), account(nodes[0])
    room = create_room(nodes[0], jid(bob))
    chat, in_room = (jid(bob), "chat", 1), (room, "room", 1)
    send(nodes[0], ann, "chat", bob)
    send(nodes[0], room, "room", bob)
    assert conversations(nodes[1], ann) == [chat]
    for method, expected in (("POST", [in_room, chat]), ("DELETE", [chat])):
        succeeds(nodes[0].api(method, f"/chatrooms/{name_of(room)}/members/{ann}"))
        assert conversations(nodes[1], ann) == expected
    succeeds(mark_read(nodes[0], ann, bob))
    succeeds(nodes[0].api("PUT", f"/users/{ann}", json={"username": f"{ann}-renamed"}))
    create_user(nodes[0], ann)
    assert (conversations(nodes[1], ann), conversations(nodes[1], f"{ann}-renamed")) == ([], [(jid(bob), "chat", 0)])


def test_marking_is_refused_for_unknown_conversations_and_messages_and_without_the_scope(nodes):
    ann, bob, cyd = (account(nodes[0]) for _ in range(3))
    send(nodes[0], ann, "text", bob)
    elsewhere = [send(nodes[0], to, "text", cyd)["id"] for to in (bob, create_room(nodes[0], jid(cyd)))] + [send(nodes[0], ann, "text")["id"]]
    for contact in (cyd, "nobody", f"nowhere@conference.{DOMAIN}", "@"):
        assert failure(mark_read(nodes[1], ann, contact)) == (404, "ConversationNotFoundException"), contact
    assert failure(mark_read(nodes[1], "nobody", bob)) == (404, "UserNotFoundException")
    for id in (*elsewhere, "unknown"):
        assert failure(mark_read(nodes[1], ann, bob, id)) == INVALID
    for fields in ({"upTo": 1}, {"until": "x"}):
        assert call(nodes[1], "PUT", f"/users/{ann}/conversations/{bob}/read", json=fields).status_code == 400
    assert mark_read(nodes[1], ann, bob, key=create_key(nodes[0], *OLDER_SCOPES, "archive:read")[1]).status_code == 403
    succeeds(nodes[0].api("POST", f"/lockouts/{ann}"))
    assert failure(mark_read(nodes[1], ann, bob)) == NOT_ALLOWED
    assert conversations(nodes[2], ann) == [(DOMAIN, "text", 1), (jid(bob), "text", 1)]


def test_a_helpdesk_pages_through_many_conversations_and_every_page_has_the_total(nodes):
    domain, helpdesk, count = component.register(nodes[0]), "helpdesk", 300
    user = {"username": helpdesk, "password": "secret", "properties": [{"key": "hearth.offlineQueue", "value": "false"}]}
    succeeds(nodes[0].api("POST", "/users", json=user))
    gateway = component.connect(nodes[0], domain)
    for number in [*range(count), *[0] * 120]:
        gateway.message(jid(helpdesk), body(number), sender=number)
    gateway.settle()
    expected = [(f"0@{domain}", 100), *((f"{number}@{domain}", 1) for number in range(count - 1, 0, -1))]
    found, after = [], None
    for node in nodes * (count // 300):
        page = get(node, f"/users/{helpdesk}/conversations", limit=100, after=after)
        assert page["unread"] == count + 99
        found, after = found + [(one["with"], one["unread"]) for one in page["conversations"]], page["next"]
    assert (found, after) == (expected, None)

    succeeds(mark_read(nodes[0], helpdesk, f"0@{domain}"))
    succeeds(mark_read(nodes[0], helpdesk, f"1@{domain}"))
    gateway.message(jid(helpdesk), body("again"), sender=2).settle()
    page = get(nodes[1], f"/users/{helpdesk}/conversations", limit=2)
    assert (page["unread"], [(one["with"], one["unread"]) for one in page["conversations"]]) == (count - 1, [(f"2@{domain}", 2), (f"0@{domain}", 0)])


def test_the_command_line_marks_a_conversation_as_read(nodes):
    ann, bob = account(nodes[0]), account(nodes[0])
    first, *_ = (send(nodes[0], ann, f"number {number}", bob)["id"] for number in range(3))
    cli_output(nodes[0], "message", "mark-read", ann, bob, "--up-to", first)
    assert json.loads(cli_output(nodes[1], "message", "conversations", ann, "--json"))["unread"] == 2
    assert "unread in all conversations: 2" in run_cli(nodes[1], "message", "conversations", ann).stderr
    cli_output(nodes[0], "message", "mark-read", ann, jid(bob))
    assert conversations(nodes[2], ann) == [(jid(bob), "number 2", 0)]
