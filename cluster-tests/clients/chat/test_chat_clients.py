"""The chat API with other programs, on one node: the command line, slixmpp, a webhook library and a browser."""

import asyncio
import csv
import io
import json
import pathlib
import re

import pytest
from axe_core_python.base import AXE_SCRIPT
from standardwebhooks import Webhook

from chat.samples import BULK, INVOICE, PICTURE, REASON, extras, import_history, texts
from harness.browser import WebBrowser
from harness.chat_api import (
    Audit,
    account,
    archive_path,
    archived,
    bodies,
    call,
    conversations,
    create_group,
    edit,
    events,
    fetch,
    get,
    mark_read,
    name_of,
    online,
    position,
    ready,
    retract,
    send,
    stanza_id,
    succeeds,
    watch,
)
from harness.cli import cli_output, run_cli
from harness.console import Console, log_in
from harness.node import DOMAIN, Node, jid
from harness.servers.webhooks import allowing
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import logged_in
from harness.xmpp.pubsub import PubSubClient
from harness.xmpp.stanzas import finish
from harness.xmpp.user import body, contents, create_room, meet

SCOPES = ("chat:write", "archive:read")
SYNC = "urn:xmpp:mds:displayed:0"
UPDATED = "messages.updated"


@pytest.fixture(scope="module")
def node(receiver):
    node = Node(allowing(receiver)).serving()
    import_history(ready([node])[0])
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.fixture(scope="module")
def nodes(node):
    """For the fixtures of conftest.py, which spread their requests over three nodes."""
    return [node] * 3


def changes(found):
    return [(event["type"], event["data"]["id"], event["data"]["body"]) for event in found]


def export(node, criteria, format, key=None, **more):
    return call(node, "POST", "/archive/export", key, json={"criteria": criteria, "format": format}, **more)


def test_the_command_line_sends_to_a_user_a_group_and_a_room(node):
    ann, bob = account(node), account(node)
    room, group = create_room(node, jid(ann)), create_group(node, ann)
    sent = json.loads(cli_output(node, "message", "send", "--to", ann, "one", "--json"))
    cli_output(node, "message", "send", "--group", group, "--from", bob, "two")
    cli_output(node, "message", "send", "--to", room, "--from", bob, "--nick", "Bob", "three")
    cli_output(node, "message", "send", "--to", ann, "dry", "--dry-run")
    messages = archived(node, ann) + archived(node, room)
    assert messages[0]["id"] == sent["id"]
    expected = [(DOMAIN, None, "one"), (jid(bob), None, "two"), (jid(bob), "Bob", "three")]
    assert [(one["from"], one["nick"], one["body"]) for one in messages] == expected


def test_the_command_line_lists_and_searches_an_archive(node, owner):
    command = ["message", "list", "ann"] if owner == "ann" else ["room", "message", "list", name_of(owner)]
    messages = archived(node, owner)

    def ids(*options):
        return cli_output(node, *command, "--quiet", *options).split()

    assert ids("--text", "order", "--with", "bob", "--order", "newest") == [messages[4]["id"], messages[0]["id"]]
    assert ids("--start", messages[5]["time"]) == [messages[5]["id"], messages[6]["id"]]
    assert ids("--limit", 1, "--after", messages[1]["id"]) == [messages[2]["id"]]
    assert json.loads(cli_output(node, *command, "--limit", 2, "--json"))["messages"] == messages[:2]
    (line,) = [line for line in cli_output(node, *command).splitlines() if "Grüße aus Köln" in line]
    assert messages[2]["id"] in line and jid("bob") in line


def test_the_command_line_lists_conversations_without_the_control_characters_of_users(node):
    ann, bob = account(node), account(node)
    send(node, ann, "first line\nsecond \x9b31m line", bob)
    for command in ("conversations", "list"):
        output = cli_output(node, "message", command, ann)
        (line,) = [line for line in output.split("\n") if jid(bob) in line]
        assert "first line" in line and "second" in line and "\x9b" not in output
    assert cli_output(node, "message", "conversations", ann, "--quiet").split() == [jid(bob)]


def test_quiet_commands_print_the_message_id_and_the_password(node):
    ann = account(node)
    sent = cli_output(node, "message", "send", "--to", ann, "--quiet", "hello")
    assert sent.split() == cli_output(node, "message", "list", ann, "--quiet").split()
    assert cli_output(node, "login-token", "create", ann, "--quiet").startswith("hearthlogin_")


