"""Users join a group, chat, are renamed, and are deleted or erased. Their names are reused."""

import asyncio
import contextlib

from stress.api import HEARTH, OPENFIRE
from stress.client import Client
from stress.company import TRAINEE
from stress.workloads import Base


class Trainee(Client):
    is_steady = is_resumable = False

    def record_disconnection(self, reason: str) -> None:
        """Its account is taken from it."""


class Workload(Base):
    signs_of_progress = ("acknowledged", "revoked")

    def loops(self):
        return [self.repeat(4, self.employ)]

    async def employ(self) -> None:
        name, new_name = (f"{TRAINEE}{number}" for number in self.rng.sample(range(4), 2))
        client = Trainee(self.company, name, self.company.unique("laptop"), rooms=["lobby"])
        await self.api.create_users([name])
        await self.api.call("POST", f"{OPENFIRE}/users/{name}/groups/department0")
        self.company.clients[client.jid] = client
        # One connection, because a login that fails is throttled.
        connection = asyncio.ensure_future(client.serve())
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(10):
                    await client.say("user0@example.org")
            await self.company.pause(3)
            if self.rng.random() < 0.5:
                await self.api.call("PUT", f"{OPENFIRE}/users/{name}", json={"username": new_name})
                name = new_name
            if self.rng.random() < 0.5:
                await self.api.call("POST", f"{HEARTH}/users/{name}/erasure", also=(404,), params={"messages": "true"})
            else:
                await self.api.call("DELETE", f"{OPENFIRE}/users/{name}")
            self.history.record("revoked", reader=client.jid)
            # If its session survives, it hears what is said in the lobby meanwhile.
            await asyncio.wait([connection], timeout=10)
        finally:
            connection.cancel()
            await asyncio.gather(connection, return_exceptions=True)
            client.left_at = self.history.now()
