"""The chat API during and after an upgrade from a release that writes store format 3."""

import subprocess

import pytest

from harness import uploads
from harness.chat_api import (
    Dialogue,
    account,
    archived,
    bodies,
    call,
    conversations,
    create_key,
    displayed,
    edit,
    events,
    fetch,
    get,
    mark_read,
    position,
    post,
    reactions,
    ready,
    reply,
    retract,
    send,
    stanza_id,
    succeeds,
    upload,
)
from harness.cli import cli_environment
from harness.cluster import start_cluster
from harness.formats import FORMAT_3, LAST_RELEASE, RELEASE_0_3, RELEASE_0_4, WRITERS_OF_FORMAT_3, upgrade_from_format_3
from harness.node import jid
from harness.servers.webhooks import Receiver, allowing
from harness.waiting import TIMEOUT, eventually
from harness.xmpp import component
from harness.xmpp.user import body


def write_history(talk):
    """Writes what `check_history` expects, and returns the archive ids of Ann's four messages."""
    messages = [talk.write(body("first")), talk.post("second"), talk.write(body("secret"))]
    first, second, secret = messages
    messages.append(talk.write(body("last") + reply(talk.name(first)) + "<thread>t1</thread>"))
    talk.edit("client", first, "first, corrected")
    talk.retract("client", secret)
    talk.answer(reactions(talk.name(second), "👍"))
    talk.answer(displayed(talk.name(first)))
    talk.write(displayed(talk.name(messages[-1])))
    return [stanza_id(message) for message in messages]


def check_history(node, talk, ids, start):
    found = archived(node, talk.archive, updates="true")
    assert [(one["id"], one["body"]) for one in found] == list(zip(ids, ["first, corrected", "second", None, "last"], strict=True))
    assert found == [fetch(node, talk.archive, id) for id in ids]
    assert found[1]["reactions"] == [{"emoji": "👍", "count": 1, "from": [talk.bob.jid]}]
    assert (found[3]["replyTo"], found[3]["thread"]) == (ids[0], "t1")
    assert conversations(node, talk.bob.user) == [(talk.to_ann, "last", 2)]
    changes = [(event["type"].removeprefix("messages."), event["data"]["id"]) for event in events(node, start, updates="true")]
    assert [(kind, ids.index(id)) for kind, id in changes if id in ids] == [
        *(("created", number) for number in (0, 1, 3)),
        ("updated", 0),
        ("deleted", 2),
        ("updated", 1),
    ]


def upgrade(node):
    upgrade_from_format_3(node)
    ready([node])


@pytest.mark.parametrize("binary", WRITERS_OF_FORMAT_3)
def test_new_writes_wait_for_format_4_and_the_messages_of_format_3_have_a_state(tmp_path, cleanup, binary):
    receiver = Receiver(tmp_path)
    cleanup.callback(receiver.server.shutdown)
    nodes = start_cluster(config=allowing(receiver) + uploads.LISTENER + FORMAT_3, binary=binary)
    for node in nodes:
        cleanup.callback(node.kill)
    start, domain = position(ready(nodes)[0]), component.register(nodes[0])
    talks = [Dialogue(nodes, "chat"), Dialogue(nodes, "room")]
    histories = [(talk, write_history(talk)) for talk in talks]
    succeeds(nodes[0].api("POST", f"/chatrooms/{talks[1].archive.partition('@')[0]}/members/{talks[1].ann.user}"))
    long = Dialogue(nodes, "chat")
    distant = stanza_id(long.write(body("distant"), "distant"))
    for number in range(249):
        long.ann.message(long.to_bob, body("filler"), f"filler{number}")
    long.write(body("the 250th message after it", "distant"))

    new = nodes[2]
    upgrade(new)
    (chat, ids), (room, _) = histories
    ann, key = chat.ann.user, {"name": "bot", "scopes": ["chat:write"], "expires": None}
    for what, answer in {
        "upload": upload(new, "a.png", b"x", ann),
        "retraction": retract(new, ann, ids[1]),
        "marker": mark_read(new, chat.bob.user, ann),
        "marker in a room": mark_read(new, room.bob.user, room.archive),
        "to an occupant": post(new, f"{room.archive}/Bob", "text", room.ann.user),
        "to a component": post(new, f"5550100@{domain}", "text", ann),
        "key": call(new, "POST", "/keys", json=key | {"account": ann}),
        "webhook": call(new, "POST", "/webhooks", json={"url": receiver.url, "messages": {"updates": True}}),
        "component": call(new, "PUT", component.path(domain), json={"upload": True}),
    }.items():
        assert answer.status_code == 503 and "format 4" in answer.text, (what, answer.text)
    for talk, ids in histories:
        check_history(new, talk, ids, start)

    # Extras and edits are ordinary stanzas, which the nodes of 0.3.0 deliver.
    during = Dialogue(nodes, "chat")
    id = send(new, during.bob.user, "mixed", during.ann.user, metadata={"a": 1})["id"]
    succeeds(edit(new, during.ann.user, id, "mixed, edited"))
    assert during.bob.expect("message", child="replace").body == "mixed, edited"
    assert bodies(archived(nodes[0], during.bob.user)) == ["mixed", "mixed, edited"]

    for node in nodes[:2]:
        upgrade(node)
    for node in nodes:
        eventually(lambda node=node: call(node, "GET", "/cluster").json().get("format", 0) >= 4, "store format 4")
    assert [(one["body"], one["metadata"]) for one in archived(nodes[0], during.bob.user, updates="true")] == [("mixed, edited", {"a": 1})]
    assert fetch(nodes[0], long.archive, distant)["body"] == "the 250th message after it"
    for talk, ids in histories:
        check_history(nodes[0], talk, ids, start)
        _, key = create_key(nodes[1], "chat:write", "archive:read", account=talk.ann.user)
        succeeds(edit(nodes[1], talk.archive, ids[3], "last, edited", key=key))
        succeeds(retract(nodes[1], talk.archive, ids[0], key=key))
        send(nodes[1], talk.to_bob, "new", key=key, replyTo=ids[1])
        assert bodies(archived(nodes[2], talk.archive, updates="true")) == [None, "second", None, "last, edited", "new"]
        assert archived(nodes[2], talk.archive, text="first") == []
        assert conversations(nodes[2], talk.bob.user) == [(talk.to_ann, "new", 3)]
        succeeds(mark_read(nodes[1], talk.bob.user, talk.to_ann, ids[3]))
        assert get(nodes[2], f"/users/{talk.bob.user}/conversations")["unread"] == 1


@pytest.mark.parametrize("binary", [LAST_RELEASE, RELEASE_0_4, RELEASE_0_3])
def test_the_command_line_of_an_earlier_release_lists_conversations(node, binary):
    ann, bob = account(node), account(node)
    send(ready([node])[0], ann, "unread text", bob)
    command = [binary, "message", "conversations", ann]
    done = subprocess.run(command, env=cli_environment(node), capture_output=True, text=True, timeout=TIMEOUT, check=False)
    assert done.returncode == 0 and jid(bob) in done.stdout and "unread text" in done.stdout, done.stdout + done.stderr


def test_the_command_line_of_0_3_gets_only_the_fields_of_a_page_that_it_knows(node):
    page = call(ready([node])[0], "GET", f"/users/{account(node)}/conversations", headers={"User-Agent": "hearth/0.3.0"})
    assert page.json() == {"conversations": [], "next": None}
