"""Communication rules, shared bookmarks, vCard4, privacy lists and retraction on three nodes, which all tests share.

The logic of each subject is tested in cluster-tests/in-process.
"""

import asyncio
import subprocess

import pytest
from slixmpp import JID

from harness.chat_api import call, create_group, get, online, succeeds
from harness.cluster import start_cluster
from harness.console import console_session
from harness.node import DOMAIN
from harness.offline import assert_identical, stored_bytes
from harness.snapshots import COMPACTING, make_snapshot
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import logged_in
from harness.xmpp.pubsub import PubSubClient
from harness.xmpp.stanzas import ask, change, finish
from harness.xmpp.user import BY_AUTHOR, BY_MODERATOR, User, body, chat_history, contents, create_room, meet
from xmpp.privacy import ALLOW_REST, PRIVACY, Scene, asynchronous, item, query
from xmpp.resumption import Phone
from xmpp.vcards import GENDER, NODE, children, fn, legacy, publication, pubsub, read_vcard4, write_api


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster(config=COMPACTING)
    for node in nodes:
        eventually(lambda node=node: call(node, "PUT", "/communication-rules", json={"rules": []}).ok, "a write at every node")
    yield nodes
    for node in nodes:
        assert node.stop() == 0, "".join(node.log)


@pytest.fixture
def scene(nodes):
    return Scene(nodes)


@pytest.mark.smoke
def test_a_communication_rule_applies_on_every_node(nodes):
    pupils, teacher = [online(node) for node in nodes], online(nodes[2])
    group = "group:" + create_group(nodes[0], *(pupil.user for pupil in pupils))
    rules = [{"action": "allow", "from": group, "to": f"user:{teacher.user}"}, {"action": "deny", "from": group, "to": "anyone"}]
    succeeds(call(nodes[1], "PUT", "/communication-rules", json={"rules": rules}))
    for node, pupil, other in zip(nodes, pupils, pupils[1:] + pupils[:1], strict=True):
        # The read is linearizable, so the node has applied the rules afterwards.
        assert len(get(node, "/communication-rules")["rules"]) == 2
        assert pupil.message(other.jid, body("psst")).rejection() == "not-allowed"
        pupil.message(teacher.jid, body("question"))
        assert teacher.expect("message", sender=f"{pupil.jid}/r").body == "question"
        teacher.message(other.jid, body("answer"))
        assert other.expect("message", child="body").body == "answer"


@pytest.mark.smoke
def test_a_shared_bookmark_follows_membership_on_every_node(nodes):
    members, room = [online(node) for node in nodes], create_room(nodes[0], "admin")
    group = create_group(nodes[1], *(member.user for member in members))
    succeeds(call(nodes[2], "PUT", f"/bookmarks/{room}", json={"name": "Team", "groups": [group]}))
    request = pubsub("<items node='urn:xmpp:bookmarks:1'/>")
    for member in members:
        assert member.expect("message", child="event").all("item")[0].get("id") == room
        assert [one.get("name") for one in ask(member, request).all("conference")] == ["Team"]
        succeeds(nodes[0].api("DELETE", f"/users/{member.user}/groups/{group}"))
        assert member.expect("message", child="event").all("retract")[0].get("id") == room
        assert ask(member, request).all("conference") == []


@pytest.mark.smoke
def test_contacts_are_notified_of_profile_changes_in_either_format(nodes):
    server, ann, friend = nodes[0], User(nodes[1]), User(nodes[2])
    for one, other in ((friend, ann), (ann, friend)):
        assert server.api("POST", f"/users/{one.user}/roster", json={"jid": other.jid, "subscriptionType": 3}).status_code == 201

    async def next_profile(device):
        async with asyncio.timeout(TIMEOUT):
            while (items := (await device.events.get()).xml.find(f".//{{*}}items[@node='{NODE}']")) is None:
                pass
        return "retracted" if items[0].tag.endswith("retract") else children(items[0][0])

    async def run():
        write_api(server, ann.user, "<FN>Before</FN>")
        gajim = await PubSubClient(friend.user, "gajim", NODE).arrive(nodes[2])
        assert await next_profile(gajim) == [fn("Before")], "the last item is sent on presence"
        change(ann, legacy("<FN>Spark</FN>"))
        assert await next_profile(gajim) == [fn("Spark")]
        server.api("DELETE", f"/users/{ann.user}/vcard")
        assert await next_profile(gajim) == "retracted"
        change(ann, publication(fn("Gajim") + GENDER))
        assert await next_profile(gajim) == [fn("Gajim"), GENDER]
        write_api(server, ann.user, "<FN>API</FN>")
        assert await next_profile(gajim) == [fn("API"), GENDER]
        write_api(server, ann.user, "<FN>API</FN><ROLE>Cook</ROLE>")
        assert await next_profile(gajim) == [fn("API"), "<role><text>Cook</text></role>", GENDER]
        server.api("DELETE", f"/users/{ann.user}/vcard")
        assert await next_profile(gajim) == "retracted"
        await gajim.disconnect()

    asyncio.run(run())
    assert read_vcard4(friend, ann.jid) == []


