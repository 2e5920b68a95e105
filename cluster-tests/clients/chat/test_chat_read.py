"""Reading and searching archives and conversations: over REST, by XMPP clients, in the console and on the command line."""

import html
import json
import re
from datetime import UTC, datetime, timedelta
from xml.sax.saxutils import escape

import pytest

from harness.chat_api import (
    OLDER_SCOPES,
    Audit,
    account,
    archive_path,
    archived,
    bodies,
    call,
    create_group,
    create_key,
    failure,
    get,
    name_of,
    online,
    ready,
    send,
    stanza_id,
)
from harness.cli import cli_output
from harness.console import Visitor, text
from harness.node import DOMAIN, jid
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.stanzas import ask, ask_with_results, change
from harness.xmpp.user import User, body, create_room, features
from harness.xmpp.xml_stream import Stanza

FULL_TEXT = "{urn:xmpp:fulltext:0}fulltext"
TEXTS = ["Your order has shipped", "Where is my ORDER?", "Grüße aus Köln", "shipped: a <b> & 'c'", "reordering", "Tea at five", "bye"]
SEARCHES = {
    "order": [0, 1, 4],
    "SHIPPED  order": [0],
    "KÖLN grüße": [2],
    "ko\u0308ln GRUSSE": [2],
    "<b> & 'c'": [3],
    "order tea": [],
    # These occur only in the XML around the text.
    "body": [],
    "amp": [],
    " ": range(len(TEXTS)),
}


@pytest.fixture(scope="module")
def nodes(cluster):
    return ready(cluster)


@pytest.fixture(scope="module")
def talk(nodes):
    """Ann, and the room that she owns. Both archives have `TEXTS`, alternately from Bob and from Cyd, in different milliseconds."""
    ann = User(nodes[0], "ann")
    room = create_room(nodes[0], ann.jid)
    for name in ("bob", "cyd"):
        create_user(nodes[0], name)
    for number, one in enumerate(TEXTS):
        for to in ("ann", room):
            send(nodes[0], to, one, ("bob", "cyd")[number % 2])
        accepted = datetime.now(UTC) + timedelta(milliseconds=2)
        eventually(lambda accepted=accepted: datetime.now(UTC) > accepted, "the next millisecond")
    send(nodes[0], "bob", "an order that Ann must not find", "cyd")
    return ann, room


@pytest.fixture(params=["user", "room"])
def owner(request, talk):
    return "ann" if request.param == "user" else talk[1]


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


def test_with_selects_a_contact_or_a_sender(nodes, owner):
    for contact, expected in (("bob", TEXTS[::2]), (jid("cyd"), TEXTS[1::2]), ("bob@elsewhere.example", []), ("nobody", [])):
        assert bodies(archived(nodes[1], owner, **{"with": contact})) == expected, contact


def test_start_and_end_are_inclusive(nodes, owner):
    times = [one["time"] for one in archived(nodes[1], owner)]
    in_another_zone = (datetime.fromisoformat(times[2]) + timedelta(hours=2)).isoformat().replace("+00:00", "+02:00")
    assert bodies(archived(nodes[1], owner, start=times[2])) == bodies(archived(nodes[1], owner, start=in_another_zone)) == TEXTS[2:]
    assert bodies(archived(nodes[1], owner, end=times[2])) == TEXTS[:3]
    assert bodies(archived(nodes[1], owner, start=times[2], end=times[4], order="newest")) == TEXTS[4:1:-1]
    assert archived(nodes[1], owner, start=times[4], end=times[2]) == archived(nodes[1], owner, end="1960-01-01T00:00:00Z") == []


@pytest.mark.smoke
def test_text_finds_the_bodies_with_all_words(nodes, owner):
    for words, expected in SEARCHES.items():
        assert bodies(archived(nodes[2], owner, text=words)) == [TEXTS[at] for at in expected], words
    found = pages(nodes, archive_path(owner), text="order", order="newest", limit=1, **{"with": "bob"})
    assert [one["body"] for page in found for one in page] == [TEXTS[4], TEXTS[0]]


