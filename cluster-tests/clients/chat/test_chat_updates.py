"""The state of a message: edits, retractions and reactions, in fetches, lists and the feed."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.chat_api import (
    INVALID,
    NO_MESSAGE,
    NOT_ALLOWED,
    OLDER_SCOPES,
    Audit,
    Dialogue,
    account,
    archive_path,
    archived,
    block,
    bodies,
    bot_account,
    call,
    conversations,
    create_key,
    delivered,
    displayed,
    edit,
    events,
    failure,
    fetch,
    get,
    name_of,
    online,
    position,
    reactions,
    ready,
    reply,
    retract,
    send,
    stanza_id,
    stream,
    succeeds,
    watch,
    webhook,
)
from harness.cli import cli_output, run_cli
from harness.cluster import start_cluster
from harness.node import DOMAIN, jid
from harness.rest import create_user
from harness.servers.webhooks import allowing
from harness.waiting import eventually
from harness.xmpp.user import User, body, chat_history, contents, create_room

CREATED, UPDATED, DELETED = "messages.created", "messages.updated", "messages.deleted"
WRITERS = ["api", "client"]


@pytest.fixture(scope="module")
def nodes(receiver):
    nodes = start_cluster(config=allowing(receiver))
    yield ready(nodes)
    for node in nodes:
        node.kill()


def changes(found):
    return [(event["type"], event["data"]["id"], event["data"]["body"]) for event in found]


def emojis(state):
    return [(one["emoji"], one["count"], sorted(one["from"])) for one in state["reactions"]]


def feed_filter(talk):
    """Selects Ann's messages."""
    return {"room": talk.archive} if talk.is_room else {"to": talk.bob.user}


@pytest.mark.smoke
def test_an_edit_replaces_the_text_whoever_has_sent_and_edited_the_message(nodes, talk):
    for sender in WRITERS:
        message = talk.say(sender, "first")
        before = talk.state(message)
        assert (before["body"], before.get("edited"), before["reactions"]) == ("first", None, [])
        for editor in WRITERS:
            correction = talk.edit(editor, message, f"by {editor}")
            assert (correction.body, correction.all("replace")[0].get("id")) == (f"by {editor}", message.get("id"))
            assert correction.get("from").removesuffix("/r") == message.get("from").removesuffix("/r")
            assert [one.attrib for one in correction.all("occupant-id")] == [one.attrib for one in message.all("occupant-id")]
            state = talk.state(message)
            assert state == before | {"body": f"by {editor}", "edited": talk.listed()[-1]["time"], "stanza": state["stanza"]}
            assert state == talk.state(correction) == talk.listed(updates="true")[-1] == fetch(nodes[1], talk.bobs_archive, state["id"])
    assert bodies(talk.listed()) == ["first", "by api", "by client"] * 2
    assert bodies(talk.listed(updates="true")) == ["by client"] * 2


def test_a_correction_can_name_the_previous_correction(talk):
    message = talk.write(body("one"))
    talk.edit("client", talk.edit("client", message, "two"), "three")
    assert [(one["id"], one["body"]) for one in talk.listed(updates="true")] == [(stanza_id(message), "three")]


def test_a_correction_applies_to_the_latest_message_with_a_reused_client_id(talk):
    for text in ("one", "two"):
        talk.write(body(text), "reused")
    talk.write(body("two, corrected", "reused"))
    talk.write(body("three"), "reused")
    first = talk.listed()[0]["id"]
    assert bodies(talk.listed(updates="true")) == ["one", "two, corrected", "three"]
    succeeds(edit(talk.nodes[0], talk.archive, first, "one, edited"))
    assert bodies(talk.listed(updates="true")) == ["one, edited", "two, corrected", "three"]


