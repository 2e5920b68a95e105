"""Message retraction (XEP-0424) and moderation (XEP-0425) on three nodes."""

import asyncio
import subprocess
from xml.etree import ElementTree

import pytest
import requests
from slixmpp import JID

from harness.cluster import start_cluster
from harness.node import DOMAIN, PASSWORD, Node
from harness.offline import assert_identical, stored_bytes
from harness.rest import create_user
from harness.snapshots import COMPACTING, make_snapshot
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw, logged_in
from harness.xmpp.stanzas import ask, change, finish
from harness.xmpp.user import (
    BY_AUTHOR,
    BY_MODERATOR,
    FASTEN,
    MODERATE,
    MODERATE_0,
    MODERATIONS,
    MUC,
    RETRACT,
    RETRACT_0,
    RETRACTIONS,
    User,
    body,
    chat_history,
    contents,
    create_room,
    features,
    meet,
    serials,
)


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster(config=COMPACTING)
    create_user(nodes[0], "probe")
    for node in nodes:
        probe = Raw(node).start_tls().login("probe")
        eventually(lambda probe=probe: f"{RETRACT}#tombstone" in features(probe), "format 3")
        finish(probe)
    yield nodes
    for node in nodes:
        node.kill()


def test_slixmpp_retracts_and_moderates_and_a_restart_keeps_the_tombstones(nodes):
    ann, bob = User(nodes[0]), User(nodes[1])
    room = create_room(nodes[0], ann.jid)

    async def run():
        async with logged_in(nodes[0], ann.user) as owner, logged_in(nodes[1], bob.user) as author:
            events = {name: asyncio.Queue() for name in ("groupchat_message", "message_retract", "moderated_message")}
            for client, nick in ((owner, "Owner"), (author, "Author")):
                for plugin in ("xep_0045", "xep_0359", "xep_0424", "xep_0425"):
                    client.register_plugin(plugin)
                await client.plugin["xep_0045"].join_muc_wait(room, nick, timeout=TIMEOUT)
            for name, queue in events.items():
                owner.add_event_handler(name, queue.put_nowait)

            def event(name):
                return asyncio.wait_for(events[name].get(), TIMEOUT)

            for text in ("hunter1", "hunter2", "lunch?"):
                author.send_message(room, text, mtype="groupchat")
            first, second, _ = [(await event("groupchat_message"))["stanza_id"]["id"] for _ in range(3)]
            author.plugin["xep_0424"].send_retraction(room, second, "groupchat", fallback_text="fallback")
            assert (await event("message_retract"))["retract"]["id"] == second
            await owner.plugin["xep_0425"].moderate(JID(room), first, "a password")
            notice = await event("moderated_message")
            assert (notice["from"], notice["retract"]["id"], notice["retract"]["moderated"]["by"]) == (room, first, f"{room}/Owner")

    asyncio.run(run())
    nodes[2].restart()
    for node in nodes:
        eventually(lambda node=node: node.api("GET", "/users/probe").ok, "contact with the others")
        assert contents(User(node).archive(room)) == ["retracted", "retracted", "lunch?", "fallback", "retract"]
        assert chat_history(node, room) == [BY_MODERATOR, BY_AUTHOR, "lunch?", "fallback", "[removed a message]"]


def test_rooms_accounts_and_the_server_advertise_both_versions(nodes):
    room, owner, _ = meet(nodes)
    tombstones = {RETRACT, RETRACT_0, f"{RETRACT}#tombstone", f"{RETRACT_0}#tombstone"}
    assert features(owner, room) >= tombstones | {MODERATE, MODERATE_0, "urn:xmpp:occupant-id:0"}
    assert features(owner) >= tombstones and features(owner, DOMAIN) >= {RETRACT, RETRACT_0}


