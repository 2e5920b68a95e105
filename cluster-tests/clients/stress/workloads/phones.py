"""Phones with push notifications. They sleep without a connection, resume their sessions, and stay awake until their view is right.

A few travellers have only a phone, which is in a room and gets messages. A third of the desktop users also have one."""

import asyncio
import contextlib
import dataclasses
import datetime
from collections.abc import Coroutine, Sequence

from stress import views
from stress.client import LOST, Client, first_of
from stress.company import Company
from stress.workloads import Base
from stress.workloads.component import GATEWAY

TRAVELLERS = 6


@dataclasses.dataclass
class Sleep:
    # When it began, on the run's clock and on the cluster's.
    since: float
    clock: datetime.datetime
    # The node that had the session, and those that were asked to resume it.
    nodes: list[int]
    # When the first of them was asked.
    woke: float | None = None


class Phone(Client):
    is_steady = False
    mean_sleep = 90

    def __init__(self, company: Company, name: str, resource: str, group: str, rooms: Sequence[str] = ()) -> None:
        super().__init__(company, name, resource, group, rooms)
        self.sleep: Sleep | None = None
        self.may_sleep, self.alarm = asyncio.Event(), asyncio.Event()

    async def stay_online(self) -> None:
        while True:
            self.expect_right_view()
            try:
                await self.serve()
            except LOST:
                await self.back_off()
            else:
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(self.alarm.wait(), self.company.rng.uniform(1, 2 * self.mean_sleep))
            self.turn += 1

    def expect_right_view(self) -> None:
        self.has_caught_up = self.company.catching_up.setdefault(self, asyncio.Event())

    def stay_awake(self) -> None:
        self.may_sleep.clear()
        self.alarm.set()
        self.expect_right_view()

    async def converse(self) -> None:
        """Returns when the phone falls asleep."""
        await first_of(super().converse(), self.get_tired())
        self.sleep = Sleep(self.history.now(), self.company.site.clock.now(), [self.node.index])

    async def get_tired(self) -> None:
        while await self.ask("set", f"<enable xmlns='urn:xmpp:push:0' jid='{GATEWAY}' node='{self.name}'/>") is None:
            await asyncio.sleep(5)
        await self.has_caught_up.wait()
        await self.company.pause(5)
        await self.may_sleep.wait()

    async def resume(self) -> bool:
        if not (sleep := self.sleep):
            return await super().resume()
        sleep.nodes.append(self.node.index)
        sleep.woke = sleep.woke or self.history.now()
        is_resumed, self.sleep = await super().resume(), None
        hours = (self.company.site.clock.now() - sleep.clock).total_seconds() / 3600
        self.history.record("resumption", client=self.jid, since=sleep.since, woke=sleep.woke, hours=hours, nodes=sleep.nodes, is_resumed=is_resumed)
        return is_resumed


class Traveller(Phone):
    mean_sleep = 45


class Workload(Base):
    signs_of_progress = ("acknowledged", "read", "resumption")

    async def prepare(self) -> None:
        names = [f"traveller{number}" for number in range(TRAVELLERS)]
        self.travellers = [await self.start_client(name, Traveller, group="department0", rooms=["lobby"]) for name in names]
        self.phones = list(self.travellers)
        self.company.spawn(self.check_views())

    def loops(self) -> list[Coroutine]:
        for phone in self.travellers:
            phone.may_sleep.set()
        alerts = [self.repeat(8, self.company.post, f"alerts for {phone.name}", phone.name, [phone.jid]) for phone in self.travellers]
        return [self.add_phones(), *alerts]

    async def add_phones(self) -> None:
        for owner in self.company.phone_owners:
            self.phones.append(phone := Phone(self.company, owner.name, "phone", owner.group))
            phone.may_sleep.set()
            phone.start()
            await asyncio.sleep(0.05)

    async def check_views(self) -> None:
        """A phone whose view stays wrong is reported by the comparison after the round."""
        while True:
            await asyncio.sleep(1)
            wrong = views.differences(self.company, self.company.catching_up)
            for phone in [one for one in self.company.catching_up if one.jid not in wrong]:
                self.company.catching_up.pop(phone).set()

    async def stop(self) -> None:
        for phone in self.phones:
            phone.stay_awake()
            await asyncio.sleep(0.02)