def test_a_list_with_updates_has_each_message_once_on_its_pages_and_searches_the_latest_text(nodes, talk):
    messages = [talk.write(body(f"old {number}")) for number in range(4)]
    for number in (2, 0):
        talk.edit("client", messages[number], f"new {number}")
        talk.answer(reactions(talk.name(messages[number]), "👍"))

    def paged(**query):
        pages = [get(nodes[0], archive_path(talk.archive), updates="true", limit=1, **query)]
        while pages[-1]["next"]:
            pages.append(get(nodes[len(pages) % 3], archive_path(talk.archive), updates="true", limit=1, after=pages[-1]["next"], **query))
        return [text for page in pages for text in bodies(page["messages"])]

    assert paged() == paged(order="newest")[::-1] == ["new 0", "old 1", "new 2", "old 3"]
    assert (sorted(paged(text="new")), paged(text="old")) == (["new 0", "new 2"], ["old 1", "old 3"])
    assert len(talk.listed(text="old")) == 4
    assert failure(call(nodes[0], "GET", archive_path(talk.archive), params={"updates": "perhaps"})) == INVALID


def test_a_retraction_leaves_no_version_and_is_reported_under_the_id_of_the_original(nodes, talk):
    for sender, by in (("api", "client"), ("client", "api")):
        start, message = position(nodes[0]), talk.say(sender, "secret 0")
        for number, editor in enumerate(WRITERS, 1):
            talk.edit(editor, message, f"secret {number}")
        talk.answer(reactions(talk.name(message), "👍"))
        assert talk.retract(by, message).all("retract")[0].get("id") == talk.name(message)
        state = talk.state(message)
        assert (state["retracted"], state["body"], state["reactions"], state.get("edited")) == (True, None, [], None)
        assert talk.listed(updates="true")[-1] == state
        for query in ({}, feed_filter(talk)):
            assert [(event["type"], event["data"]) for event in events(nodes[2], start, updates="true", **query)] == [(DELETED, state)]
        assert events(nodes[2], start) == []
        assert failure(edit(nodes[0], talk.archive, state["id"], "again")) == NOT_ALLOWED
    assert len(talk.listed(updates="true")) == 2
    in_clients = contents(talk.bob.archive(talk.archive if talk.is_room else ""))
    assert "secret" not in json.dumps([talk.listed(), archived(nodes[1], talk.bobs_archive), in_clients])


def test_retracting_again_changes_nothing_and_a_retraction_is_audited(nodes, talk):
    message = talk.post("mistake")
    start, audit = position(nodes[0]), Audit(nodes[0])
    talk.retract("api", message)
    (entry,) = audit.read()
    assert stanza_id(message) in entry["details"] and "mistake" not in json.dumps(entry)
    succeeds(retract(nodes[2], talk.archive, stanza_id(message)))
    assert changes(events(nodes[0], start, updates="true")) == [(DELETED, stanza_id(message), None)]


def test_retries_of_an_edit_and_of_a_retraction_take_effect_once(nodes, talk):
    id, start = stanza_id(talk.post("first")), position(nodes[0])
    for node, text in zip(nodes * 2, ["second", "second", "third", "second", "third", "second"], strict=True):
        succeeds(edit(node, talk.archive, id, text, headers={"Idempotency-Key": f"{id} {text}"}))
    assert bodies(talk.listed()) == ["first", "second", "third"]
    for node in nodes:
        succeeds(retract(node, talk.archive, id, headers={"Idempotency-Key": f"{id} retraction"}))
    assert changes(events(nodes[0], start, updates="true")) == [(DELETED, id, None)]


def test_the_latest_reactions_of_each_sender_count_and_survive_an_edit(talk):
    message = talk.write(body("Tea?"))
    name, ann, bob = talk.name(message), talk.ann.jid, talk.bob.jid
    talk.answer(reactions(name, "🍰", "👍", "👍"))
    talk.write(reactions(name, "🍰"))
    assert emojis(talk.state(message)) == [("🍰", 2, sorted([ann, bob])), ("👍", 1, [bob])]
    correction = talk.edit("api", message, "Coffee?")
    talk.answer(reactions(talk.name(correction), "☕"))
    assert sorted(emojis(talk.state(message))) == [("☕", 1, [bob]), ("🍰", 1, [ann])]
    talk.answer(reactions(name))
    assert [emojis(one) for one in talk.listed(updates="true")] == [[("🍰", 1, [ann])]]
    talk.answer(reactions(name, *(chr(0x1F600 + number) for number in range(60))))
    assert len(emojis(talk.state(message))) == 50