@pytest.mark.smoke
@pytest.mark.parametrize("version", MODERATIONS)
def test_a_moderation_reaches_occupants_the_history_and_the_archive_in_both_versions(nodes, version):
    room, owner, author = meet(nodes)
    stanza_id = author.say(room, body("hunter2") + "<x xmlns='jabber:x:oob'><url>hunter2</url></x>")
    before = author.archive(room)[stanza_id]
    assert owner.moderate(room, stanza_id, "a &lt;password", version).get("type") == "result"

    live = author.expect("message", sender=room, child="moderated")
    tombstone, replayed = User(nodes[2]).join(room, "Late")
    assert "hunter2" not in tombstone
    archive = author.archive(room)
    assert list(archive) == [stanza_id, live.all("stanza-id")[0].get("id")]
    for notice in (live.xml, replayed.xml, list(archive.values())[1]):
        retract, fastened = notice.find(f"{{{RETRACT}}}retract"), notice.find(f"{{{FASTEN}}}apply-to")
        assert (notice.get("from"), retract.get("id"), fastened.get("id")) == (room, stanza_id, stanza_id)
        assert retract.find(f"{{{MODERATE}}}moderated").get("by") == f"{room}/Owner"
        assert retract.find(f"{{{MODERATE}}}moderated/{{*}}occupant-id") is not None
        assert fastened.find(f"{{{MODERATE_0}}}moderated/{{{RETRACT_0}}}retract") is not None
        assert [one.text for one in notice.findall(".//{*}reason")] == ["a <password"] * 2
    for stored in (tombstone.xml, archive[stanza_id]):
        assert (stored.get("from"), stored.get("id")) == (f"{room}/Author", "m")
        assert stored.find("{*}occupant-id").get("id") == before.find("{*}occupant-id").get("id")
        assert stored.find(f"{{{RETRACT}}}retracted").get("id") == live.get("id")
        assert stored.find(f"{{{MODERATE_0}}}moderated/{{{RETRACT_0}}}retracted").get("stamp")
        assert b"hunter2" not in ElementTree.tostring(stored)


@pytest.mark.parametrize("version", RETRACTIONS)
@pytest.mark.parametrize("named_by", ["stanza id", "origin id"])
def test_an_occupant_who_rejoins_gets_a_retraction_without_a_body(nodes, version, named_by):
    room, owner, author = meet(nodes)
    stanza_id = author.say(room, body("hunter2") + "<origin-id xmlns='urn:xmpp:sid:0' id='origin'/>")
    owner.leave(room, "Owner")
    author.retract(room, stanza_id if named_by == "stanza id" else "origin", version).expect("message", type="groupchat", id="retraction")
    (retraction,) = owner.join(room, "Owner", "<history maxstanzas='1'/>")
    assert retraction.all("retract") and retraction.all("occupant-id")
    assert contents(owner.archive(room)) == ["retracted", "retract"]


@pytest.mark.parametrize("named", [0, 1, 2], ids=["the original", "a correction", "a correction of a correction"])
@pytest.mark.parametrize("remover", ["author", "moderator"])
def test_all_versions_of_a_corrected_message_are_removed(nodes, remover, named):
    room, owner, author = meet(nodes)
    versions = [author.say(room, body("v0"), "a"), author.say(room, body("v1", "a"), "b"), author.say(room, body("v2", "b"), "c")]
    owner.say(room, body("another author", "a"), "d")
    author.say(room, body("v3", "a"), "e")
    author.say(room, body("the id again"), "a")
    author.say(room, body("its correction", "a"), "f")
    if remover == "author":
        author.retract(room, versions[named]).settle()
    else:
        assert owner.moderate(room, versions[named]).get("type") == "result"
    notices = ["retract"] * (1 if remover == "author" else 2)
    assert contents(owner.archive(room)) == [*["retracted"] * 3, "another author", "retracted", "the id again", "its correction", *notices]


def test_more_corrections_than_fit_into_one_log_entry_are_removed(nodes):
    room, owner, author = meet(nodes)
    stanza_id = author.say(room, body("hunter2"), "a")
    for number in range(300):
        author.message(room, body("hunter2", "a"), f"c{number}")
    author.settle()
    assert owner.moderate(room, stanza_id).get("type") == "result"
    assert contents(owner.archive(room)) == ["retracted"] * 98 + ["retract"] * 2
    assert "hunter2" not in nodes[2].api("GET", f"/users/{author.user}/export", own=True).text