def test_text_ignores_spelling_variants_but_keeps_syllables_apart(nodes):
    ann = account(nodes[0])
    matches = {"lodz": "Łódź", "TROMSØ": "tromso", "DIYARBAKIR": "Diyarbakır", "coeur": "cœur", "하": "하늘", "か": "かき"}
    matches |= {"don't": "don\u2019t", '"so"': "„so“", "データ": "ﾃﾞｰﾀ", "abc": "\uff21\uff22\uff23", "fin": "\ufb01n", "silbe": "Sil\u00adbe"}
    matches["مرحب"] = "مَرْحَب"
    matches["احمد"] = "أحـــمد"
    matches["שלם"] = "שָׁלֵם"
    for one in (*matches.values(), "한국", "がき"):
        send(nodes[0], ann, one)
    for words, expected in matches.items():
        assert bodies(archived(nodes[1], ann, text=words)) == [expected], words


def search(client, words, room=""):
    """The results of a full-text search (XEP-0431), and its reply."""
    fields = f"<field var='FORM_TYPE'><value>urn:xmpp:mam:2</value></field><field var='{FULL_TEXT}'><value>{escape(words)}</value></field>"
    query = f"<query xmlns='urn:xmpp:mam:2'><x xmlns='jabber:x:data' type='submit'>{fields}</x></query>"
    *results, reply = ask_with_results(client, query, room, "set")
    return [one.all("body")[0].text for one in results], reply


def test_a_client_has_the_same_search(talk, owner):
    ann, room = talk[0], "" if owner == "ann" else owner
    assert "urn:xmpp:fulltext:0" in features(ann, room)
    assert FULL_TEXT in {field.get("var") for field in ask(ann, "<query xmlns='urn:xmpp:mam:2'/>", room).all("field")}
    for words, expected in SEARCHES.items():
        found, reply = search(ann, words, room)
        assert (found, reply.all("fin")[0].get("complete")) == ([TEXTS[at] for at in expected], "true"), words
    assert search(ann, "x" * 201, room)[1].get("type") == "error"


def test_a_client_cannot_search_an_archive_that_it_cannot_read(nodes, talk):
    room = create_room(nodes[0], jid("bob"), membersOnly=True)
    send(nodes[0], room, "a secret order")
    for address in (jid("bob"), room):
        found, reply = search(talk[0], "order", address)
        assert (found, reply.error) == ([], "forbidden")


def test_an_archive_lists_what_people_wrote_without_receipts_and_markers(nodes):
    ann, bob = User(nodes[0]), online(nodes[1])
    ann.message(bob.jid, body("helo"), "first").message(bob.jid, body("hello", corrects="first"), "second")
    ann.message(bob.jid, "<encrypted xmlns='urn:xmpp:omemo:2'><payload>c2VjcmV0</payload></encrypted><store xmlns='urn:xmpp:hints'/>", "third")
    delivered = [bob.expect("message") for _ in range(3)]
    bob.message(ann.jid, "<received xmlns='urn:xmpp:receipts' id='first'/>")
    bob.message(ann.jid, "<displayed xmlns='urn:xmpp:chat-markers:0' id='second'/>").settle()
    first, second, third = archived(nodes[2], ann.user)
    assert [one["id"] for one in (first, second, third)] == [stanza_id(one) for one in delivered]
    assert abs(datetime.fromisoformat(first.pop("time")) - datetime.now(UTC)) < timedelta(minutes=5)
    stanza = Stanza(first.pop("stanza"))
    assert (stanza.get("id"), stanza.get("from"), stanza.body) == ("first", f"{ann.jid}/r", "helo")
    flags = {"encrypted": False, "retracted": False, "nick": None, "sentBy": None}
    flags |= {"attachments": [], "metadata": None, "replyTo": None, "thread": None}
    assert first == {"id": first["id"], "type": "chat", "from": ann.jid, "to": bob.jid, "body": "helo", **flags}
    assert (second["body"], third["body"], third["encrypted"]) == ("hello", None, True)
    assert archived(nodes[2], ann.user, text="c2VjcmV0") == []


def test_a_room_message_has_the_real_sender_and_the_nickname(nodes):
    ann = User(nodes[0])
    room = create_room(nodes[0], ann.jid)
    ann.join(room, "Ann")
    id = ann.say(room, body("hello"))
    (message,) = archived(nodes[1], room)
    assert [message[field] for field in ("id", "type", "from", "to", "nick", "sentBy")] == [id, "groupchat", ann.jid, room, "Ann", None]


