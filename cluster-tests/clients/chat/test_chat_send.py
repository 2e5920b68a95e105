"""Sending messages over REST to users, groups and rooms."""

import concurrent.futures
import contextlib
import json
import signal

import pytest
import requests

from harness.chat_api import (
    OLDER_SCOPES,
    Audit,
    account,
    archived,
    block,
    bodies,
    bot_account,
    call,
    create_group,
    create_key,
    failure,
    name_of,
    online,
    post,
    ready,
    received,
    send,
    stanza_id,
)
from harness.cli import cli_output
from harness.cluster import leader, start_cluster
from harness.node import DOMAIN, PASSWORD, Node, jid
from harness.quotas import set_limit, usage
from harness.waiting import eventually
from harness.xmpp.client import Raw
from harness.xmpp.muc import form
from harness.xmpp.stanzas import change
from harness.xmpp.user import User, contents, create_room

NOT_ALLOWED = (409, "NotAllowedException")


@pytest.fixture(scope="module")
def nodes(cluster):
    return ready(cluster)


@pytest.fixture(scope="module")
def single():
    """One node, for the tests that write much or change limits."""
    node = Node().serving()
    yield ready([node])[0]
    assert node.stop() == 0, "".join(node.log)


def test_a_message_of_the_server_has_the_same_id_in_the_response_the_stanza_and_the_archive(nodes):
    ann, text = online(nodes[1]), "<b>Tea</b> & 'cake' ]]>\nfür zwei 🍰"
    for to in (ann.user, ann.jid, ann.jid.upper()):
        sent = send(nodes[0], to, text)
        assert sent == {"id": sent["id"], "accepted": 1, "offline": 0, "rejected": 0, "rejections": []}
        message = ann.expect("message")
        assert (message.get("from"), message.get("type"), message.body, stanza_id(message)) == (DOMAIN, "chat", text, sent["id"])
        assert list(ann.archive())[-1] == sent["id"]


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


def test_messages_wait_in_order_for_a_user_who_is_offline(nodes):
    name = account(nodes[0])
    sent = [send(node, name, f"number {number}") for number, node in enumerate(nodes)]
    assert [one["offline"] for one in sent] == [1, 1, 1]
    client = User(nodes[2], name).send("<presence/>")
    for number, one in enumerate(sent):
        message = client.expect("message", child="delay")
        assert (message.body, stanza_id(message)) == (f"number {number}", one["id"])
    assert received(client) == []


def test_each_local_member_of_a_group_except_the_sender_gets_a_message(nodes):
    sender, present, blocker, absent = online(nodes[0]), online(nodes[1]), online(nodes[2]), account(nodes[0])
    outsider = account(nodes[0])
    block(blocker, sender.jid)
    group = create_group(nodes[0], sender.user, present.user, blocker.user, absent, f"{outsider}@elsewhere.example")
    sent = send(nodes[0], None, "lunch", sender.user, group=group)
    assert (sent["accepted"], sent["offline"], sent["rejected"]) == (2, 1, 1)
    assert [one["username"] for one in sent["rejections"]] == [blocker.user]
    message = present.expect("message")
    assert (message.get("from"), message.get("to").partition("/")[0], message.body) == (sender.jid, present.jid, "lunch")
    copies = archived(nodes[1], sender.user)
    assert sorted(one["to"] for one in copies) == sorted([present.jid, jid(absent)])
    assert copies[0]["id"] == sent["id"] != copies[1]["id"]
    assert received(sender) == received(blocker) == archived(nodes[1], blocker.user) == archived(nodes[1], outsider) == []


def test_a_group_without_a_recipient_is_not_a_silent_success(nodes):
    sender = account(nodes[0])
    for members in ([], [sender]):
        assert failure(post(nodes[0], None, "anybody?", sender, group=create_group(nodes[0], *members))) == NOT_ALLOWED


def test_a_room_message_has_the_requested_the_current_or_the_default_nickname(nodes):
    owner, outsider = User(nodes[1]), account(nodes[0])
    room = create_room(nodes[0], owner.jid, password="sesame")
    owner.send(f"<presence to='{room}/Owner'><x xmlns='http://jabber.org/protocol/muc'><password>sesame</password></x></presence>")
    owner.expect("message", child="subject")
    cases = [(None, None, DOMAIN), (None, "News", "News"), (outsider, None, outsider), (outsider, "Guest", "Guest"), (owner.user, None, "Owner")]
    ids = []
    for sender, nick, shown in cases:
        sent = send(nodes[0], room, f"as {shown}", sender, nick=nick)
        assert (sent["accepted"], sent["offline"], sent["rejected"]) == (1, 0, 0)
        message = owner.expect("message", type="groupchat", child="body")
        assert (message.get("from"), message.body, stanza_id(message)) == (f"{room}/{shown}", f"as {shown}", sent["id"])
        ids.append(sent["id"])
    assert list(owner.archive(room)) == ids
    for sender in (None, outsider):
        assert failure(post(nodes[0], room, "forged", sender, nick="Owner")) == NOT_ALLOWED


