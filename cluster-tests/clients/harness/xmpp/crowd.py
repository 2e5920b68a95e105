"""Thousands of XMPP clients in one process. They only count what they receive."""

import asyncio
import base64
import hashlib
import hmac
import itertools
import re
from collections.abc import Awaitable, Callable, Iterable
from typing import Self, TypeVar

from harness.xmpp.device import coded
from harness.xmpp.streams import CAPS, CAPS_HASH, DISCO_INFO, FEATURES, SASL, SM, TLS
from harness.xmpp.tls import unverified_context

T, R = TypeVar("T"), TypeVar("R")
CONCURRENT_LOGINS = 32
TIMEOUT = 600
# A client that waits for nothing reads this often. Reading each stanza separately would make the clients the bottleneck.
READ_INTERVAL = 2
PRESENCE = f"<presence><priority>1</priority>{CAPS}</presence>"
LISTED = "".join(f"<feature var='{one}'/>" for one in FEATURES)
INFO = f"<query xmlns='{DISCO_INFO}' node='urn:example:tests#{CAPS_HASH}'><identity category='client' type='pc'/>{LISTED}</query>"
CONTEXT = unverified_context()
serials = itertools.count()


class Client(asyncio.Protocol):
    """Connects from `source`, and answers pings, service discovery and requests for acknowledgements."""

    def __init__(self, name: str, domain: str, source: str = "127.0.0.1") -> None:
        self.name, self.domain, self.source = name, domain, source
        self.presences = self.handled = 0
        self.is_open = self.is_managed = False
        # The end of what has arrived, in which a tag may have begun.
        self.tail = b""
        self.awaited: tuple[re.Pattern[bytes], asyncio.Future[bytes]] | None = None

    @property
    def jid(self) -> str:
        return f"{self.name}@{self.domain}/{self.resource}"

    def connection_lost(self, _: Exception | None) -> None:
        self.is_open = False
        if self.awaited and not self.awaited[1].done():
            self.awaited[1].set_exception(ConnectionError(self.tail.decode(errors="replace")))

    def data_received(self, data: bytes) -> None:
        old, text = self.tail, self.tail + data
        self.tail = text[-300:]

        def count(tag: bytes) -> int:
            return text.count(tag) - old.count(tag)

        presences, iqs = count(b"<presence"), count(b"<iq ")
        self.presences += presences
        if self.is_managed:
            self.handled += presences + iqs + count(b"<message ")
            if count(b"<r "):
                self.send(f"<a xmlns='{SM}' h='{self.handled}'/>")
        for attributes, child in re.findall(rb"<iq ([^>]*type='get'[^>]*)><(ping|query)", data) if iqs and b"type='get'" in data else ():
            request = dict(re.findall(r"(\w+)='([^']*)'", attributes.decode()))
            self.send(f"<iq type='result' id='{request['id']}' to='{request.get('from', self.domain)}'>{INFO if child == b'query' else ''}</iq>")
        if self.awaited and not self.awaited[1].done() and (found := self.awaited[0].search(text)):
            self.awaited[1].set_result(found[0])
        elif not self.awaited and len(data) < 65536:
            self.transport.pause_reading()
            asyncio.get_running_loop().call_later(READ_INTERVAL, self.resume)

    def resume(self) -> None:
        if self.is_open and not self.transport.is_closing():
            self.transport.resume_reading()

    def send(self, text: str) -> None:
        if self.is_open:
            self.transport.write(text.encode())

    async def ask(self, text: str, pattern: str) -> bytes:
        """Sends a text, and returns the first match in what arrives."""
        if not self.is_open:
            raise ConnectionError("closed")
        self.awaited = re.compile(pattern.encode()), asyncio.get_running_loop().create_future()
        if not self.is_managed:
            self.tail = b""
        self.send(text)
        self.resume()
        try:
            return await asyncio.wait_for(self.awaited[1], TIMEOUT)
        finally:
            self.awaited = None

    async def iq(self, kind: str, payload: str) -> bytes:
        id = f"q{next(serials)}"
        return await self.ask(f"<iq type='{kind}' id='{id}'>{payload}</iq>", f"<iq [^>]*id='{id}'[^>]*>")

    async def authenticate(self, port: int) -> None:
        self.is_managed = False
        loop = asyncio.get_running_loop()
        header = f"<stream:stream to='{self.domain}' version='1.0' xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'>"
        self.transport, _ = await loop.create_connection(lambda: self, "127.0.0.1", port, local_addr=(self.source, 0))
        self.is_open = True
        await self.ask(header, "</stream:features>")
        await self.ask(f"<starttls xmlns='{TLS}'/>", "<proceed[^>]*>")
        self.transport = await loop.start_tls(self.transport, self, CONTEXT, server_hostname=self.domain, ssl_handshake_timeout=TIMEOUT)
        await self.ask(header, "</stream:features>")
        await (self.scram() if self.name else self.ask(f"<auth xmlns='{SASL}' mechanism='ANONYMOUS'>=</auth>", "<success"))
        await self.ask(header, "</stream:features>")

    async def log_in(self, port: int, is_managed: bool = False) -> Self:
        """Logs in as a guest if it has no name."""
        await self.authenticate(port)
        self.resource = next(serials)
        bound = await self.iq("set", f"<bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>{self.resource}</resource></bind>")
        if b"result" not in bound:
            raise ConnectionError(bound.decode())
        if is_managed:
            self.enabled = await self.ask(f"<enable xmlns='{SM}' resume='true'/>", "<enabled[^>]*>")
            self.is_managed, self.tail = True, b""
        return self

    async def resume_session(self, port: int) -> bool:
        await self.authenticate(port)
        self.is_managed, self.tail = True, b""
        (previd,) = re.findall(r" id='([^']*)'", self.enabled.decode())
        return await self.ask(f"<resume xmlns='{SM}' previd='{previd}' h='{self.handled}'/>", "<resumed|<failed") == b"<resumed"

    async def scram(self) -> None:
        """SCRAM-SHA-1 (RFC 5802), with which real clients spare the server the hashing."""
        first = f"n={self.name},r=nonce{next(serials)}"
        auth = f"<auth xmlns='{SASL}' mechanism='SCRAM-SHA-1'>{coded(f'n,,{first}'.encode())}</auth>"
        challenge = base64.b64decode(await self.ask(auth, "[^>]+(?=</challenge>)")).decode()
        fields = dict(field.split("=", 1) for field in challenge.split(","))
        salted = hashlib.pbkdf2_hmac("sha1", b"secret", base64.b64decode(fields["s"]), int(fields["i"]))
        key, final = hmac.digest(salted, b"Client Key", "sha1"), f"c=biws,r={fields['r']}"
        signature = hmac.digest(hashlib.sha1(key).digest(), f"{first},{challenge},{final}".encode(), "sha1")
        proof = coded(bytes(one ^ other for one, other in zip(key, signature, strict=True)))
        await self.ask(f"<response xmlns='{SASL}'>{coded(f'{final},p={proof}'.encode())}</response>", "<success")

    async def fetch_roster(self) -> Self:
        await self.iq("get", "<query xmlns='jabber:iq:roster'/>")
        return self

    async def announce(self) -> None:
        self.send(PRESENCE)
        await self.iq("get", "<ping xmlns='urn:xmpp:ping'/>")

    def drop(self) -> None:
        self.transport.abort()


async def each(work: Callable[[T], Awaitable[R]], items: Iterable[T]) -> list[R]:
    permits = asyncio.Semaphore(CONCURRENT_LOGINS)

    async def one(item: T) -> R:
        async with permits:
            return await work(item)

    return await asyncio.gather(*map(one, items))


async def until(condition: Callable[[], bool], what: str) -> None:
    for _ in range(TIMEOUT * 2):
        if condition():
            return
        await asyncio.sleep(0.5)
    raise TimeoutError(what)