def test_invalid_parameters_and_unknown_archives_are_rejected(nodes, owner):
    for name, value in [
        *(("limit", value) for value in (0, 101, "many")),
        *(("start", value) for value in ("yesterday", "2026-03-01T09:00:00")),
        *(("after", value) for value in ("unknown", "1")),
        ("after", archived(nodes[0], "bob", order="newest")[0]["id"]),
        ("end", "soon"),
        ("order", "random"),
        ("with", "@"),
        ("text", "x" * 201),
        ("colour", "green"),
    ]:
        assert failure(call(nodes[0], "GET", archive_path(owner), params={name: value})) == (400, "IllegalArgumentException"), (name, value)


def test_an_unknown_user_or_room_is_not_found(nodes, talk):
    for name in ("nobody", "ann@elsewhere"):
        for path in (f"/users/{name}/messages", f"/users/{name}/conversations"):
            assert failure(call(nodes[0], "GET", path)) == (404, "UserNotFoundException"), path
    assert failure(call(nodes[0], "GET", "/rooms/nowhere/messages")) == (404, "RoomNotFoundException")


def test_a_new_user_or_room_does_not_inherit_the_archive_of_its_name(nodes):
    name = account(nodes[0])
    room = create_room(nodes[0], jid("admin"))
    for to in (name, room):
        send(nodes[0], to, "old")
    assert nodes[0].api("DELETE", f"/users/{name}").ok and nodes[0].api("DELETE", f"/chatrooms/{name_of(room)}").ok
    create_user(nodes[0], name)
    assert nodes[0].api("POST", "/chatrooms", json={"roomName": name_of(room), "persistent": True, "logEnabled": True}).ok
    assert archived(nodes[1], name) == archived(nodes[1], room) == unread(nodes[1], name) == []


def unread(node, name):
    return [(one["with"], one["lastMessage"]["body"], one["unread"]) for one in get(node, f"/users/{name}/conversations")["conversations"]]


def test_conversations_are_chats_and_logged_rooms_with_the_most_recent_first(nodes):
    ann, bob, cyd = User(nodes[0]), account(nodes[0]), account(nodes[0])
    owned, entered, foreign = create_room(nodes[0], ann.jid), create_room(nodes[0], jid(bob)), create_room(nodes[0], jid(bob))
    by_group = create_room(nodes[0], jid(bob), memberGroups=[create_group(nodes[0], ann.user)])
    unlogged = create_room(nodes[0], ann.jid, logEnabled=False)
    ann.join(entered, "Ann")
    send(nodes[0], ann.user, "early", bob)
    for room in (owned, entered, foreign, by_group, unlogged):
        send(nodes[0], room, "news", bob)
    send(nodes[0], cyd, "question", ann.user)
    send(nodes[0], ann.user, "notice")
    send(nodes[0], ann.user, "late", bob)
    expected = [(jid(bob), "late", 2), (DOMAIN, "notice", 1), (jid(cyd), "question", 0), *((room, "news", 1) for room in (by_group, entered, owned))]
    assert unread(nodes[1], ann.user) == expected
    found = pages(nodes, f"/users/{ann.user}/conversations", "conversations", limit=2)
    assert [[one["with"] for one in page] for page in found] == [[one[0] for one in expected[at : at + 2]] for at in (0, 2, 4)]
    assert bodies(archived(nodes[1], ann.user, **{"with": DOMAIN})) == ["notice"]


def test_a_correction_is_not_unread(nodes):
    ann, bob = account(nodes[0]), online(nodes[0])
    bob.message(jid(ann), body("helo")).message(jid(ann), body("hello") + "<replace xmlns='urn:xmpp:message-correct:0' id='x'/>").settle()
    assert unread(nodes[1], ann) == [(bob.jid, "hello", 1)]


def test_a_search_finds_its_matches_in_a_long_archive(nodes):
    ann, bob = account(nodes[0]), online(nodes[0])
    texts = [f"needle {number}" if number % 97 == 0 else "hay" for number in range(600)]
    for one in texts:
        bob.message(jid(ann), body(one))
    bob.settle()
    found = pages(nodes, f"/users/{ann}/messages", text="needle", limit=3)
    assert [one["body"] for page in found for one in page] == [one for one in texts if one != "hay"]