@asynchronous
async def test_lists_are_stored_and_pushed_to_every_session(scene):
    desk, phone = await scene.login("amy", 0), await scene.login("amy", 1, "phone")
    assert PRIVACY in (await desk.plugin["xep_0030"].get_info(DOMAIN))["disco_info"]["features"]
    assert await desk.names() == {"active": [], "default": [], "list": []}
    rules = ALLOW_REST + item("subscription", "none", "message", "iq", order=7) + item("jid", "Eve@Example.com/pc", action="allow", order=0)
    assert await desk.set(f"<list name='work'>{rules}</list>") is None
    for client in (desk, phone):
        push = await client.expect("iq", type="set", child="list")
        assert [(one.get("name"), len(one)) for one in push.all("list")] == [("work", 0)]
    expected = [("jid", "eve@example.com/pc", "allow"), ("subscription", "none", "deny", "iq", "message"), (None, None, "allow")]
    assert await phone.items("work") == expected
    await desk.privacy.make_default("work")
    await desk.privacy.activate("work")
    assert await desk.names() == {"active": ["work"], "default": ["work"], "list": ["work"]}
    assert await phone.names() == {"active": [], "default": ["work"], "list": ["work"]}
    assert (await desk.privacy.get_active())["privacy"]["active"]["name"] == "work"


@asynchronous
async def test_a_list_that_applies_to_another_session_cannot_be_removed_or_replaced(scene):
    desk, phone = await scene.login("amy", 0), await scene.login("amy", 1, "phone")
    await desk.use(ALLOW_REST, "default", "home")
    assert await desk.set(f"<list name='work'>{ALLOW_REST}</list>") is None
    for content in ("<default name='work'/>", "<default/>", "<list name='home'/>"):
        assert await desk.set(content) == "conflict", content
    assert await desk.set("<default name='home'/>") is None
    await phone.privacy.activate("work")
    assert await desk.set("<list name='work'/>") == "conflict"
    await desk.privacy.remove_list("home")
    await phone.privacy.remove_list("work")
    assert await desk.set(f"<list name='work'>{ALLOW_REST}</list>") is None
    assert await phone.names() == {"active": [], "default": [], "list": ["work"]}


@asynchronous
async def test_presence_in_hides_a_contact_from_one_session(scene):
    amy, ben = await scene.contacts()
    phone = await scene.login("amy", 2, "phone")
    await amy.use(item("subscription", "both", "presence-in"))
    assert await amy.presence_of(ben) == ["unavailable"]
    await ben.tell("<presence><show>dnd</show></presence>")
    assert (await amy.presence_of(ben), await phone.presence_of(ben)) == ([], ["available"])
    await amy.privacy.deactivate()
    assert (await amy.expect("presence", sender=ben.full)).all("show")[0].text == "dnd"


@pytest.mark.smoke
@asynchronous
async def test_each_session_filters_messages_carbons_and_iqs_by_its_own_list(scene):
    desk, ben = await scene.contacts()
    phone = await scene.login("amy", 2, "phone")
    assert not (await desk.request("<enable xmlns='urn:xmpp:carbons:2'/>")).error
    await desk.use(item("jid", ben.bare, "message", "iq"))
    assert await ben.say(desk.bare, "to both") is None
    assert await ben.say(phone.full, "to the phone") is None
    assert await ben.say(desk.full, "to the desk") == "service-unavailable"
    assert (await desk.bodies(), await phone.bodies()) == ([], ["to both", "to the phone"])
    ping = "<ping xmlns='urn:xmpp:ping'/>"
    assert (await ben.request(ping, "get", desk.full)).error == "service-unavailable"
    assert (await ben.request(ping, "get", phone.full)).error is None
    # Chat states and directed presence take the same path between two nodes, in order.
    ben.send_raw(f"<message type='chat' to='{desk.bare}'><composing xmlns='http://jabber.org/protocol/chatstates'/></message>")
    ben.send_raw(f"<presence id='behind' to='{desk.full}'/>")
    await phone.expect("message", child="composing")
    assert [one for one in await desk.collect("presence", id="behind") if one.name == "message"] == []
    assert await desk.say(ben.bare, "outgoing") is None


