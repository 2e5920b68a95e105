"""A well-behaved XMPP client. It reconnects at the next node, resumes its session if it can, and records what it sees."""

import asyncio
import contextlib
import itertools
import math
from collections.abc import Coroutine, Sequence
from xml.etree.ElementTree import Element, ParseError

from harness.node import DOMAIN, Node
from harness.xmpp.bosh import plain_auth
from harness.xmpp.conversation import Stream
from harness.xmpp.stanzas import PING
from harness.xmpp.streams import MUC, SM
from stress.company import Company

LOST = (OSError, ParseError)
RESPONSE_TIMEOUT = 40
KEEPALIVE = 10
# The mean delay before a reconnection doubles with each failed attempt, up to this (RFC 6120, 3.3).
MAX_BACKOFF = 8


def name_of(element: Element) -> str:
    return element.tag.rpartition("}")[2]


def condition(element: Element) -> str:
    return " ".join(filter(None, (name_of(one) if name_of(one) != "text" else one.text for one in element.iter())))


async def first_of(*work: Coroutine) -> None:
    """Runs all until one ends, and raises its exception."""
    tasks = [asyncio.ensure_future(one) for one in work]
    try:
        await next(asyncio.as_completed(tasks))
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


class Client:
    """Others expect to see it while it is online, unless it is not steady: then they may see it or not, until `left_at`."""

    is_steady = True
    is_resumable = True

    def __init__(self, company: Company, name: str, resource: str, group: str = "", rooms: Sequence[str] = ()) -> None:
        self.company, self.history, self.name, self.resource, self.group, self.rooms = company, company.history, name, resource, group, rooms
        self.domain, self.nodes, self.address = DOMAIN, company.nodes, company.new_address()
        self.turn, self.ids = company.rng.randrange(len(self.nodes)), itertools.count()
        self.stream, self.previd, self.handled, self.left_at = None, None, 0, math.inf
        self.is_online, self.pending, self.backoff = asyncio.Event(), {}, 1
        # The status that it wants others to see, and the one that the server has confirmed.
        self.status, self.announced = "here", None
        # The statuses that it sees, by the full JID of a contact or an occupant.
        self.view: dict[str, str] = {}
        # The usernames in its roster, once that has arrived.
        self.roster: set[str] | None = None

    @property
    def jid(self) -> str:
        return f"{self.name}@{self.domain}/{self.resource}"

    @property
    def bare_jid(self) -> str:
        return self.jid.partition("/")[0]

    @property
    def node(self) -> Node:
        return self.nodes[self.turn % len(self.nodes)]

    def start(self) -> asyncio.Task:
        self.company.clients[self.jid] = self
        return self.company.spawn(self.stay_online())

    async def stay_online(self) -> None:
        while True:
            try:
                await self.serve()
            except LOST as error:
                self.history.record("reconnecting", client=self.jid, reason=repr(error))
                self.turn += 1
            await self.back_off()

    async def back_off(self) -> None:
        await self.company.pause(self.backoff)
        self.backoff = min(2 * self.backoff, MAX_BACKOFF)

    async def serve(self) -> None:
        """Uses one connection until it fails."""
        try:
            async with asyncio.timeout(RESPONSE_TIMEOUT):
                self.stream = await self.connect()
                await self.log_in()
            self.backoff = 1
            await self.converse()
        finally:
            self.is_online.clear()
            for response in self.pending.values():
                if not response.done():
                    response.set_result(None)
            if self.stream:
                self.stream.close()

    async def converse(self) -> None:
        self.is_online.set()
        try:
            await first_of(self.read(), self.keep_alive())
        except LOST as error:
            self.record_disconnection(repr(error))
            raise

    def record_disconnection(self, reason: str) -> None:
        self.history.record("disconnected", client=self.jid, node=self.node.index, reason=reason)

    async def connect(self) -> Stream:
        return await Stream.connect(self.node, self.domain, self.address)

    def credentials(self) -> str:
        return plain_auth(self.name)

    async def negotiate(self, text: str, success: str, failure: str) -> Element:
        self.stream.send(text)
        while name_of(response := await self.stream.next()) not in (success, failure):
            self.take(response)
        if name_of(response) != success or response.get("type") == "error":
            raise ConnectionRefusedError(condition(response))
        return response

    async def log_in(self) -> None:
        await self.stream.until("features")
        await self.negotiate(self.credentials(), "success", "failure")
        self.stream.restart()
        await self.stream.until("features")
        if self.previd and await self.resume():
            return
        self.previd, self.announced, self.view, self.roster = None, None, {}, None
        bind = f"<bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>{self.resource}</resource></bind>"
        bound = await self.negotiate(f"<iq type='set' id='bind'>{bind}</iq>", "iq", "error")
        self.name, self.resource = bound.findtext(".//{*}jid").split(f"@{self.domain}/")
        if self.is_resumable:
            self.previd, self.handled = (await self.negotiate(f"<enable xmlns='{SM}' resume='true'/>", "enabled", "failed")).get("id"), 0

    async def resume(self) -> bool:
        """It does not resend what was unconfirmed: the checkers accept either outcome for that."""
        self.stream.send(f"<resume xmlns='{SM}' previd='{self.previd}' h='{self.handled}'/>")
        return name_of(await self.stream.until("resumed", "failed")) == "resumed"

    async def keep_alive(self) -> None:
        while True:
            if self.roster is None:
                self.stream.send(self.stanza("iq", "<query xmlns='jabber:iq:roster'/>", type="get", id="roster"))
            if (status := self.status) != self.announced:
                self.stream.send(self.stanza("presence", f"<status>{status}</status>"))
            for room in self.rooms:
                if self.occupant(room) not in self.view:
                    self.stream.send(self.stanza("presence", f"<x xmlns='{MUC}'><history maxstanzas='0'/></x>", to=self.occupant(room)))
            if await self.exchange("get" if status == self.announced else "set", PING, self.domain) is None:
                raise TimeoutError("no response to a ping")
            self.announced = status
            await asyncio.sleep(KEEPALIVE)

    def occupant(self, room: str) -> str:
        return f"{room}@conference.{DOMAIN}/{self.name}-{self.resource}"

    def is_in(self, room: str) -> bool:
        return self.is_online.is_set() and self.occupant(room) in self.view

    def stanza(self, name: str, content: str, **attributes: str) -> str:
        return f"<{name}{''.join(f' {key}={value!r}' for key, value in attributes.items() if value)}>{content}</{name}>"

    async def read(self) -> None:
        while True:
            self.take(await self.stream.next())

    def take(self, element: Element) -> None:
        match name_of(element):
            case "r":
                self.stream.send(f"<a xmlns='{SM}' h='{self.handled}'/>")
            case "error":
                raise ConnectionAbortedError(condition(element))
            case "presence" | "message" | "iq" as name:
                self.handled += 1
                getattr(self, f"on_{name}")(element)

    def on_presence(self, presence: Element) -> None:
        sender = presence.get("from")
        if not presence.get("type"):
            self.view[sender] = presence.findtext("{*}status") or ""
        elif presence.get("type") == "unavailable" and self.view.pop(sender, None) is not None and sender in map(self.occupant, self.rooms):
            self.record_disconnection(f"removed as {sender}")

    def on_message(self, message: Element) -> None:
        if message.get("type") == "error":
            self.history.record("refused", text=message.get("id"), reason=condition(message.find("{*}error")))
        elif text := message.findtext("{*}body") or message.findtext("{*}event//{*}note"):
            stored = message.find("{urn:xmpp:sid:0}stanza-id")
            self.history.record("read", reader=self.jid, text=text, id=(message if stored is None else stored).get("id"))

    def on_roster(self, query: Element, is_complete: bool) -> None:
        if is_complete:
            self.roster = set()
        for item in () if self.roster is None else query:
            (self.roster.discard if item.get("subscription") == "remove" else self.roster.add)(item.get("jid").partition("@")[0])

    def on_iq(self, iq: Element) -> None:
        if (query := iq.find("{jabber:iq:roster}query")) is not None:
            self.on_roster(query, is_complete=iq.get("type") == "result")
        if iq.get("type") in ("get", "set"):
            self.stream.send(self.stanza("iq", "", type="result", id=iq.get("id"), to=iq.get("from"), **{"from": iq.get("to")}))
        elif (response := self.pending.get(iq.get("id"))) and not response.done():
            response.set_result(iq)

    async def exchange(self, kind: str, payload: str, to: str) -> Element | None:
        """The response to a request on the current connection, or `None`."""
        id = f"iq{next(self.ids)}"
        self.pending[id] = asyncio.get_running_loop().create_future()
        self.stream.send(self.stanza("iq", payload, type=kind, id=id, to=to))
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(RESPONSE_TIMEOUT):
                    return await self.pending[id]
            return None
        finally:
            del self.pending[id]

    async def online(self) -> None:
        while not self.is_online.is_set():
            await self.is_online.wait()

    async def ask(self, kind: str, payload: str, to: str = "") -> Element | None:
        """The result of a request, or `None` if it may have failed."""
        await self.online()
        since, response = self.history.now(), await self.exchange(kind, payload, to)
        if response is not None and response.get("type") == "result":
            return response
        self.history.record("failed", since=since, text=payload, reason="no response" if response is None else condition(response))
        return None

    async def say(self, to: str, kind: str = "chat", **expected) -> str:
        """Sends a message and returns its text. The response to a later IQ `set`, even an error, acknowledges it. A plain ping would overtake it."""
        await self.online()
        text = self.company.new_message(self.jid, **expected)
        self.stream.send(self.stanza("message", f"<body>{text}</body>", to=to, type=kind, id=text))
        if await self.exchange("set", PING, self.domain) is not None:
            self.history.record("acknowledged", text=text)
        return text

    async def say_to(self, other: "Client", **expected) -> None:
        stores = [self.company.archive(f"users/{other.name}")] if other.domain == DOMAIN else []
        await self.online()
        async with self.company.archived_chats.passing():
            await self.say(other.bare_jid, readers=[other.jid], stores=stores, **expected)

    async def say_in(self, room: str, occupants: Sequence["Client"] = ()) -> None:
        while not self.is_in(room):
            await asyncio.sleep(0.2)
        listeners = [one.jid for one in occupants if one.is_in(room)]
        await self.say(f"{room}@conference.{DOMAIN}", "groupchat", stores=[self.company.archive(f"rooms/{room}")], listeners=listeners)
