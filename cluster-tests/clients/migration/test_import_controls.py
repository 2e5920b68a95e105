"""The settings of the Monitoring, Packet Filter and Bookmarks plugins are imported, or the report says why not."""

import json
import socket

import pytest

from harness.cli import cli_output, run_cli
from harness.imports import EXTERNAL_USERS, LDAP, ROOM, SERVICE, compare, counts, decisions, notes, warnings
from harness.node import DOMAIN, Node
from harness.openfire import ADMIN, run, run_import, write_dump
from harness.rest import create_user
from harness.waiting import eventually

RULES, BOOKMARKS = "communication rules", "shared bookmarks"
ARCHIVING, MAX_AGE = "conversation.messageArchiving", "conversation.maxAge"
ANY, PUPILS, ANN = ("Any", "Any"), ("Group", "Pupils"), ("User", f"ann@{DOMAIN}")
ANY_GROUP, PARTNER = ("Group", "i7o33osvi5tecn42ndicol72dd9ca20f1o6"), ("Other", "*@partner.example")
SCHOOL = {
    "ofuser": [ADMIN, ADMIN | {"username": "ann"}],
    "ofgroup": [{"groupname": "Pupils"}],
    "ofmucservice": SERVICE,
    "ofmucroom": [{"serviceid": 1, "roomid": 1, "name": "tea", "creationdate": 1_700_000_000_000}],
    "ofmucaffiliation": [{"roomid": 1, "jid": f"admin@{DOMAIN}", "affiliation": 10}],
}


@pytest.fixture
def node():
    node = Node().serving()
    yield node
    node.kill()


def rule(action, source, destination, packets="Any", disabled="f"):
    parties = dict(zip(("sourcetype", "fromjid", "desttype", "tojid"), source + destination, strict=True))
    return {"rulef": f"org.jivesoftware.openfire.plugin.rules.{action}", "type": packets, "disabled": disabled, "description": "", **parties}


def packet_filter(*rows):
    """Neither the ids nor the rows are in the order of the rules."""
    return [row | {"id": 5000 - order, "ruleorder": order} for order, row in enumerate(rows, 8)][::-1]


def bookmark(number, name, value, kind="group_chat", everyone=0):
    return {"bookmarkid": number, "bookmarktype": kind, "bookmarkname": name, "bookmarkvalue": value, "isglobal": everyone}


def audience(number, users=(), groups=()):
    return [{"bookmarkid": number, "bookmarktype": kind, "name": name} for kind, names in enumerate((users, groups)) for name in names]


def rules(node):
    return [(one["action"], one["from"], one["to"], one["enabled"]) for one in node.api("GET", "/communication-rules", own=True).json()["rules"]]


def bookmarks(node):
    found = node.api("GET", "/bookmarks", own=True).json()["bookmarks"]
    return {one["room"]: (one["name"], one["autojoin"], one["everyone"], one["groups"], one["users"]) for one in found}


def value(node, key):
    return node.api("GET", f"/system/properties/{key}").json().get("value")


def test_packet_filter_rules_keep_their_order_and_stay_deleted(node, tmp_path):
    rows = packet_filter(
        rule("Pass", ANN, PUPILS, "Presence"),
        rule("Pass", PUPILS, ANN, "Message"),
        rule("Reject", PUPILS, PUPILS, "Message"),
        rule("Drop", ANY, PARTNER, disabled="t"),
        rule("Pass", ("Group", "Gone"), ("Component", f"Conference.{DOMAIN}")),
        rule("Drop", ("User", f"gone@{DOMAIN}"), ANY, "Message"),
    )
    expected = [
        ("allow", "user:ann", "group:Pupils", False),
        ("allow", "group:Pupils", "user:ann", True),
        ("deny", "group:Pupils", "group:Pupils", True),
        ("deny", "anyone", "domain:partner.example", False),
        ("allow", "missing-group:Gone", f"domain:conference.{DOMAIN}", True),
    ]
    dump = write_dump(tmp_path, {}, **SCHOOL, ofpfrules=rows)
    assert decisions(dump) == {"Packet Filter rule 1"}
    assert {f"Packet Filter rule {number}" for number in range(1, 7)} <= notes(dump).keys()
    assert counts(compare(node, dump)[1][RULES]) == {"new": 5} and rules(node) == []
    assert RULES not in run(node, dump, "--exclude", "settings")
    assert [counts(run(node, dump, "--yes")[RULES]) for _ in range(2)] == [{"new": 5}, {"same": 5}]
    assert rules(node) == expected and counts(compare(node, dump)[1][RULES]) == {"same": 5}
    cli_output(node, "rule", "delete", 1, "--yes")
    for options in ((), ("--replace",)):
        assert counts(run(node, dump, "--yes", *options)[RULES]) == {"same": 4, "removed": 1} and rules(node) == expected[1:]