@pytest.mark.parametrize("version", RETRACTIONS)
def test_a_chat_message_is_removed_from_both_archives_and_from_offline_storage(nodes, version):
    ann, bob, cid = (User(node) for node in nodes)
    ann.message(cid.jid, body("another chat"), "a").settle()
    bob.message(ann.jid, body("another author"), "a").settle()
    # The client sends the message twice, and does not wait before it retracts.
    ann.message(bob.jid, body("hunter1"), "a").message(bob.jid, body("hunter1"), "a").message(bob.jid, body("hunter2", "a"), "b")
    ann.message(bob.jid, body("lunch?"), "c").retract(bob.jid, "a", version)
    expected = ["another author", *["retracted"] * 3, "lunch?", "retract"]
    assert contents(ann.archive()) == ["another chat", *expected]
    assert contents(bob.archive()) == expected
    offline = [one for one in bob.send("<presence/>").collect("message", id="retraction") if one.name == "message"]
    assert contents(dict(enumerate(one.xml for one in offline))) == expected[1:]
    assert offline[0].xml.find(f"{{{RETRACT}}}retracted").get("id") == "retraction"
    assert offline[0].xml.find(f"{{{RETRACT_0}}}retracted/{{*}}origin-id").get("id") == "a"


def test_an_offline_message_that_no_archive_lists_is_removed(nodes):
    ann, bob = User(nodes[0]), User(nodes[1])
    ann.message(bob.jid, body("hunter2") + "<no-permanent-store xmlns='urn:xmpp:hints'/>", "a").retract(bob.jid, "a").settle()
    waited = bob.send("<presence/>").expect("message", id="a")
    assert waited.body is None and waited.all("retracted")


def test_a_private_message_in_a_room_is_removed_from_both_archives(nodes):
    room, owner, author = meet(nodes)
    author.say(room, body("public"), "a")
    author.message(f"{room}/Owner", body("hunter1"), "a").message(f"{room}/Owner", body("hunter2", "a"), "b")
    private = owner.expect("message", type="chat", id="b").all("stanza-id")[0].get("id")
    assert owner.moderate(room, private).error == "item-not-found"
    assert owner.retract(f"{room}/Author", "a").rejection() == "item-not-found"
    author.retract(f"{room}/Owner", "a")
    owner.expect("message", sender=f"{room}/Author", id="retraction")
    for client in (owner, author):
        assert contents(client.archive()) == ["retracted", "retracted", "retract"]
    assert not any(author.jid.encode() in ElementTree.tostring(one) for one in owner.archive().values())
    assert contents(owner.archive(room)) == ["public"]


def test_the_text_is_in_no_export_console_page_or_later_backup(nodes, tmp_path):
    room, owner, author = meet(nodes)
    author.message(owner.jid, body("leak-in-chat"), "a").retract(owner.jid, "a")
    author.message(f"{room}/Owner", body("leak-in-private"), "b").retract(f"{room}/Owner", "b")
    author.say(room, body("harmless"), "c")
    for content in (body("leak-in-room"), "<subject>leak-in-subject</subject>"):
        assert owner.moderate(room, author.say(room, content, "d")).get("type") == "result"
    for node in nodes:
        browser = requests.Session()
        browser.post(f"{node.url}/console/login", data={"name": "admin", "password": PASSWORD}, headers={"Sec-Fetch-Site": "same-origin"})
        page = browser.get(f"{node.url}/console/room?name={room}&tab=words").text
        assert BY_MODERATOR in page
        for text in (page, *(node.api("GET", path, own=True).text for path in ("/export", f"/users/{author.user}/export"))):
            assert "harmless" in text and "leak-in" not in text
        assert "leak-in" not in node.api("GET", f"/users/{owner.user}/export", own=True).text
    backup = nodes[2].api("GET", "/backup", own=True).content
    restored = subprocess.run([nodes[0].command[0], "restore", "-", "--data-dir", tmp_path / "data"], input=backup, capture_output=True, check=False)
    assert restored.returncode == 0, restored.stderr
    stored = stored_bytes(tmp_path)
    assert b"harmless" in stored and b"leak-in" not in stored


def test_a_room_without_an_archive_removes_the_text_from_its_history(nodes):
    room, owner, author = meet(nodes, logEnabled=False)
    assert owner.moderate(room, author.say(room, body("hunter1"), "a")).get("type") == "result"
    author.retract(room, author.say(room, body("hunter2"), "b")).settle()
    assert contents(dict(enumerate(one.xml for one in User(nodes[2]).join(room, "Late")))) == ["retracted", "retract"] * 2
    assert owner.archive(room) == {}


