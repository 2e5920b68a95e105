"""A user exchanges messages with one at the partner's server."""

import asyncio

from stress.api import HEARTH
from stress.client import Client
from stress.deployment import PEER
from stress.workloads import Base


class Partner(Client):
    def __init__(self, *arguments, **options) -> None:
        super().__init__(*arguments, **options)
        self.domain, self.nodes = PEER, self.company.site.peer.nodes

    def record_disconnection(self, reason: str) -> None:
        """Its server is not under test."""


class Workload(Base):
    async def prepare(self) -> None:
        await self.api.call("PUT", f"{HEARTH}/federation/domains/{PEER}", json={"policy": "allow"})
        await self.outlast_faults("xmpp.server.queue.seconds")
        await asyncio.to_thread(self.company.site.peer.account, "supplier")
        self.buyer, self.supplier = await self.start_client("buyer"), Partner(self.company, "supplier", "desktop")
        self.supplier.start()
        self.company.queued_readers.add(self.buyer.jid)

    def loops(self):
        pairs = ((self.buyer, self.supplier), (self.supplier, self.buyer))
        return [self.repeat(2, lambda one=one, other=other: one.say_to(other, may_repeat=True)) for one, other in pairs]
