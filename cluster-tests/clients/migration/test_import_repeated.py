"""A second import adds what the first one had to skip, and a comparison reads what is really stored."""

import itertools
import re
import time

import pytest
import requests

from harness.browser import WebBrowser
from harness.cli import cli_output
from harness.cluster import start_cluster
from harness.imports import EXTERNAL_USERS, ROOM, SERVICE, archive, compare, counts, group_jid, login, message, page
from harness.node import DOMAIN, PASSWORD, Node
from harness.openfire import ADMIN, run, write_dump
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.stanzas import finish

EXTERNAL_GROUPS = {"provider.group.className": "org.jivesoftware.openfire.group.JDBCGroupProvider"}
DAY = 24 * 3600


@pytest.fixture
def empty():
    node = Node().serving()
    yield node
    node.kill()


def dated(rows, age=DAY):
    """The messages, one second apart."""
    start = int(time.time()) - age
    return [{**row, "sentdate": (start + n) * 1000} for n, row in enumerate(rows)]


def send(node, sender, recipient, body):
    client = login(node, sender)
    client.send(f"<message type='chat' to='{recipient}@{DOMAIN}'><body>{body}</body></message>")
    finish(client)


@pytest.mark.smoke
def test_skipped_messages_are_added_once_and_before_live_ones(tmp_path):
    pairs = itertools.cycle([("ann", "bob"), ("bob", "cem"), ("ann", "ann"), ("gone", "left")])
    past = dated([message(*next(pairs), f"old {n}") for n in range(1200)])
    stanza = f'<message from="cem@{DOMAIN}/a" type="chat"><body>waited</body></message>'
    waiting = [{"username": "bob", "messageid": 1, "creationdate": past[-1]["sentdate"] + 1000, "stanza": stanza}]
    dump = write_dump(tmp_path, EXTERNAL_USERS, ofmessagearchive=past, ofoffline=waiting)
    first, second = nodes = start_cluster(2)

    def old(user):
        return [row["body"] for row in past if f"{user}@{DOMAIN}" in (row["fromjid"], row["tojid"])]

    try:
        create_user(first, "ann")
        assert counts(run(first, dump, "--yes")["messages"]) == {"new": 600, "skipped": 601}
        assert compare(first, dump)[0] == 0
        create_user(first, "bob")
        send(first, "ann", "bob", "live 1")
        status, kinds = compare(second, dump)
        assert (status, counts(kinds["messages"])) == (1, {"new": 601, "same": 300, "skipped": 300})
        assert counts(run(second, dump, "--yes")["messages"]) == counts(kinds["messages"])
        send(first, "bob", "ann", "live 2")
        create_user(first, "cem")
        assert counts(run(first, dump, "--yes")["messages"]) == {"new": 301, "same": 600, "skipped": 300}
        assert counts(run(first, dump, "--yes")["messages"]) == {"same": 901, "skipped": 300}
        status, kinds = compare(second, dump)
        assert (status, counts(kinds["messages"])) == (0, {"same": 901, "skipped": 300})

        assert archive(second, "ann") == [*old("ann"), "live 1", "live 2"]
        assert archive(second, "bob") == [*old("bob"), "waited", "live 1", "live 2"]
        assert archive(first, "cem") == [*old("cem"), "waited"]
        assert archive(first, "bob", start=past[-4]["sentdate"]) == ["old 1196", "old 1197", "waited", "live 1", "live 2"]
        bob = login(second, "bob")
        newest, _ = page(bob, "<max>3</max><before/>")
        assert [body for _, body in newest] == ["waited", "live 1", "live 2"]
        # A client that is up to date does not get the old messages as news.
        assert page(bob, f"<after>{newest[1][0]}</after>") == (newest[2:], True)
        bob.send("<presence/>")
        bodies = [bob.expect("message").body for _ in range(2)]
        assert sorted(bodies) == ["live 1", "waited"]
    finally:
        for node in nodes:
            node.kill()


