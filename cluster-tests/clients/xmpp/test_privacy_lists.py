"""Privacy lists (XEP-0016) and their blocklist view (XEP-0191), with slixmpp clients on three nodes."""

import asyncio
import functools
import itertools
from xml.etree import ElementTree

import pytest
from slixmpp.exceptions import IqError

from harness.cli import cli_output
from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Client, Raw
from harness.xmpp.stanzas import ask, change, finish
from harness.xmpp.xml_stream import Stanza
from xmpp.resumption import Phone

PRIVACY, BLOCKING = "jabber:iq:privacy", "urn:xmpp:blocking"
INVISIBLE = "<item action='deny' order='1'><presence-out/></item>"
ALLOW_REST = "<item action='allow' order='999999'/>"
NUMBERS = itertools.count()


def item(kind, value, *stanzas, action="deny", order=1):
    return f"<item type='{kind}' value='{value}' action='{action}' order='{order}'>{''.join(f'<{name}/>' for name in stanzas)}</item>"


def query(content=""):
    return f"<query xmlns='{PRIVACY}'>{content}</query>"


def items_of(element):
    """Type, value, action and stanza kinds of each item, in document order."""
    found = element.findall(f".//{{{PRIVACY}}}item")
    return [(one.get("type"), one.get("value"), one.get("action"), *(kind.tag.rpartition("}")[2] for kind in one)) for one in found]


class RecordingClient(Client):
    """A client that records every stanza it receives."""

    def __init__(self, name, resource):
        super().__init__(f"{name}@{DOMAIN}/{resource}")
        self.name, self.bare, self.full = name, f"{name}@{DOMAIN}", f"{name}@{DOMAIN}/{resource}"
        self.register_plugin("xep_0016")
        self.privacy = self.plugin["xep_0016"]
        self.roster.auto_authorize = self.roster.auto_subscribe = None
        self.inbox = asyncio.Queue()
        self.add_filter("in", self.record)

    def record(self, stanza):
        if stanza.name in ("message", "presence", "iq"):
            self.inbox.put_nowait(Stanza(str(stanza)))
        return stanza

    async def collect(self, name, **criteria):
        came = []
        async with asyncio.timeout(TIMEOUT):
            while not came or not came[-1].matches(name, **criteria):
                came.append(await self.inbox.get())
        return came

    async def expect(self, name, **criteria):
        return (await self.collect(name, **criteria))[-1]

    async def drain(self):
        """All stanzas that earlier log entries have caused. A note to oneself is ordered behind them."""
        marker = f"marker-{next(NUMBERS)}"
        self.send_raw(f"<message to='{self.full}' id='{marker}'><body/><no-copy xmlns='urn:xmpp:hints'/></message>")
        return (await self.collect("message", id=marker))[:-1]

    async def presence_of(self, other):
        """The types of the presence that has come from another user since the last look."""
        came = [one for one in await self.drain() if one.name == "presence" and one.get("from").partition("/")[0] == other.bare]
        return [one.get("type") or "available" for one in came]

    async def bodies(self):
        return [body.text for one in await self.drain() if one.get("type") != "error" for body in one.all("body") if body.text]

    async def request(self, payload, kind="set", to=None):
        iq = self.make_iq(id=self.new_id(), ito=to, itype=kind)
        iq.append(ElementTree.fromstring(payload))
        try:
            return Stanza(str(await iq.send(timeout=TIMEOUT)))
        except IqError as error:
            return Stanza(str(error.iq))

    async def set(self, content):
        """Sends a privacy request, and returns its error condition or None."""
        return (await self.request(query(content))).error

    async def use(self, items, how="active", name="rules"):
        assert await self.set(f"<list name='{name}'>{items}</list>") is None
        assert await self.set(f"<{how} name='{name}'/>") is None

    async def names(self):
        answer = await self.request(query(), "get")
        return {kind: [one.get("name") for one in answer.all(kind)] for kind in ("active", "default", "list")}

    async def items(self, name):
        return items_of((await self.privacy.get_list(name)).xml)

    async def blocklist(self):
        return [one.get("jid") for one in (await self.request(f"<blocklist xmlns='{BLOCKING}'/>", "get")).all("item")]

    async def block(self, *jids, command="block"):
        listed = "".join(f"<item jid='{jid}'/>" for jid in jids)
        return (await self.request(f"<{command} xmlns='{BLOCKING}'>{listed}</{command}>")).error

    async def tell(self, stanza):
        """Sends a stanza, waits until it has taken effect, and returns its error condition or None."""
        self.send_raw(stanza)
        return next((one.error for one in await self.drain() if one.name != "iq" and one.error), None)

    async def say(self, to, text):
        return await self.tell(f"<message type='chat' to='{to}'><body>{text}</body></message>")

    async def set_groups(self, contact, *groups):
        listed = "".join(f"<group>{group}</group>" for group in groups)
        assert not (await self.request(f"<query xmlns='jabber:iq:roster'><item jid='{contact.bare}'>{listed}</item></query>")).error


