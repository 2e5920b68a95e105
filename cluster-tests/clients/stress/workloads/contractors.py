"""Jobs add contractors to the shared groups whose members are online, and remove them. Each job also moves a user who is online."""

import asyncio
from collections.abc import Coroutine

from stress.workloads import Base

# A job has one line for so many users of the company.
USERS_PER_LINE = 50


class Workload(Base):
    signs_of_progress = ("regrouped",)

    async def prepare(self) -> None:
        self.names = [f"contractor{number}" for number in range(2 * (self.company.options.users // USERS_PER_LINE))]
        await self.api.create_users(self.names)
        groups = sorted({one.group for one in self.company.clients.values() if one.group})
        self.consultants = {group: await self.start_client(f"consultant-{group}") for group in groups}

    def loops(self) -> list[Coroutine]:
        # A job outlives the loop, because the final comparison of rosters expects its result.
        return [self.repeat(8, lambda: asyncio.wait([self.company.spawn(self.regroup())]))]

    async def regroup(self) -> None:
        async with self.company.regrouping.passing():
            group, consultant = self.rng.choice(list(self.consultants.items()))
            members, moved = set(self.company.groups[group]), [*self.rng.sample(self.names, len(self.names) // 2), consultant.name]
            self.company.groups[group] = sorted(members.symmetric_difference(moved))
            consultant.group = "" if consultant.group else group
            lines = [{"method": "DELETE" if name in members else "POST", "path": f"users/{name}/groups/{group}"} for name in moved]
            job = await self.api.wait_for_job(await self.api.submit_job(lines))
            if job["state"] == "done":
                self.history.record("regrouped", group=group, moved=moved)
            else:
                self.history.record("unexpected", text=f"a job that changes {group} has ended as {job}")