def test_nobody_but_the_author_can_correct_or_retract_a_message(nodes, talk):
    message = talk.write(body("genuine"))
    before, start, stranger = talk.state(message), position(nodes[0]), User(nodes[2])
    names = (message.get("id"), stanza_id(message))
    for name in names:
        talk.bob.retract(talk.to_ann, name).settle()
    for name in names:
        talk.answer(body("forged", name))
        for victim in (talk.ann.jid, talk.bob.jid):
            stranger.retract(victim, name).message(victim, reactions(name, "👎")).settle()
    for name in names:
        stranger.message(talk.bob.jid, body("forged elsewhere", name)).settle()
    talk.ann.message(stranger.jid, body("in another conversation", message.get("id"))).settle()
    assert talk.state(message) == before
    assert [one["from"] for one in talk.listed(updates="true", text="forged", **{"with": talk.bob.user})] == [talk.bob.jid] * 2
    assert {event["type"] for event in events(nodes[2], start, updates="true")} == {CREATED}


def test_the_next_owner_of_a_nickname_or_a_username_cannot_change_earlier_messages(nodes, talk):
    message = talk.write(body("genuine"))
    succeeds(nodes[0].api("DELETE", f"/users/{talk.ann.user}"))
    successor = online(nodes[0], talk.ann.user)
    if talk.is_room:
        successor.join(talk.archive, "Ann")
    successor.retract(talk.to_bob, talk.name(message)).message(talk.to_bob, body("forged", message.get("id"))).settle()
    assert failure(edit(nodes[1], talk.archive, stanza_id(message), "forged")) == (NOT_ALLOWED if talk.is_room else NO_MESSAGE)
    assert bodies(archived(nodes[2], talk.bobs_archive, updates="true")) == ["genuine", "forged"]


@pytest.mark.parametrize("renamed", [["author"], ["recipient"], ["author", "recipient"]], ids="+".join)
def test_a_message_can_be_changed_after_a_rename(nodes, renamed):
    names = {"author": account(nodes[0]), "recipient": account(nodes[0])}
    id, successors = send(nodes[0], names["recipient"], "first", names["author"])["id"], [names[party] for party in renamed]
    for party, old in zip(renamed, successors, strict=True):
        names[party] = f"{old}-renamed"
        succeeds(nodes[0].api("PUT", f"/users/{old}", json={"username": names[party]}))
        create_user(nodes[0], old)
    succeeds(edit(nodes[1], names["author"], id, "second"))
    assert [bodies(archived(nodes[2], name, updates="true")) for name in names.values()] == [["second"]] * 2
    succeeds(retract(nodes[1], names["author"], id))
    assert [bodies(archived(nodes[2], name, updates="true")) for name in names.values()] == [[None]] * 2
    assert not any(archived(nodes[2], name, updates="true") for name in successors)


def test_an_edit_that_races_a_retraction_leaves_no_text(nodes, talk):
    with ThreadPoolExecutor() as pool:
        for _ in range(8):
            id = send(nodes[0], talk.to_bob, "secret", talk.ann.user)["id"]
            edited = pool.submit(edit, nodes[0], talk.archive, id, "another secret")
            succeeds(retract(nodes[1], talk.archive, id))
            assert edited.result().ok or failure(edited.result()) == NOT_ALLOWED
    assert talk.listed(text="secret") == []


def test_a_repeated_retraction_removes_a_late_correction(nodes, talk):
    message = talk.write(body("secret"))
    talk.retract("api", message)
    talk.edit("client", message, "another secret")
    succeeds(retract(nodes[1], talk.archive, stanza_id(message)))
    assert talk.listed(text="secret") == []


def test_corrections_without_their_original_are_one_message(nodes, talk):
    versions = [talk.write(body(f"secret {n}", "expired")) for n in range(3)]
    assert [(one["id"], one["body"]) for one in talk.listed(updates="true")] == [(stanza_id(versions[0]), "secret 2")]
    succeeds(retract(nodes[1], talk.archive, stanza_id(versions[-1])))
    assert talk.listed(text="secret") == []


def test_a_long_series_of_corrections_is_one_message(nodes, talk):
    message = talk.write(body("0 %"))
    for percent in range(1, 100):
        talk.ann.message(talk.to_bob, body(f"{percent} %", message.get("id")), f"progress{percent}")
    talk.edit("client", message, "done")
    assert bodies(talk.listed(updates="true")) == ["done"]
    assert conversations(nodes[2], talk.bob.user) == [(talk.to_ann, "done", 1)]


