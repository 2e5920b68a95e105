"""The content of the change feed: jobs, shared groups, chat services, and the URLs of items."""

import re

import pytest

from api.jobs import failures, submit
from harness.cluster import start_cluster
from harness.node import DOMAIN, Node
from harness.paths import ROOT
from harness.rest import create_user
from harness.xmpp.client import Raw, wait_for_pubsub

MANUAL = ROOT / "docs/guides/change-feed.md"
OWN = "/hearth/v1"


@pytest.fixture
def start():
    nodes = []

    def start_node(is_cluster=False):
        node = start_cluster(1)[0] if is_cluster else Node().serving()
        nodes.append(node)
        for name in ("ann", "bob", "cyd", "dan"):
            create_user(node, name)
        return node

    yield start_node
    assert [node.stop() for node in nodes] == [0] * len(nodes)


def call(node, method, path, body=None, **more):
    return node.api(method, path.removeprefix(OWN), own=path.startswith(OWN), json=body, **more)


class Feed:
    """Reads the events since the last call."""

    def __init__(self, node, types="", limit=1000):
        self.node, self.query = node, {"types": types, "limit": limit}
        self.read()

    def read(self):
        events = []
        while True:
            answer = self.node.api("GET", "/changes", own=True, params=self.query)
            assert answer.status_code == 200, answer.text
            self.query["after"] = answer.json()["next"]
            if not answer.json()["events"]:
                return events
            events += answer.json()["events"]


def summary(events):
    return [f"{event['type']} {event['subject']}" for event in events]


REQUESTS = [
    ("POST", "/groups", {"name": "Crew", "shared": True, "members": ["ann", "bob"]}),
    ("PUT", "/users/ann", {"username": "anna"}),
    ("PUT", "/users/bob", {"username": "robert"}),
    ("DELETE", "/users/cyd", None),
    ("DELETE", "/users/nobody", None),
    ("POST", "/users", {"username": "cyd", "password": "secret"}),
    ("POST", "/groups", {"name": "Brief"}),
    ("DELETE", "/groups/Brief", None),
    ("PUT", "/users/robert", {"username": "bob"}),
    ("POST", "/lockouts/dan", None),
    ("DELETE", "/lockouts/dan", None),
    ("POST", "/chatservices", {"serviceName": "support"}),
    ("POST", "/users/dan/roster", {"jid": f"bob@{DOMAIN}"}),
    *(("PUT", "/users/anna", {"name": f"Anna {number}"}) for number in range(70)),  # more than one log entry holds
]


def run_as_job(node, requests):
    lines = [{"method": method, "path": path, "body": body} for method, path, body in requests]
    return failures(node, submit(node, lines))


def with_audit_entries(node, events):
    """Replaces what differs between clusters with the summary of the event's audit entry."""
    logs = node.api("GET", "/logs/security?limit=1000").json()["logs"]
    summaries = {entry["logId"]: entry["summary"] for entry in logs}
    varying = ("id", "source", "time")
    return [{key: value for key, value in event.items() if key not in varying} | {"audit": summaries[event["audit"]]} for event in events]


@pytest.mark.smoke
def test_a_job_produces_the_events_of_its_requests(start):
    alone, in_job = start(), start()
    types = "users,groups,rosters,services"
    # Pages of two events end inside requests and between the requests of one log entry.
    expected, actual = Feed(alone, types), Feed(in_job, types, limit=2)
    statuses = [call(alone, *request).status_code for request in REQUESTS]
    assert list(run_as_job(in_job, REQUESTS)) == [line for line, status in enumerate(statuses, 1) if status >= 400] == [5]
    expected, actual = expected.read(), actual.read()
    assert with_audit_entries(in_job, actual) == with_audit_entries(alone, expected)
    assert [event["audit"] - actual[0]["audit"] for event in actual] == [event["audit"] - expected[0]["audit"] for event in expected]
    assert [event["to"] for event in actual if "to" in event] == ["users/anna", "users/robert", "users/bob"]
    assert [event["type"] for event in actual if event["subject"] == "users/cyd"] == ["users.deleted", "users.created"]
    order = [tuple(map(int, event["id"].split("-")[1:])) for event in actual]
    assert order == sorted(set(order))