def test_a_room_that_was_missing_gets_its_history_before_newer_messages(empty, tmp_path):
    past = dated([message("ann", "ann", "note")])
    said = [{"roomid": 1, "sender": f"ann@{DOMAIN}/a", "nickname": "Ann", "logtime": past[0]["sentdate"] - 1000, "body": "old"}]
    room = [{"serviceid": 1, "roomid": 1, "name": "tea", "logenabled": 1}]
    dump = write_dump(tmp_path, EXTERNAL_USERS, ofmessagearchive=past, ofmucservice=SERVICE, ofmucroom=room, ofmucconversationlog=said)
    create_user(empty, "ann")
    assert counts(run(empty, dump, "--yes", "--exclude", "rooms")["messages"]) == {"new": 1, "skipped": 1}
    run(empty, dump, "--yes", "--only", "rooms")

    def join():
        client = login(empty, "ann")
        client.send(f"<presence to='{ROOM}/Ann'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
        return client, [stanza.body for stanza in client.collect("message", child="subject") if stanza.body]

    client, _ = join()
    client.send(f"<message type='groupchat' to='{ROOM}'><body>live</body></message>").expect("message", child="body")
    finish(client)
    assert counts(run(empty, dump, "--yes")["messages"]) == {"new": 1, "same": 1}
    assert join()[1] == archive(empty, "ann", to=ROOM) == ["old", "live"]


def import_in_two_runs(node, tmp_path, past):
    """Ann exists for the first run and Bob for the second, with a live message in between."""
    dump = write_dump(tmp_path, EXTERNAL_USERS, ofmessagearchive=past)
    create_user(node, "ann")
    run(node, dump, "--yes")
    create_user(node, "bob")
    send(node, "ann", "ann", "live")
    run(node, dump, "--yes")
    return dump


@pytest.mark.parametrize(("erased", "other"), [("ann", "bob"), ("bob", "ann")])
def test_erasure_reaches_both_copies_and_the_comparison_notices(empty, tmp_path, erased, other):
    dump = import_in_two_runs(empty, tmp_path, dated([message(erased, other, "erase this"), message(other, erased, "keep this")]))
    assert compare(empty, dump)[0] == 0
    assert empty.api("POST", f"/users/{erased}/erasure?messages=true", own=True).status_code == 200
    status, kinds = compare(empty, dump)
    assert (status, counts(kinds["messages"])) == (1, {"same": 1, "different": 1})
    assert kinds["messages"]["differing"][0].startswith(f"{erased}@{DOMAIN}")
    run(empty, dump, "--yes")
    assert [body for body in archive(empty, other) if body != "live"] == ["keep this"]


def test_retention_removes_late_messages_by_their_own_age(empty, tmp_path):
    past = dated([message("ann", "bob", "expired")], 400 * DAY) + dated([message("ann", "bob", "recent")])
    dump = import_in_two_runs(empty, tmp_path, past)
    cli_output(empty, "property", "set", "conversation.maxAge", 365)
    cli_output(empty, "cluster", "confirm-retention", "--yes")
    eventually(lambda: archive(empty, "bob") == ["recent"], "the expiry of the old message")
    assert archive(empty, "ann") == ["recent", "live"]
    status, kinds = compare(empty, dump)
    assert (status, counts(kinds["messages"])) == (0, {"same": 1, "expired": 1})


@pytest.mark.smoke
def test_affiliations_and_audiences_of_missing_groups_are_reported_and_added_later(empty, tmp_path):
    sharing = {"showInRoster": "onlyGroup", "displayName": "Board", "groupList": "Sales"}
    dump = write_dump(
        tmp_path,
        EXTERNAL_GROUPS,
        ofmucservice=SERVICE,
        ofmucroom=[{"serviceid": 1, "roomid": 1, "name": "tea", "creationdate": 1_700_000_000_000}],
        ofmucaffiliation=[{"roomid": 1, "jid": group_jid(name), "affiliation": rank} for name, rank in (("Sales", 10), ("Temps", 40))],
        ofgroupprop=[{"groupname": "Board", "name": f"sharedRoster.{name}", "propvalue": value} for name, value in sharing.items()],
    )

    def create_group(name):
        assert empty.api("POST", "/groups", json={"name": name}).status_code == 201

    def affiliations():
        room = empty.api("GET", "/chatrooms/tea").json()
        return {key: room[key] for key in ("owners", "ownerGroups", "outcastGroups", "members") if room.get(key)}

    create_group("Board")
    kinds = run(empty, dump, "--yes")
    assert [name for name, _ in kinds["room affiliations"]["reasons"]] == [f"Sales as owner of {ROOM}", f"Temps as outcast of {ROOM}"]
    assert [name for name, _ in kinds["group audiences"]["reasons"]] == ["Board shared with Sales"]
    assert affiliations() == {"owners": [f"admin@{DOMAIN}"]}
    assert compare(empty, dump)[0] == 0

    create_group("Sales")
    assert compare(empty, dump)[0] == 1
    kinds = run(empty, dump, "--yes")
    assert counts(kinds["room affiliations"]) == {"new": 1, "replaced": 1, "skipped": 1}
    assert counts(kinds["external groups"]) == {"new": 1} and "group audiences" not in kinds
    assert affiliations() == {"ownerGroups": ["Sales"]}
    assert compare(empty, dump)[0] == 0

    # Changes made in the meantime are kept.
    assert empty.api("POST", f"/chatrooms/tea/members/ann@{DOMAIN}").status_code == 201
    create_group("Temps")
    assert run(empty, dump, "--yes")["rooms"]["differing"] == ["tea@conference"]
    assert affiliations() == {"ownerGroups": ["Sales"], "outcastGroups": ["Temps"], "members": [f"ann@{DOMAIN}"]}


def test_last_activity_counts_only_for_accounts_that_exist(empty, tmp_path):
    dump = write_dump(tmp_path, EXTERNAL_USERS, ofpresence=[{"username": "ann", "offlinedate": 1_700_000_000_000}])
    assert counts(run(empty, dump, "--yes")["last seen"]) == {"skipped": 1}
    create_user(empty, "ann")
    assert counts(run(empty, dump, "--yes")["last seen"]) == {"new": 1}


def test_the_console_shows_the_outcome_to_the_login_that_the_import_ended(empty, tmp_path):
    console, origin = f"{empty.url}/console", {"Origin": empty.url}
    starter, other = requests.Session(), requests.Session()
    for session in (starter, other):
        session.post(f"{console}/login", data={"name": "admin", "password": PASSWORD}, headers=origin)
    fields = dict(re.findall(r'<input type="hidden" name="(\w+)" value="([^"]*)">', starter.get(f"{console}/import").text))
    dump = write_dump(tmp_path, {}, ofuser=[ADMIN, {"username": "ann", "plainpassword": "secret"}])
    starter.post(f"{console}/import", data={**fields, "do": "upload", "now": "on"}, files={"dump": dump.read_bytes()}, headers=origin)

    def status():
        answer = starter.get(f"{console}/import")
        text = " ".join(re.sub("<[^>]+>", " ", answer.text).split())
        assert answer.url == f"{console}/import" and re.search("The import (is running|has finished)", text), text
        return text

    eventually(lambda: "The import has finished" in status(), "the outcome")
    assert "Your session has ended" in status() and "accounts 1 0 1 0 0" in status()
    for session, path in ((starter, "users"), (other, "import")):
        assert session.get(f"{console}/{path}").url.startswith(f"{console}/login")
    again = starter.post(f"{console}/login", data={"name": "admin", "password": ADMIN["plainpassword"], "to": "import"}, headers=origin)
    assert "The import has finished" in again.text and "Your session has ended" not in again.text


@pytest.mark.needs("chromium")
def test_the_import_page_reaches_the_outcome_without_a_click(empty, tmp_path):
    browser = WebBrowser()
    try:
        browser.open(f"{empty.url}/console/login?to=import")
        browser.type("#name", "admin")
        browser.type("#password", PASSWORD)
        browser.click("button")
        browser.wait("return !!document.querySelector('#dump')")
        browser.type("#dump", str(write_dump(tmp_path, {}, ofuser=[ADMIN])))
        browser.click("input[name=now]")
        browser.click("form[enctype] button")
        browser.wait("return arguments[0].every(text => document.body.innerText.includes(text))", ["The import has finished", "Log in again"])
    finally:
        browser.close()
