"""Each subject of the chat API across three nodes. Its logic is tested in cluster-tests/in-process/src/chat."""

import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from chat.samples import BULK, INVOICE, PICTURE, REASON, TEXTS, extras, import_history, texts
from harness import uploads
from harness.chat_api import (
    NOT_ALLOWED,
    Audit,
    Dialogue,
    account,
    archive_path,
    archived,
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
    ready,
    received,
    retract,
    send,
    stanza_id,
    stream,
    succeeds,
    upload,
    webhook,
)
from harness.cluster import leader, start_cluster
from harness.directory import use
from harness.node import DOMAIN, jid
from harness.servers.webhooks import allowing
from harness.waiting import eventually
from harness.xmpp.pubsub import PUBSUB
from harness.xmpp.stanzas import ask, change, finish
from harness.xmpp.user import BY_MODERATOR, User, body, chat_history, contents, create_room, meet

EXTRAS = {
    "attachments": [{"url": PICTURE, "description": "Tea & <cake> 🍰"}, {"url": INVOICE}],
    "metadata": {"order": 1042, "lines": [{"name": "<b>]]>&'\"", "price": 1.5, "gift": None}], "note": "für\nzwei \u0001"},
    "thread": "order <1042>",
}
NO_EXTRAS = {"attachments": [], "metadata": None, "thread": None}
WRITERS = ["api", "client"]
SYNC = "urn:xmpp:mds:displayed:0"
STARTED = "started a compliance search"
ARCHIVING = "conversation.messageArchiving"


@pytest.fixture(scope="module")
def nodes(receiver):
    """The last test of this module kills one of them."""
    nodes = start_cluster(config=allowing(receiver) + uploads.LISTENER)
    import_history(ready(nodes)[0])
    yield nodes
    for node in nodes:
        node.kill()


@pytest.mark.smoke
def test_a_message_of_a_user_is_in_both_archives_and_is_copied_to_the_senders_clients(nodes):
    ann, bob = online(nodes[1]), online(nodes[2])
    change(ann, "<enable xmlns='urn:xmpp:carbons:2'/>")
    sent = send(nodes[0], bob.user, "hello", ann.user)
    message = bob.expect("message")
    assert (message.get("from"), message.body, stanza_id(message)) == (ann.jid, "hello", sent["id"])
    (copy,) = ann.expect("message", sender=ann.jid, child="sent").all("message")
    assert (copy.get("to"), copy.findtext("{*}body"), copy.get("id")) == (bob.jid, "hello", message.get("id"))
    assert list(ann.archive()) == list(bob.archive()) == [sent["id"]]


def test_every_node_answers_a_retry_with_the_first_response(nodes):
    ann, bob = account(nodes[0]), account(nodes[0])
    room, group = create_room(nodes[0], jid(ann)), create_group(nodes[0], ann, bob)
    for number, target in enumerate(({"to": ann}, {"to": room}, {"to": None, "group": group})):
        once = {"Idempotency-Key": f"retry-{number}"}
        first, *retries = [send(node, body=f"number {number}", headers=once, **target) for node in nodes]
        assert retries == [first, first]
        assert post(nodes[1], body="another text", headers=once, **target).status_code == 422
    assert [bodies(archived(nodes[0], owner)) for owner in (ann, room, bob)] == [["number 0", "number 2"], ["number 1"], ["number 2"]]


def pages(nodes, path, field="messages", **query):
    """All pages, each from another node."""
    found = []
    while not found or query["after"]:
        assert len(found) < 20, "the paging does not end"
        page = get(nodes[len(found) % len(nodes)], path, **query)
        found.append(page[field])
        query["after"] = page["next"]
    return found


@pytest.mark.smoke
def test_pages_continue_on_any_node_in_both_orders(nodes, owner):
    for order, expected in ((None, TEXTS), ("oldest", TEXTS), ("newest", TEXTS[::-1])):
        found = pages(nodes, archive_path(owner), order=order, limit=3)
        assert [bodies(page) for page in found] == [expected[:3], expected[3:6], expected[6:]]
        assert [bodies(page) for page in pages(nodes, archive_path(owner), order=order, limit=len(TEXTS))] == [expected]


def question(node, start, bot):
    """The one message that a bot has got since a position."""
    (event,) = eventually(lambda: events(node, start, to=bot), "the question")
    assert event["data"]["type"] == "chat"
    return event["data"]