@pytest.mark.smoke
def test_a_mirror_of_rosters_follows_shared_groups(start):
    node = start()

    def roster(name):
        return call(node, "GET", f"/users/{name}/roster").json()

    def all_rosters():
        return {user["username"]: roster(user["username"]) for user in call(node, "GET", "/users").json()["users"]}

    def share(**sharing):
        return "PUT", f"{OWN}/groups/Crew", {"name": "Crew", "shared": True, **sharing}

    feed, mirror = Feed(node, "users,rosters"), all_rosters()
    for request, affected in [
        (("POST", "/groups", {"name": "Crew", "members": ["ann", "bob", f"eve@{DOMAIN}"]}), ""),
        (("POST", "/groups", {"name": "Desk", "members": ["cyd"]}), ""),
        (share(), "ann bob"),
        (share(description="Night"), ""),
        (("PUT", "/users/ann", {"email": "ann@example.com"}), ""),
        (("PUT", "/users/ann", {"name": "Ann Albers"}), "ann bob"),
        (("PUT", "/users/dan", {"name": "Dan Dorn"}), ""),
        (("POST", "/users", {"username": "eve", "password": "secret"}), "ann bob eve"),
        (share(sharedWithGroups=["Desk"]), "ann bob cyd eve"),
        (("POST", "/users/dan/groups/Desk", None), "ann bob dan eve"),
        (("DELETE", "/users/eve", None), "ann bob cyd dan"),
        (("PUT", "/users/bob", {"username": "rob"}), "ann cyd dan rob"),
        (("DELETE", "/groups/Desk", None), "ann cyd dan rob"),
        (("POST", "/users/ann/roster", {"jid": f"fay@{DOMAIN}"}), "ann"),
        (share(sharedWithEverybody=True), "all"),
        (("POST", "/users", {"username": "fay", "password": "secret"}), "ann"),
        (("DELETE", "/groups/Crew", None), "all"),
    ]:
        assert call(node, *request).ok, request
        events = feed.read()
        for event in events:
            kind, _, name = event["subject"].partition("/")
            if event["type"] == "rosters.invalidated":
                assert event["subject"] == "rosters"
                mirror = all_rosters()
            elif event["type"] == "users.deleted":
                del mirror[name]
            elif kind == "rosters" or event["type"] == "users.created":
                mirror[name] = roster(name)
        assert mirror == all_rosters(), request
        named = [event["subject"].partition("/")[2] or "all" for event in events if event["type"].startswith("rosters.")]
        assert " ".join(named) == affected, request


def test_a_new_chat_service_is_an_event(start):
    node = start()
    feed = Feed(node, "services,rooms")
    assert call(node, "POST", "/chatservices", {"serviceName": "support"}).ok
    assert call(node, "POST", "/chatrooms?servicename=sales", {"roomName": "tea", "naturalName": "Tea", "description": "Tea"}).ok
    assert summary(feed.read()) == [
        "services.created services/support",
        f"rooms.created rooms/tea@sales.{DOMAIN}",
        "services.created services/sales",
    ]


def test_the_manual_has_the_url_of_every_kind_of_subject(start):
    node = start(is_cluster=True)
    feed = Feed(node)
    node.restart()
    create_user(node, "mira")
    wait_for_pubsub(node, "mira")
    for request in [
        ("POST", "/groups", {"name": "Night Shift", "shared": True, "members": ["ann", "mira"]}),
        ("POST", "/chatservices", {"serviceName": "support"}),
        ("POST", "/chatrooms", {"roomName": "tea", "naturalName": "Tea", "description": "Tea"}),
        ("PUT", "/system/properties/xmpp.client.idle", {"key": "xmpp.client.idle", "value": "400000"}),
        ("POST", f"{OWN}/keys", {"name": "portal", "scopes": ["users:read"], "expires": None}),
    ]:
        assert call(node, *request).ok, request
    phone = Raw(node, "tls").login("mira", "phone")
    bookmark = "<item id='tea@conference.example.org'><conference xmlns='urn:xmpp:bookmarks:1'/></item>"
    publish = f"<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='urn:xmpp:bookmarks:1'>{bookmark}</publish></pubsub>"
    for payload in (publish, "<vCard xmlns='vcard-temp'><FN>Mira</FN></vCard>"):
        assert phone.send(f"<iq type='set' id='set'>{payload}</iq>").expect("iq", id="set").get("type") == "result"

    subjects = {event["subject"] for event in feed.read()}
    [node_id] = [subject.removeprefix("nodes/") for subject in subjects if subject.startswith("nodes/")]
    table = MANUAL.read_text().split("## Reading the item of an event")[1].split("##")[0].replace("{nodeId}", node_id)
    urls = dict(re.findall(r"^\| `([^`]+)` \| `([^`]+)` \|", table, re.MULTILINE))
    kinds = call(node, "GET", f"{OWN}/changes?types=none").json()["message"].split(": ")[1].split(", ")
    assert sorted(subject.split("/")[0] for subject in urls) == sorted(kinds)
    for subject, url in urls.items():
        assert subject in subjects
        answer = call(node, "GET", url, accept="application/xml" if subject.startswith("vcards/") else "application/json")
        is_empty = re.fullmatch(r'(\{"\w+":\[\]\})?', answer.text)
        assert answer.status_code == 200 and not is_empty, (url, answer.text)
