"""A client logs in at each node every few seconds. The other clients move on when their node fails, so they cannot tell for how long it does."""

import asyncio
import contextlib

from stress.client import LOST, Client
from stress.workloads import Base

USERNAME = "canary"
INTERVAL = 3


class Canary(Client):
    is_steady = is_resumable = False

    async def converse(self) -> None:
        self.history.record("logged in", node=self.node.index)


class Workload(Base):
    signs_of_progress = ("logged in",)

    async def prepare(self) -> None:
        await self.api.create_users([USERNAME])

    def loops(self):
        return [self.watch(node) for node in self.company.nodes]

    async def watch(self, node) -> None:
        canary = Canary(self.company, USERNAME, f"node{node.index}")
        canary.nodes = [node]
        while True:
            with contextlib.suppress(*LOST):
                await canary.serve()
            await asyncio.sleep(INTERVAL)
