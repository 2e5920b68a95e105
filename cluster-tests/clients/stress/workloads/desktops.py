"""All users are in shared groups. A fifth of them are online, and some of those chat."""

from stress.api import HEARTH
from stress.client import Client
from stress.workloads import Base

TALKERS = 20


class Workload(Base):
    stage = 0

    async def prepare(self) -> None:
        await self.api.create_room("lobby")
        self.clients = []
        for group, names in self.company.groups.items():
            await self.api.create_users(names)
            await self.api.call("POST", f"{HEARTH}/groups", json={"name": group, "shared": True, "members": names})
            if len(self.clients) * 5 < self.company.options.users:
                self.clients += [Client(self.company, name, "desktop", group) for name in names]
        self.company.phone_owners = self.clients[2::3]
        for client in self.clients:
            client.start()
            await client.online()

    def loops(self):
        # A message to the owner of a phone need not reach their desktop.
        talkers = self.rng.sample([one for one in self.clients if one not in self.company.phone_owners], TALKERS)
        return [self.repeat(2, lambda one=one: one.say_to(self.rng.choice([other for other in talkers if other is not one]))) for one in talkers]
