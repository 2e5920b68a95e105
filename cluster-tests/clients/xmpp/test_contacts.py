"""People on different nodes know each other: rosters, subscriptions, presence and block lists."""

import asyncio

import pytest

from harness.node import DOMAIN, jid
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Client, Raw

NAMES = ("amy", "ben", "cas")


@pytest.fixture
def people(cluster):
    """Three accounts that know nobody."""
    for name in NAMES:
        eventually(lambda name=name: cluster[0].api("DELETE", f"/users/{name}").status_code in (200, 404), "the end of the user")
        create_user(cluster[0], name)
    return cluster


class Person(Client):
    """A client that answers no request by itself, and keeps what it is told."""

    def __init__(self, name, resource="phone"):
        super().__init__(f"{name}@{DOMAIN}/{resource}")
        self.register_plugin("xep_0191")
        self.roster.auto_authorize = self.roster.auto_subscribe = None
        self.told = asyncio.Queue()
        self.add_event_handler("presence", self.told.put_nowait)
        self.contacts = {}
        self.add_event_handler("roster_update", self.learn)

    def learn(self, iq):
        for who, item in iq["roster"]["items"].items():
            self.contacts[who.bare] = item

    async def arrive(self, node):
        """Logs in, fetches the roster and becomes available."""
        await self.login(node)
        await self.get_roster()
        self.send_presence()
        before = []
        await self.until("available", self.boundjid.full, before)
        for presence in before:
            self.told.put_nowait(presence)
        return self

    async def until(self, kind, sender, before=None):
        """The next presence of a kind from a sender. Others go to `before`, or are dropped."""
        async with asyncio.timeout(TIMEOUT):
            while True:
                presence = await self.told.get()
                if (presence["type"], presence["from"]) == (kind, sender):
                    return presence
                if before is not None:
                    before.append(presence)

    async def contact(self, who, **expected):
        """Waits until the roster says this about a contact."""

        def is_it():
            item = self.contacts.get(jid(who), {})
            return all(item.get(key) == value for key, value in expected.items())

        async with asyncio.timeout(TIMEOUT):
            while not is_it():
                await asyncio.sleep(0.02)


async def befriend(one, other):
    """Each sees the other from now on."""
    for asks, grants in ((one, other), (other, one)):
        asks.send_presence_subscription(grants.boundjid.bare, ptype="subscribe")
        await grants.until("subscribe", asks.boundjid.bare)
        grants.send_presence_subscription(asks.boundjid.bare, ptype="subscribed")
        await asks.until("subscribed", grants.boundjid.bare)
        await asks.until("available", grants.boundjid.full)


async def friends(nodes):
    amy, ben = await Person("amy").arrive(nodes[0]), await Person("ben").arrive(nodes[1])
    await befriend(amy, ben)
    return amy, ben


@pytest.mark.smoke
def test_two_people_on_two_nodes_become_contacts(people):
    async def run():
        amy, ben = await friends(people)
        await amy.contact("ben", subscription="both")
        await ben.contact("amy", subscription="both")
        ben.send_presence(pshow="dnd", pstatus="busy")
        busy = await amy.until("dnd", ben.boundjid.full)
        assert busy["status"] == "busy"
        # Who is there already is seen at once, from any node.
        tablet = await Person("amy", "tablet").arrive(people[2])
        await tablet.until("dnd", ben.boundjid.full)

        tablet.update_roster(jid("ben"), name="Benny", groups=["Crew"])
        await amy.contact("ben", name="Benny", groups=["Crew"], subscription="both")
        listed = people[1].api("GET", "/users/amy/roster").json()["rosterItem"]
        assert listed == [{"jid": jid("ben"), "nickname": "Benny", "subscriptionType": 3, "groups": ["Crew"]}]

        await ben.disconnect()
        await amy.until("unavailable", ben.boundjid.full)
        await tablet.disconnect()
        await amy.disconnect()

    asyncio.run(run())


def test_a_removed_contact_is_told_and_sees_nobody(people):
    async def run():
        amy, ben = await friends(people)
        amy.del_roster_item(jid("ben"))
        await ben.until("unsubscribe", jid("amy"))
        await ben.until("unsubscribed", jid("amy"))
        await ben.until("unavailable", amy.boundjid.full)
        await ben.contact("amy", subscription="none")
        await amy.until("unavailable", ben.boundjid.full)
        await amy.disconnect()
        await ben.disconnect()

    asyncio.run(run())


