"""The message feed: long polling, server-sent events, webhooks and `hearth message watch`."""

import concurrent.futures
import json

import pytest
from standardwebhooks import Webhook

from harness.chat_api import (
    OLDER_SCOPES,
    Audit,
    account,
    archived,
    bearer,
    bot_account,
    call,
    create_group,
    create_key,
    delivered,
    events,
    failure,
    get,
    hibernate,
    name_of,
    online,
    position,
    post,
    ready,
    send,
    stream,
    watch,
)
from harness.cli import cli_output
from harness.cluster import leader, start_cluster
from harness.node import DOMAIN, Node, jid
from harness.rest import create_user
from harness.servers.webhooks import Receiver, allowing
from harness.waiting import eventually
from harness.xmpp.user import User, body, create_room


@pytest.fixture(scope="module")
def nodes(receiver):
    """The last test of this module kills one of them."""
    nodes = start_cluster(config=allowing(receiver))
    yield ready(nodes)
    for node in nodes:
        node.kill()


def texts(found):
    return [event["data"]["body"] for event in found]


def missed(node, after, **query):
    return [(event["data"]["body"], sorted(event["data"]["offline"])) for event in events(node, after, offline="true", **query)]


def test_an_event_has_the_archived_message_and_is_the_same_on_every_node(nodes):
    ann, bot = User(nodes[0]), account(nodes[0])
    send(nodes[0], bot, "before the position")
    start = get(nodes[0], "/messages")
    assert start["events"] == []
    ann.message(jid(bot), body("question")).settle()
    name, key = create_key(nodes[0], "chat:write")
    send(nodes[1], ann.user, "answer", bot, key=key)
    found = events(nodes[0], start["next"])
    assert [event["data"] for event in found] == archived(nodes[0], ann.user)
    assert [(event["data"]["body"], event["data"]["sentBy"]) for event in found] == [("question", None), ("answer", f"API key {name}")]
    for event in found:
        assert (event["specversion"], event["type"]) == ("1.0", "messages.created")
        assert (event["subject"], event["time"]) == (f"messages/{event['data']['id']}", event["data"]["time"])
    assert events(nodes[1], start["next"], limit=1) == events(nodes[2], start["next"]) == found
    assert events(nodes[2], found[0]["id"]) == found[1:]


def test_a_long_poll_returns_with_the_first_message_that_its_filter_selects(nodes):
    bot, other = account(nodes[0]), account(nodes[0])
    start, audit = position(nodes[0]), Audit(nodes[0])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        poll = pool.submit(get, nodes[1], "/messages", after=start, to=bot, wait=25)
        eventually(audit.read, "the start of the poll")
        send(nodes[0], other, "for another user")
        send(nodes[2], bot, "for the bot")
        page = poll.result(timeout=15)
    assert texts(page["events"]) == ["for the bot"]
    assert get(nodes[2], "/messages", after=page["next"], to=bot, wait=1) == {"events": [], "next": page["next"]}


def test_the_filters_for_users_and_rooms_add_up(nodes):
    ann, bob, cyd = (account(nodes[0]) for _ in range(3))
    tea, lab = create_room(nodes[0], jid(ann)), create_room(nodes[0], jid(ann))
    start = position(nodes[0])
    for to in (ann, bob, cyd, tea, lab):
        send(nodes[0], to, to, ann)
    for query, expected in [
        ({}, [ann, bob, cyd, tea, lab]),
        ({"to": ann}, [ann]),
        ({"to": f"{cyd},{jid(bob)}"}, [bob, cyd]),
        ({"room": name_of(tea)}, [tea]),
        ({"room": f"{lab},{name_of(tea)}"}, [tea, lab]),
        ({"to": bob, "room": lab}, [bob, lab]),
    ]:
        assert texts(events(nodes[1], start, **query)) == expected, query


def test_a_filter_finds_a_message_behind_many_that_it_skips(nodes):
    ann, bot, other = User(nodes[0]), account(nodes[0]), account(nodes[0])
    start = position(nodes[0])
    for number in range(150):
        ann.message(jid(other), body(number))
    ann.message(jid(bot), body("last")).settle()
    assert texts(get(nodes[1], "/messages", after=start, to=bot)["events"]) == ["last"]
    assert len(get(nodes[1], "/messages", after=start)["events"]) == 100
    assert texts(events(nodes[1], start, limit=7)) == [*map(str, range(150)), "last"]