def test_only_a_moderator_of_that_room_can_moderate(nodes):
    room, owner, author = meet(nodes)
    stanza_id = owner.say(room, body("stays"))
    own_room = create_room(nodes[0], author.jid)
    author.join(own_room, "Boss")
    assert author.moderate(room, stanza_id).error == "forbidden"
    assert User(nodes[2]).moderate(room, stanza_id).error == "forbidden"
    assert author.moderate(own_room, stanza_id).error == "item-not-found"
    assert owner.moderate(room, "unknown").error == "item-not-found"
    assert owner.moderate(room, stanza_id, "x" * 1025).error == "not-acceptable"
    assert ask(owner, f"<moderate xmlns='{MODERATE}' id='{stanza_id}'/>", room, "set").error == "bad-request"
    assert owner.retract(room, "").rejection() == "bad-request"
    assert contents(owner.archive(room)) == ["stays"]
    change(owner, f"<query xmlns='{MUC}#admin'><item nick='Author' role='moderator'/></query>", room)
    assert author.moderate(room, stanza_id).get("type") == "result"


@pytest.mark.parametrize(
    "forgery",
    [
        f"<retract xmlns='{RETRACT}' id='{{}}'><moderated xmlns='{MODERATE}' by='Owner'/></retract>",
        f"<apply-to xmlns='{FASTEN}' id='{{}}'><moderated xmlns='{MODERATE_0}' by='Owner'><retract xmlns='{RETRACT_0}'/></moderated></apply-to>",
        f"<retracted xmlns='{RETRACT}' id='{{}}'/>",
    ],
    ids=["notice", "fastened notice", "tombstone"],
)
def test_an_occupant_cannot_forge_what_only_the_room_sends(nodes, forgery):
    room, owner, author = meet(nodes)
    stanza_id = author.say(room, body("stays"))
    for to in (room, f"{room}/Owner"):
        assert author.message(to, forgery.format(stanza_id), "forged").rejection() == "forbidden"
    author.say(room, body("end"), "end")
    assert not any(one.get("id") == "forged" for one in owner.collect("message", id="end"))
    assert contents(owner.archive(room)) == ["stays", "end"]


@pytest.mark.smoke
def test_a_reused_nickname_or_username_cannot_retract(nodes):
    room, owner, author = meet(nodes)
    stanza_id = author.say(room, body("in the room"), "a")
    author.message(owner.jid, body("in a chat"), "b").message(f"{room}/Owner", body("in private"), "c").leave(room, "Author")
    assert nodes[0].api("DELETE", f"/users/{author.user}").status_code == 200
    for name in (None, author.user):
        successor = User(nodes[2], name)
        successor.join(room, "Author")
        assert successor.retract(room, stanza_id).rejection() == "forbidden"
        assert successor.retract(room, "a", "fastened").rejection() == "item-not-found"
        assert successor.retract(f"{room}/Owner", "c").rejection() == "item-not-found"
        successor.leave(room, "Author")
    assert successor.retract(owner.jid, "b").rejection() == "forbidden"
    assert contents(owner.archive(room)) == ["in the room"]
    assert contents(owner.archive()) == ["in a chat", "in private"]


def test_the_author_can_retract_under_another_nickname_and_username(nodes):
    room, owner, author = meet(nodes)
    stanza_id = author.say(room, body("hunter1"))
    author.message(owner.jid, body("hunter2"), "a").settle()
    name = f"renamed{next(serials)}"
    assert nodes[0].api("PUT", f"/users/{author.user}", json={"username": name}).status_code == 200
    renamed = User(nodes[2], name)
    renamed.join(room, "Renamed")
    renamed.retract(room, stanza_id).retract(owner.jid, "a").settle()
    assert contents(owner.archive(room)) == contents(owner.archive()) == ["retracted", "retract"]


def test_a_retraction_of_a_message_that_was_never_stored_is_delivered(nodes):
    ann, bob = User(nodes[0]), User(nodes[1])
    ann.retract(bob.jid, "unknown").settle()
    assert bob.send("<presence/>").expect("message", id="retraction").all("retract")


