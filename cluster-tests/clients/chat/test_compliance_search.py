"""The compliance search (docs/guides/compliance-search.md) in the API, the CLI and the console."""

import csv
import io
import json
import re

import pytest
import requests
from axe_core_python.base import AXE_SCRIPT

from harness.browser import WebBrowser
from harness.chat_api import (
    INVALID,
    OLDER_SCOPES,
    Audit,
    account,
    bodies,
    call,
    create_key,
    displayed,
    failure,
    name_of,
    online,
    ready,
    send,
    succeeds,
)
from harness.cli import cli_output, run_cli
from harness.console import Console, log_in, text
from harness.node import DOMAIN, jid
from harness.rest import create_user
from harness.xmpp.user import body, create_room, meet

STARTED = "started a compliance search"
REMOTE = "tom@partner.example"
MARCH_1, DAY = 1_772_323_200_000, 86_400_000
BULK = [f"bulk {number}" for number in range(250)]
# Day of March 2026, sender, recipient and text. The account `late` is missing in the first run of the import.
HISTORY = [
    (1, jid("early"), jid("late"), "in both runs"),
    (2, REMOTE, jid("late"), "backfilled"),
    *((3, jid("early"), "list@partner.example", one) for one in BULK),
    (4, jid("early"), REMOTE, "Résumé of the contract"),
]


@pytest.fixture(scope="module")
def nodes(cluster):
    node = ready(cluster)[0]
    lines = [{"begin": {"source": "dump", "domain": DOMAIN, "messages": len(HISTORY), "about": []}}]
    for number, (day, sender, to, content) in enumerate(HISTORY):
        stanza = f"<message xmlns='jabber:client' type='chat'>{body(content)}</message>"
        lines.append({"message": {"at": MARCH_1 + (day - 1) * DAY + number, "from": sender, "to": to, "stanza": stanza, "waits": False}})
    dump = "\n".join(map(json.dumps, [*lines, {"end": {"about": []}}]))
    for name in ("early", "late"):
        create_user(node, name)
        succeeds(call(node, "POST", "/import", headers={"Content-Type": "application/x-ndjson"}, params={"id": "ab" * 32}, data=dump))
        send(node, name, "live")
    return cluster


def step(node, criteria, key=None, headers=None, **fields):
    return call(node, "POST", "/archive/search", key, headers, json={"criteria": criteria, **fields})


def steps(nodes, criteria, **fields):
    """Runs each step on the next node."""
    while True:
        nodes = nodes[1:] + nodes[:1]
        page = succeeds(step(nodes[0], criteria, **fields)).json()
        yield page
        fields["after"] = page["next"]
        if not page["next"]:
            return


def search(nodes, **criteria):
    return [message for page in steps(nodes, criteria) for message in page["messages"]]


def export(node, criteria, format, key=None, **more):
    return call(node, "POST", "/archive/export", key, json={"criteria": criteria, "format": format}, **more)


def test_imported_history_is_found_once_by_period_participants_and_words(nodes):
    assert bodies(search(nodes, participants=["late"])) == ["in both runs", "backfilled", "live"]
    assert bodies(search(nodes, start="2026-03-02", end="2026-03-02")) == ["backfilled"]
    assert bodies(search(nodes, end="2026-03-01T01:00:00+01:00")) == ["in both runs"]
    assert len(search(nodes, participants=[REMOTE])) == 2
    assert bodies(search(nodes, participants=["late"], **{"with": [REMOTE]})) == ["backfilled"]
    assert bodies(search(nodes, text="CONTRACT resume")) == ["Résumé of the contract"]
    assert search(nodes, text="contract body") == search(nodes, end="2001-01-01") == []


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


def test_no_cursor_or_key_avoids_the_audit_or_the_scope(nodes):
    node = nodes[0]
    key, audit = create_key(node, "archive:read")[1], Audit(node)
    for _ in range(2):
        cursor = step(node, {}, key, {"Idempotency-Key": "same"}, limit=1).json()["next"]
    succeeds(step(node, {}, key, after=cursor))
    altered = "AB"[cursor[0] == "A"] + cursor[1:]
    for criteria, caller, after in (({"text": "other"}, key, cursor), ({}, None, cursor), ({}, key, altered), ({}, key, "")):
        assert failure(step(node, criteria, caller, after=after)) == INVALID
    for _, refused in (create_key(node, *OLDER_SCOPES), create_key(node, "archive:read", account="early")):
        assert step(node, {}, refused).status_code == export(node, {}, "csv", refused).status_code == 403
    assert audit.summaries().count(STARTED) == 2


def test_invalid_criteria_are_refused(nodes):
    for criteria in (
        {"start": "01-03-26"},
        {"start": "2026-03-02", "end": "2026-03-01"},
        {"participant": ["early"]},
        *({"participants": names} for names in ([""], ["early"] * 51, [f"{REMOTE}/phone"], [create_room(nodes[0], jid("early"))])),
        {"with": ["early"]},
        {"rooms": [jid("early")]},
        {"text": " "},
        {"text": "x" * 201},
    ):
        assert failure(step(nodes[0], criteria)) == failure(export(nodes[0], criteria, "csv")) == INVALID, criteria
    assert failure(step(nodes[0], {}, limit=0)) == failure(export(nodes[0], {}, "pdf")) == INVALID


