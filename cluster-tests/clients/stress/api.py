"""Calls the REST API as a careful program does: after a failure it retries at the next node, with the same idempotency key."""

import asyncio
import contextlib
import itertools
import json
import random
import uuid
from collections.abc import Coroutine

import requests

from harness.node import SECRET, Node
from stress.history import History

OPENFIRE, HEARTH = "/plugins/restapi/v1", "/hearth/v1"
RETRIED = (408, 429, 503)
TIMEOUT = 35
# A node's own timeout excludes the password hashing of a bulk creation.
TIMEOUT_PER_PASSWORD = 1


class Unexpected(Exception):
    """A response that the manual does not allow. It is in the history, and ends only the action that has got it."""


async def tolerate(action: Coroutine) -> None:
    with contextlib.suppress(Unexpected):
        await action


async def request(node: Node, method: str, path: str, key: str = "", headers: dict | None = None, **more) -> requests.Response | None:
    """One attempt. `None` if there is no response."""
    headers = {"Authorization": f"Bearer {key}" if key else SECRET, "Accept": "application/json", **(headers or {})}
    with contextlib.suppress(requests.RequestException):
        return await asyncio.to_thread(requests.request, method, node.url + path, headers=headers, **{"timeout": TIMEOUT, **more})
    return None


async def hold_connection(node: Node, path: str, secret: str, source: str) -> None:
    """Sends one request from the address `source`, and keeps the connection until the node closes it."""
    with contextlib.suppress(OSError):
        reader, writer = await asyncio.open_connection("127.0.0.1", node.ports["rest"], local_addr=(source, 0))
        with contextlib.closing(writer):
            writer.write(f"GET {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: {secret}\r\n\r\n".encode())
            await reader.read()


class Api:
    def __init__(self, history: History, nodes: list[Node]) -> None:
        self.history, self.nodes = history, nodes

    def at(self, node: Node) -> "Api":
        return Api(self.history, [node])

    async def call(self, method: str, path: str, also: tuple[int, ...] = (), headers: dict | None = None, **more) -> requests.Response:
        """Retries until there is a final response, which must be a success or have one of the statuses in `also`."""
        headers = ({} if method == "GET" else {"Idempotency-Key": str(uuid.uuid4())}) | (headers or {})
        for turn in itertools.count(random.randrange(len(self.nodes))):
            node, since = self.nodes[turn % len(self.nodes)], self.history.now()
            response = await request(node, method, path, headers=headers, **more)
            if response is not None and response.status_code not in RETRIED:
                break
            reason = "no response" if response is None else f"{response.status_code} {response.text[:300]}"
            self.history.record("failed", since=since, text=f"{method} {node.url}{path}", reason=reason)
            await asyncio.sleep(0.5)
        if not response.ok and response.status_code not in also:
            event = self.history.record("unexpected", text=f"{method} {response.url}: {response.status_code} {response.text[:300]}")
            raise Unexpected(event.text)
        return response

    async def get(self, path: str, **query: object) -> dict:
        return (await self.call("GET", path, params=query)).json()

    async def create_users(self, names: list[str], **fields: object) -> None:
        for first in range(0, len(names), 100):
            users = [{"username": name, "password": "secret", **fields} for name in names[first : first + 100]]
            await self.call("POST", f"{OPENFIRE}/users", json={"users": users}, timeout=TIMEOUT + TIMEOUT_PER_PASSWORD * len(users))

    async def create_mailbox(self, name: str) -> None:
        """An account that never logs in."""
        await self.create_users([name], properties=[{"key": "hearth.offlineQueue", "value": "false"}])

    async def create_room(self, name: str) -> None:
        roles = ["moderator", "participant", "visitor"]
        room = {"roomName": name, "persistent": True, "logEnabled": True, "maxUsers": 0, "broadcastPresenceRoles": roles}
        await self.call("POST", f"{OPENFIRE}/chatrooms", json=room)

    async def submit_job(self, lines: list[dict]) -> dict:
        file = "".join(json.dumps(line) + "\n" for line in lines)
        return (await self.call("POST", f"{HEARTH}/jobs", headers={"Content-Type": "application/x-ndjson"}, data=file)).json()

    async def wait_for_job(self, job: dict) -> dict:
        while (job := await self.get(f"{HEARTH}/jobs/{job['id']}"))["state"] in ("arriving", "running"):
            await asyncio.sleep(1)
        return job

    async def archive(self, owner: str, **query: object) -> list[dict]:
        """All messages of `users/<name>` or `rooms/<name>`."""
        messages, after = [], None
        while True:
            page = await self.get(f"{HEARTH}/{owner}/messages", limit=100, after=after, **query)
            messages += page["messages"]
            if not (after := page.get("next")):
                return messages
