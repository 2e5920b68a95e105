"""Privacy lists (XEP-0016), and slixmpp clients that use them on several nodes."""

import asyncio
import functools
import itertools
from xml.etree import ElementTree

from slixmpp.exceptions import IqError

from harness.node import DOMAIN
from harness.rest import create_user
from harness.waiting import TIMEOUT
from harness.xmpp.client import Client
from harness.xmpp.xml_stream import Stanza

PRIVACY, BLOCKING = "jabber:iq:privacy", "urn:xmpp:blocking"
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


class Scene:
    """Accounts that no other test uses, and their clients."""

    def __init__(self, nodes):
        self.nodes, self.suffix, self.clients = nodes, f"-privacy{next(NUMBERS)}", []

    async def login(self, name, node, resource="desk"):
        create_user(self.nodes[node], name + self.suffix)
        client = RecordingClient(name + self.suffix, resource)
        await client.login(self.nodes[node])
        self.clients.append(client)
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