class Scene:
    """Accounts that no other test uses, and their clients."""

    def __init__(self, nodes):
        self.nodes, self.suffix, self.clients = nodes, f"-privacy{next(NUMBERS)}", []

    async def login(self, name, node, resource="desk", available=True):
        create_user(self.nodes[node], name + self.suffix)
        client = RecordingClient(name + self.suffix, resource)
        await client.login(self.nodes[node])
        self.clients.append(client)
        if available:
            await client.tell("<presence/>")
        return client

    async def contacts(self):
        """Two users on different nodes with a mutual subscription."""
        amy, ben = await self.login("amy", 0), await self.login("ben", 1)
        for asks, grants in ((amy, ben), (ben, amy)):
            await asks.tell(f"<presence type='subscribe' to='{grants.bare}'/>")
            await grants.tell(f"<presence type='subscribed' to='{asks.bare}'/>")
        await amy.drain()
        await ben.drain()
        return amy, ben

    async def leave(self, client):
        self.clients.remove(client)
        await client.disconnect()
        eventually(lambda: client.full not in self.nodes[0].sessions(), "the end of the session")

    def api(self, method, path, **more):
        answer = self.nodes[2].api(method, path, **more)
        assert answer.ok, answer.text
        return answer


@pytest.fixture
def scene(cluster):
    return Scene(cluster)


def asynchronous(test):
    @functools.wraps(test)
    def run(scene, **more):
        async def with_cleanup():
            try:
                await test(scene, **more)
            finally:
                for client in scene.clients:
                    await client.disconnect()

        asyncio.run(with_cleanup())

    return run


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
async def test_invalid_requests_change_nothing(scene):
    amy = await scene.login("amy", 0)
    for content, condition in (
        ("", "bad-request"),
        ("<active/><default/>", "bad-request"),
        ("<active name='missing'/>", "item-not-found"),
        ("<default name='missing'/>", "item-not-found"),
        ("<list name='missing'/>", "item-not-found"),
        (f"<list>{INVISIBLE}</list>", "bad-request"),
        (f"<list name='{'n' * 256}'>{INVISIBLE}</list>", "bad-request"),
        (f"<list name='x'>{INVISIBLE}{INVISIBLE}</list>", "bad-request"),
        ("<list name='x'><item action='deny'/></list>", "bad-request"),
        ("<list name='x'><item action='drop' order='1'/></list>", "bad-request"),
        ("<list name='x'><item type='jid' action='deny' order='1'/></list>", "bad-request"),
        (f"<list name='x'>{item('jid', 'a@b', order=-1)}</list>", "bad-request"),
        (f"<list name='x'>{item('jid', 'a@b', 'presence')}</list>", "bad-request"),
        (f"<list name='x'>{item('jid', 'a@')}</list>", "jid-malformed"),
        (f"<list name='x'>{item('subscription', 'all')}</list>", "bad-request"),
        (f"<list name='x'>{item('group', 'Nobody')}</list>", "item-not-found"),
    ):
        assert await amy.set(content) == condition, content
    assert (await amy.request(query("<list name='missing'/>"), "get")).error == "item-not-found"
    assert (await amy.request(query("<list name='a'/><list name='b'/>"), "get")).error == "bad-request"
    assert (await amy.request(query(), "get", f"somebody@{DOMAIN}")).error == "service-unavailable"
    assert (await amy.names())["list"] == []


