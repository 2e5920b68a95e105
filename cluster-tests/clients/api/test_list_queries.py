"""Sorting, typed filters, cursors and pinned snapshots of paginated lists."""

import base64
import datetime
import json
from urllib.parse import parse_qs, quote, urlsplit
from xml.etree import ElementTree

import pytest
import requests

from api.jobs import api_key, failures, submit
from harness.cluster import start_cluster
from harness.node import DOMAIN, SECRET
from harness.pagination import API, NAMES, OWN, PEOPLE, column, get, items, pages, post, walk
from harness.rest import create_user
from harness.waiting import TIMEOUT


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster()
    create_user(nodes[0], "ann")
    for number, name in enumerate(reversed(NAMES)):
        post(nodes[0], "/users", {"username": f"person{number}", "password": "secret", "name": name})
    post(nodes[0], "/chatrooms", {"roomName": "tea", "publicRoom": True, "maxUsers": 7, "members": [f"ann@{DOMAIN}"]})
    api_key(nodes[0], "reader", ["users:read"])
    yield nodes
    for node in nodes:
        node.kill()


def edit_cursor(link, edit):
    token = parse_qs(urlsplit(link).query)["after"][0]
    cursor = edit(json.loads(base64.urlsafe_b64decode(token + "==")))
    return link.replace(token, base64.urlsafe_b64encode(json.dumps(cursor).encode()).decode().rstrip("="))


def without_snapshot(link):
    return edit_cursor(link, lambda cursor: {**cursor, "index": 0})


@pytest.mark.parametrize("more", ["", "&limit=1", "&limit=2&consistency=local"])
def test_sorting_ignores_case_and_accents_first(nodes, more):
    for node in nodes:
        get(node, f"{API}/users/person{len(NAMES) - 1}")  # a local read needs the node to be up to date
    assert column(nodes, PEOPLE + more, "name") == NAMES
    assert column(nodes, PEOPLE.replace("=name", "=-name") + more, "name") == NAMES[::-1]


def test_cached_pages_follow_the_encoding_and_fields_of_each_request(nodes):
    link = get(nodes[0], f"{PEOPLE}&limit=2").links["next"]["url"]
    assert items(get(nodes[0], f"{link}&fields=name")) == [{"name": name} for name in NAMES[2:4]]
    xml = requests.get(nodes[0].url + link, headers={"Authorization": SECRET, "Accept": "application/xml"}, timeout=TIMEOUT)
    assert [user.findtext("name") for user in ElementTree.fromstring(xml.content)] == NAMES[2:4]


def test_a_cached_page_is_not_shown_to_a_caller_with_fewer_rights(nodes):
    for name in ("vault1", "vault2", "vault3"):
        post(nodes[0], "/chatrooms", {"roomName": name, "publicRoom": True, "password": "hush"})
    reader = api_key(nodes[0], "rooms", ["rooms:read"])
    link = get(nodes[0], f"{API}/chatrooms?search=vault&sort=roomName&limit=1").links["next"]["url"]
    assert items(get(nodes[0], link))[0]["password"] == "hush"
    [room] = items(nodes[0].api("GET", link.removeprefix(API), headers=reader))
    assert room["roomName"] == "vault2" and "password" not in room


@pytest.mark.parametrize(
    ("path", "field"),
    [
        (f"{API}/chatrooms?", "creationDate"),
        (f"{API}/logs/security?after=&", "timestamp"),
        (f"{API}/clustering/nodes?", "joinedTime"),
        (f"{OWN}/cluster/nodes?", "joinedTime"),
        (f"{OWN}/keys?", "created"),
    ],
)
def test_every_kind_of_date_field_compares_with_dates(nodes, path, field):
    def count(comparison):
        return len(walk(nodes[0], f"{path}filter={quote(field + comparison)}", 10))

    soon = datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=1)
    total = len(items(get(nodes[0], path)))
    assert count(">2020-01-01") == count(">2020-01-01T00:00:00Z") == count(f"<{soon.isoformat()}") == total > 0
    assert count("<2020-01-01") == count(f">{soon.isoformat()}") == 0


@pytest.mark.parametrize("comparison", ["maxUsers=7", "maxUsers<8 AND moderated=False", f"members:ann@{DOMAIN}"])
def test_numbers_booleans_and_lists_are_filtered_by_their_type(nodes, comparison):
    assert column(nodes, f"{API}/chatrooms?search=tea&filter={quote(comparison)}", "roomName") == ["tea"]