@pytest.mark.smoke
def test_the_answer_to_a_private_message_in_a_room_is_private(nodes):
    talk, bystander = Dialogue(nodes, "room"), User(nodes[2])
    room, start = talk.archive, position(nodes[0])
    bystander.join(room, "Bystander")
    talk.ann.message(f"{room}/Bob", body("What is my PIN?"), "question").settle()
    asked = question(nodes[2], start, talk.bob.user)
    assert (asked["from"], asked["nick"]) == (f"{room}/Ann", "Ann")

    once = {"replyTo": asked["id"], "headers": {"Idempotency-Key": asked["id"]}}
    (id,) = {send(node, asked["from"], "1234", talk.bob.user, **once)["id"] for node in nodes}
    answer = talk.ann.expect("message", child="body")
    assert (answer.get("from"), answer.get("type"), answer.body, answer.all("reply")[0].get("id")) == (f"{room}/Bob", "chat", "1234", "question")
    assert answer.xml.find("{http://jabber.org/protocol/muc#user}x") is not None and talk.bob.jid not in answer
    assert received(talk.ann) == received(bystander) == archived(nodes[0], room) == []
    own = fetch(nodes[0], talk.bob.user, id)
    assert (own["from"], own["to"], own["replyTo"]) == (talk.bob.jid, f"{room}/Ann", asked["id"])
    first, second = archived(nodes[2], talk.ann.user)
    assert (second["id"], second["from"], second["replyTo"]) == (stanza_id(answer), f"{room}/Bob", first["id"])


@pytest.mark.smoke
def test_every_read_returns_the_extras_and_clients_get_them_as_standard_extensions(nodes, talk):
    question, start = talk.answer(body("Where is my invoice?")), position(nodes[0])
    message = talk.post("Here 🍰", replyTo=stanza_id(question), **EXTRAS)
    assert message.body == f"Here 🍰\n{PICTURE}\n{INVOICE}"
    assert [one.text for one in message.xml.findall("{jabber:x:oob}x/{*}url")] == [PICTURE, INVOICE]
    assert json.loads(message.xml.findtext("{urn:xmpp:json-msg:0}payload/{urn:xmpp:json:0}json")) == EXTRAS["metadata"]
    assert message.xml.findtext("{jabber:client}thread") == EXTRAS["thread"]
    author = f"{talk.archive}/Bob" if talk.is_room else talk.bob.jid
    assert message.xml.find("{urn:xmpp:reply:0}reply").attrib == {"id": talk.name(question), "to": author}

    for read in (
        talk.state(message),
        talk.listed()[-1],
        talk.listed(updates="true")[-1],
        archived(nodes[2], talk.bobs_archive, text="🍰")[0],
        get(nodes[2], f"/users/{talk.bob.user}/conversations")["conversations"][0]["lastMessage"],
        events(nodes[2], start)[0]["data"],
        events(nodes[2], start, updates="true")[0]["data"],
    ):
        assert (read["id"], read["body"], read["replyTo"], extras(read)) == (stanza_id(message), "Here 🍰", stanza_id(question), EXTRAS)
    assert (extras(talk.state(question)), talk.state(question)["replyTo"]) == (NO_EXTRAS, None)


@pytest.mark.smoke
def test_an_edit_replaces_the_text_whoever_has_sent_and_edited_the_message(nodes, talk):
    for sender in WRITERS:
        message = talk.say(sender, "first")
        before = talk.state(message)
        assert (before["body"], before.get("edited"), before["reactions"]) == ("first", None, [])
        for editor in WRITERS:
            correction = talk.edit(editor, message, f"by {editor}")
            assert (correction.body, correction.all("replace")[0].get("id")) == (f"by {editor}", message.get("id"))
            assert correction.get("from").removesuffix("/r") == message.get("from").removesuffix("/r")
            assert [one.attrib for one in correction.all("occupant-id")] == [one.attrib for one in message.all("occupant-id")]
            state = talk.state(message)
            assert state == before | {"body": f"by {editor}", "edited": talk.listed()[-1]["time"], "stanza": state["stanza"]}
            assert state == talk.state(correction) == talk.listed(updates="true")[-1] == fetch(nodes[1], talk.bobs_archive, state["id"])
    assert bodies(talk.listed()) == ["first", "by api", "by client"] * 2
    assert bodies(talk.listed(updates="true")) == ["by client"] * 2


def test_an_edit_that_races_a_retraction_leaves_no_text(nodes, talk):
    with ThreadPoolExecutor() as pool:
        for _ in range(8):
            id = send(nodes[0], talk.to_bob, "secret", talk.ann.user)["id"]
            edited = pool.submit(edit, nodes[0], talk.archive, id, "another secret")
            succeeds(retract(nodes[1], talk.archive, id))
            assert edited.result().ok or failure(edited.result()) == NOT_ALLOWED
    assert talk.listed(text="secret") == []


def user(node, name):
    return get(node, f"/users/{name}")


def message(room, id):
    return f"/rooms/{name_of(room)}/messages/{id}"