def test_a_payload_cannot_be_edited(nodes, talk):
    id = send(nodes[0], talk.to_bob, None, talk.ann.user, metadata={"order": 7})["id"]
    assert failure(edit(nodes[1], talk.archive, id, "text")) == NOT_ALLOWED


def test_a_message_is_found_only_in_its_own_archives_and_changed_only_in_its_authors(nodes):
    ann, bob, cyd = (account(nodes[0]) for _ in range(3))
    tea, lab = create_room(nodes[0], jid(ann)), create_room(nodes[0], jid(ann))
    chat, groupchat = (send(nodes[0], to, "text", ann)["id"] for to in (bob, tea))
    for owner, id, expected in [
        *((owner, id, NO_MESSAGE) for owner, id in [(cyd, chat), (tea, chat), (lab, groupchat), (ann, groupchat), (ann, "unknown"), (tea, "0")]),
        ("nobody", chat, (404, "UserNotFoundException")),
        (f"nowhere@conference.{DOMAIN}", groupchat, (404, "RoomNotFoundException")),
    ]:
        answers = call(nodes[1], "GET", f"{archive_path(owner)}/{id}"), edit(nodes[1], owner, id, "new"), retract(nodes[1], owner, id)
        assert [failure(answer) for answer in answers] == [expected] * 3, (owner, id)
    assert failure(edit(nodes[1], bob, chat, "new")) == failure(retract(nodes[1], bob, chat)) == NOT_ALLOWED
    _, reader = create_key(nodes[0], *OLDER_SCOPES, "archive:read")
    _, writer = create_key(nodes[0], *OLDER_SCOPES, "chat:write")
    for owner, id in ((ann, chat), (tea, groupchat)):
        path = f"{archive_path(owner)}/{id}"
        for fields in ({}, {"body": ""}, {"body": " "}, {"body": "\0"}, {"body": "x" * (32 * 1024 + 1)}, {"body": "new", "thread": "t"}):
            assert call(nodes[1], "PATCH", path, json=fields).status_code == 400, str(fields)[:50]
        answers = call(nodes[1], "GET", path, writer), edit(nodes[1], owner, id, "new", key=reader), retract(nodes[1], owner, id, key=reader)
        assert [answer.status_code for answer in answers] == [403] * 3
        assert bodies(archived(nodes[2], owner)) == ["text"]


def test_a_message_of_the_server_can_be_edited_and_retracted(nodes):
    ann = online(nodes[1])
    room = create_room(nodes[0], ann.jid)
    ann.join(room, "Ann")
    for owner, nick, sender in ((ann.user, None, DOMAIN), (room, "News", f"{room}/News")):
        id = send(nodes[0], owner, "at noon", nick=nick)["id"]
        succeeds(edit(nodes[2], owner, id, "at one"))
        assert ann.expect("message", sender=sender, child="replace").body == fetch(nodes[0], owner, id)["body"] == "at one"
        succeeds(retract(nodes[2], owner, id))
        ann.expect("message", child="retract")
        assert fetch(nodes[0], owner, id)["retracted"]


def test_an_encrypted_message_cannot_be_edited_but_can_be_retracted(nodes, talk):
    message = talk.write(body("fallback") + "<encrypted xmlns='eu.siacs.conversations.axolotl'><payload>AAAA</payload></encrypted>")
    assert failure(edit(nodes[0], talk.archive, stanza_id(message), "plain")) == NOT_ALLOWED
    talk.retract("api", message)
    assert talk.state(message)["retracted"]


@pytest.mark.parametrize("obstacle", ["blocked", "deleted"])
def test_an_edit_is_refused_like_a_new_message_but_a_retraction_needs_no_recipient(nodes, obstacle):
    ann, bob = account(nodes[0]), online(nodes[1])
    id, start = send(nodes[0], bob.user, "first", ann)["id"], position(nodes[0])
    if obstacle == "blocked":
        block(bob, jid(ann))
    else:
        succeeds(nodes[0].api("DELETE", f"/users/{bob.user}"))
    assert failure(edit(nodes[2], ann, id, "second")) == (NOT_ALLOWED if obstacle == "blocked" else (404, "UserNotFoundException"))
    succeeds(retract(nodes[2], ann, id))
    assert fetch(nodes[0], ann, id)["retracted"]
    assert changes(events(nodes[0], start, updates="true")) == [(DELETED, id, None)]