def test_a_reserved_nickname_is_the_default_of_its_holder_and_refused_to_others(nodes):
    ann, bob = User(nodes[1]), account(nodes[0])
    room = create_room(nodes[0], jid(bob), registrationEnabled=True)
    change(ann, f"<query xmlns='jabber:iq:register'>{form('register', muc__register_roomnick='Annie')}</query>", room)
    send(nodes[0], room, "hello", ann.user)
    for sender in (None, bob):
        assert failure(post(nodes[0], room, "forged", sender, nick="Annie")) == NOT_ALLOWED
    assert [one["nick"] for one in archived(nodes[0], room)] == ["Annie"]


@pytest.mark.parametrize("setting", ["membersOnly", "moderated", "outcasts"])
def test_a_user_who_could_not_speak_in_a_room_cannot_be_its_sender(nodes, setting):
    owner, outsider = account(nodes[0]), account(nodes[0])
    room = create_room(nodes[0], jid(owner), **{setting: [jid(outsider)] if setting == "outcasts" else True})
    assert failure(post(nodes[0], room, "outsider", outsider)) == NOT_ALLOWED
    send(nodes[0], room, "owner", owner)
    send(nodes[0], room, "server")
    assert bodies(archived(nodes[0], room)) == ["owner", "server"]


def test_a_room_without_a_log_delivers_the_message_and_keeps_it_in_its_history(nodes):
    owner = User(nodes[1])
    room = create_room(nodes[0], owner.jid, logEnabled=False)
    send(nodes[0], room, "before")
    assert [one.body for one in owner.join(room, "Owner")] == ["before"]
    send(nodes[0], room, "after")
    assert owner.expect("message", child="body").body == "after"
    assert archived(nodes[0], room) == []


def test_a_block_stops_messages_in_both_directions(nodes):
    ann, bob = online(nodes[1]), online(nodes[2])
    block(ann, bob.jid)
    assert failure(post(nodes[0], ann.user, "to the blocker", bob.user)) == NOT_ALLOWED
    assert failure(post(nodes[0], bob.user, "from the blocker", ann.user)) == NOT_ALLOWED
    send(nodes[0], ann.user, "from the server")
    assert ann.expect("message").body == "from the server"
    assert contents(ann.archive()) == ["from the server"]
    assert bob.archive() == {}


def test_a_user_who_is_locked_out_cannot_be_the_sender(nodes):
    ann, bob = account(nodes[0]), account(nodes[0])
    assert nodes[0].api("POST", f"/lockouts/{ann}").ok
    assert failure(post(nodes[0], bob, "hello", ann)) == NOT_ALLOWED


def test_the_daily_quota_applies_to_the_sender_and_not_to_the_server(single):
    ann, bob, text = account(single), account(single), "x" * 2000
    room = create_room(single, jid(ann))
    set_limit(single, "messages.bytes", 5000)
    try:
        send(single, bob, text, ann)
        send(single, room, text, ann)
        used = usage(single, ann)["messages.bytes"]
        assert 4000 < used <= 5000
        for to in (bob, room):
            answer = post(single, to, text, ann)
            assert failure(answer) == NOT_ALLOWED and "xmpp.quota.messages.bytes" in answer.text
        assert usage(single, ann)["messages.bytes"] == used
        send(single, ann, text, bob)
        send(single, bob, text * 3)
    finally:
        assert single.api("DELETE", "/system/properties/xmpp.quota.messages.bytes").ok


def test_a_full_offline_queue_rejects_messages_unless_the_account_has_no_queue(single):
    sender, away, bot = User(single), account(single), bot_account(single)
    for name in (away, bot):
        sender.send(f"<message to='{jid(name)}' type='chat'><body>filler</body></message>" * 999).settle()
        send(single, name, "number 1000")
    assert failure(post(single, away, "number 1001")) == NOT_ALLOWED
    send(single, bot, "number 1001")
    assert bodies(archived(single, away, order="newest", limit=1)) == ["number 1000"]
    assert bodies(archived(single, bot, order="newest", limit=1)) == ["number 1001"]
    client = online(single, bot)
    send(single, bot, "live")
    assert client.expect("message").body == "live"