@asynchronous
async def test_lists_items_and_bytes_are_limited(scene):
    amy = await scene.login("amy", 0)

    def many(name, count, padding=""):
        return f"<list name='{name}'>{''.join(item('jid', f'u{n}{padding}@a.org', order=n) for n in range(count))}</list>"

    assert await amy.set(many("full", 1001)) == "resource-constraint"
    assert await amy.set(many("full", 1000)) is None
    assert await amy.set(many("long", 120, "x" * 900)) is None
    assert await amy.set(many("longer", 120, "x" * 900)) == "resource-constraint"
    for number in range(30):
        assert await amy.set(many(f"small{number}", 1)) is None
    assert await amy.set(many("one-too-many", 1)) == "resource-constraint"
    assert await amy.set("<default name='full'/>") is None
    assert await amy.block("eve@example.com") == "resource-constraint"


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
async def test_spark_logs_in_as_invisible(scene):
    desk, ben = await scene.contacts()
    await scene.leave(desk)
    await ben.drain()
    spark = await scene.login("amy", 2, "Spark", available=False)
    assert (await spark.request(query("<list name='invisible'/>"), "get")).error == "item-not-found"
    await spark.use(INVISIBLE, name="invisible")
    spark.send_raw("<presence/>")
    await spark.expect("presence", sender=ben.full, type=None)
    assert await spark.tell(f"<presence to='{ben.bare}'/>") is None
    assert await ben.presence_of(spark) == []
    ben.send_raw(f"<presence type='probe' to='{spark.bare}'/>")
    assert await ben.presence_of(spark) == ["unavailable"]
    tablet = await scene.login("ben", 0, "tablet", available=False)
    tablet.send_raw("<presence/>")
    assert await tablet.presence_of(spark) == []

    async def seconds_offline():
        return int((await ben.request("<query xmlns='jabber:iq:last'/>", "get", spark.bare)).all("query")[0].get("seconds"))

    async with asyncio.timeout(TIMEOUT):
        while await seconds_offline() == 0:
            await asyncio.sleep(0.1)
    assert await spark.say(ben.full, "psst") is None
    assert await ben.bodies() == ["psst"]
    assert await ben.say(spark.bare, "hello") is None
    assert await spark.bodies() == ["hello"]
    await spark.privacy.deactivate()
    assert await ben.presence_of(spark) == ["available"]
    assert await seconds_offline() == 0
    await spark.privacy.activate("invisible")
    assert await ben.presence_of(spark) == ["unavailable"]
    await scene.leave(spark)
    assert await ben.presence_of(spark) == []


@asynchronous
async def test_sparks_privacy_page_blocks_and_unblocks_a_contact(scene):
    amy, ben = await scene.contacts()
    await amy.use(ALLOW_REST)
    assert await amy.set(f"<list name='rules'>{item('jid', ben.bare, 'message', 'presence-out', order=2)}{ALLOW_REST}</list>") is None
    # An error would make Spark show the contact as offline.
    assert await amy.tell(f"<presence type='unavailable' to='{ben.bare}'/>") is None
    assert await ben.presence_of(amy) == ["unavailable"]
    assert await ben.say(amy.bare, "hello") == "service-unavailable"
    assert await amy.set(f"<list name='rules'>{ALLOW_REST}</list>") is None
    assert await ben.presence_of(amy) == ["available"]


@asynchronous
async def test_a_new_subscriber_learns_nothing_of_an_invisible_session(scene):
    amy, ben = await scene.login("amy", 0), await scene.login("ben", 1)
    await amy.use(INVISIBLE)
    await ben.tell(f"<presence type='subscribe' to='{amy.bare}'/>")
    await amy.tell(f"<presence type='subscribed' to='{ben.bare}'/>")
    scene.api("POST", "/groups", json={"name": f"crew{scene.suffix}", "shared": True, "members": [amy.name, ben.name], "admins": []})
    assert [one for one in await ben.drain() if one.get("from") == amy.full] == []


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


@asynchronous
async def test_directed_presence_ends_when_a_list_denies_it(scene):
    amy, ben = await scene.login("amy", 0), await scene.login("ben", 1)
    amy.send_raw(f"<presence to='{ben.bare}'/>")
    await ben.expect("presence", sender=amy.full, type=None)
    await amy.use(INVISIBLE)
    assert await ben.presence_of(amy) == ["unavailable"]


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


