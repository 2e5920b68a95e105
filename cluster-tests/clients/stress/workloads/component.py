"""A gateway exchanges messages with a user. It is also the push service of the phones."""

import asyncio
import hashlib

from harness.node import DOMAIN
from harness.xmpp.component import SECRET
from harness.xmpp.conversation import Stream
from stress.api import HEARTH
from stress.client import Client
from stress.workloads import Base

GATEWAY = f"gateway.{DOMAIN}"
HEADER = f"<stream:stream xmlns='jabber:component:accept' xmlns:stream='http://etherx.jabber.org/streams' to='{GATEWAY}'>"


class Gateway(Client):
    is_steady = False
    jid = f"bot@{GATEWAY}"

    async def connect(self) -> Stream:
        return Stream(*await asyncio.open_connection("127.0.0.1", self.node.ports["components"]), HEADER)

    async def log_in(self) -> None:
        while self.stream.root is None:
            await self.stream.read()
        digest = hashlib.sha1((self.stream.root.get("id", "") + SECRET).encode()).hexdigest()
        await self.negotiate(f"<handshake>{digest}</handshake>", "handshake", "error")
        self.announced, self.roster = self.status, set()

    def stanza(self, name: str, content: str, **attributes: str) -> str:
        return super().stanza(name, content, **{"from": self.jid} | attributes)


class Workload(Base):
    async def prepare(self) -> None:
        await self.api.call("POST", f"{HEARTH}/components", json={"name": "gateway", "secret": SECRET})
        await self.outlast_faults("xmpp.component.queue.seconds")
        self.user, self.gateway = await self.start_client("operator"), Gateway(self.company, "bot", "")
        self.company.spawn(self.gateway.stay_online())

    def loops(self):
        return [self.repeat(2, self.gateway.say_to, self.user), self.repeat(2, lambda: self.user.say(Gateway.jid, readers=[Gateway.jid]))]