@pytest.mark.parametrize(
    ("path", "field"),
    [
        (f"{API}/chatrooms?filter=maxUsers>=abc", "maxUsers"),
        (f"{API}/chatrooms?filter=creationDate>yesterday", "creationDate"),
        (f"{API}/chatrooms?filter=moderated=no", "moderated"),
        (f"{API}/chatrooms?filter=members>a", "members"),
        (f"{API}/chatrooms?sort=members", "members"),
        (f"{API}/groups?filter=members:ann", "members"),
        (f"{API}/users?filter=password=secret", "password"),
        (f"{API}/users?filter=name.first=Ann", "name.first"),
        (f"{API}/users?sort=properties", "properties"),
        (f"{OWN}/keys?filter=paused=1", "paused"),
        (f"{OWN}/keys?filter=rate=1", "rate"),
        # These lists are empty.
        (f"{OWN}/webhooks?filter=color=red", "color"),
        (f"{OWN}/users/ann/devices?fields=color", "color"),
    ],
)
def test_a_query_that_cannot_match_is_rejected(nodes, path, field):
    answer = requests.get(nodes[0].url + path, headers={"Authorization": SECRET, "Accept": "application/json"}, timeout=TIMEOUT)
    assert (answer.status_code, answer.json()["resource"]) == (400, field)


@pytest.mark.parametrize(
    ("query", "problem"),
    [
        ({"filter": "name=a OR name=b"}, "does not support OR"),
        ({"filter": "name=a and email=b"}, "AND in upper case"),
        ({"filter": "name=Mira Holt"}, "double quotes around a value with spaces"),
        ({"filter": 'name="Mira'}, "not closed"),
        ({"filter": "name=a AND"}, "a field, an operator and a value"),
        ({"filter": " AND ".join(["name=a"] * 11)}, "more than 10 comparisons"),
        ({"sort": "name,username"}, "sort takes one field"),
    ],
)
def test_a_syntax_error_names_the_problem(nodes, query, problem):
    answer = nodes[0].api("GET", "/users", params=query)
    assert answer.status_code == 400 and problem in answer.json()["message"], answer.text


def test_the_offset_of_the_audit_log_applies_to_the_first_page_only(nodes):
    whole = column(nodes, f"{API}/logs/security?offset=2", "logId")
    assert column(nodes, f"{API}/logs/security?offset=2&after=&limit=3", "logId") == whole


def test_long_values_keep_their_order_and_the_link_stays_short(nodes):
    names = [f"long{number}" for number in (3, 0, 4, 1, 2)]
    for rank, name in enumerate(names):
        post(nodes[0], "/chatrooms", {"roomName": name, "publicRoom": True, "description": f"{'é' * 1500}{rank}"})
    for sort, expected in (("description", names), ("-description", names[::-1])):
        read = list(pages(nodes, f"{API}/chatrooms?search=long&limit=1&sort={sort}"))
        assert [items(page)[0]["roomName"] for page in read] == expected
        assert max(len(page.headers.get("Link", "")) for page in read) < 1000
    link = without_snapshot(read[1].links["next"]["url"])
    assert column(nodes, link, "roomName") == expected[2:]
    # Without the row of the cursor, rows with the same prefix are repeated and none is skipped.
    assert nodes[0].api("DELETE", f"/chatrooms/{expected[1]}").status_code == 200
    assert column(nodes, link, "roomName") == expected[:1] + expected[2:]


def test_long_keys_keep_the_link_short(nodes):
    jids = [f"{'x' * 900}{number}@other.example" for number in range(3)]
    for jid in jids:
        post(nodes[0], "/users/ann/roster", {"jid": jid})
    for query in ("limit=1", "limit=1&sort=jid", "limit=1&sort=nickname"):
        read = list(pages(nodes, f"{API}/users/ann/roster?{query}"))
        assert [items(page)[0]["jid"] for page in read] == jids
        assert max(len(page.headers.get("Link", "")) for page in read) < 1000


def test_a_snapshot_that_is_being_read_survives_the_first_pages_of_others(nodes):
    def open_other_lists(numbers):
        for number in numbers:
            post(nodes[0], "/groups", {"name": f"other{number}"})
            get(nodes[0], f"{API}/users?limit=1")

    def position(page):
        return page.headers["Hearth-Position"]

    first = get(nodes[0], f"{API}/users?limit=1")
    open_other_lists([0])
    abandoned = get(nodes[0], f"{API}/users?limit=1")
    open_other_lists(range(1, 30))
    second = get(nodes[0], first.links["next"]["url"])
    open_other_lists(range(30, 160))
    third = get(nodes[0], second.links["next"]["url"])
    assert position(first) == position(second) == position(third)
    continued = get(nodes[0], abandoned.links["next"]["url"])
    assert position(continued) != position(abandoned) and items(continued) == items(second)


def test_sorted_pages_of_a_large_list_come_from_one_snapshot_on_any_node(nodes):
    groups = {f"big{number}": f"{number * 7919 % 3000:04} {'x' * 200}" for number in range(3000)}
    lines = [{"method": "POST", "path": "groups", "body": {"name": name, "description": text}} for name, text in groups.items()]
    assert failures(nodes[0], submit(nodes[0], lines)) == {}
    expected, found = sorted(groups, key=groups.get, reverse=True), []
    path = f"{API}/groups?filter=name:big&sort=-description&limit=250"
    for node in nodes:
        get(node, f"{API}/groups/big2999")
    assert column(nodes, f"{path}&consistency=local", "name") == expected
    for number, page in enumerate(pages(nodes, path)):
        found += [group["name"] for group in items(page)]
        assert nodes[0].api("DELETE", f"/groups/{expected[-1 - number]}").status_code == 200
    assert found == expected
