"""What the workloads and the faults of a run share."""

import asyncio
import dataclasses
import ipaddress
import itertools
import random
from collections.abc import Coroutine, Sequence

from stress.api import HEARTH, Api, tolerate
from stress.deployment import Deployment
from stress.gate import Gate

GROUP_SIZE = 50
# The prefix of the accounts that come and go at any time, so that a roster may have them or not.
TRAINEE = "trainee"
CLIENT_NETWORK = ipaddress.ip_network("127.1.0.0/16")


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
        # The members of the shared groups once the running job is done, without the trainees.
        self.groups = {f"department{at // GROUP_SIZE}": names[at : at + GROUP_SIZE] for at in range(0, len(names), GROUP_SIZE)}
        # The clients whose presence others should see, by full JID.
        self.clients: dict = {}
        # The desktop clients whose users also have a phone.
        self.phone_owners: list = []
        # The phones whose view has not been right since they woke, each with the event that is set when it is.
        self.catching_up: dict = {}
        # Every bulk change of a shared group passes this gate, which is closed while views are compared.
        self.regrouping = Gate()
        # The archives that are read at the end.
        self.archives: set[str] = set()
        # Every one-to-one message that must be archived passes this gate, which is closed while archiving is off.
        self.archived_chats = Gate()
        # The readers behind a feed or another server's queue. Archiving is switched off only when they have all their messages.
        self.queued_readers: set[str] = set()
        # All workloads, by name.
        self.workloads: dict = {}
        self.is_upgraded = asyncio.Event()
        self.background: set[asyncio.Task] = set()
        self._tasks, self._serials, self._addresses = tasks, itertools.count(), itertools.cycle(CLIENT_NETWORK.hosts())

    def spawn(self, work: Coroutine) -> asyncio.Task:
        """Runs until the end of the run. Any other exception than `Unexpected` ends the run."""
        task = self._tasks.create_task(tolerate(work))
        self.background.add(task)
        task.add_done_callback(self.background.discard)
        return task

    def unique(self, prefix: str) -> str:
        return f"{prefix}-{next(self._serials)}"

    def new_address(self) -> str:
        """A source address for a client, because a node limits the concurrent logins of each address."""
        return str(next(self._addresses))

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
        async with self.archived_chats.passing():
            text = self.new_message(sender, readers, [self.archive(f"users/{to}")])
            await self.api.call("POST", f"{HEARTH}/messages", json={"to": to, "body": text})
            self.history.record("acknowledged", text=text)

    def record_expiry(self, reader: str) -> None:
        self.history.record("expired", reader=reader, clock=self.site.clock.now().timestamp())

    async def poll_messages(self, reader: str, after: str, key: str = "", **query: object) -> tuple[list[dict], str]:
        """The next events of the message feed, and the position from which to continue."""
        response = await self.api.call("GET", f"{HEARTH}/messages", also=(410,), key=key, params={"after": after, "wait": 10, **query})
        page = response.json()
        if response.ok:
            return page["events"], page["next"]
        self.record_expiry(reader)
        return [], page["now"]