def test_the_feed_omits_what_archives_do_not_list_and_what_was_removed(nodes):
    ann, bob = User(nodes[0]), online(nodes[1])
    logged, unlogged = create_room(nodes[0], ann.jid), create_room(nodes[0], ann.jid, logEnabled=False)
    start = position(nodes[0])
    send(nodes[0], unlogged, "not logged")
    assert call(nodes[0], "DELETE", f"/rooms/{name_of(logged)}/messages/{send(nodes[0], logged, 'moderated')['id']}").ok
    for content in (
        body("not stored") + "<no-store xmlns='urn:xmpp:hints'/>",
        "<received xmlns='urn:xmpp:receipts' id='x'/>",
        "<displayed xmlns='urn:xmpp:chat-markers:0' id='x'/>",
        "<composing xmlns='http://jabber.org/protocol/chatstates'/>",
    ):
        ann.message(bob.jid, content)
    ann.message(bob.jid, body("retracted"), "mistake").settle()
    ann.retract(bob.jid, "mistake").message(bob.jid, body("kept")).settle()
    assert texts(events(nodes[2], start)) == ["kept"]


@pytest.mark.smoke
def test_offline_selects_the_messages_that_no_connected_client_got(nodes):
    present, sleeping, away, queueless = online(nodes[1]), online(nodes[2]), account(nodes[0]), bot_account(nodes[0])
    hibernate(nodes[2], sleeping)
    start = position(nodes[0])
    names = [present.user, sleeping.user, away, queueless]
    assert [send(nodes[0], name, name)["offline"] for name in names] == [0, 1, 1, 1]
    present.message(jid(away), body("from a client")).settle()
    online(nodes[0], away)  # A later login does not change the events.
    assert missed(nodes[1], start) == [*((name, [jid(name)]) for name in names[1:]), ("from a client", [jid(away)])]
    assert missed(nodes[1], start, to=f"{present.user},{sleeping.user}") == [(sleeping.user, [sleeping.jid])]
    assert not any("offline" in event["data"] for event in events(nodes[1], start, offline="false"))


def test_offline_lists_the_absent_members_of_a_room(nodes):
    inside, sleeping, outside = online(nodes[0]), online(nodes[1]), online(nodes[2])
    owner, admin, by_group, banned, sender = (account(nodes[0]) for _ in range(5))
    members = [inside.jid, sleeping.jid, outside.jid, jid(sender), f"{banned}@elsewhere.example"]
    groups = [create_group(nodes[0], by_group, banned)]
    room = create_room(nodes[0], jid(owner), admins=[jid(admin)], members=members, memberGroups=groups, outcasts=[jid(banned)])
    attended = create_room(nodes[0], inside.jid)
    inside.join(room, "Inside")
    inside.join(attended, "Inside")
    sleeping.join(room, "Sleeping")
    hibernate(nodes[1], sleeping)
    start = position(nodes[0])
    send(nodes[0], attended, "everybody is here")
    send(nodes[0], room, "meeting", sender)
    absent = sorted([sleeping.jid, outside.jid, jid(owner), jid(admin), jid(by_group)])
    assert missed(nodes[2], start) == missed(nodes[2], start, room=room) == [("meeting", absent)]
    assert missed(nodes[2], start, to=f"{by_group},{inside.user}") == [("meeting", [jid(by_group)])]
    assert missed(nodes[2], start, to=inside.user) == missed(nodes[2], start, room=attended) == []
    outside.join(room, "Outside")
    assert missed(nodes[2], start) == [("meeting", [one for one in absent if one != outside.jid])]


def test_invalid_filters_and_foreign_positions_are_rejected(nodes):
    ann = account(nodes[0])
    unlogged = create_room(nodes[0], jid(ann), logEnabled=False)
    for query in ({"room": unlogged}, {"offline": "perhaps"}, {"wait": 26}, {"limit": 0}, {"limit": 1001}, {"after": "?"}, {"types": "users"}):
        assert failure(call(nodes[0], "GET", "/messages", params=query)) == (400, "IllegalArgumentException"), query
    for to in ("nobody", f"{ann}@elsewhere", f"{ann},nobody"):
        assert failure(call(nodes[0], "GET", "/messages", params={"to": to})) == (404, "UserNotFoundException"), to
    assert failure(call(nodes[0], "GET", "/messages?room=nowhere")) == (404, "RoomNotFoundException")
    answer = call(nodes[0], "GET", "/messages", params={"after": get(nodes[0], "/changes")["next"]})
    assert (failure(answer), answer.json()["now"]) == ((410, "GoneException"), position(nodes[0]))
    assert call(nodes[0], "GET", "/changes", params={"after": position(nodes[0])}).status_code == 410