def test_other_rules_are_replaced_only_on_request(node, tmp_path):
    dump = write_dump(tmp_path, {}, **SCHOOL, ofpfrules=packet_filter(rule("Reject", PUPILS, PUPILS)))
    cli_output(node, "rule", "add", "deny", "guests", "anyone")
    assert counts(run(node, dump)[RULES]) == {"different": 1} and rules(node) == [("deny", "guests", "anyone", True)]
    assert counts(run(node, dump, "--replace")[RULES]) == {"replaced": 1} and rules(node) == [("deny", "group:Pupils", "group:Pupils", True)]


@pytest.mark.parametrize(
    ("rows", "reason"),
    [
        ([rule("Pass", ANY_GROUP, PUPILS)], "imported disabled"),
        ([rule("Pass", PUPILS, PARTNER)], "subdomains"),
        ([rule("Drop", PUPILS, ANY)], "rooms"),
        ([rule("Drop", PUPILS, ANN, "Iq")], "every kind of contact"),
        ([rule("Drop", PUPILS, ("Component", f"search.{DOMAIN}"))], "left out"),
        ([rule("Drop", ("Component", f"conference.{DOMAIN}"), ANN)], "left out"),
        ([rule("Drop", PUPILS, ("Other", "partner.example"))], "left out"),
        ([rule("Redirect", PUPILS, ANN)], "left out"),
        ([rule("Reject", PUPILS, ANN)] * 1000, "none is imported"),
    ],
)
def test_a_rule_that_changes_its_meaning_needs_a_decision(tmp_path, rows, reason):
    dump = write_dump(tmp_path, {}, **SCHOOL, ofpfrules=packet_filter(*rows, rule("Reject", PUPILS, PUPILS)))
    (decision,) = json.loads(run_import("--check", "--json", dump)[1])["decideFirst"]
    assert reason in decision["why"]


def test_room_bookmarks_become_shared_bookmarks(node, tmp_path):
    remote = "lobby@rooms.partner.example"
    rows = [bookmark(1, "Tea", ROOM), bookmark(2, "More tea", ROOM.upper()), bookmark(3, "Lobby", remote, everyone=1)]
    rows += [bookmark(4, "Wiki", "https://wiki.example", "url"), bookmark(5, "Old", f"old@conference.{DOMAIN}", everyone=1)]
    dump = write_dump(
        tmp_path,
        {},
        **SCHOOL,
        ofbookmark=rows,
        ofbookmarkperm=audience(1, groups=["Pupils", "Alumni"]) + audience(2, users=["ann", "gone"]),
        ofbookmarkprop=[{"bookmarkid": 1, "name": name, "propvalue": "true"} for name in ("autojoin", "nameasnick")],
    )
    assert {"Wiki", "Old", "nameasnick of Tea", "Alumni", "gone", ROOM} <= notes(dump).keys()
    assert counts(compare(node, dump)[1][BOOKMARKS]) == {"new": 2} and bookmarks(node) == {}
    assert [counts(run(node, dump)[BOOKMARKS]) for _ in range(2)] == [{"new": 2}, {"same": 2}]
    assert bookmarks(node) == {ROOM: ("Tea", True, False, ["Pupils"], ["ann"]), remote: ("Lobby", False, True, [], [])}
    cli_output(node, "bookmark", "set", "tea", "--name", "Tea", "--user", "ann")
    assert counts(run(node, dump, "--replace")["groups of bookmarks"]) == {"removed": 1} and bookmarks(node)[ROOM][3] == []
    cli_output(node, "bookmark", "set", "tea", "--name", "Coffee", "--user", "ann")
    assert run(node, dump)[BOOKMARKS]["differing"] == compare(node, dump)[1][BOOKMARKS]["differing"] == [ROOM]


