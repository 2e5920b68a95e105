"""What the company does. Each module has a class `Workload`."""

from collections.abc import Callable, Coroutine

from stress.api import OPENFIRE, tolerate
from stress.client import Client
from stress.company import Company
from stress.restoring import RestoredNode

WEEK = 7 * 24 * 3600


class Base:
    # Workloads are prepared in this order.
    stage = 1
    # The kinds of event that its tasks must record again after the last fault.
    signs_of_progress: tuple[str, ...] = ("acknowledged", "read")

    def __init__(self, company: Company) -> None:
        self.company, self.api, self.history, self.rng = company, company.api, company.history, company.rng

    async def prepare(self) -> None:
        """Runs before the first fault."""

    def loops(self) -> list[Coroutine]:
        """These run during the faults, and are then cancelled."""
        return []

    async def stop(self) -> None:
        """Runs when the cluster has recovered from the last fault."""

    async def inspect(self) -> None:
        """Records the final state, while no other workload is active."""

    async def inspect_restored(self, node: RestoredNode) -> None:
        """Records what a node that was restored from the continuous backup has, apart from the archives of messages."""

    async def repeat(self, mean_pause: float, action: Callable[..., Coroutine], *arguments: object) -> None:
        while True:
            await self.company.pause(mean_pause)
            await tolerate(action(*arguments))

    async def outlast_faults(self, timeout_property: str) -> None:
        """Keeps a queue's messages for a week, so that none expires while days pass during an outage."""
        await self.api.call("POST", f"{OPENFIRE}/system/properties", json={"key": timeout_property, "value": str(WEEK)})

    async def start_client(self, name: str, kind: type[Client] = Client, **options) -> Client:
        """Creates an account with a client that stays online. It joins its shared group, if it has one."""
        await self.api.create_users([name])
        if group := options.get("group"):
            await self.api.call("POST", f"{OPENFIRE}/users/{name}/groups/{group}")
            self.company.groups[group].append(name)
        client = kind(self.company, name, kind.__name__.lower(), **options)
        client.start()
        return client