def test_a_position_before_the_retained_archive_is_gone_and_names_where_to_continue():
    node = Node("[xmpp]\narchive_messages = 2\n").serving()
    try:
        bot, start = bot_account(node), position(node)
        for number in range(5):
            send(node, bot, f"number {number}")
        node.restart()  # A node purges its archive when it starts.
        eventually(lambda: len(archived(node, bot)) == 2, "the purge")
        answer = call(node, "GET", "/messages", params={"after": start})
        assert failure(answer) == (410, "GoneException")
        assert texts(events(node, answer.json()["now"])) == ["number 3", "number 4"]
        with stream(node, after=start) as frames:
            lost = next(json.loads(frame["data"]) for frame in frames if frame.get("event") != "position")
            assert lost["type"] == "changes.lost"
    finally:
        node.kill()


def test_a_webhook_gets_the_rest_of_a_batch_that_has_partly_expired(tmp_path):
    receiver = Receiver(tmp_path)
    receiver.answers = [500] * 100
    node = Node(allowing(receiver) + "[xmpp]\narchive_messages = 2\n").serving()
    try:
        group = create_group(node, *(bot_account(node) for _ in range(5)))
        assert call(node, "POST", "/webhooks", json={"url": receiver.url, "messages": {}}).status_code == 201
        send(node, None, "hello", group=group)
        batch = eventually(lambda: delivered(receiver), "the first attempt")
        node.restart()
        eventually(lambda: any(event["type"] == "changes.lost" for event in delivered(receiver)), "the report of the gap")
        receiver.answers = []
        eventually(lambda: json.loads(receiver.deliveries[-1][1])["events"] == batch[3:], "the retained messages")
        assert "webhook events expired before delivery" in "".join(node.log)
    finally:
        node.kill()
        receiver.server.shutdown()


def test_the_feed_and_sending_need_store_format_3():
    node = Node("[cluster]\nformat = 2\n").serving()
    try:
        ann = account(node)
        for answer in (call(node, "GET", "/messages"), post(node, ann, "hello")):
            assert answer.status_code == 503 and "format" in answer.text, answer.text
        assert archived(node, ann) == []
    finally:
        node.kill()


def test_the_feed_needs_archive_read_and_is_audited_once(nodes, receiver):
    ann = account(nodes[0])
    _, weak = create_key(nodes[0], *OLDER_SCOPES, "chat:write", "logins:write")
    name, key = create_key(nodes[0], "archive:read")
    audit = Audit(nodes[0])
    for accept in ("application/json", "text/event-stream"):
        assert call(nodes[0], "GET", "/messages", weak, accept=accept, stream=True).status_code == 403
    assert call(nodes[0], "POST", "/webhooks", weak, json={"url": receiver.url, "messages": {}}).status_code == 403
    for _ in range(2):
        get(nodes[0], "/messages", key, to=ann)
    (entry,) = audit.read()
    assert entry["summary"] == "read the message feed" and name in entry["username"] and ann in entry["details"]


@pytest.mark.smoke
def test_an_event_stream_continues_on_another_node_from_the_last_event_id(nodes):
    bot, other = account(nodes[0]), account(nodes[0])
    with stream(nodes[1], to=bot) as frames:
        start = next(frames)
        assert (start["event"], json.loads(start["data"])) == ("position", {"position": start["id"]})
        send(nodes[0], other, "skipped")
        send(nodes[0], bot, "first\nof two")
        first = next(frames)
    assert "event" not in first and [json.loads(first["data"])] == events(nodes[0], start["id"], to=bot)
    send(nodes[0], bot, "second")
    with stream(nodes[2], {"Last-Event-ID": first["id"]}, to=bot) as frames:
        assert next(frames)["event"] == "position"
        assert json.loads(next(frames)["data"])["data"]["body"] == "second"


def test_an_event_stream_ends_when_its_key_is_deleted(nodes):
    ann = account(nodes[0])
    name, key = create_key(nodes[0], "archive:read")
    with stream(nodes[1], bearer(key)) as frames:
        next(frames)
        assert call(nodes[0], "DELETE", f"/keys/{name}").ok
        send(nodes[0], ann, "confidential")
        assert not any("confidential" in frame["data"] for frame in frames)


