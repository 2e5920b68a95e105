"""Guests log in anonymously, say something in the lobby, and disappear."""

import contextlib

from harness.xmpp.streams import SASL
from stress.api import OPENFIRE
from stress.client import LOST, Client, first_of
from stress.workloads import Base


class Guest(Client):
    is_steady = is_resumable = False

    def credentials(self) -> str:
        return f"<auth xmlns='{SASL}' mechanism='ANONYMOUS'>=</auth>"

    async def converse(self) -> None:
        self.company.clients[self.jid] = self
        await super().converse()

    async def talk(self) -> None:
        for _ in range(3):
            await self.company.pause(1)
            await self.say_in("lobby")


class Workload(Base):
    async def prepare(self) -> None:
        await self.api.call("POST", f"{OPENFIRE}/system/properties", json={"key": "xmpp.auth.anonymous", "value": "true"})

    def loops(self):
        return [self.repeat(4, self.visit)]

    async def visit(self) -> None:
        guest = Guest(self.company, "guest", "guest", rooms=["lobby"])
        try:
            with contextlib.suppress(*LOST):
                await first_of(guest.serve(), guest.talk())
        finally:
            guest.left_at = self.history.now()
