"""API keys that are limited to one account."""

import json

import pytest

from harness import uploads
from harness.chat_api import (
    INVALID,
    NO_MESSAGE,
    NOT_ALLOWED,
    Dialogue,
    account,
    archive_path,
    archived,
    bearer,
    bodies,
    call,
    conversations,
    create_group,
    create_key,
    delivered,
    edit,
    events,
    failure,
    fetch,
    get,
    mark_read,
    name_of,
    online,
    position,
    post,
    reactions,
    ready,
    retract,
    send,
    stanza_id,
    stream,
    succeeds,
    upload,
    webhook,
)
from harness.cli import cli_output
from harness.cluster import start_cluster
from harness.node import DOMAIN, jid
from harness.rest import create_user
from harness.servers.webhooks import allowing
from harness.waiting import eventually
from harness.xmpp.user import body, create_room

SCOPES = ("chat:write", "archive:read")


@pytest.fixture(scope="module")
def nodes(receiver):
    nodes = start_cluster(config=allowing(receiver) + uploads.LISTENER)
    yield ready(nodes)
    for node in nodes:
        node.kill()


def key_for(nodes, name, scopes=SCOPES):
    return create_key(nodes[0], *scopes, account=name)


class Shop:
    """A bot with its key, two other users, a room of which the bot is a member, and one of which it is not."""

    def __init__(self, nodes):
        self.bot, self.ann, self.bob = (account(nodes[0]) for _ in range(3))
        self.key_name, self.key = key_for(nodes, self.bot)
        self.own_room = create_room(nodes[0], jid(self.ann), members=[jid(self.bot)])
        self.other_room = create_room(nodes[0], jid(self.ann))

    def talk(self, node):
        """Sends messages that the bot must not see, and then those that it may. Returns the texts of these."""
        for to, sender in ((self.bob, self.ann), (self.bob, None), (self.other_room, self.ann)):
            id = send(node, to, "confidential", sender)["id"]
            succeeds(edit(node, to if "@" in to else sender or to, id, "confidential too"))
            succeeds(retract(node, to if "@" in to else sender or to, send(node, to, "mistake", sender)["id"]))
        visible = [(self.bot, "question", self.ann), (self.ann, "answer", self.bot), (self.own_room, "meeting", self.ann)]
        for message in visible:
            send(node, *message)
        return [text for _, text, _ in visible]


@pytest.fixture
def shop(nodes):
    return Shop(nodes)


def texts(found):
    return [event["data"]["body"] for event in found]


def statuses(*answers):
    return [answer.status_code for answer in answers]


@pytest.mark.smoke
def test_a_key_sends_and_uploads_only_as_its_account(nodes, shop):
    for sender in (None, shop.bot, jid(shop.bot).upper()):
        for to in (shop.ann, shop.own_room):
            sent = fetch(nodes[2], to, send(nodes[1], to, "text", sender, key=shop.key)["id"])
            assert (sent["from"], sent["sentBy"]) == (jid(shop.bot), f"API key {shop.key_name}")
    group = create_group(nodes[0], shop.bob)
    for sender in (shop.ann, "admin", "nobody"):
        answers = [post(nodes[1], to, "forged", sender, shop.key) for to in (shop.bob, shop.bot, shop.own_room)]
        answers += [post(nodes[1], None, "forged", sender, shop.key, group=group), upload(nodes[1], "forged.png", b"x", sender, shop.key)]
        assert statuses(*answers) == [403] * 5, sender
    assert not post(nodes[1], shop.bob, "forged", DOMAIN, shop.key).ok
    assert archived(nodes[2], shop.bob) == []
    closed = create_room(nodes[0], jid(shop.ann), membersOnly=True)
    assert failure(post(nodes[1], closed, "text", key=shop.key)) == NOT_ALLOWED
    succeeds(upload(nodes[1], "own.png", b"x", key=shop.key))
    assert [one["name"] for one in get(nodes[2], "/files", username=shop.bot)["files"]] == ["own.png"]