@pytest.mark.parametrize("kind", ["chat", "room"])
def test_markers_and_own_messages_lower_the_unread_count(nodes, kind):
    ann, bob = online(nodes[0]), account(nodes[0])
    peer, to = jid(bob), ann.user
    if kind == "room":
        peer = to = create_room(nodes[0], ann.jid)
        ann.join(peer, "Ann")
    for number in range(5):
        send(nodes[0], to, f"number {number}", bob)
    messages = [ann.expect("message", child="body") for _ in range(5)]
    assert unread(nodes[1], ann.user) == [(peer, "number 4", 5)]

    marked = stanza_id(messages[1]) if kind == "room" else messages[1].get("id")
    ann.message(peer, f"<displayed xmlns='urn:xmpp:chat-markers:0' id='{marked}'/>").settle()
    assert unread(nodes[1], ann.user) == [(peer, "number 4", 3)]

    earlier = stanza_id(messages[0]) if kind == "room" else messages[0].get("id")
    ann.message(peer, f"<displayed xmlns='urn:xmpp:chat-markers:0' id='{earlier}'/>").settle()
    assert unread(nodes[1], ann.user) == [(peer, "number 4", 3)], "a device that is behind changes nothing"

    sync = "urn:xmpp:mds:displayed:0"
    by = peer if kind == "room" else ann.jid
    displayed = f"<displayed xmlns='{sync}'><stanza-id xmlns='urn:xmpp:sid:0' by='{by}' id='{stanza_id(messages[3])}'/></displayed>"
    change(ann, f"<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='{sync}'><item id='{peer}'>{displayed}</item></publish></pubsub>")
    assert unread(nodes[1], ann.user) == [(peer, "number 4", 1)]

    ann.message(peer, body("reply")).settle()
    assert unread(nodes[1], ann.user) == [(peer, "reply", 0)]
    send(nodes[0], to, "again", bob)
    assert unread(nodes[1], ann.user) == [(peer, "again", 1)]
    send(nodes[0], peer, "reply over REST", ann.user)
    assert unread(nodes[1], ann.user) == [(peer, "reply over REST", 0)]


@pytest.fixture(scope="module")
def flooded(nodes):
    """A user with 105 unread messages."""
    name, sender = account(nodes[0]), User(nodes[0])
    for number in range(105):
        sender.message(jid(name), body(f"number {number}"))
    sender.settle()
    return name


def test_the_unread_count_stops_at_100_and_a_page_has_50_messages_by_default(nodes, flooded):
    assert [one[1:] for one in unread(nodes[1], flooded)] == [("number 104", 100)]
    assert [len(page) for page in pages(nodes, archive_path(flooded))] == [50, 50, 5]


@pytest.mark.smoke
def test_reading_needs_archive_read_and_is_audited_once_without_the_search_text(nodes, talk):
    room = talk[1]
    paths = ["/users/ann/messages", "/users/ann/messages?text=shipped&with=bob", "/users/ann/conversations", archive_path(room)]
    _, weak = create_key(nodes[0], *OLDER_SCOPES, "chat:write", "logins:write")
    name, key = create_key(nodes[0], "archive:read")
    audit = Audit(nodes[0])
    for path in paths * 2:
        answer = call(nodes[0], "GET", path, weak)
        assert answer.status_code == 403 and "archive:read" in answer.text
        get(nodes[0], path, key)
    entries = audit.read()
    assert [entry["summary"] for entry in entries] == [
        "read the messages of user ann",
        "searched the messages of user ann",
        "read the conversations of user ann",
        f"read the messages of MUC room {room}",
    ]
    assert all(name in entry["username"] for entry in entries)
    assert jid("bob") in entries[1]["details"] and "shipped" not in json.dumps(entries)


def rows(page):
    """The text of each message on a console page."""
    assert page.status_code == 200, page.text
    return [html.unescape(cell) for cell in re.findall('<td class="message"[^>]*>(.*?)</td>', page.text, re.DOTALL)]


def link(page, label):
    return html.unescape(re.search(f'<a href="([^"]*)"[^>]*>{label}', page.text)[1])