def test_a_webhook_gets_signed_events_with_its_filter_until_it_accepts_them(nodes, receiver):
    present, away, other = online(nodes[1]), account(nodes[0]), account(nodes[0])
    send(nodes[0], away, "before the webhook")
    start, names = position(nodes[0]), [away, present.user]
    receiver.deliveries.clear()
    receiver.answers, audit = [500], Audit(nodes[0])
    secret = cli_output(nodes[0], "webhook", "create", receiver.url, "--messages", "--offline", "--to", ",".join(names)).strip()
    (webhook,) = get(nodes[1], "/webhooks")["webhooks"]
    try:
        assert webhook["messages"] == {"to": names, "room": [], "offline": True}
        assert any(away in entry["details"] for entry in audit.read())
        for name in (present.user, other, away):
            send(nodes[0], name, f"for {name}")
        (refused, _), (headers, payload) = receiver.delivery(0), receiver.delivery(1)
        assert headers["webhook-id"] == refused["webhook-id"]
        found = Webhook(secret).verify(payload, headers)["events"]
        assert texts(found) == [f"for {away}"] and found == events(nodes[0], start, to=away, offline="true")
    finally:
        assert call(nodes[0], "DELETE", f"/webhooks/{webhook['id']}").ok


def test_a_filter_follows_the_account_and_not_its_name(nodes, receiver):
    node, old = nodes[0], account(nodes[0])
    new, start = f"{old}-renamed", position(node)
    receiver.deliveries.clear()
    assert call(node, "POST", "/webhooks", json={"url": receiver.url, "messages": {"to": [old]}}).status_code == 201
    (webhook,) = get(node, "/webhooks")["webhooks"]

    def delivered():
        return {one for _, payload in list(receiver.deliveries) for one in texts(json.loads(payload)["events"])}

    try:
        send(node, old, "before the rename")
        eventually(delivered, "that delivery has started")
        assert node.api("PUT", f"/users/{old}", json={"username": new}).ok
        create_user(node, old)
        send(node, old, "for the next owner of the name")
        send(node, new, "after the rename")
        assert texts(events(nodes[1], start, to=new)) == ["before the rename", "after the rename"]
        assert texts(events(nodes[1], start, to=old)) == ["for the next owner of the name"]

        eventually(lambda: "after the rename" in delivered(), "the delivery")
        assert delivered() == {"before the rename", "after the rename"}
        assert node.api("DELETE", f"/users/{new}").ok
        (webhook,) = get(node, "/webhooks")["webhooks"]
        assert (webhook["messages"]["to"], webhook["state"]) == ([new], "off")
    finally:
        assert call(node, "DELETE", f"/webhooks/{webhook['id']}").ok


def test_a_webhook_with_an_invalid_filter_is_not_created(nodes, receiver):
    for fields, status in [
        ({"messages": {"to": ["nobody"]}}, 404),
        ({"messages": {"room": ["nowhere"]}}, 404),
        ({"messages": {"from": ["admin"]}}, 400),
        ({"messages": {}, "types": ["users"]}, 400),
    ]:
        assert call(nodes[0], "POST", "/webhooks", json={"url": receiver.url, **fields}).status_code == status, fields


def test_watch_prints_earlier_and_new_messages_with_its_filters(nodes):
    bot, other = account(nodes[0]), account(nodes[0])
    room, start = create_room(nodes[0], jid(other)), position(nodes[0])
    send(nodes[0], other, "skipped")
    send(nodes[0], bot, "earlier", other)
    with watch(nodes[1], "--after", start, "--to", bot, "--room", name_of(room)) as output:
        assert output.readline().rstrip("\n").split("\t")[1:] == [jid(other), jid(bot), "earlier"]
        send(nodes[0], room, "new")
        assert output.readline().rstrip("\n").split("\t")[1:] == [DOMAIN, room, "new"]
    with watch(nodes[2], "--after", start, "--to", other, "--offline", "--json") as output:
        assert [json.loads(output.readline()) for _ in range(2)] == events(nodes[0], start, to=other, offline="true")


def test_a_reader_and_a_webhook_miss_nothing_when_the_leader_is_killed(nodes, receiver):
    bot, victim = account(nodes[0]), leader(nodes)
    survivors = [node for node in nodes if node is not victim]
    receiver.deliveries.clear()
    assert call(victim, "POST", "/webhooks", json={"url": receiver.url, "messages": {"to": [bot]}}).status_code == 201
    expected = [f"number {number}" for number in range(20)]

    def send_all(some):
        for text in some:
            eventually(lambda text=text: post(survivors[0], bot, text, headers={"Idempotency-Key": text}).ok, text)

    with stream(victim, to=bot) as frames:
        next(frames)
        send_all(expected[:10])
        seen = [json.loads(next(frames)["data"]) for _ in range(5)]
        receiver.delivery(0)
        victim.kill()
    send_all(expected[10:])
    for node in survivors:
        assert texts(seen + events(node, seen[-1]["id"], to=bot)) == expected
    eventually(lambda: expected[-1] in texts(delivered(receiver)), "the last delivery")
    assert texts(delivered(receiver)) == expected