def test_slixmpp_and_the_api_understand_each_others_attachments_replies_edits_reactions_and_retractions(node):
    ann, bot = account(node), account(node)

    async def converse():
        async with logged_in(node, ann) as client:
            for number in (66, 308, 424, 444, 447, 461):
                client.register_plugin(f"xep_{number:04}")
            for name in ("message_correction", "message_retract"):
                client.happened[name] = asyncio.Queue()
                client.add_event_handler(name, client.happened[name].put_nowait)
            client.send_presence()

            async def next_of_ann():
                """The last message of the conversation, once the server has stored what the client has sent."""
                await client.plugin["xep_0054"].publish_vcard(client.plugin["xep_0054"].make_vcard(), timeout=TIMEOUT)
                return archived(node, bot, updates="true")[-1]

            question = client.make_message(jid(bot), INVOICE, mtype="chat")
            question["thread"] = "t1"
            question.append(client.plugin["xep_0447"].get_sfs(path=pathlib.Path(__file__), uris=[INVOICE]))
            question.send()
            asked = await next_of_ann()
            assert (asked["attachments"], asked["thread"]) == ([{"url": INVOICE}], "t1")

            id = send(node, ann, "Tae", bot, attachments=[{"url": PICTURE}], replyTo=asked["id"], thread="t1")["id"]
            answer = await client.wait("message")
            assert (answer["oob"]["url"], answer["reply"]["id"], answer["thread"]) == (PICTURE, question["id"], "t1")
            succeeds(edit(node, bot, id, "Tea"))
            correction = await client.wait("message_correction")
            assert (correction["replace"]["id"], correction["body"]) == (answer["id"], f"Tea\n{PICTURE}")

            client.plugin["xep_0444"].send_reactions(jid(bot), answer["id"], ["👍"])
            thanks = client.plugin["xep_0461"].make_reply(jid(bot), answer["id"], "Tea", mto=jid(bot), mbody="Tahnks", mtype="chat")
            thanks.send()
            state = await next_of_ann()
            assert (state["body"], state["replyTo"]) == ("Tahnks", id)
            assert fetch(node, bot, id)["reactions"] == [{"emoji": "👍", "count": 1, "from": [jid(ann)]}]
            client.plugin["xep_0308"].build_correction(thanks["id"], jid(bot), mbody="Thanks").send()
            state = await next_of_ann()
            assert (state["body"], state["replyTo"]) == ("Thanks", id)
            client.plugin["xep_0424"].send_retraction(jid(bot), thanks["id"])
            assert (await next_of_ann())["retracted"]

            succeeds(retract(node, bot, id))
            assert (await client.wait("message_retract"))["retract"]["id"] == answer["id"]

    asyncio.run(converse())


def test_the_command_line_sends_extras(node):
    ann = account(node)
    first = send(node, ann, "first")["id"]
    options = ["--attach", PICTURE, "--attach", INVOICE, "--metadata", '{"order":1042}', "--thread", "t1", "--reply-to", first]
    sent = fetch(node, ann, cli_output(node, "message", "send", "--to", ann, "--quiet", *options, "second").strip())
    assert (sent["from"], sent["body"], sent["replyTo"]) == (DOMAIN, "second", first)
    assert extras(sent) == {"attachments": [{"url": PICTURE}, {"url": INVOICE}], "metadata": {"order": 1042}, "thread": "t1"}
    for metadata in ("{", "[]"):
        assert run_cli(node, "message", "send", "--to", ann, "--metadata", metadata, "third").returncode != 0
    assert bodies(archived(node, ann)) == ["first", "second"]


def test_the_command_line_sends_an_attachment_without_text(node):
    ann = account(node)
    cli_output(node, "message", "send", "--to", ann, "--attach", PICTURE)
    assert [one["attachments"] for one in archived(node, ann)] == [[{"url": PICTURE}]]


def test_the_command_line_shows_edits_and_retracts_messages(node, talk):
    id = stanza_id(talk.post("first"))
    command, owner, removal = (["room", "message"], name_of(talk.archive), "remove") if talk.is_room else (["message"], talk.archive, "retract")
    cli_output(node, *command, "edit", owner, id, "second")
    state = fetch(node, talk.archive, id)
    assert state["body"] == "second" and "second" in cli_output(node, *command, "show", owner, id)
    assert json.loads(cli_output(node, *command, "show", owner, id, "--json")) == state
    assert json.loads(cli_output(node, *command, "list", owner, "--updates", "--json"))["messages"] == [state]
    cli_output(node, *command, removal, owner, id, "--yes")
    assert fetch(node, talk.archive, id)["retracted"]
    refused = run_cli(node, *command, "edit", owner, id, "third")
    assert refused.returncode != 0 and "retracted" in refused.stderr


def test_the_command_line_clears_a_room_only_with_confirmation(node):
    room = create_room(node, jid(account(node)))
    send(node, room, "text")
    assert run_cli(node, "room", "message", "clear", name_of(room)).returncode != 0
    assert bodies(archived(node, room)) == ["text"]
    cli_output(node, "room", "message", "clear", name_of(room), "--yes")
    assert archived(node, room) == []