def test_the_console_links_to_an_archive_searches_it_and_audits_that(nodes, owner):
    admin, audit = Visitor(nodes[1]), Audit(nodes[1])
    path = link(admin.get(f"{'user' if owner == 'ann' else 'room'}?name={owner}"), "Read and search")
    assert rows(admin.get(path)) == TEXTS[::-1]
    assert rows(admin.get(f"{path}&text=ORDER&with=bob")) == [TEXTS[4], TEXTS[0]]
    assert "No messages found." in text(admin.get(f"{path}&text=absent"))
    reads = {entry["summary"].partition(" of ")[0] for entry in audit.read() if entry["username"] == "admin" and owner in entry["summary"]}
    assert reads >= {"read the messages", "searched the messages"}


def test_the_console_pages_to_older_messages(nodes, flooded):
    admin = Visitor(nodes[1])
    first = admin.get(f"messages?user={flooded}")
    assert "(100 unread)" in text(first)
    assert rows(first) + rows(admin.get(link(first, "Older messages"))) == [f"number {number}" for number in range(104, 4, -1)]
    assert [admin.get(f"messages?{query}").status_code for query in ("user=nobody", f"room=nowhere@conference.{DOMAIN}")] == [404, 404]


def test_the_console_shows_markup_as_text(nodes):
    markup, name = '"><img src=x onerror=alert(1)>', account(nodes[0])
    room = create_room(nodes[0], jid(name))
    send(nodes[0], name, markup)
    send(nodes[0], room, markup, nick=markup)
    admin = Visitor(nodes[0])
    for query in (f"user={name}", f"room={room}", f"user={name}&text={markup}"):
        page = admin.get(f"messages?{query}")
        assert rows(page) == [markup] and "<img src=x" not in page.text


def test_a_delegated_administrator_needs_archive_read_for_the_console_page(nodes, talk):
    for scopes, status in ((["users:write", "messages:write", "chat:write"], 403), (["users:read", "archive:read"], 200)):
        name = account(nodes[0])
        assert call(nodes[0], "PUT", f"/users/{name}/rights", json={"scopes": scopes, "expires": None}).ok
        deputy = Visitor(nodes[0], name, "secret")
        page = deputy.get("messages?user=ann")
        assert (page.status_code, TEXTS[0] in page.text) == (status, status == 200)
        assert ("Read and search" in deputy.get("user?name=ann").text) == (status == 200)


def test_the_command_line_lists_and_searches_an_archive(nodes, owner):
    command = ["message", "list", "ann"] if owner == "ann" else ["room", "message", "list", name_of(owner)]
    messages = archived(nodes[0], owner)

    def ids(*options):
        return cli_output(nodes[0], *command, "--quiet", *options).split()

    assert ids("--text", "order", "--with", "bob", "--order", "newest") == [messages[4]["id"], messages[0]["id"]]
    assert ids("--start", messages[5]["time"]) == [messages[5]["id"], messages[6]["id"]]
    assert ids("--limit", 1, "--after", messages[1]["id"]) == [messages[2]["id"]]
    assert json.loads(cli_output(nodes[0], *command, "--limit", 2, "--json"))["messages"] == messages[:2]
    (line,) = [line for line in cli_output(nodes[0], *command).splitlines() if "Grüße aus Köln" in line]
    assert messages[2]["id"] in line and jid("bob") in line


def test_the_command_line_lists_conversations_without_the_control_characters_of_users(nodes):
    ann, bob = account(nodes[0]), account(nodes[0])
    send(nodes[0], ann, "first line\nsecond \x9b31m line", bob)
    for command in ("conversations", "list"):
        output = cli_output(nodes[0], "message", command, ann)
        (line,) = [line for line in output.split("\n") if jid(bob) in line]
        assert "first line" in line and "second" in line and "\x9b" not in output
    assert cli_output(nodes[0], "message", "conversations", ann, "--quiet").split() == [jid(bob)]


def test_quiet_commands_print_the_message_id_and_the_password(nodes):
    ann = account(nodes[0])
    sent = cli_output(nodes[0], "message", "send", "--to", ann, "--quiet", "hello")
    assert sent.split() == cli_output(nodes[0], "message", "list", ann, "--quiet").split()
    assert cli_output(nodes[0], "login-token", "create", ann, "--quiet").startswith("hearthlogin_")