def test_an_unknown_recipient_or_sender_is_not_found(nodes):
    ann = account(nodes[0])
    room = create_room(nodes[0], jid(ann))
    for to in ("nobody", jid("nobody"), f"{ann}@elsewhere", f"{ann}@elsewhere.example", f"{name_of(room)}@conference.elsewhere.example"):
        assert failure(post(nodes[0], to, "hello")) == (404, "UserNotFoundException"), to
    assert "an allowed server" in post(nodes[0], f"{ann}@elsewhere", "hello").json()["message"]
    for to in (f"nowhere@conference.{DOMAIN}", f"{name_of(room)}@other.{DOMAIN}"):
        assert failure(post(nodes[0], to, "hello")) == (404, "RoomNotFoundException"), to
    assert failure(post(nodes[0], None, "hello", group="Nobody")) == (404, "GroupNotFoundException")
    for sender in ("nobody", f"{ann}@elsewhere", room):
        for to in (ann, room):
            assert failure(post(nodes[0], to, "hello", sender)) == (404, "UserNotFoundException"), sender
    assert archived(nodes[0], ann) == archived(nodes[0], room) == []


def test_an_invalid_request_sends_nothing(nodes):
    ann = account(nodes[0])
    room, group = create_room(nodes[0], jid(ann)), create_group(nodes[0], ann)
    for message in [
        {"body": "no recipient"},
        {"to": ann},
        {"to": ann, "group": group, "body": "both"},
        *({"to": ann, "body": body} for body in ("", " \n", "bell \x07", "\ufffe", "é" * 16385, 7, None)),
        {"to": [ann], "body": "list"},
        {"to": ann, "body": "unknown field", "sender": ann},
        {"to": f"{jid(ann)}/phone", "body": "resource"},
        {"to": ann, "from": f"{jid(ann)}/phone", "body": "resource"},
        {"to": ann, "nick": "Nick", "body": "not a room"},
        *({"to": room, "nick": nick, "body": "nickname"} for nick in ("", "x" * 2000, "bell \x07")),
    ]:
        assert failure(call(nodes[0], "POST", "/messages", json=message)) == (400, "IllegalArgumentException"), str(message)[:100]
    assert call(nodes[0], "POST", "/messages", data='{"to":', headers={"Content-Type": "application/json"}).status_code == 400
    assert archived(nodes[0], ann) == archived(nodes[0], room) == []


def test_the_longest_body_arrives_even_if_every_character_is_escaped(nodes):
    ann, text = online(nodes[1]), "&" * 32768
    room = create_room(nodes[0], ann.jid)
    ann.join(room, "Ann")
    for to in (ann.user, room):
        send(nodes[0], to, text)
        assert ann.expect("message", child="body").body == text


def test_sending_needs_chat_write_and_is_recorded_in_the_archive_instead_of_the_audit_log(nodes):
    ann, bob = account(nodes[0]), account(nodes[0])
    for scopes in (OLDER_SCOPES, ["chat:read", "archive:read", "logins:write"]):
        answer = post(nodes[0], ann, "refused", key=create_key(nodes[0], *scopes)[1])
        assert answer.status_code == 403 and "chat:write" in answer.text
    name, key = create_key(nodes[0], "chat:write")
    audit = Audit(nodes[0])
    send(nodes[0], ann, "accepted", bob, key=key)
    assert audit.read() == []
    assert [(one["body"], one["sentBy"]) for one in archived(nodes[0], ann)] == [("accepted", f"API key {name}")]


def test_only_an_administrator_can_send_as_an_administrator(nodes):
    ann = account(nodes[0])
    room, group = create_room(nodes[0], jid(ann)), create_group(nodes[0], ann)
    _, key = create_key(nodes[0], "chat:write")
    for sender in ("admin", "ADMIN", jid("admin")):
        for target in ({"to": ann}, {"to": room}, {"to": None, "group": group}):
            assert post(nodes[0], body="forged", sender=sender, key=key, **target).status_code == 403, (sender, target)
    send(nodes[0], "admin", "to an administrator", ann, key=key)
    message = {"to": ann, "from": "admin", "body": "genuine"}
    assert call(nodes[0], "POST", "/messages", json=message, auth=("admin", PASSWORD)).status_code == 201
    assert bodies(archived(nodes[0], ann)) == ["to an administrator", "genuine"]