@asynchronous
async def test_the_default_list_guards_offline_storage_and_the_archive(scene):
    amy, ben = await scene.contacts()
    cas = await scene.login("cas", 2)
    await amy.use(item("subscription", "none"), "default")
    assert await amy.say(cas.bare, "outgoing") == "not-acceptable"
    await scene.leave(amy)
    assert await cas.say(amy.bare, "from a stranger") == "service-unavailable"
    assert await cas.tell(f"<presence type='subscribe' to='{amy.bare}'/>") is None
    assert (await cas.request("<vCard xmlns='vcard-temp'/>", "get", amy.bare)).error == "service-unavailable"
    assert await ben.say(amy.bare, "from a contact") is None
    amy = await scene.login("amy", 1, available=False)
    await amy.use(ALLOW_REST, name="open")
    amy.send_raw("<presence/>")
    came = await amy.drain()
    assert [one.body for one in came if one.body] == ["from a contact"]
    assert [one for one in came if one.get("type") == "subscribe"] == []
    assert not (await amy.request("<query xmlns='urn:xmpp:mam:2'/>")).error
    assert await amy.bodies() == ["from a contact"]
    # The active list replaces the default list.
    assert await cas.say(amy.bare, "again") is None


@asynchronous
async def test_group_items_follow_the_roster(scene):
    amy, ben = await scene.contacts()
    await amy.set_groups(ben, "Work")
    await amy.use(item("group", "Work"))
    assert (await amy.presence_of(ben), await ben.presence_of(amy)) == (["unavailable"], ["unavailable"])
    assert await ben.say(amy.bare, "hello") == "service-unavailable"
    await amy.set_groups(ben, "Friends")
    assert (await amy.presence_of(ben), await ben.presence_of(amy)) == (["available"], ["available"])
    assert await ben.say(amy.bare, "hello") is None
    # The list stays editable although its group is gone.
    await amy.use(item("group", "Work", "presence-out"))
    await amy.set_groups(ben, "Work")
    assert await ben.presence_of(amy) == ["unavailable"]


@asynchronous
async def test_group_and_subscription_items_match_shared_groups(scene):
    amy, ben = await scene.contacts()
    cas, group = await scene.login("cas", 2), f"sales{scene.suffix}"
    scene.api("POST", "/groups", own=True, json={"name": group, "displayName": group.upper(), "shared": True, "members": [amy.name, cas.name]})
    await amy.use(item("subscription", "none"))
    assert await cas.say(amy.bare, "hello") is None
    await amy.use(item("group", group.upper(), "message", "presence-out"))
    assert await cas.presence_of(amy) == ["unavailable"]
    assert await cas.say(amy.bare, "hello") == "service-unavailable"
    assert await ben.presence_of(amy) == []
    scene.api("POST", f"/users/{ben.name}/groups/{group}")
    assert await ben.presence_of(amy) == ["unavailable"]
    scene.api("DELETE", f"/users/{ben.name}/groups/{group}")
    # Leaving a shared group also repeats the presence of its members who remain contacts.
    assert set(await ben.presence_of(amy)) == {"available"}