def test_the_command_line_follows_updates_and_creates_a_webhook_for_them(node, receiver):
    bot = account(node)
    id, start = send(node, bot, "first")["id"], position(node)
    succeeds(edit(node, bot, id, "second"))
    with watch(node, "--after", start, "--updates", "--json") as output:
        assert changes([json.loads(output.readline())]) == [(UPDATED, id, "second")]
    cli_output(node, "webhook", "create", receiver.url, "--messages", "--updates", "--to", bot)
    (created,) = get(node, "/webhooks")["webhooks"]
    succeeds(call(node, "DELETE", f"/webhooks/{created['id']}"))
    assert created["messages"] == {"to": [bot], "room": [], "offline": False, "updates": True}


def test_users_can_be_filtered_by_presence(node):
    present, gone, never = online(node), online(node), account(node)
    finish(gone)
    eventually(lambda: not get(node, f"/users/{gone.user}")["online"], "the end of the session")
    names = {present.user, gone.user, never}
    for filter, expected in [
        ("online=true", {present.user}),
        ("online=false", {gone.user, never}),
        ("online=false AND lastSeen>2020-01-01", {gone.user}),
        ('lastSeen=""', {never}),
    ]:
        assert {one["username"] for one in get(node, "/users", filter=filter)["users"]} & names == expected, filter
    assert set(cli_output(node, "user", "list", "--filter", "online=true", "--quiet").split()) & names == {present.user}


def test_the_command_line_removes_messages_changes_a_role_and_kicks(node):
    room, owner, author = meet([node] * 2)
    ids = [author.say(room, body("spam"), id) for id in ("first", "second")]
    cli_output(node, "room", "message", "remove", name_of(room), *ids, "--reason", REASON)
    assert [author.expect("message", child="moderated").all("reason")[0].text for _ in ids] == [REASON, REASON]
    assert contents(owner.archive(room))[:2] == ["retracted", "retracted"]
    cli_output(node, "room", "occupant", "role", name_of(room), "Author", "moderator", "--reason", REASON)
    assert author.expect("presence", child="reason").all("item")[0].get("role") == "moderator"
    cli_output(node, "room", "occupant", "kick", name_of(room), "Author", "--reason", REASON)
    assert author.expect("presence", type="unavailable", code=307).all("reason")[0].text == REASON


def test_slixmpp_and_the_api_learn_what_the_other_has_read(node):
    ann, bob = account(node), account(node)
    first, second, _ = (send(node, ann, text, bob)["id"] for text in ("first", "second", "third"))

    async def read():
        client = PubSubClient(ann, "phone", SYNC)
        client.register_plugin("xep_0490")
        await client.arrive(node)
        try:
            # The API creates the node, whose configuration must meet the publish options of clients.
            succeeds(mark_read(node, ann, bob, first))
            assert await client.told(SYNC) == ("items", [("item", jid(bob))])
            (item,) = (await client.plugin["xep_0490"].catch_up(timeout=TIMEOUT))["pubsub"]["items"]
            assert (item["id"], item["displayed"]["stanza_id"]["id"]) == (jid(bob), first)
            await client.plugin["xep_0490"].flag_chat(jid(bob), second, timeout=TIMEOUT)
            assert conversations(node, ann) == [(jid(bob), "third", 1)]
        finally:
            await client.disconnect()

    asyncio.run(read())


def test_the_command_line_marks_a_conversation_as_read(node):
    ann, bob = account(node), account(node)
    first, *_ = (send(node, ann, f"number {number}", bob)["id"] for number in range(3))
    cli_output(node, "message", "mark-read", ann, bob, "--up-to", first)
    assert json.loads(cli_output(node, "message", "conversations", ann, "--json"))["unread"] == 2
    assert "unread in all conversations: 2" in run_cli(node, "message", "conversations", ann).stderr
    cli_output(node, "message", "mark-read", ann, jid(bob))
    assert conversations(node, ann) == [(jid(bob), "number 2", 0)]