@pytest.mark.smoke
def test_a_key_reads_and_changes_nothing_in_the_archives_of_others(nodes, shop):
    node, key = nodes[1], shop.key
    chat, groupchat = (send(nodes[0], to, "confidential", shop.ann)["id"] for to in (shop.bob, shop.other_room))
    shared = send(nodes[0], shop.ann, "shared", shop.bot)["id"]
    for owner, id in ((shop.ann, chat), (shop.ann, shared), (shop.other_room, groupchat), ("nobody", chat)):
        path = archive_path(owner)
        reads = [call(node, "GET", one, key) for one in (path, f"{path}?updates=true&text=confidential", f"{path}/{id}", f"{path}/unknown")]
        assert statuses(*reads, edit(node, owner, id, "forged", key=key), retract(node, owner, id, key=key)) == [403] * 6, owner
    assert statuses(call(node, "GET", f"/users/{shop.bob}/conversations", key), mark_read(node, shop.bob, shop.ann, key=key)) == [403] * 2
    for owner, id in ((shop.bot, chat), (shop.bot, groupchat), (shop.own_room, groupchat)):
        assert failure(call(node, "GET", f"{archive_path(owner)}/{id}", key)) == NO_MESSAGE
    assert failure(post(node, shop.bob, "reply", key=key, replyTo=chat)) == INVALID
    assert not mark_read(node, shop.bot, shop.other_room, key=key).ok
    assert conversations(node, shop.bob) == [(jid(shop.ann), "confidential", 1)]
    assert bodies(archived(node, shop.other_room)) == ["confidential"]


def test_a_key_reads_marks_edits_and_retracts_as_its_account(nodes, shop):
    node, key = nodes[1], shop.key
    for to, owner, contact, back in ((shop.bot, shop.bot, jid(shop.ann), shop.ann), (shop.own_room,) * 4):
        own = send(node, back, "own", key=key)["id"]
        others = [send(nodes[0], to, "other", sender)["id"] for sender in (shop.ann, None)]
        for id in others:
            assert {*statuses(edit(node, owner, id, "forged", key=key), retract(node, owner, id, key=key))} <= {403, 409}
        assert bodies(archived(node, owner, key=key)) == ["own", "other", "other"]
        succeeds(mark_read(node, shop.bot, contact, key=key))
        assert (contact, "other", 0) in conversations(nodes[2], shop.bot, key)
        succeeds(edit(node, owner, own, "edited", key=key))
        assert fetch(nodes[2], owner, own, key)["body"] == "edited"
        succeeds(retract(node, owner, own, key=key))
        state = fetch(nodes[2], owner, own, key)
        assert state["retracted"] and "moderate" not in state["stanza"]


def test_a_key_has_only_the_scopes_that_it_was_given(nodes, shop):
    _, reader = key_for(nodes, shop.bot, ["archive:read"])
    _, writer = key_for(nodes, shop.bot, ["chat:write"])
    assert statuses(post(nodes[1], shop.ann, "text", key=reader), upload(nodes[1], "a.png", b"x", key=reader)) == [403] * 2
    assert statuses(*(call(nodes[1], "GET", path, writer) for path in (archive_path(shop.bot), "/messages"))) == [403] * 2


def test_a_key_cannot_moderate_even_a_room_that_its_account_owns(nodes):
    talk = Dialogue(nodes, "room")
    room, (_, key), message = f"/rooms/{name_of(talk.archive)}", key_for(nodes, talk.bob.user), talk.write(body("text"))
    assert (
        statuses(
            call(nodes[2], "DELETE", f"{room}/occupants/Ann", key),
            call(nodes[2], "PUT", f"{room}/occupants/Ann", key, json={"role": "visitor"}),
            call(nodes[2], "DELETE", f"{room}/messages", key),
        )
        == [403] * 3
    )
    assert failure(retract(nodes[2], talk.archive, stanza_id(message), key=key)) == NOT_ALLOWED
    talk.write(body("still here"))
    assert bodies(talk.listed()) == ["text", "still here"]