def test_the_messages_of_a_user_who_is_locked_out_cannot_be_changed(nodes):
    ann, bob = account(nodes[0]), account(nodes[0])
    id = send(nodes[0], bob, "first", ann)["id"]
    succeeds(nodes[0].api("POST", f"/lockouts/{ann}"))
    assert failure(edit(nodes[1], ann, id, "second")) == failure(retract(nodes[1], ann, id)) == NOT_ALLOWED
    assert bodies(archived(nodes[2], bob)) == ["first"]


def test_an_edit_in_a_room_needs_the_authors_nickname_and_voice(nodes):
    talk = Dialogue(nodes, "room")
    room, id = talk.archive, stanza_id(talk.write(body("first")))
    succeeds(call(nodes[0], "PUT", f"/rooms/{name_of(room)}/occupants/Ann", json={"role": "visitor"}))
    succeeds(nodes[0].api("PUT", f"/chatrooms/{name_of(room)}", json=nodes[0].api("GET", f"/chatrooms/{name_of(room)}").json() | {"moderated": True}))
    assert failure(edit(nodes[1], room, id, "without voice")) == NOT_ALLOWED
    talk.ann.leave(room, "Ann")
    succeeds(nodes[0].api("POST", f"/chatrooms/{name_of(room)}/members/{talk.ann.user}"))
    succeeds(edit(nodes[1], room, id, "from outside"))
    talk.bob.leave(room, "Bob")
    talk.bob.join(room, "Ann")
    assert failure(edit(nodes[1], room, id, "under a lost nickname")) == NOT_ALLOWED
    assert bodies(talk.listed()) == ["first", "from outside"]


def test_a_user_who_was_offline_gets_the_edit_and_not_the_retracted_text(nodes):
    ann, bob = account(nodes[0]), account(nodes[0])
    kept, secret = (send(nodes[0], bob, text, ann)["id"] for text in ("first", "secret"))
    succeeds(edit(nodes[1], ann, kept, "second"))
    succeeds(edit(nodes[1], ann, secret, "secret too"))
    succeeds(retract(nodes[1], ann, secret))
    came = User(nodes[2], bob).send("<presence/>").collect("message", child="retract")
    assert [one.body for one in came[:-1] if one.body] == ["first", "second"] and "secret" not in "".join(came)


def test_a_clients_update_is_matched_only_within_2000_messages(nodes):
    ann, bot = User(nodes[0]), bot_account(nodes[0])
    ann.message(jid(bot), body("too far"), "far").message(jid(bot), body("near enough"), "near")
    for number in range(1999):
        ann.message(jid(bot), body("filler"), f"filler{number}")
    ann.message(jid(bot), body("matched", "near")).message(jid(bot), body("unmatched", "far") + reply("far")).settle()
    far, near = archived(nodes[1], bot, updates="true", limit=2)
    (last,) = archived(nodes[1], bot, updates="true", limit=1, order="newest")
    assert (far["body"], near["body"], last["body"], last["replyTo"]) == ("too far", "matched", "unmatched", None)
    succeeds(edit(nodes[2], ann.user, far["id"], "the API has no such limit"))
    assert fetch(nodes[1], bot, far["id"])["body"] == "the API has no such limit"