def test_renamed_and_deleted_users_are_found_but_erased_messages_are_not(nodes):
    node = nodes[0]
    ann, bob, cid = (account(node) for _ in range(3))
    room = create_room(node, jid(ann))
    for to, content, sender in ((bob, "sent", ann), (ann, "received", bob), (room, "public", ann), (ann, "erased", cid)):
        send(node, to, content, sender)
    succeeds(call(node, "POST", f"/users/{cid}/erasure", params={"messages": "true"}))
    succeeds(node.api("PUT", f"/users/{ann}", json={"username": "renamed"}))
    succeeds(node.api("DELETE", f"/users/{bob}"))
    for name in (ann, "renamed"):
        assert bodies(search(nodes, participants=[name])) == ["sent", "received", "public"]
    assert bodies(search(nodes, participants=[bob])) == ["sent", "received"]
    assert f"no account {bob}" in step(node, {"participants": [bob]}).json()["warnings"][0]


def test_messages_outside_the_archives_are_not_found(nodes):
    room, owner, author = meet(nodes, logEnabled=False)
    author.say(room, body("unlogged"))
    author.message(owner.jid, body("transient") + "<no-permanent-store xmlns='urn:xmpp:hints'/>").message(owner.jid, displayed("m")).settle()
    for value in ("false", "true"):
        succeeds(nodes[0].api("POST", "/system/properties", json={"key": "conversation.messageArchiving", "value": value}))
        author.message(owner.jid, body(f"archived: {value}")).settle()
    assert bodies(search(nodes, participants=[author.user])) == ["archived: true"]


def test_corrections_retractions_attachments_and_encryption_are_shown(nodes):
    room, _, author = meet(nodes)
    first = author.say(room, body("draft"), "first")
    author.say(room, body("final", "first"), "second")
    author.retract(room, author.say(room, body("regretted"), "third")).expect("message", child="retract")
    author.say(room, body("see") + "<x xmlns='jabber:x:oob'><url>https://example.org/plan.pdf</url></x>")
    author.say(room, body("fallback") + "<encrypted xmlns='urn:xmpp:omemo:2'><payload>AAAA</payload></encrypted>")
    draft, final, retracted, attached, encrypted = search(nodes, rooms=[name_of(room)])
    assert (draft["body"], draft["from"], draft["nick"], draft["correction"]) == ("draft", author.jid, "Author", False)
    assert (final["body"], final["correction"], final["corrects"]) == ("final", True, first)
    assert (retracted["body"], retracted["retracted"], encrypted["encrypted"]) == (None, True, True)
    assert search(nodes, text="regretted") == [] and search(nodes, text="plan.pdf") == [attached]


def test_a_private_room_message_is_listed_once_with_both_real_addresses(nodes):
    room, owner, author = meet(nodes)
    author.message(f"{room}/Owner", body("whisper")).settle()
    for criteria in ({"rooms": [room]}, {"participants": [author.user]}, {"participants": [owner.user], "with": [author.user]}):
        (found,) = search(nodes, **criteria)
        assert [found[field] for field in ("type", "from", "to", "room", "body")] == ["private", author.jid, owner.jid, room, "whisper"]
    author.retract(f"{room}/Owner", "m").settle()
    assert bodies(search(nodes, rooms=[room])) == [None]


def test_all_interfaces_write_the_same_files_in_which_text_stays_text(nodes, tmp_path):
    node, ann, files = nodes[0], online(nodes[0]).user, {}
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


def test_the_console_searches_without_javascript(nodes):
    console, audit = Console(nodes[0]), Audit(nodes[0])
    assert 'href="compliance?participants=early"' in console.get("messages", user="early").text
    assert 'value="early"' in console.get("compliance", participants="early").text
    assert "ends before it starts" in text(console.post("compliance", "search", start="2026-03-02", end="2026-03-01"))
    fields, found = {}, []
    while True:
        page = console.post("compliance", "search", start="2026-03-03", end="2026-03-03", **fields).text
        found += re.findall(r"bulk \d+", page)
        if not (fields := dict(re.findall('name="(cursor|found)" value="([^"]*)"', page))):
            break
    assert found == BULK and "Search complete: 250 messages." in page
    assert audit.summaries().count(STARTED) == 1


@pytest.mark.needs("chromium")
def test_a_search_in_the_browser_can_be_cancelled_and_continued(nodes, cleanup):
    browser = WebBrowser()
    cleanup.callback(browser.close)

    def wait_until_idle():
        browser.wait(
            "return document.readyState === 'complete' && document.querySelector('#results') && !document.body.innerText.includes('Cancel search')"
        )

    log_in(browser, nodes[0])
    browser.open(f"{nodes[0].url}/console/compliance?participants=list@partner.example")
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


def test_a_download_is_aborted_when_its_key_is_revoked(node):
    ann = account(ready([node])[0])
    # Each line grows in a transcript, which must be larger than the socket buffers.
    for _ in range(200):
        send(node, ann, "x" + "\n" * 15_000 + "x")
    name, key = create_key(node, "archive:read")
    with export(node, {}, "transcript", key, stream=True) as download:
        assert download.status_code == 200
        succeeds(call(node, "DELETE", f"/keys/{name}"))
        with pytest.raises(requests.exceptions.ChunkedEncodingError):
            for chunk in download.iter_content(None):
                assert b"Search complete" not in chunk


def test_a_formatted_body_cannot_hide_a_text(nodes):
    ann = online(nodes[0])
    html = "<html xmlns='http://jabber.org/protocol/xhtml-im'><body xmlns='http://www.w3.org/1999/xhtml'>sell <b>now</b></body></html>"
    ann.message(ann.jid, body("lunch?") + html).message(ann.jid, body("sell *now*") + html).settle()
    pages = steps(nodes, {"participants": [ann.user], "text": "sell"})
    assert [one["body"] for page in pages for one in page["messages"]] == ["lunch?\nsell now", "sell *now*"]