def test_a_key_gets_neither_presence_nor_anything_else_about_users_and_the_cluster(nodes, shop):
    _, key = key_for(nodes, shop.bot, ["chat:read", *SCOPES])
    start = get(nodes[0], "/changes")["next"]
    own = ["/users", f"/users/{shop.ann}", f"/users/{shop.bot}/export", f"/users/{shop.bot}/logins", "/files", "/keys", "/cluster", "/backup"]
    for path in (*own, "/users?filter=online=true"):
        assert call(nodes[1], "GET", path, key).status_code == 403, path
    for path in ("/users", "/sessions", f"/chatrooms/{name_of(shop.other_room)}/chathistory", f"/archive/messages/unread/{jid(shop.ann)}"):
        assert nodes[1].api("GET", path, headers=bearer(key)).status_code == 403, path
    assert (
        statuses(
            call(nodes[1], "POST", f"/users/{shop.bot}/logins", key),
            call(nodes[1], "POST", "/keys", key, json={"name": "wider", "scopes": SCOPES, "expires": None}),
            nodes[1].api("POST", "/messages/users", headers=bearer(key), json={"body": "broadcast"}),
        )
        == [403] * 3
    )
    name = account(nodes[0])
    assert name not in call(nodes[1], "GET", "/changes", key, params={"after": start}).text


def test_a_key_reads_a_room_while_its_account_is_in_it_or_is_affiliated_with_it(nodes):
    bot, owner = online(nodes[0]), account(nodes[0])
    _, key = key_for(nodes, bot.user)
    room, start = create_room(nodes[0], jid(owner)), position(nodes[0])
    by_group = create_room(nodes[0], jid(owner), memberGroups=[create_group(nodes[0], bot.user)])
    send(nodes[0], room, "text")

    def reads():
        allowed = [call(nodes[1], "GET", path, key).ok for path in (archive_path(room), f"/messages?room={room}")]
        (all_alike,) = {*allowed, bool(events(nodes[2], start, key=key)), bool(conversations(nodes[2], bot.user, key))}
        return all_alike

    assert not reads() and archived(nodes[1], by_group, key=key) == []
    bot.join(room, "Bot")
    assert reads()
    bot.leave(room, "Bot")
    assert not reads()
    for affiliation, expected in (("members", True), ("outcasts", False)):
        succeeds(nodes[0].api("POST", f"/chatrooms/{name_of(room)}/{affiliation}/{bot.user}"))
        assert reads() == expected


@pytest.mark.parametrize(("affiliation", "is_public", "sees_jids"), [("members", False, False), ("members", True, True), ("admins", False, True)])
def test_a_key_learns_the_real_jids_of_a_room_only_if_its_account_could(nodes, affiliation, is_public, sees_jids):
    ann, bot = online(nodes[0]), account(nodes[0])
    room = create_room(nodes[0], ann.jid, canAnyoneDiscoverJID=is_public, **{affiliation: [jid(bot)]})
    (_, key), start = key_for(nodes, bot), position(nodes[0])
    ann.join(room, "Ann")
    id = ann.say(room, body("first"), "first")
    ann.message(room, body("second", "first")).message(room, reactions(id, "👍")).settle()
    state, sender = fetch(nodes[1], room, id, key), ann.jid if sees_jids else f"{room}/Ann"
    assert (state["from"], state["reactions"][0]["from"]) == (sender, [sender])
    reads = [state, archived(nodes[1], room, key=key), get(nodes[1], f"/users/{bot}/conversations", key)]
    reads += [events(nodes[1], start, key=key, **query) for query in ({}, {"updates": "true"}, {"offline": "true"})]
    assert [ann.jid in json.dumps(read) for read in reads] == [sees_jids] * 6
    by_author = call(nodes[1], "GET", archive_path(room), key, params={"with": ann.user})
    assert (by_author.ok and bool(by_author.json()["messages"])) == sees_jids