@pytest.mark.smoke
@asynchronous
async def test_the_blocklist_is_a_view_of_the_default_list(scene):
    desk, phone = await scene.login("amy", 0), await scene.login("amy", 1, "phone")

    async def pushes():
        came = [one for one in await phone.drain() if one.matches("iq", type="set")]
        return [(one.xml[0].tag.rpartition("}")[2], *(child.get("jid") or child.get("name") for child in one.xml[0])) for one in came]

    assert await phone.blocklist() == []
    assert await desk.block("eve@a.org") is None
    assert await pushes() == [("block", "eve@a.org"), ("query", "blocked")]
    assert await desk.names() == {"active": [], "default": ["blocked"], "list": ["blocked"]}
    assert await desk.items("blocked") == [("jid", "eve@a.org", "deny")]
    rules = item("jid", "a.org", action="allow") + item("jid", "b.org", order=2) + item("jid", "c.org", "message", order=3)
    assert await desk.set(f"<list name='blocked'>{rules}</list>") is None
    assert await pushes() == [("block", "b.org"), ("unblock", "eve@a.org"), ("query", "blocked")]
    assert await desk.block("mal@a.org") is None
    assert (await desk.items("blocked"))[0] == ("jid", "mal@a.org", "deny")
    assert await phone.blocklist() == ["b.org", "mal@a.org"]
    assert await desk.block(command="unblock") is None
    assert await desk.items("blocked") == [("jid", "a.org", "allow"), ("jid", "c.org", "deny", "message")]
    await phone.use(item("jid", "d.org"), name="other")
    await pushes()
    await desk.privacy.make_default("other")
    assert await pushes() == [("block", "d.org")]
    await desk.privacy.remove_default()
    assert await pushes() == [("unblock", "d.org")]
    assert await desk.block("eve@a.org") is None
    assert (await desk.names())["default"] == ["blocked-2"]


@asynchronous
async def test_the_active_list_survives_resumption_on_another_node(scene):
    desk, ben = await scene.contacts()
    await desk.use(item("jid", ben.bare), name="quiet")
    phone = Phone(desk.name)
    await phone.login(scene.nodes[0])
    phone.stream.send(f"<iq type='set' id='activate'><query xmlns='{PRIVACY}'><active name='quiet'/></query></iq>")
    assert (await phone.until(lambda one: one.get("id") == "activate")).get("type") == "result"
    assert (await phone.resume(scene.nodes[2])).tag.endswith("resumed")
    await ben.drain()
    phone.stream.send(f"<presence><show>away</show></presence><iq type='get' id='names'>{query()}</iq>")
    names = await phone.until(lambda one: one.get("id") == "names")
    assert names.find(f".//{{{PRIVACY}}}active").get("name") == "quiet"
    assert await ben.presence_of(desk) == []
    assert await ben.say(f"{desk.bare}/phone", "hello") == "service-unavailable"
    phone.stream.send("</stream:stream>")


def test_the_text_is_in_no_export_console_page_or_later_backup(nodes, tmp_path):
    room, owner, author = meet(nodes)
    author.message(owner.jid, body("leak-in-chat"), "a").retract(owner.jid, "a")
    author.message(f"{room}/Owner", body("leak-in-private"), "b").retract(f"{room}/Owner", "b")
    author.say(room, body("harmless"), "c")
    for content in (body("leak-in-room"), "<subject>leak-in-subject</subject>"):
        assert owner.moderate(room, author.say(room, content, "d")).get("type") == "result"
    for node in nodes:
        browser = console_session(node)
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


@pytest.mark.smoke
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
        eventually(lambda node=node: node.api("GET", f"/users/{ann.user}").ok, "contact with the others")
        assert contents(User(node).archive(room)) == ["retracted", "retracted", "lunch?", "fallback", "retract"]
        assert chat_history(node, room) == [BY_MODERATOR, BY_AUTHOR, "lunch?", "fallback", "[removed a message]"]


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