def test_clearing_a_room_erases_its_archive_and_history_without_an_event(nodes):
    talk = Dialogue(nodes, "room")
    room, other = talk.archive, create_room(nodes[0], talk.ann.jid)
    start, message = position(nodes[0]), talk.write(body("first"))
    talk.edit("api", message, "second")
    kept = send(nodes[0], other, "in another room")["id"]
    _, weak = create_key(nodes[0], *OLDER_SCOPES, "archive:read")
    assert call(nodes[1], "DELETE", archive_path(room), weak).status_code == 403
    assert failure(retract(nodes[1], room, "")) == NO_MESSAGE
    audit = Audit(nodes[0])
    succeeds(call(nodes[1], "DELETE", archive_path(room)))
    assert audit.summaries() == [f"cleared the messages of MUC room {room}"]
    assert talk.listed() == talk.listed(updates="true") == chat_history(nodes[2], room) == User(nodes[2]).join(room, "Late") == []
    assert talk.bob.archive(room) == {} and conversations(nodes[2], talk.bob.user) == []
    assert failure(call(nodes[2], "GET", f"{archive_path(room)}/{stanza_id(message)}")) == NO_MESSAGE
    assert changes(events(nodes[2], start, updates="true")) == [(CREATED, kept, "in another room")]
    talk.post("afterwards")
    assert bodies(talk.listed()) == ["afterwards"] and conversations(nodes[2], talk.bob.user) == [(room, "afterwards", 1)]
    assert failure(call(nodes[1], "DELETE", "/rooms/nowhere/messages")) == (404, "RoomNotFoundException")


def test_the_messages_of_another_chat_service_need_its_servicename(nodes):
    succeeds(nodes[0].api("POST", "/chatservices", json={"serviceName": "games"}))
    service, room = {"servicename": "games"}, f"chess@games.{DOMAIN}"
    succeeds(nodes[0].api("POST", "/chatrooms", params=service, json={"roomName": "chess", "persistent": True, "logEnabled": True}))
    id = send(nodes[0], room, "first")["id"]
    assert failure(edit(nodes[1], room, id, "second")) == (404, "RoomNotFoundException")
    succeeds(edit(nodes[1], room, id, "second", params=service))
    assert get(nodes[2], f"{archive_path(room)}/{id}", **service)["body"] == "second"
    succeeds(call(nodes[1], "DELETE", archive_path(room), params=service))
    assert archived(nodes[2], room, **service) == []


@pytest.mark.smoke
def test_the_feed_reports_changes_only_with_updates(nodes, talk):
    start, message = position(nodes[0]), talk.post("first")
    id, correction = stanza_id(message), talk.edit("api", message, "second")
    talk.answer(displayed(talk.name(message)))
    talk.answer(reactions(talk.name(message), "👍"))
    assert changes(events(nodes[2], start)) == [(CREATED, id, "first"), (CREATED, stanza_id(correction), "second")]
    found = events(nodes[2], start, updates="true")
    assert changes(found) == [(CREATED, id, "first"), (UPDATED, id, "second"), (UPDATED, id, "second")]
    assert found[-1]["data"] == talk.state(message) and emojis(found[-1]["data"]) == [("👍", 1, [talk.bob.jid])]
    assert {event["subject"] for event in found} == {f"messages/{id}"} and len({event["id"] for event in found}) == 3
    assert events(nodes[0], start, updates="true", limit=1, **feed_filter(talk)) == found
    assert events(nodes[1], found[0]["id"], updates="true") == found[1:]


def test_a_filter_selects_a_change_if_it_selects_the_original_or_the_change(nodes):
    talk, other = Dialogue(nodes, "chat"), account(nodes[0])
    message = talk.post("first")
    start = position(nodes[0])
    talk.edit("api", message, "second")
    talk.answer(reactions(talk.name(message), "👍"))
    room = create_room(nodes[0], talk.ann.jid)
    for query, count in [({"to": talk.bob.user}, 2), ({"to": talk.ann.user}, 1), ({"to": other}, 0), ({"room": room}, 0), ({"offline": "true"}, 0)]:
        assert changes(events(nodes[2], start, updates="true", **query)) == [(UPDATED, stanza_id(message), "second")] * count, query


def test_the_last_event_for_several_reactions_in_a_room_has_all_of_them(nodes):
    talk = Dialogue(nodes, "room")
    message = talk.post("Tea?")
    start = position(nodes[0])
    talk.answer(reactions(talk.name(message), "👍"))
    talk.write(reactions(talk.name(message), "👍"))
    found = events(nodes[2], start, updates="true")
    assert {event["type"] for event in found} == {UPDATED}
    assert emojis(found[-1]["data"]) == [("👍", 2, sorted([talk.ann.jid, talk.bob.jid]))]