def test_the_feed_has_only_what_the_account_could_read(nodes, shop):
    start = position(nodes[0])
    visible = shop.talk(nodes[0])
    for query, expected in [({}, visible), ({"updates": "true"}, visible), ({"to": shop.bot, "room": shop.own_room}, ["question", "meeting"])]:
        assert texts(events(nodes[1], start, key=shop.key, **query)) == expected
    succeeds(nodes[0].api("POST", f"/chatrooms/{name_of(shop.own_room)}/members/{shop.bob}"))
    missed = events(nodes[1], start, key=shop.key, offline="true")
    assert [(event["data"]["body"], event["data"]["offline"]) for event in missed] == [("question", [jid(shop.bot)]), ("meeting", [jid(shop.bot)])]
    for query in ({"to": shop.bob}, {"to": f"{shop.bot},{shop.bob}"}, {"to": "nobody"}, {"room": shop.other_room}):
        for accept in ("application/json", "text/event-stream"):
            assert call(nodes[1], "GET", "/messages", shop.key, params=query, accept=accept, stream=True).status_code == 403, query


def test_an_event_stream_and_a_webhook_have_only_what_the_account_could_read_at_the_time(nodes, receiver, shop):
    for messages in ({"to": [shop.bob]}, {"room": [shop.other_room]}):
        assert call(nodes[1], "POST", "/webhooks", shop.key, json={"url": receiver.url, "messages": messages}).status_code == 403
    with stream(nodes[2], bearer(shop.key), updates="true") as frames, webhook(nodes[1], receiver, shop.key, updates=True) as id:
        next(frames)
        wider = {"url": receiver.url, "messages": {"to": [shop.bob]}}
        assert call(nodes[1], "PUT", f"/webhooks/{id}", shop.key, json=wider).status_code == 403

        def assert_reported(expected):
            assert texts(json.loads(next(frames)["data"]) for _ in expected) == expected
            eventually(lambda: expected[-1] in texts(delivered(receiver)), "the last delivery")

        visible = shop.talk(nodes[0])
        assert_reported(visible)
        succeeds(nodes[0].api("DELETE", f"/chatrooms/{name_of(shop.own_room)}/members/{shop.bot}"))
        send(nodes[0], shop.own_room, "confidential")
        send(nodes[0], shop.bot, "last")
        assert_reported(["last"])
    assert texts(delivered(receiver)) == [*visible, "last"]


def test_a_key_and_its_webhook_follow_a_rename_and_not_the_name(nodes, receiver, shop):
    old, new, start = shop.bot, f"{shop.bot}-renamed", position(nodes[0])
    with webhook(nodes[0], receiver, shop.key):
        succeeds(nodes[0].api("PUT", f"/users/{old}", json={"username": new}))
        create_user(nodes[0], old)
        assert get(nodes[1], f"/keys/{shop.key_name}")["account"] == new
        send(nodes[0], old, "confidential")
        assert fetch(nodes[2], shop.ann, send(nodes[1], shop.ann, "renamed", key=shop.key)["id"])["from"] == jid(new)
        assert statuses(call(nodes[1], "GET", archive_path(old), shop.key), post(nodes[1], shop.ann, "forged", old, shop.key)) == [403] * 2
        assert texts(events(nodes[1], start, key=shop.key)) == texts(eventually(lambda: delivered(receiver), "the delivery")) == ["renamed"]


def test_an_open_event_stream_does_not_pass_to_the_next_owner_of_the_name(nodes, shop):
    with stream(nodes[1], bearer(shop.key)) as frames:
        next(frames)
        succeeds(nodes[0].api("PUT", f"/users/{shop.bot}", json={"username": f"{shop.bot}-renamed"}))
        create_user(nodes[0], shop.bot)
        send(nodes[0], shop.bot, "confidential")
        send(nodes[0], f"{shop.bot}-renamed", "own")
        assert "confidential" not in next(frames, {"data": ""})["data"]


