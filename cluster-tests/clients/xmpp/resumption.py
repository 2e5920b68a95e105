"""A client that resumes its stream (XEP-0198) on any node."""

import asyncio

from harness.node import DOMAIN
from harness.waiting import TIMEOUT
from harness.xmpp.conversation import CLIENT, SM, Stream
from harness.xmpp.stanzas import barrier

ROOM = f"lab@conference.{DOMAIN}"


class Phone:
    """Reads a stream and counts its stanzas, so that it can resume it."""

    def __init__(self, name, resource="phone"):
        self.name, self.resource, self.received = name, resource, 0
        self.presences = []

    async def connect(self, node):
        self.stream = await Stream.connect(node)
        await self.stream.log_in(self.name)

    async def login(self, node):
        await self.connect(node)
        self.stream.send(f"<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>{self.resource}</resource></bind></iq>")
        await self.stream.until("iq")
        self.stream.send("<enable xmlns='urn:xmpp:sm:3' resume='true'/>")
        self.previd, self.received = (await self.stream.until("enabled")).get("id"), 0
        self.stream.send("<presence/>")

    async def enter(self, nick):
        self.stream.send(f"<presence to='{ROOM}/{nick}'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
        await self.until(lambda one: one.find(f"{CLIENT}subject") is not None)

    async def resume(self, node):
        await self.connect(node)
        self.stream.send(f"<resume xmlns='urn:xmpp:sm:3' previd='{self.previd}' h='{self.received}'/>")
        return await self.stream.until("resumed", "failed")

    async def until(self, is_it):
        while True:
            async with asyncio.timeout(TIMEOUT):
                element = await self.stream.next()
            if element.tag == f"{SM}r":
                self.stream.send(f"<a xmlns='urn:xmpp:sm:3' h='{self.received}'/>")
            if element.tag.startswith(CLIENT):
                self.received += 1
                if element.tag == f"{CLIENT}presence":
                    self.presences.append((element.get("from"), element.get("type")))
                if is_it(element):
                    return element

    async def texts(self, last):
        """All texts up to this one."""
        found = []
        while last not in found:
            found.append((await self.until(lambda one: one.find(f"{CLIENT}body") is not None)).find(f"{CLIENT}body").text)
        return found

    def say(self, *texts):
        for text in texts:
            self.stream.send(f"<message to='ann@{DOMAIN}' type='chat'><body>{text}</body></message>")
            self.stream.send(f"<message to='{ROOM}' type='groupchat'><body>{text} to all</body></message>")

    async def done(self):
        """Waits until all that was sent is in the log."""
        self.stream.send("<r xmlns='urn:xmpp:sm:3'/>")
        self.stream.send(barrier("done"))
        await self.until(lambda one: one.get("id") == "done")