def test_a_dry_run_has_the_status_of_the_request_and_delivers_nothing(nodes):
    ann, bob = online(nodes[1]), account(nodes[0])
    room = create_room(nodes[0], ann.jid)
    ann.join(room, "Ann")
    dry_run, once = {"dryRun": "true"}, {"Idempotency-Key": "dry"}
    for to in (ann.user, room):
        assert send(nodes[0], to, "dry", bob, params=dry_run, headers=once)["accepted"] == 1
    assert post(nodes[0], "nobody", "dry", params=dry_run).status_code == 404
    assert "messages.bytes" not in usage(nodes[0], bob)
    send(nodes[0], ann.user, "real", headers=once)
    assert ann.expect("message", child="body").body == "real"
    assert (bodies(archived(nodes[0], ann.user)), archived(nodes[0], room)) == (["real"], [])


def test_every_node_answers_a_retry_with_the_first_response(nodes):
    ann, bob = account(nodes[0]), account(nodes[0])
    room, group = create_room(nodes[0], jid(ann)), create_group(nodes[0], ann, bob)
    for number, target in enumerate(({"to": ann}, {"to": room}, {"to": None, "group": group})):
        once = {"Idempotency-Key": f"retry-{number}"}
        first, *retries = [send(node, body=f"number {number}", headers=once, **target) for node in nodes]
        assert retries == [first, first]
        assert post(nodes[1], body="another text", headers=once, **target).status_code == 422
    assert [bodies(archived(nodes[0], owner)) for owner in (ann, room, bob)] == [["number 0", "number 2"], ["number 1"], ["number 2"]]


def test_the_command_line_sends_to_a_user_a_group_and_a_room(nodes):
    ann, bob = account(nodes[0]), account(nodes[0])
    room, group = create_room(nodes[0], jid(ann)), create_group(nodes[0], ann)
    sent = json.loads(cli_output(nodes[0], "message", "send", "--to", ann, "one", "--json"))
    cli_output(nodes[0], "message", "send", "--group", group, "--from", bob, "two")
    cli_output(nodes[0], "message", "send", "--to", room, "--from", bob, "--nick", "Bob", "three")
    cli_output(nodes[0], "message", "send", "--to", ann, "dry", "--dry-run")
    messages = archived(nodes[0], ann) + archived(nodes[0], room)
    assert messages[0]["id"] == sent["id"]
    expected = [(DOMAIN, None, "one"), (jid(bob), None, "two"), (jid(bob), "Bob", "three")]
    assert [(one["from"], one["nick"], one["body"]) for one in messages] == expected


@pytest.mark.parametrize(
    "fault",
    [pytest.param("the leader is killed", marks=pytest.mark.smoke), "the leader is frozen", "the serving follower is killed"],
)
def test_retries_with_an_idempotency_key_deliver_once_when_a_node_fails(fault):
    texts = [f"number {number}" for number in range(80)]
    with contextlib.ExitStack() as cleanup:
        nodes = start_cluster()
        pool = cleanup.enter_context(concurrent.futures.ThreadPoolExecutor(len(texts)))
        for node in nodes:
            cleanup.callback(node.kill)
        name = account(ready(nodes)[0])
        first_leader = leader(nodes)
        victim = first_leader if "leader" in fault else next(node for node in nodes if node is not first_leader)
        survivors = [node for node in nodes if node is not victim]

        def attempt(node, text):
            """The archive id, or None if the outcome is unknown."""
            with contextlib.suppress(requests.RequestException):
                answer = post(node, name, text, headers={"Idempotency-Key": text})
                # The timeout for a request's headers also runs while a node is frozen.
                if answer.status_code == 408 and node is victim and "frozen" in fault:
                    return None
                assert answer.status_code in (201, 503), answer.text
                return answer.json().get("id")

        # The node fails while requests are in flight, both on it and on a node that forwards them.
        attempts = []
        for number, text in enumerate(texts):
            attempts.append(pool.submit(attempt, (victim, survivors[0])[number % 2], text))
            if number == len(texts) // 2:
                attempts[number // 2].result()
                victim.process.send_signal(signal.SIGSTOP if "frozen" in fault else signal.SIGKILL)
        ids = [eventually(lambda text=text: attempt(survivors[1], text), f"the retry of {text}") for text in texts]
        victim.process.send_signal(signal.SIGCONT)
        for first, id in zip(attempts, ids):
            assert first.result() in (None, id)
        send(survivors[0], name, "end")
        client = Raw(survivors[0]).start_tls().login(name).send("<presence/>")
        delivered = [client.expect("message") for _ in range(len(texts) + 1)]
        assert delivered.pop().body == "end"
        assert {one.body: stanza_id(one) for one in delivered} == dict(zip(texts, ids))