def test_a_webhook_gets_signed_events_with_its_filter_until_it_accepts_them(node, receiver):
    present, away, other = online(node), account(node), account(node)
    send(node, away, "before the webhook")
    start, names = position(node), [away, present.user]
    receiver.deliveries.clear()
    receiver.answers, audit = [500], Audit(node)
    secret = cli_output(node, "webhook", "create", receiver.url, "--messages", "--offline", "--to", ",".join(names)).strip()
    (webhook,) = get(node, "/webhooks")["webhooks"]
    try:
        assert webhook["messages"] == {"to": names, "room": [], "offline": True}
        assert any(away in entry["details"] for entry in audit.read())
        for name in (present.user, other, away):
            send(node, name, f"for {name}")
        (refused, _), (headers, payload) = receiver.delivery(0), receiver.delivery(1)
        assert headers["webhook-id"] == refused["webhook-id"]
        found = Webhook(secret).verify(payload, headers)["events"]
        assert texts(found) == [f"for {away}"] and found == events(node, start, to=away, offline="true")
    finally:
        assert call(node, "DELETE", f"/webhooks/{webhook['id']}").ok


def test_watch_prints_earlier_and_new_messages_with_its_filters(node):
    bot, other = account(node), account(node)
    room, start = create_room(node, jid(other)), position(node)
    send(node, other, "skipped")
    send(node, bot, "earlier", other)
    with watch(node, "--after", start, "--to", bot, "--room", name_of(room)) as output:
        assert output.readline().rstrip("\n").split("\t")[1:] == [jid(other), jid(bot), "earlier"]
        send(node, room, "new")
        assert output.readline().rstrip("\n").split("\t")[1:] == [DOMAIN, room, "new"]
    with watch(node, "--after", start, "--to", other, "--offline", "--json") as output:
        assert [json.loads(output.readline()) for _ in range(2)] == events(node, start, to=other, offline="true")


def test_the_command_line_creates_a_key_for_one_account(node):
    bot = account(node)
    options = [part for scope in SCOPES for part in ("--scope", scope)]
    key = cli_output(node, "key", "create", f"{bot}-key", "--account", bot, *options, "--expires", "never").strip()
    assert get(node, f"/keys/{bot}-key")["account"] == bot
    assert [call(node, "GET", archive_path(name), key).status_code for name in (bot, "admin")] == [200, 403]


def test_all_interfaces_write_the_same_files_in_which_text_stays_text(node, tmp_path):
    ann, files = online(node).user, {}
    forged = "2026-03-01T00:00:00.000Z boss@example.org to all"
    texts = ["=1+1", ' @x;"=2\n-3', f'a, "b"\n\n{forged}\u2028{forged}\x85{forged}\u202e', "<b>é</b>"]
    for content in texts:
        send(node, ann, content)
    console = Console(node)
    for format in ("csv", "transcript"):
        cli_output(node, "message", "search", "--participant", ann, "--format", format, "--file", tmp_path / format)
        content = export(node, {"participants": [ann]}, format).content
        assert content == (tmp_path / format).read_bytes() == console.post("compliance-download", "search", participants=ann, format=format).content
        files[format] = content.decode("utf-8-sig")
    end = "Search complete. Messages found: 4"
    assert bodies(csv.DictReader(io.StringIO(files["csv"]))) == ["'=1+1", " '@x;\"'=2\n'-3", *texts[2:], end]
    _, *headings, last = (line for line in files["transcript"].splitlines() if line[:1].strip())
    assert (len(headings), last) == (4, end) and "\u202e" not in files["transcript"]
    assert bodies(map(json.loads, io.StringIO(cli_output(node, "message", "search", "--participant", ann, "--json")))) == texts
    assert "&lt;b&gt;é" in console.post("compliance", "search", participants=ann).text
    assert run_cli(node, "message", "search", "--start", "soon", "--file", tmp_path / "failed").returncode
    assert {file.name for file in tmp_path.iterdir()} == set(files)


@pytest.mark.needs("chromium")
def test_a_search_in_the_browser_can_be_cancelled_and_continued(node, cleanup):
    browser = WebBrowser()
    cleanup.callback(browser.close)

    def wait_until_idle():
        browser.wait(
            "return document.readyState === 'complete' && document.querySelector('#results') && !document.body.innerText.includes('Cancel search')"
        )

    log_in(browser, node)
    browser.open(f"{node.url}/console/compliance?participants=list@partner.example")
    browser.click("form.form button")
    wait_until_idle()
    browser.run("const real = fetch; window.fetch = (_, {signal}) => new Promise((_, fail) => { window.fetch = real; signal.onabort = fail })")
    browser.click("#search-next button")
    assert "Cancel search" in browser.text()
    browser.click("#search-next button")
    wait_until_idle()
    assert "so far. Cancelled." in browser.text()
    browser.run(AXE_SCRIPT)
    assert browser.run("return axe.run({resultTypes: ['violations']}).then((found) => found.violations)") == []
    for _ in range(2):
        browser.run("document.querySelector('#search-next button')?.click()")
        wait_until_idle()
    assert re.findall(r"bulk \d+", browser.text()) == BULK and "Search complete: 250 messages." in browser.text()
    assert browser.complaints() == []