def test_a_request_waits_until_it_is_answered(people):
    async def run():
        amy = await Person("amy").arrive(people[0])
        amy.send_presence(pto=jid("ben"), ptype="subscribe", pstatus="It is me")
        await amy.contact("ben", subscription="none", ask="subscribe")
        for node in people[1:]:
            ben = await Person("ben").arrive(node)
            request = await ben.until("subscribe", jid("amy"))
            assert request["status"] == "It is me"
            await ben.disconnect()
        ben = await Person("ben").arrive(people[1])
        ben.send_presence_subscription(jid("amy"), ptype="unsubscribed")
        await amy.until("unsubscribed", jid("ben"))
        await amy.disconnect()
        await ben.disconnect()

    asyncio.run(run())


@pytest.mark.smoke
def test_a_blocked_contact_sees_nobody_until_it_is_unblocked(people):
    async def run():
        amy, ben = await friends(people)
        tablet = await Person("amy", "tablet").arrive(people[2])
        pushed = asyncio.Queue()
        for name in ("blocked", "unblocked"):
            tablet.add_event_handler(name, pushed.put_nowait)
        await tablet.plugin["xep_0191"].get_blocked()
        await amy.plugin["xep_0191"].block(jid("ben"))
        await ben.until("unavailable", amy.boundjid.full)
        assert await asyncio.wait_for(pushed.get(), TIMEOUT)
        assert await tablet.plugin["xep_0191"].get_blocked_jids() == {jid("ben")}
        for sender, recipient, condition in ((ben, amy, "service-unavailable"), (amy, ben, "not-acceptable")):
            refused = asyncio.get_running_loop().create_future()
            sender.add_event_handler("message_error", refused.set_result, disposable=True)
            sender.send_message(recipient.boundjid.bare, "Hello?")
            assert (await asyncio.wait_for(refused, TIMEOUT))["error"]["condition"] == condition
        await amy.plugin["xep_0191"].unblock(jid("ben"))
        await ben.until("available", amy.boundjid.full)
        await amy.until("available", ben.boundjid.full)
        for client in (amy, ben, tablet):
            await client.disconnect()

    asyncio.run(run())


def test_changes_by_the_api_reach_the_clients(people):
    async def run():
        amy, ben = await Person("amy").arrive(people[0]), await Person("ben").arrive(people[1])
        item = {"jid": jid("ben"), "nickname": "Ben", "subscriptionType": 3, "groups": ["Crew"]}
        assert people[2].api("POST", "/users/amy/roster", json=item).status_code == 201
        await amy.contact("ben", name="Ben", groups=["Crew"], subscription="both")
        await ben.until("available", amy.boundjid.full)
        assert people[2].api("DELETE", f"/users/amy/roster/{jid('ben')}").status_code == 200
        await amy.contact("ben", subscription="remove")
        await ben.until("unavailable", amy.boundjid.full)
        await amy.disconnect()
        await ben.disconnect()

    asyncio.run(run())


def test_people_of_a_shared_group_see_each_other_by_name(people):
    async def run():
        amy, ben = await Person("amy").arrive(people[0]), await Person("ben").arrive(people[1])
        people[0].api("PUT", "/users/ben", json={"username": "ben", "name": "Ben Holt"})
        group = {"name": "Band", "shared": True, "members": ["amy", "ben"], "admins": []}
        assert people[2].api("POST", "/groups", json=group).status_code == 201
        await amy.contact("ben", name="Ben Holt", groups=["Band"], subscription="both")
        await amy.until("available", ben.boundjid.full)
        await ben.until("available", amy.boundjid.full)
        assert people[2].api("DELETE", "/groups/Band").status_code == 200
        await amy.contact("ben", subscription="remove")
        await amy.until("unavailable", ben.boundjid.full)
        await amy.disconnect()
        await ben.disconnect()

    asyncio.run(run())