def test_a_user_is_online_while_a_connected_client_is_available(nodes):
    name = account(nodes[0])
    assert user(nodes[2], name)["online"] is False and "lastSeen" not in user(nodes[2], name)
    before = time.time() * 1000 - 1
    client = User(nodes[1], name)
    assert user(nodes[2], name)["online"] is False
    for presence, expected in (("<presence/>", True), ("<presence type='unavailable'/>", False), ("<presence><show>xa</show></presence>", True)):
        client.send(presence).settle()
        assert user(nodes[2], name)["online"] is expected, presence
    assert before <= user(nodes[2], name)["lastSeen"] <= time.time() * 1000
    before = time.time() * 1000 - 1
    finish(client)
    eventually(lambda: not user(nodes[2], name)["online"], "the end of the session")
    (last_seen,) = {user(node, name)["lastSeen"] for node in nodes}
    assert before <= last_seen <= time.time() * 1000


def test_a_removed_message_and_its_correction_become_tombstones(nodes):
    room, owner, author = meet(nodes)
    start = get(nodes[0], "/messages")["next"]
    id = author.say(room, body("hunter2"), "first")
    correction = author.say(room, body("hunter3", corrects="first"), "second")
    author.say(room, body("kept"), "third")
    audit = Audit(nodes[0])
    assert call(nodes[2], "DELETE", message(room, id), params={"reason": REASON}).status_code == 200
    for client in (owner, author):
        for version in (id, correction):
            notice = client.expect("message", sender=room, child="moderated")
            assert (notice.all("retract")[0].get("id"), notice.all("reason")[0].text) == (version, REASON)
    (entry,) = audit.read()
    assert entry["summary"] == f"removed a message of MUC room {name_of(room)}" and id in entry["details"] and REASON in entry["details"]
    assert call(nodes[0], "DELETE", message(room, id)).status_code == 200
    assert contents(owner.archive(room)) == ["retracted", "retracted", "kept", "retract", "retract"]
    for node in nodes:
        messages = archived(node, room)
        assert [(one["body"], one["retracted"]) for one in messages] == [(None, True), (None, True), ("kept", False)]
        assert "hunter" not in str(messages) + str(get(node, "/messages", after=start))
        assert archived(node, room, text="hunter") == []
    assert chat_history(nodes[0], room)[:3] == [BY_MODERATOR, BY_MODERATOR, "kept"]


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


@pytest.mark.smoke
def test_a_key_sends_and_uploads_only_as_its_account(nodes):
    bot, ann, bob = (account(nodes[0]) for _ in range(3))
    key_name, key = create_key(nodes[0], "chat:write", "archive:read", account=bot)
    own_room = create_room(nodes[0], jid(ann), members=[jid(bot)])
    for sender in (None, bot, jid(bot).upper()):
        for to in (ann, own_room):
            sent = fetch(nodes[2], to, send(nodes[1], to, "text", sender, key=key)["id"])
            assert (sent["from"], sent["sentBy"]) == (jid(bot), f"API key {key_name}")
    group = create_group(nodes[0], bob)
    for sender in (ann, "admin", "nobody"):
        answers = [post(nodes[1], to, "forged", sender, key) for to in (bob, bot, own_room)]
        answers += [post(nodes[1], None, "forged", sender, key, group=group), upload(nodes[1], "forged.png", b"x", sender, key)]
        assert [answer.status_code for answer in answers] == [403] * 5, sender
    assert not post(nodes[1], bob, "forged", DOMAIN, key).ok
    assert archived(nodes[2], bob) == []
    closed = create_room(nodes[0], jid(ann), membersOnly=True)
    assert failure(post(nodes[1], closed, "text", key=key)) == NOT_ALLOWED
    succeeds(upload(nodes[1], "own.png", b"x", key=key))
    assert [one["name"] for one in get(nodes[2], "/files", username=bot)["files"]] == ["own.png"]


def steps(nodes, criteria, **fields):
    """Runs each step on the next node."""
    while True:
        nodes = nodes[1:] + nodes[:1]
        page = succeeds(call(nodes[0], "POST", "/archive/search", json={"criteria": criteria, **fields})).json()
        yield page
        fields["after"] = page["next"]
        if not page["next"]:
            return


def test_a_search_continues_on_every_node_with_one_audit_entry_and_a_fixed_end(nodes):
    audit, running = Audit(nodes[0]), steps(nodes, {"participants": ["early"], "text": "bulk"}, limit=60)
    pages = [next(running)]
    send(nodes[0], "early", "bulk, but too late")
    pages += running
    assert [one for page in pages for one in bodies(page["messages"])] == BULK
    progress = [page["progress"] for page in pages]
    assert progress == sorted(progress) and progress[0] < progress[-1] == 100
    (entry,) = (one for one in audit.read() if one["summary"] == STARTED)
    assert "participants = early" in entry["details"] and "bulk" not in entry["details"]


def first_offline_message(node, name):
    return User(node, name).send("<presence/>").expect("message", child="delay").body


@pytest.mark.smoke
def test_without_archiving_messages_are_delivered_and_reported_but_in_no_archive(nodes, receiver):
    node = nodes[2]
    ann, bob, away = online(nodes[0]), online(nodes[1]), account(node)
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
