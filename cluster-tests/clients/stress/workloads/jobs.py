"""Bulk jobs create and delete groups. The change feed must report each line once, in order."""

import asyncio

from stress.api import HEARTH
from stress.workloads import Base

GROUPS = 10


class Workload(Base):
    stage = 2

    async def prepare(self) -> None:
        self.company.spawn(self.poll((await self.api.get(f"{HEARTH}/changes", types="groups"))["next"]))

    def loops(self):
        return [self.repeat(10, self.submit)]

    async def submit(self) -> None:
        names = [self.company.new_message("job", ["change feed"]) for _ in range(GROUPS)]
        lines = [{"method": "POST", "path": "groups", "body": {"name": name}} for name in names]
        lines += [{"method": "DELETE", "path": f"groups/{name}"} for name in names]
        job = await self.api.submit_job(lines)
        for name in names:
            self.history.record("acknowledged", text=name)
        await self.api.wait_for_job(job)

    async def poll(self, position: str) -> None:
        while True:
            page = await self.api.get(f"{HEARTH}/changes", types="groups", after=position, wait=10)
            for event in page["events"]:
                if event["type"] == "groups.created" and event["subject"].startswith("groups/job"):
                    self.history.record("read", reader="change feed", text=event["subject"].removeprefix("groups/"), id=None)
            position = page["next"]
            await asyncio.sleep(0.5)
