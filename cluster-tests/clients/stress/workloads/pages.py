"""Web pages that chat over BOSH."""

import asyncio
import collections
from types import SimpleNamespace

from harness.node import DOMAIN, Node
from harness.xmpp.bosh import RESTART, XBOSH, Response, Session
from harness.xmpp.conversation import Stream
from stress.api import request
from stress.client import Client
from stress.workloads import Base

PAGES = 4
WAIT = 20


class BoshStream(Stream):
    """A session at one node, with at most two requests in flight."""

    def __init__(self, node: Node) -> None:
        self.node, self.session, self.outbox = SimpleNamespace(url=f"http://127.0.0.1:{node.ports['http']}"), Session([]), ""
        self.elements, self.requests = collections.deque(), collections.deque()
        self.post(to=DOMAIN, hold=1, wait=WAIT, ver="1.11", **{"xmpp:version": "1.0", "xmlns:xmpp": XBOSH})

    def post(self, **attributes: object) -> None:
        body, self.outbox = self.session.next_body(self.outbox, **attributes), ""
        self.requests.append(asyncio.ensure_future(request(self.node, "POST", "/http-bind/", data=body, timeout=2 * WAIT)))

    def restart(self) -> None:
        self.post(to=DOMAIN, **RESTART)

    def send(self, text: str) -> None:
        self.outbox += text
        if len(self.requests) < 2:
            self.post()

    async def read(self) -> None:
        if not self.requests or self.outbox and len(self.requests) < 2:
            self.post()
        answer = await self.requests[0]
        self.requests.popleft()
        if not answer:
            raise ConnectionError(f"the response is {answer}")
        response = Response(answer.content.decode())
        if response.terminal is not None:
            raise ConnectionError(f"the session has ended: {response.terminal} {response.stream_error}")
        self.session.sid = self.session.sid or response.get("sid")
        self.elements.extend(response.xml)

    def close(self) -> None:
        for one in self.requests:
            one.cancel()


class Page(Client):
    async def connect(self) -> BoshStream:
        return BoshStream(self.node)


class Workload(Base):
    async def prepare(self) -> None:
        self.pages = [await self.start_client(f"surfer{number}", Page, group="department0", rooms=["lobby"]) for number in range(PAGES)]

    def loops(self):
        return [self.repeat(3, page.say_to, self.pages[at - 1]) for at, page in enumerate(self.pages)]
