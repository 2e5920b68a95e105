"""No stanza or request may cost the cluster more than the budget of one log entry."""

import json

import pytest

from harness.node import DOMAIN
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import Raw, wait_for_pubsub
from harness.xmpp.stanzas import PING, ask, change, exchange

MUC = "http://jabber.org/protocol/muc"


@pytest.fixture(scope="module", autouse=True)
def users(node):
    for name in ("spender", "receiver"):
        create_user(node, name)
    wait_for_pubsub(node, "spender")


@pytest.fixture
def spender(node):
    client = Raw(node).start_tls().login("spender")
    yield client
    client.send("</stream:stream>").rest()


def enter(client, room, nick="me"):
    client.send(f"<presence to='{room}/{nick}'><x xmlns='{MUC}'/></presence>")
    client.expect("message", child="subject")


def assert_policy_violation(stanza, text):
    assert stanza.get("type") == "error", stanza
    assert "<policy-violation" in stanza and text in stanza, stanza


def invitations(room, count, reason):
    others = "".join(f"<invite to='receiver@{DOMAIN}/{n}'/>" for n in range(count - 1))
    first = f"<invite to='receiver@{DOMAIN}'><reason>{reason}</reason></invite>"
    return f"<message id='invite' to='{room}'><x xmlns='{MUC}#user'>{first}{others}</x></message>"


@pytest.mark.smoke
def test_invitations_times_their_reason_are_rejected_and_a_few_are_delivered(node, spender):
    room = f"budget-invitations@conference.{DOMAIN}"
    receiver = Raw(node).start_tls().login("receiver").send("<presence/>")
    ask(receiver, PING)
    enter(spender, room)
    spender.send(invitations(room, 3000, "x" * 100_000))
    assert_policy_violation(spender.expect("message", id="invite"), "split it into several requests")
    assert not [stanza for stanza in exchange(receiver) if stanza.matches("message")]

    spender.send(invitations(room, 1, "x" * 100_000))
    assert "x" * 100_000 in receiver.expect("message", child="x")
    receiver.send("</stream:stream>").rest()


NAMESPACE = f"xmlns:p='urn:{'n' * 16_000}'"
PREFIXED = "<p:a/>" * 1900


@pytest.mark.parametrize(
    ("name", "stanza"),
    [
        ("message", f"<message id='big' to='receiver@{DOMAIN}' {NAMESPACE}><body>hi</body>{PREFIXED}</message>"),
        ("message", f"<message id='big' to='receiver@{DOMAIN}'><body>{'>' * 100_000}</body></message>"),
        ("presence", f"<presence id='big' {NAMESPACE}>{PREFIXED}</presence>"),
        ("iq", f"<iq id='big' type='set'><vCard xmlns='vcard-temp' {NAMESPACE}>{PREFIXED}</vCard></iq>"),
        ("iq", f"<iq id='big' type='get' to='receiver@{DOMAIN}/raw' {NAMESPACE}><p:q>{'<b/>' * 10}<c>{PREFIXED}</c></p:q></iq>"),
    ],
    ids=["prefixes", "escapes", "presence", "vcard", "iq"],
)
def test_the_size_limit_applies_to_a_stanza_as_it_is_stored(spender, name, stanza):
    assert_policy_violation(spender.send(stanza).expect(name, id="big"), "exceeds 262144 bytes")
    assert ask(spender, PING).get("type") == "result"


def test_a_reason_times_the_changes_in_a_room_is_rejected(spender):
    room = f"budget-reason@conference.{DOMAIN}"
    enter(spender, room)
    items = "".join(f"<item jid='m{n}@{DOMAIN}' affiliation='member'/>" for n in range(99))
    last = f"<item jid='last@{DOMAIN}' affiliation='member'><reason>{'x' * 200_000}</reason></item>"
    answer = ask(spender, f"<query xmlns='{MUC}#admin'>{items}{last}</query>", room, "set")
    assert_policy_violation(answer, "would store")
    change(spender, f"<query xmlns='{MUC}#admin'>{items}</query>", room)


@pytest.mark.smoke
def test_the_api_rejects_a_bulk_request_that_would_send_millions_of_invitations(node):
    members = [f"m{n}@{DOMAIN}" for n in range(5000)]
    assert node.api("POST", "/groups", json={"name": "budget", "members": members}).status_code == 201
    rooms = [
        {"roomName": f"budget{n}", "naturalName": "r", "description": "r", "memberGroups": ["budget"]}
        for n in range(500)
    ]
    for query in ("sendInvitations=true&dryRun=true", "sendInvitations=true"):
        answer = node.api("POST", f"/chatrooms/bulk?{query}", json={"chatRooms": rooms})
        assert answer.status_code == 413 and "split it" in answer.json()["message"], answer.text
    assert node.api("GET", "/chatrooms/budget0").status_code == 404


def give_rooms(node, owner, count):
    create_user(node, owner)
    rooms = [
        {
            "roomName": f"{owner}{n}",
            "naturalName": "r",
            "description": "r",
            "persistent": True,
            "owners": [f"receiver@{DOMAIN}"],
            "admins": [f"{owner}@{DOMAIN}"],
        }
        for n in range(count)
    ]
    assert node.api("POST", "/chatrooms/bulk", json={"chatRooms": rooms}).status_code == 200


def rooms_that_name(node, user):
    rooms = node.api("GET", f"/chatrooms?type=all&search={user}").json()["chatRooms"]
    assert rooms
    return [room["roomName"] for room in rooms if f"{user}@{DOMAIN}" in json.dumps(room)]


def test_a_big_account_is_gone_from_all_rooms_when_its_deletion_is_answered(node):
    give_rooms(node, "leaver", 1200)
    assert node.api("DELETE", "/users/leaver").status_code == 200
    assert rooms_that_name(node, "leaver") == []
    assert node.api("POST", "/users", json={"username": "leaver", "password": "secret"}).status_code == 201


def test_a_job_can_delete_a_big_account_and_reuse_its_name(node):
    give_rooms(node, "mover", 1200)
    lines = [
        {"method": "DELETE", "path": "users/mover"},
        {"method": "POST", "path": "users", "body": {"username": "mover", "password": "secret"}},
    ]
    body = "\n".join(map(json.dumps, lines))
    job = node.api("POST", "/jobs", own=True, data=body, headers={"Content-Type": "application/x-ndjson"}).json()

    def finished():
        current = node.api("GET", f"/jobs/{job['id']}", own=True).json()
        return current if current["state"] == "done" else None

    assert eventually(finished, "the end of the job")["failed"] == 0
    assert node.api("GET", "/users/mover").status_code == 200
    assert rooms_that_name(node, "mover") == []