def test_the_feed_reports_a_moderation_by_a_client(nodes):
    talk = Dialogue(nodes, "room")
    id, start = stanza_id(talk.write(body("spam"))), position(nodes[0])
    assert talk.bob.moderate(talk.archive, id).get("type") == "result"
    assert changes(events(nodes[2], start, updates="true", room=talk.archive)) == [(DELETED, id, None)]
    assert events(nodes[2], start) == []


def test_an_event_stream_and_a_webhook_report_changes_as_they_happen(nodes, receiver, talk):
    filters = {name: [value] for name, value in feed_filter(talk).items()}
    with stream(nodes[2], updates="true", **feed_filter(talk)) as frames, webhook(nodes[0], receiver, updates=True, **filters):
        next(frames)
        seen = []

        def reported():
            seen.append(json.loads(next(frames)["data"]))
            eventually(lambda: len(delivered(receiver)) >= len(seen), "the delivery")
            assert delivered(receiver) == seen
            return changes(seen)[-1]

        message = talk.write(body("first"))
        assert reported() == (CREATED, stanza_id(message), "first")
        talk.edit("client", message, "second")
        assert reported() == (UPDATED, stanza_id(message), "second")
        talk.retract("api", message)
        assert reported() == (DELETED, stanza_id(message), None)
        payload = talk.post(None, metadata={"a": 1})
        assert reported() == (CREATED, stanza_id(payload), None)


def test_a_webhook_without_updates_gets_only_new_texts(nodes, receiver):
    talk = Dialogue(nodes, "chat")
    earlier = talk.post("earlier")
    with webhook(nodes[0], receiver, to=[talk.bob.user]):
        talk.retract("api", earlier)
        talk.post(None, metadata={"a": 1})
        message = talk.post("first")
        correction = talk.edit("api", message, "second")
        eventually(lambda: len(delivered(receiver)) >= 2, "the deliveries")
    assert changes(delivered(receiver)) == [(CREATED, stanza_id(message), "first"), (CREATED, stanza_id(correction), "second")]


def test_the_command_line_shows_edits_and_retracts_messages(nodes, talk):
    id = stanza_id(talk.post("first"))
    command, owner, removal = (["room", "message"], name_of(talk.archive), "remove") if talk.is_room else (["message"], talk.archive, "retract")
    cli_output(nodes[0], *command, "edit", owner, id, "second")
    state = fetch(nodes[1], talk.archive, id)
    assert state["body"] == "second" and "second" in cli_output(nodes[1], *command, "show", owner, id)
    assert json.loads(cli_output(nodes[1], *command, "show", owner, id, "--json")) == state
    assert json.loads(cli_output(nodes[1], *command, "list", owner, "--updates", "--json"))["messages"] == [state]
    cli_output(nodes[2], *command, removal, owner, id, "--yes")
    assert fetch(nodes[1], talk.archive, id)["retracted"]
    refused = run_cli(nodes[0], *command, "edit", owner, id, "third")
    assert refused.returncode != 0 and "retracted" in refused.stderr


def test_the_command_line_clears_a_room_only_with_confirmation(nodes):
    room = create_room(nodes[0], jid(account(nodes[0])))
    send(nodes[0], room, "text")
    assert run_cli(nodes[1], "room", "message", "clear", name_of(room)).returncode != 0
    assert bodies(archived(nodes[2], room)) == ["text"]
    cli_output(nodes[1], "room", "message", "clear", name_of(room), "--yes")
    assert archived(nodes[2], room) == []


def test_the_command_line_follows_updates_and_creates_a_webhook_for_them(nodes, receiver):
    bot = account(nodes[0])
    id, start = send(nodes[0], bot, "first")["id"], position(nodes[0])
    succeeds(edit(nodes[0], bot, id, "second"))
    with watch(nodes[1], "--after", start, "--updates", "--json") as output:
        assert changes([json.loads(output.readline())]) == [(UPDATED, id, "second")]
    cli_output(nodes[0], "webhook", "create", receiver.url, "--messages", "--updates", "--to", bot)
    (created,) = get(nodes[1], "/webhooks")["webhooks"]
    succeeds(call(nodes[0], "DELETE", f"/webhooks/{created['id']}"))
    assert created["messages"] == {"to": [bot], "room": [], "offline": False, "updates": True}
