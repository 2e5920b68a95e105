"""The presence of users, and the moderation of rooms, over REST and on the command line."""

import time

import pytest

from harness.chat_api import OLDER_SCOPES, Audit, account, archived, call, create_key, failure, get, hibernate, name_of, online, post, ready, send
from harness.cli import cli_output
from harness.node import DOMAIN, jid
from harness.waiting import eventually
from harness.xmpp.stanzas import finish
from harness.xmpp.user import BY_MODERATOR, User, body, chat_history, contents, create_room, meet

REASON = "off <topic> & loud"


@pytest.fixture(scope="module")
def nodes(cluster):
    return ready(cluster)


def user(node, name):
    return get(node, f"/users/{name}")


def listed(node, filter, key=None):
    return get(node, "/users", key, filter=filter)["users"]


def occupant(room, nick):
    return f"/rooms/{name_of(room)}/occupants/{nick}"


def message(room, id):
    return f"/rooms/{name_of(room)}/messages/{id}"


def roles(node, room):
    occupants = node.api("GET", f"/chatrooms/{name_of(room)}/occupants").json()["occupants"]
    return {one["jid"].partition("/")[2]: one["role"] for one in occupants}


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


def test_a_session_that_waits_to_be_resumed_is_not_online(nodes):
    client = online(nodes[1])
    hibernate(nodes[1], client)
    assert user(nodes[2], client.user)["online"] is False and "lastSeen" in user(nodes[2], client.user)


def test_users_can_be_filtered_by_presence(nodes):
    present, gone, never = online(nodes[1]), online(nodes[1]), account(nodes[0])
    finish(gone)
    eventually(lambda: not user(nodes[0], gone.user)["online"], "the end of the session")
    names = {present.user, gone.user, never}
    for filter, expected in [
        ("online=true", {present.user}),
        ("online=false", {gone.user, never}),
        ("online=false AND lastSeen>2020-01-01", {gone.user}),
        ('lastSeen=""', {never}),
    ]:
        assert {one["username"] for one in listed(nodes[0], filter)} & names == expected, filter
    assert set(cli_output(nodes[0], "user", "list", "--filter", "online=true", "--quiet").split()) & names == {present.user}


@pytest.mark.parametrize("scope", ["chat:read", "sessions:read", "archive:read"])
def test_presence_needs_chat_read_or_sessions_read(nodes, scope):
    client, may_see = online(nodes[1]), scope != "archive:read"
    _, key = create_key(nodes[0], "users:read", scope)
    (in_list,) = listed(nodes[0], f"username={client.user}", key)
    alone = call(nodes[0], "GET", f"/users/{client.user}", headers={"Authorization": f"Bearer {key}"}).json()
    for one in (in_list, alone):
        assert (one.get("online"), "lastSeen" in one) == (may_see or None, may_see)
    answer = call(nodes[0], "GET", "/users?filter=online=true", key)
    assert (client.user in answer.text) == may_see


def test_presence_changes_entity_tags_but_does_not_fail_a_conditional_write(nodes):
    name = account(nodes[0])
    untagged = {"If-None-Match": '""'}
    tag, list_tag = (call(nodes[0], "GET", path, headers=untagged).headers.get("ETag", '""') for path in (f"/users/{name}", "/users"))
    client = online(nodes[1], name)
    assert call(nodes[0], "GET", f"/users/{name}", headers={"If-None-Match": tag}).json()["online"]
    assert call(nodes[0], "GET", "/users", headers={"If-None-Match": list_tag}).status_code == 200
    # A client can write back what it has read, including the presence.
    assert nodes[0].api("PUT", f"/users/{name}", json=user(nodes[0], name) | {"name": "Ann"}, headers={"If-Match": tag}).ok
    finish(client)


def test_a_kicked_occupant_gets_the_reason_and_can_join_again(nodes):
    room, owner, author = meet(nodes)
    audit = Audit(nodes[0])
    assert call(nodes[2], "DELETE", occupant(room, "Author"), params={"reason": REASON}).status_code == 200
    for client, codes in ((owner, {307}), (author, {110, 307})):
        presence = client.expect("presence", sender=f"{room}/Author", type="unavailable")
        assert (presence.codes, presence.all("item")[0].get("role"), presence.all("reason")[0].text) == (codes, "none", REASON)
    (entry,) = audit.read()
    assert entry["summary"] == f"removed occupants of MUC room {name_of(room)}" and "Author" in entry["details"] and REASON in entry["details"]
    assert roles(nodes[0], room) == {"Owner": "moderator"}
    assert failure(call(nodes[2], "DELETE", occupant(room, "Author"))) == (404, "OccupantNotFoundException")
    author.join(room, "Zoë / 100%")
    assert call(nodes[2], "DELETE", occupant(room, "Zo%C3%AB%20%2F%20100%25")).ok
    assert call(nodes[2], "DELETE", occupant(room, "Owner")).ok
    assert roles(nodes[0], room) == {}


def test_a_role_decides_who_can_speak_and_lasts_until_the_occupant_leaves(nodes):
    room, owner, author = meet(nodes, moderated=True)
    owner.expect("presence", sender=f"{room}/Author")
    audit = Audit(nodes[0])
    for role in ("participant", "visitor", "moderator"):
        assert call(nodes[2], "PUT", occupant(room, "Author"), json={"role": role, "reason": REASON}).status_code == 200
        for client in (owner, author):
            presence = client.expect("presence", sender=f"{room}/Author")
            assert (presence.all("item")[0].get("role"), presence.all("reason")[0].text) == (role, REASON)
        assert audit.summaries() == [f"set MUC role to {role} in {name_of(room)}"]
        assert author.message(room, body(role), role).expect("message", id=role).error == ("forbidden" if role == "visitor" else None)
        assert post(nodes[2], room, role, author.user).status_code == (409 if role == "visitor" else 201)
    author.leave(room, "Author")
    author.join(room, "Author")
    assert roles(nodes[2], room) == {"Owner": "moderator", "Author": "visitor"}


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