def test_a_key_is_refused_during_a_lockout_and_its_webhook_misses_nothing(nodes, receiver, shop):
    id, start = send(nodes[0], shop.ann, "text", shop.bot)["id"], position(nodes[0])
    with webhook(nodes[0], receiver, shop.key):
        succeeds(nodes[0].api("POST", f"/lockouts/{shop.bot}"))
        send(nodes[0], shop.own_room, "during the lockout")
        paths = (archive_path(shop.bot), archive_path(shop.own_room), f"/users/{shop.bot}/conversations", f"/messages?after={start}")
        answers = [call(nodes[1], "GET", path, shop.key) for path in paths]
        answers += [post(nodes[1], shop.ann, "text", key=shop.key), upload(nodes[1], "a.png", b"x", key=shop.key)]
        answers += [edit(nodes[1], shop.bot, id, "new", key=shop.key), retract(nodes[1], shop.bot, id, key=shop.key)]
        assert [answer.ok for answer in answers] == [False] * 8
        assert delivered(receiver) == []
        succeeds(nodes[0].api("DELETE", f"/lockouts/{shop.bot}"))
        send(nodes[0], shop.ann, "afterwards", key=shop.key)
        eventually(lambda: "afterwards" in texts(delivered(receiver)), "the delivery")
    assert texts(delivered(receiver)) == texts(events(nodes[1], start, key=shop.key)) == ["during the lockout", "afterwards"]


def test_a_key_is_deleted_with_its_account(nodes, receiver, shop):
    with stream(nodes[1], bearer(shop.key)) as frames, webhook(nodes[0], receiver, shop.key) as id:
        next(frames)
        succeeds(nodes[0].api("DELETE", f"/users/{shop.bot}"))
        create_user(nodes[0], shop.bot)
        send(nodes[0], shop.bot, "confidential")
        assert not any("confidential" in frame["data"] for frame in frames)
        assert call(nodes[2], "GET", f"/keys/{shop.key_name}").status_code == 404
        assert call(nodes[2], "GET", archive_path(shop.bot), shop.key).status_code == 401
        assert get(nodes[2], f"/webhooks/{id}")["state"] == "resting"
    assert delivered(receiver) == []


def test_a_key_needs_an_existing_account_and_chat_scopes_and_keeps_both(nodes, shop):
    path, settings = f"/keys/{shop.key_name}", {"scopes": SCOPES, "expires": None}

    def update(path, fields):
        return call(nodes[1], "PUT", path, headers={"If-Match": call(nodes[1], "GET", path).headers["ETag"]}, json=fields)

    for scope in ("users:read", "logins:write", "messages:write", "keys:write", "backup:read"):
        wider = settings | {"scopes": [*SCOPES, scope]}
        assert failure(call(nodes[1], "POST", "/keys", json=wider | {"name": "refused", "account": shop.bot})) == INVALID, scope
        assert failure(update(path, wider)) == INVALID, scope
    for name in ("nobody", "", f"{shop.bot}@elsewhere.example"):
        assert call(nodes[1], "POST", "/keys", json=settings | {"name": "refused", "account": name}).status_code in (400, 404), name
    assert failure(update(path, settings | {"account": shop.ann})) == INVALID
    assert failure(update(f"/keys/{create_key(nodes[0], *SCOPES)[0]}", settings | {"account": shop.ann})) == INVALID
    for fields in ({}, {"account": None}, {"account": shop.bot}):
        succeeds(update(path, settings | fields))
        assert get(nodes[2], path)["account"] == shop.bot
    rotated = succeeds(call(nodes[2], "POST", f"{path}/rotate", json={"overlap": 0})).json()["key"]
    assert statuses(*(call(nodes[2], "GET", archive_path(name), rotated) for name in (shop.bot, shop.ann))) == [200, 403]


def test_the_command_line_creates_a_key_for_one_account(nodes):
    bot = account(nodes[0])
    options = [part for scope in SCOPES for part in ("--scope", scope)]
    key = cli_output(nodes[0], "key", "create", f"{bot}-key", "--account", bot, *options, "--expires", "never").strip()
    assert get(nodes[1], f"/keys/{bot}-key")["account"] == bot
    assert statuses(*(call(nodes[1], "GET", archive_path(name), key) for name in (bot, "admin"))) == [200, 403]