@asynchronous
async def test_invitations_and_private_messages_of_rooms_are_filtered(scene):
    amy, ben = await scene.contacts()
    phone, name = await scene.login("amy", 2, "phone"), f"hall{scene.suffix}"
    room = f"{name}@conference.{DOMAIN}"
    scene.api("POST", "/chatrooms", json={"roomName": name, "persistent": True})
    await ben.tell(f"<presence to='{room}/ben'><x xmlns='http://jabber.org/protocol/muc'/></presence>")

    async def invited():
        invitation = f"<x xmlns='http://jabber.org/protocol/muc#user'><invite to='{amy.bare}'/></x>"
        assert await ben.tell(f"<message to='{room}'>{invitation}</message>") is None
        return [any(one.all("invite") for one in await client.drain()) for client in (amy, phone)]

    assert await invited() == [True, True]
    await amy.use(item("jid", ben.bare, "message"))
    assert await invited() == [False, False]
    await amy.use(item("subscription", "none", "message"))
    assert await invited() == [False, True]
    await amy.tell(f"<presence to='{room}/amy'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
    assert await ben.say(f"{room}/amy", "psst") == "service-unavailable"
    await ben.tell(f"<message type='groupchat' to='{room}'><body>to all</body></message>")
    assert await amy.bodies() == ["to all"]


@asynchronous
async def test_pubsub_notifications_count_as_messages(scene):
    amy, ben = await scene.contacts()

    async def pubsub(client, content):
        assert not (await client.request(f"<pubsub xmlns='http://jabber.org/protocol/pubsub'>{content}</pubsub>", to=ben.bare)).error

    async def is_notified():
        await amy.drain()
        await pubsub(ben, "<publish node='news'><item><entry xmlns='urn:example'/></item></publish>")
        return any(one.all("entry") for one in await amy.drain())

    assert not await is_notified()
    await pubsub(amy, f"<subscribe node='news' jid='{amy.full}'/>")
    assert await is_notified()
    await amy.use(item("jid", ben.bare, "message"))
    assert not await is_notified()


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


@asynchronous
async def test_lists_follow_renamed_and_deleted_accounts(scene):
    amy, ben = await scene.login("amy", 0), await scene.login("ben", 1)
    await amy.use(item("jid", f"{ben.bare}/desk", "iq") + ALLOW_REST, "default")
    for old, new in ((ben, "bob"), (amy, "ada")):
        await scene.leave(old)
        scene.api("PUT", f"/users/{old.name}", json={"username": new + scene.suffix})
    assert (await (await scene.login("amy", 0)).names())["list"] == []
    ada = await scene.login("ada", 1)
    assert await ada.items("rules") == [("jid", f"bob{scene.suffix}@{DOMAIN}/desk", "deny", "iq"), (None, None, "allow")]
    scene.api("DELETE", f"/users/bob{scene.suffix}")
    assert await ada.items("rules") == [(None, None, "allow")]
    await scene.leave(ada)
    scene.api("DELETE", f"/users/{ada.name}")
    assert await (await scene.login("ada", 2)).names() == {"active": [], "default": [], "list": []}


@pytest.fixture
def start():
    """Starts single nodes, and stops them after the test."""
    nodes = []

    def start_node(config=""):
        nodes.append(Node(config).serving())
        return nodes[-1]

    yield start_node
    for node in nodes:
        assert node.stop() == 0, "".join(node.log)


def stored(node, user):
    """The name of the default list, and the items of all lists."""
    client = Raw(node).start_tls().login(user)
    names = ask(client, query())
    lists = {one.get("name"): items_of(ask(client, query(f"<list name='{one.get('name')}'/>")).xml) for one in names.all("list")}
    finish(client)
    return [one.get("name") for one in names.all("default")], lists


def test_all_lists_are_exported_and_imported(start, tmp_path):
    old, new = start(), start()
    create_user(old, "amy")
    amy = Raw(old).start_tls().login("amy")
    change(amy, query(f"<list name='invisible'>{INVISIBLE}</list>"))
    change(amy, query(f"<list name='work'>{item('subscription', 'none', 'message')}{item('jid', 'a.org', order=5)}</list>"))
    change(amy, query("<default name='work'/>"))
    finish(amy)
    work = [("subscription", "none", "deny", "message"), ("jid", "a.org", "deny")]
    expected = (["work"], {"invisible": [(None, None, "deny", "presence-out")], "work": work})
    personal = ElementTree.fromstring(old.api("GET", "/users/amy/export", own=True, accept="application/xml").content)
    assert {one.get("name"): items_of(one) for one in personal.iter(f"{{{PRIVACY}}}list")} == expected[1]
    file = tmp_path / "all.xml"
    cli_output(old, "export", file)
    cli_output(new, "import", file)
    cli_output(new, "import", "--check", "--against-cluster", file)
    new.restart()
    assert stored(new, "amy") == expected


def test_a_blocklist_of_format_2_is_the_default_list(start):
    node = start("[cluster]\nformat = 2\n")
    create_user(node, "amy")
    amy = Raw(node).start_tls().login("amy")
    change(amy, f"<block xmlns='{BLOCKING}'><item jid='eve@b.org'/><item jid='a.org'/></block>")
    assert ask(amy, query(f"<list name='invisible'>{INVISIBLE}</list>"), kind="set").error == "feature-not-implemented"
    features = ask(amy, "<query xmlns='http://jabber.org/protocol/disco#info'/>", DOMAIN).all("feature")
    assert PRIVACY not in [one.get("var") for one in features]
    finish(amy)
    expected = (["blocked"], {"blocked": [("jid", "a.org", "deny"), ("jid", "eve@b.org", "deny")]})
    assert stored(node, "amy") == expected
    (node.data.parent / "hearth.toml").write_text("")
    node.restart()
    amy = Raw(node).start_tls().login("amy")
    eventually(lambda: not ask(amy, query("<active name='blocked'/>"), kind="set").error, "format 3")
    finish(amy)
    assert stored(node, "amy") == expected