@pytest.mark.smoke
def test_a_shared_group_is_in_the_lists_of_its_audience(people):
    def group(method, path, **fields):
        answer = people[2].api(method, path, json={"shared": True, **fields}, own=True)
        assert answer.status_code in (200, 201), answer.text

    async def run():
        amy, ben, cas = [await Person(name).arrive(people[at]) for name, at in zip(NAMES, (0, 1, 0), strict=True)]
        group("POST", "/groups", name="help", members=["ben"], displayName="Help Desk", sharedWithEverybody=True)
        for one in (amy, cas):
            await one.contact("ben", groups=["Help Desk"], subscription="to")
            await one.until("available", ben.boundjid.full)
        # Only one side sees the other.
        assert people[1].api("GET", "/users/ben/roster").json() == {"rosterItem": []}

        group("POST", "/groups", name="sales", members=["amy"], shared=False)
        group("PUT", "/groups/help", displayName="Support", sharedWithGroups=["sales"])
        await amy.contact("ben", groups=["Support"], subscription="to")
        await cas.contact("ben", subscription="remove")
        await cas.until("unavailable", ben.boundjid.full)

        assert people[1].api("POST", "/users/cas/groups/sales").status_code == 201
        await cas.contact("ben", groups=["Support"], subscription="to")
        await cas.until("available", ben.boundjid.full)
        assert people[1].api("DELETE", "/users/amy/groups/sales").status_code == 200
        await amy.contact("ben", subscription="remove")
        await amy.until("unavailable", ben.boundjid.full)
        ben.send_presence(pshow="dnd")
        await cas.until("dnd", ben.boundjid.full)

        # Ben learns that a contact of his sees him.
        ben.update_roster(jid("cas"), name="Cas")
        await ben.contact("cas", subscription="from")
        assert people[0].api("DELETE", "/groups/help").status_code == 200
        await ben.contact("cas", subscription="none")
        await cas.contact("ben", subscription="remove")
        assert people[0].api("DELETE", "/groups/sales").status_code == 200
        for client in (amy, ben, cas):
            await client.disconnect()

    asyncio.run(run())


def test_a_client_that_has_the_roster_does_not_get_it_again(people):
    client = Raw(people[0]).start_tls().login("amy")

    def ask(version):
        client.send(f"<iq type='get' id='r{version}'><query xmlns='jabber:iq:roster' ver='{version}'/></iq>")
        return client.expect("iq", id=f"r{version}").all("query")

    version = ask("")[0].get("ver")
    assert ask(version) == [], "the result is empty"
    client.send(f"<iq type='set' id='s'><query xmlns='jabber:iq:roster'><item jid='{jid('ben')}' name='B'/></query></iq>")
    pushed = client.expect("iq", type="set").all("query")[0].get("ver")
    assert pushed != version
    assert ask(pushed) == [], "the push has told everything"
    assert ask(version)


@pytest.mark.parametrize(
    ("item", "condition"),
    [
        ("<item jid='x@example.org'/><item jid='y@example.org'/>", "bad-request"),
        ("<item/>", "bad-request"),
        ("<item jid='@'/>", "jid-malformed"),
        ("<item jid='x@example.org'><group>a</group><group>a</group></item>", "bad-request"),
        ("<item jid='x@example.org'><group/></item>", "not-acceptable"),
        (f"<item jid='x@example.org' name='{'n' * 300}'/>", "not-acceptable"),
        ("<item jid='x@example.org' subscription='remove'/>", "item-not-found"),
    ],
)
def test_a_wrong_roster_item_is_refused(people, item, condition):
    client = Raw(people[0]).start_tls().login("amy")
    client.send(f"<iq type='set' id='s'><query xmlns='jabber:iq:roster'>{item}</query></iq>")
    assert client.expect("iq", id="s").error == condition
    assert people[0].api("GET", "/users/amy/roster").json() == {"rosterItem": []}


def test_a_probe_tells_strangers_nothing(people):
    async def run():
        amy, ben = await Person("amy").arrive(people[0]), await Person("ben").arrive(people[1])
        for name in ("ben", "nobody"):
            amy.send_presence(pto=jid(name), ptype="probe")
            await amy.until("unsubscribed", jid(name))
        await befriend(amy, ben)
        amy.send_presence(pto=jid("ben"), ptype="probe")
        await amy.until("available", ben.boundjid.full)
        await amy.disconnect()
        await ben.disconnect()

    asyncio.run(run())


def test_a_client_shows_itself_to_a_stranger(people):
    async def run():
        amy, ben = await Person("amy").arrive(people[0]), await Person("ben").arrive(people[1])
        amy.send_presence(pto=ben.boundjid.full, pstatus="Here I am")
        assert (await ben.until("available", amy.boundjid.full))["status"] == "Here I am"
        await amy.disconnect()
        await ben.until("unavailable", amy.boundjid.full)
        await ben.disconnect()

    asyncio.run(run())


def test_a_change_is_told_before_it_is_answered(people):
    client = Raw(people[0]).start_tls().login("amy")
    client.send("<iq type='get' id='g'><query xmlns='jabber:iq:roster'/></iq>").until("id='g'")
    for number in range(5):
        item = f"<item jid='{jid('ben')}' name='{number}'/>"
        client.send(f"<iq type='set' id='s{number}'><query xmlns='jabber:iq:roster'>{item}</query></iq>")
        assert f"name='{number}'" in client.until(f"id='s{number}'")
