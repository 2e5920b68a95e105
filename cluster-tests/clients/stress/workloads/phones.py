"""Phones with push notifications. They sleep without a connection, and then resume their sessions."""

import asyncio
import contextlib

from stress.client import LOST, Client, first_of
from stress.workloads import Base
from stress.workloads.component import GATEWAY

PHONES = 6


class Phone(Client):
    is_steady = False
    stays_awake = True
    # Since when it has been asleep, on the run's clock and on the cluster's, and the node that has its session.
    sleep = None

    async def stay_online(self) -> None:
        while True:
            with contextlib.suppress(*LOST):
                await self.serve()
                await self.company.pause(45)
            self.turn += 1
            await self.company.pause(1)

    async def converse(self) -> None:
        """Returns when the phone falls asleep."""
        await first_of(super().converse(), self.get_tired())
        self.sleep = (self.history.now(), self.company.site.clock.now(), self.node.index)

    async def get_tired(self) -> None:
        while await self.ask("set", f"<enable xmlns='urn:xmpp:push:0' jid='{GATEWAY}' node='{self.name}'/>") is None or self.stays_awake:
            await asyncio.sleep(5)
        await self.company.pause(5)

    async def resume(self) -> bool:
        sleep, self.sleep = self.sleep, None
        is_resumed = await super().resume()
        if sleep:
            since, fell_asleep, holder = sleep
            hours = (self.company.site.clock.now() - fell_asleep).total_seconds() / 3600
            self.history.record("resumption", client=self.jid, since=since, hours=hours, nodes=[holder, self.node.index], is_resumed=is_resumed)
        return is_resumed


class Workload(Base):
    signs_of_progress = ("acknowledged", "read", "resumption")

    async def prepare(self) -> None:
        self.phones = [await self.start_client(f"traveller{number}", Phone, group="department0", rooms=["lobby"]) for number in range(PHONES)]

    def keep_awake(self, stays_awake: bool) -> None:
        for phone in self.phones:
            phone.stays_awake = stays_awake

    def loops(self):
        self.keep_awake(False)
        return [self.repeat(8, self.company.post, f"alerts for {phone.name}", phone.name, [phone.jid]) for phone in self.phones]

    async def stop(self) -> None:
        self.keep_awake(True)
