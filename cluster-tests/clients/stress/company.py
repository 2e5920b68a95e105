"""What the workloads and the faults of a run share."""

import asyncio
import dataclasses
import itertools
import random
from collections.abc import Coroutine, Sequence

from stress.api import HEARTH, Api, tolerate
from stress.deployment import Deployment

GROUP_SIZE = 50


@dataclasses.dataclass(frozen=True)
class Options:
    minutes: float
    seed: int
    nodes: int
    users: int
    binary: str
    # The binary of the last release, or empty.
    old: str
    # The program that runs the traffic generator of cluster-tests/src.
    traffic: str


class Company:
    def __init__(self, options: Options, site: Deployment, tasks: asyncio.TaskGroup) -> None:
        self.options, self.site, self.history, self.nodes = options, site, site.history, site.nodes
        self.api, self.rng = Api(site.history, site.nodes), random.Random(options.seed)
        names = [f"user{number}" for number in range(options.users)]
        self.groups = {f"department{at // GROUP_SIZE}": names[at : at + GROUP_SIZE] for at in range(0, len(names), GROUP_SIZE)}
        # The clients whose presence others should see, by full JID.
        self.clients: dict = {}
        # The archives that are read at the end.
        self.archives: set[str] = set()
        self.is_upgraded = asyncio.Event()
        self.background: set[asyncio.Task] = set()
        self._tasks, self._serials = tasks, itertools.count()

    def spawn(self, work: Coroutine) -> asyncio.Task:
        """Runs until the end of the run. Any other exception than `Unexpected` ends the run."""
        task = self._tasks.create_task(tolerate(work))
        self.background.add(task)
        task.add_done_callback(self.background.discard)
        return task

    def unique(self, prefix: str) -> str:
        return f"{prefix}-{next(self._serials)}"

    async def pause(self, mean: float) -> None:
        await asyncio.sleep(self.rng.uniform(0, 2 * mean))

    def new_message(self, sender: str, readers: Sequence[str] = (), stores: Sequence[str] = (), listeners: Sequence[str] = (), may_repeat: bool = False) -> str:
        """Records a message that is about to be sent, and returns its text. Once it is acknowledged, `readers` must receive it,
        and so must `listeners` unless they are disconnected. `stores` must have it at the end. The messages of a sender must
        keep their order."""
        text = self.unique(sender)
        self.history.record("sent", text=text, sender=sender, readers=list(readers), stores=list(stores), listeners=list(listeners), may_repeat=may_repeat)
        return text

    def archive(self, owner: str) -> str:
        """The store that is the archive of `users/<name>` or `rooms/<name>`."""
        self.archives.add(owner)
        return owner

    async def issue_key(self, *scopes: str, **fields: object) -> tuple[str, str]:
        """The name and the secret of a new API key."""
        while True:
            key = {"name": (name := self.unique("key")), "scopes": scopes, "expires": None, **fields}
            # The response to a retry does not repeat the secret.
            if secret := (await self.api.call("POST", f"{HEARTH}/keys", also=(409,), json=key)).json().get("key"):
                return name, secret

    async def post(self, sender: str, to: str, readers: Sequence[str] = ()) -> None:
        """Sends a message to a user through the API."""
        text = self.new_message(sender, readers, [self.archive(f"users/{to}")])
        await self.api.call("POST", f"{HEARTH}/messages", json={"to": to, "body": text})
        self.history.record("acknowledged", text=text)