def test_a_later_import_adds_the_users_and_groups_that_were_missing(node, tmp_path):
    dump = write_dump(
        tmp_path,
        EXTERNAL_USERS | {"provider.group.className": "org.jivesoftware.openfire.group.JDBCGroupProvider"},
        **SCHOOL,
        ofpfrules=packet_filter(rule("Pass", ANN, ANY), rule("Reject", PUPILS, ANY)),
        ofbookmark=[bookmark(1, "Tea", ROOM)],
        ofbookmarkperm=audience(1, ["admin", "ann"], ["Pupils"]),
    )
    kinds = run(node, dump, "--yes")
    assert [len(kinds[kind]["reasons"]) for kind in (RULES, "groups of rules", "groups of bookmarks", "users of bookmarks")] == [1] * 4
    assert rules(node) == [("deny", "missing-group:Pupils", "anyone", True)] and bookmarks(node)[ROOM][3:] == ([], ["admin"])
    create_user(node, "ann")
    cli_output(node, "group", "create", "Pupils")
    run(node, dump, "--yes")
    assert rules(node) == [("allow", "user:ann", "anyone", True), ("deny", "group:Pupils", "anyone", True)]
    assert bookmarks(node)[ROOM][3:] == (["Pupils"], ["admin", "ann"])

    assert node.api("DELETE", "/users/ann").ok
    create_user(node, "ann")
    run(node, dump, "--yes", "--replace")
    assert len(rules(node)) == 1 and bookmarks(node)[ROOM][4] == ["admin"]


def test_the_archiving_switch_is_applied_and_the_retention_is_only_reported(node, tmp_path):
    unsupported = {"conversation.roomArchiving": "false", "conversation.roomsArchived": "tea", "conversation.maxRetrievable": "7"}
    dump = write_dump(tmp_path, {ARCHIVING: "false", MAX_AGE: "30", **unsupported}, ofuser=[ADMIN])
    assert not decisions(dump) and warnings(dump) == {MAX_AGE, *unsupported} and f"hearth property set {MAX_AGE} 30" in notes(dump)[MAX_AGE]
    assert MAX_AGE in dict(run(node, dump, "--yes", "--replace")["properties"]["reasons"])
    assert (value(node, ARCHIVING), value(node, MAX_AGE)) == ("false", None)
    assert compare(node, dump)[0] == 0


def test_an_export_carries_the_controls_except_for_the_retention(node, tmp_path):
    longest = {"action": "deny", "from": "group:Pupils", "to": "guests", "description": "x" * 255}
    run(node, write_dump(tmp_path, {ARCHIVING: "false"}, **SCHOOL))
    assert node.api("PUT", "/communication-rules", own=True, json={"rules": [longest] * 999}).ok
    cli_output(node, "rule", "add", "allow", "user:ann", "anyone", "--enabled=false")
    cli_output(node, "bookmark", "set", "tea", "--group", "Pupils")
    cli_output(node, "property", "set", MAX_AGE, 30)
    cli_output(node, "export", tmp_path / "all.xml")
    assert "is not applied" in notes(tmp_path / "all.xml")[MAX_AGE]
    other = Node().serving()
    run(other, tmp_path / "all.xml")
    assert (rules(other), bookmarks(other)) == (rules(node), bookmarks(node))
    assert (value(other, ARCHIVING), value(other, MAX_AGE)) == ("false", None)
    other.kill()


def test_plain_ldap_needs_a_setting_that_no_dump_provides(node, tmp_path):
    """The cluster keeps its own host, a port that refuses connections, so the import ends when it has stored the settings."""
    allow = "ldap.allowPlaintext"
    plain = {"ldap.host": "dc1.corp.example", "ldap.sslEnabled": "false", "ldap.adminPassword": "secret", allow: "true"}
    dump = write_dump(tmp_path, LDAP | plain)
    assert allow in json.loads(run_import("--check", "--json", dump)[1])["decideFirst"][0]["why"]
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        cli_output(node, "property", "set", "ldap.host", f"127.0.0.1:{closed.getsockname()[1]}")
        assert "open decisions" in run_import(dump, url=node.url)[2]
        assert "the import stopped" in run_import("--yes", dump, url=node.url)[2]
        assert value(node, "ldap.sslEnabled") == "false" and value(node, allow) != "true"
        cli_output(node, "property", "set", allow, "true")
        assert "the import stopped" in run_import(dump, url=node.url)[2]


def test_groups_that_differ_only_in_case_raise_a_warning(node, tmp_path):
    assert node.api("POST", "/groups", json={"name": "pupils"}).ok
    run(node, write_dump(tmp_path, {}, **SCHOOL))
    eventually(lambda: '"Pupils" and "pupils"' in run_cli(node, "cluster", "status").stdout, "the warning")