def test_messages_without_a_body_are_archived_by_one_rule_in_chats_and_rooms(nodes):
    room, owner, author = meet(nodes)
    reaction = "<reactions xmlns='urn:xmpp:reactions:0' id='x'><reaction>+</reaction></reactions>"
    stored = [reaction, "<displayed xmlns='urn:xmpp:chat-markers:0' id='x'/>", "<encrypted xmlns='urn:xmpp:omemo:2'/>"]
    not_stored = ["<composing xmlns='http://jabber.org/protocol/chatstates'/>", reaction + "<no-store xmlns='urn:xmpp:hints'/>"]
    for to in (room, f"{room}/Owner", owner.jid):
        for content in stored + not_stored:
            author.message(to, content)
    author.settle()
    expected = ["reactions", "displayed", "encrypted"]
    assert contents(owner.archive(room)) == expected
    assert contents(owner.archive()) == contents(author.archive()) == expected * 2
    assert all(len(one.findall("{*}occupant-id")) == 1 for one in owner.archive(room).values())
    assert User(nodes[2]).join(room, "Late") == []


@pytest.mark.parametrize("hint", ["no-store", "no-permanent-store"])
def test_a_storage_hint_does_not_protect_a_message_from_moderation(nodes, hint):
    room, owner, author = meet(nodes)
    stanza_id = author.say(room, body("spam") + f"<{hint} xmlns='urn:xmpp:hints'/>")
    assert owner.moderate(room, stanza_id).get("type") == "result"
    assert chat_history(nodes[2], room) == [BY_MODERATOR, "[removed a message]"]


def test_a_repeated_moderation_adds_no_notice(nodes):
    room, owner, author = meet(nodes)
    stanza_id = author.say(room, body("spam"))
    assert [owner.moderate(room, stanza_id).get("type") for _ in range(3)] == ["result"] * 3
    assert chat_history(nodes[2], room) == [BY_MODERATOR, "[removed a message]"]


def test_a_node_that_catches_up_from_a_snapshot_gets_the_tombstones(nodes):
    room, owner, author = meet(nodes)
    # The receiver of a snapshot compares its last record with the sender's.
    older, _, last = (author.say(room, body(text), text) for text in ("hunter1", "lunch?", "hunter2"))
    reader = User(nodes[2])
    assert contents(reader.archive(room)) == ["hunter1", "lunch?", "hunter2"]
    finish(reader)
    nodes[2].halt()
    for stanza_id in (older, last):
        assert owner.moderate(room, stanza_id).get("type") == "result"
    for node in nodes[:2]:
        make_snapshot(node)
    nodes[2].resume()
    assert_identical(nodes)
    assert any("receiving a snapshot" in line for line in nodes[2].log)
    assert contents(User(nodes[2]).archive(room)) == ["retracted", "lunch?", "retracted", "retract", "retract"]


def test_a_cluster_in_format_2_forwards_retractions_and_rejects_moderation():
    node = Node("[cluster]\nformat = 2").serving()
    try:
        room, owner, author = meet([node, node])
        stanza_id = author.say(room, body("stays"))
        assert not features(owner, room) & {MODERATE, f"{RETRACT}#tombstone"}
        assert owner.moderate(room, stanza_id).error == "feature-not-implemented"
        author.retract(room, stanza_id).settle()
        assert contents(owner.archive(room)) == ["stays", "retract"]
    finally:
        node.stop()


def test_the_search_by_client_id_ends_after_20000_messages_with_an_error():
    node = Node().serving()
    try:
        ann, bob = User(node), User(node)
        bob.send("<presence/>").settle()
        ann.message(bob.jid, body("too old"), "a")
        for _ in range(40):
            for _ in range(499):
                ann.message(bob.jid, body("filler"))
            ann.message(bob.jid, body("filler"), "last")
            bob.collect("message", id="last")
        ann.message(bob.jid, body("recent"), "c")
        assert ann.retract(bob.jid, "a").rejection() == "policy-violation"
        assert contents(ann.retract(bob.jid, "c").archive())[-2:] == ["retracted", "retract"]
    finally:
        node.stop()
