"""The archiving of chats is switched off for a moment, in which a user writes to a colleague and to a phone that may be asleep.

The switch is cluster-wide, so the chats that other workloads expect in an archive wait meanwhile."""

import asyncio
import contextlib
import math

from stress import monitor
from stress.api import OPENFIRE
from stress.checkers import messages, updates
from stress.workloads import Base
from stress.workloads.phones import Traveller

# For how long the other chats wait for those in flight, and then for this workload's. In seconds.
DRAIN_TIMEOUT, SEND_TIMEOUT = 10, 10


class Workload(Base):
    signs_of_progress = ("unarchived", "read")

    async def prepare(self) -> None:
        self.sender, self.colleague = await self.start_client("lawyer"), await self.start_client("notary")

    def loops(self):
        return [self.repeat(15, self.talk_off_the_record)]

    def has_backlog(self, sent_before: float = math.inf) -> bool:
        return any(reader in self.company.queued_readers and message.at < sent_before for reader, message in messages.missing(self.history))

    def is_drained(self) -> bool:
        """A feed skips everything before a discarded message, so its consumers must have read all that by now."""
        return not (self.company.archived_chats.in_flight or self.has_backlog() or any(updates.unreported(self.history)))

    async def set_archiving(self, value: str) -> None:
        await self.api.call("POST", f"{OPENFIRE}/system/properties", json={"key": "conversation.messageArchiving", "value": value})

    async def talk_off_the_record(self) -> None:
        gate = self.company.archived_chats
        # While a fault holds up some chats, the others go on.
        earlier, since = set(gate.in_flight), self.history.now()
        await monitor.until(lambda: not (earlier & gate.in_flight or self.has_backlog(since)), None)
        await self.sender.online()
        with gate.closed():
            await monitor.until(self.is_drained, DRAIN_TIMEOUT)
            if not self.is_drained():
                return
            self.history.record("switched off", clock=self.company.site.clock.now().timestamp())
            await self.set_archiving("false")
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self.send(), SEND_TIMEOUT)
            await self.set_archiving("true")
        await self.sender.say_to(self.colleague)

    async def send(self) -> None:
        phone = self.rng.choice([one for one in self.company.clients.values() if isinstance(one, Traveller)])
        for client in (self.sender, self.colleague, phone):
            self.company.archive(f"users/{client.name}")
        for recipient in (self.colleague, phone):
            self.history.record("unarchived", text=await self.sender.say(recipient.bare_jid, readers=[recipient.jid]))