@pytest.mark.parametrize("is_logged", [True, False], ids=["logged", "not logged"])
def test_a_message_that_was_sent_over_rest_is_removed_by_the_id_of_the_response(nodes, is_logged):
    owner = User(nodes[1])
    room = create_room(nodes[0], owner.jid, logEnabled=is_logged)
    for sender in (None, owner.user):
        answer = call(nodes[0], "DELETE", message(room, send(nodes[0], room, "hunter2", sender)["id"]))
        assert answer.status_code == 200, answer.text
    history = owner.join(room, "Owner")
    assert history and "hunter2" not in "".join(history)


def test_invalid_requests_and_dry_runs_change_nothing(nodes):
    room, owner, author = meet(nodes)
    id, nowhere = author.say(room, body("kept")), f"nowhere@conference.{DOMAIN}"
    foreign = [send(nodes[0], to, "foreign")["id"] for to in (owner.user, create_room(nodes[0], owner.jid))]
    visitor, invalid = {"role": "visitor"}, (400, "IllegalArgumentException")
    removals, audit = (occupant(room, "Author"), message(room, id)), Audit(nodes[0])
    for method, path, json, expected in [
        ("DELETE", occupant(nowhere, "Author"), None, (404, "RoomNotFoundException")),
        ("PUT", occupant(nowhere, "Author"), visitor, (404, "RoomNotFoundException")),
        ("DELETE", message(nowhere, id), None, (404, "RoomNotFoundException")),
        ("PUT", occupant(room, "Nobody"), visitor, (404, "OccupantNotFoundException")),
        *(("DELETE", message(room, other), None, (404, "MessageNotFoundException")) for other in ("unknown", *foreign)),
        ("PUT", occupant(room, "Owner"), visitor, (409, "NotAllowedException")),
        *(("PUT", occupant(room, "Author"), change, invalid) for change in ({}, {"role": "none"}, {"role": "owner"}, visitor | {"why": "typo"})),
        *(("DELETE", f"{path}?reason={reason}", None, invalid) for path in removals for reason in ("%07", "x" * 1025)),
    ]:
        assert failure(call(nodes[0], method, path, json=json)) == expected, (method, path[:100], json)
    for method, path, json in (("PUT", occupant(room, "Author"), visitor), *(("DELETE", path, None) for path in removals)):
        assert call(nodes[0], method, f"{path}?dryRun=true", json=json).status_code == 200, (method, path)
    assert audit.read() == []
    assert roles(nodes[0], room) == {"Owner": "moderator", "Author": "participant"}
    assert contents(owner.archive(room)) == ["kept"]


def test_moderation_needs_chat_write(nodes):
    room, _owner, author = meet(nodes)
    id = author.say(room, body("spam"))
    _, weak = create_key(nodes[0], *OLDER_SCOPES, "chat:read", "archive:read")
    name, key = create_key(nodes[0], "chat:write")
    audit = Audit(nodes[0])
    for method, path, json in [
        ("DELETE", message(room, id), None),
        ("PUT", occupant(room, "Author"), {"role": "moderator"}),
        ("DELETE", occupant(room, "Author"), None),
    ]:
        answer = call(nodes[0], method, path, weak, json=json)
        assert answer.status_code == 403 and "chat:write" in answer.text
        answer = call(nodes[0], method, path, key, json=json)
        assert answer.status_code == 200, answer.text
    assert [name in entry["username"] for entry in audit.read()] == [True] * 3


def test_servicename_selects_a_room_of_another_chat_service(nodes):
    ann, room, service = User(nodes[1]), f"tea@sales.{DOMAIN}", {"servicename": "sales"}
    settings = {"roomName": "tea", "persistent": True, "logEnabled": True, "owners": [jid("admin")]}
    assert nodes[0].api("POST", "/chatrooms", params=service, json=settings).status_code == 201
    ann.join(room, "Ann")
    id = send(nodes[0], room, "offer")["id"]
    for method, path, json in [
        ("GET", "/rooms/tea/messages", None),
        ("DELETE", message(room, id), None),
        ("PUT", occupant(room, "Ann"), {"role": "moderator"}),
        ("DELETE", occupant(room, "Ann"), None),
    ]:
        assert failure(call(nodes[0], method, path, json=json)) == (404, "RoomNotFoundException")
        assert call(nodes[0], method, path, json=json, params=service).status_code == 200, (method, path)
    assert [one["retracted"] for one in archived(nodes[0], room, **service)] == [True]
    ann.expect("presence", type="unavailable", code=307)


def test_the_command_line_removes_messages_changes_a_role_and_kicks(nodes):
    room, owner, author = meet(nodes)
    ids = [author.say(room, body("spam"), id) for id in ("first", "second")]
    cli_output(nodes[0], "room", "message", "remove", name_of(room), *ids, "--reason", REASON)
    assert [author.expect("message", child="moderated").all("reason")[0].text for _ in ids] == [REASON, REASON]
    assert contents(owner.archive(room))[:2] == ["retracted", "retracted"]
    cli_output(nodes[0], "room", "occupant", "role", name_of(room), "Author", "moderator", "--reason", REASON)
    assert author.expect("presence", child="reason").all("item")[0].get("role") == "moderator"
    cli_output(nodes[0], "room", "occupant", "kick", name_of(room), "Author", "--reason", REASON)
    assert author.expect("presence", type="unavailable", code=307).all("reason")[0].text == REASON
