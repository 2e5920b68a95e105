"""A slixmpp client for publish-subscribe (XEP-0060) and personal eventing (XEP-0163)."""

import asyncio
import base64
import xml.etree.ElementTree as ET
from collections.abc import Awaitable
from typing import Self

import pytest
from slixmpp.exceptions import IqError
from slixmpp.xmlstream.handler import Callback
from slixmpp.xmlstream.matcher import MatchXPath

from harness.node import DOMAIN, Node
from harness.waiting import TIMEOUT
from harness.xmpp.client import Client

PUBSUB = "http://jabber.org/protocol/pubsub"
EVENT = f"{{{PUBSUB}#event}}event"
DATA, METADATA = "urn:xmpp:avatar:data", "urn:xmpp:avatar:metadata"
MOOD = "http://jabber.org/protocol/mood"
# The smallest GIF, and another one.
PICTURES = [base64.b64decode(f"R0lGODlhAQABAAAAACwAAAAAAQABAAACAkQB{end}") for end in ("ADs=", "ADs7")]


class PubSubClient(Client):
    """A client that asks for notifications from the PEP nodes in `interests`."""

    def __init__(self, user: str, resource: str, *interests: str, password: str = "secret") -> None:
        super().__init__(f"{user}@{DOMAIN}/{resource}", password)
        for plugin in ("xep_0115", "xep_0163", "xep_0191"):
            self.register_plugin(plugin)
        self.interests = list(interests)
        self.events, self.presences = asyncio.Queue(), asyncio.Queue()
        self.register_handler(Callback("event", MatchXPath(f"{{jabber:client}}message/{EVENT}"), self.events.put_nowait))
        self.add_event_handler("presence", self.presences.put_nowait)

    async def arrive(self, node: Node) -> Self:
        """Logs in and becomes available. From then on it gets notifications."""
        await self.login(node)
        self.plugin["xep_0163"].add_interest(self.interests)
        await self.plugin["xep_0115"].update_caps(broadcast=False)
        self.send_presence()
        async with asyncio.timeout(TIMEOUT):
            while (await self.presences.get())["from"] != self.boundjid.full:
                pass
        return self

    async def ask(self, payload: str, kind: str = "get", to: str | None = None) -> ET.Element:
        iq = self.make_iq(itype=kind, ito=to)
        iq.append(ET.fromstring(payload))
        return (await iq.send(timeout=TIMEOUT)).xml

    async def change(self, what: str, to: str | None = None, owner: str = "") -> ET.Element:
        return await self.ask(f"<pubsub xmlns='{PUBSUB}{owner}'>{what}</pubsub>", "set", to)

    async def publish(self, node: str, name: str, payload: str, to: str | None = None, more: str = "") -> None:
        await self.change(f"<publish node='{node}'><item id='{name}'>{payload}</item></publish>{more}", to)

    async def items(self, node: str, of: str | None = None) -> dict[str, ET.Element]:
        """The payloads of a node by the ids of their items."""
        answer = await self.ask(f"<pubsub xmlns='{PUBSUB}'><items node='{node}'/></pubsub>", to=of)
        return {item.get("id"): item[0] for item in answer.iter(f"{{{PUBSUB}}}item")}

    async def told(self, node: str) -> tuple[str, list[tuple[str, str | None]]]:
        """The next notification from a node: its kind, and the name and id of each child."""
        async with asyncio.timeout(TIMEOUT):
            while True:
                about = (await self.events.get()).xml.find(EVENT)[0]
                if about.get("node") == node:
                    return about.tag.split("}")[1], [(one.tag.split("}")[1], one.get("id")) for one in about]

    async def shown(self, sender: str, photo: str) -> None:
        """Waits for a presence from `sender` with this avatar hash (XEP-0153)."""
        async with asyncio.timeout(TIMEOUT):
            while True:
                presence = await self.presences.get()
                found = presence.xml.find("{vcard-temp:x:update}x/{vcard-temp:x:update}photo")
                if presence["from"].bare == sender and found is not None and found.text == photo:
                    return


async def refused(request: Awaitable) -> str:
    """The condition with which a request is refused."""
    with pytest.raises(IqError) as refusal:
        await request
    return refusal.value.condition
