"""API keys are issued, follow the message feed at every node and by webhook, and are revoked."""

import asyncio
import contextlib
import json

from stress.api import HEARTH
from stress.deployment import Member
from stress.workloads import Base
from stress.workloads.feeds import MAILBOX


class Workload(Base):
    signs_of_progress = ("read", "revoked")

    def loops(self):
        return [self.repeat(1, self.issue_and_revoke)]

    async def issue_and_revoke(self) -> None:
        name, key = await self.company.issue_key("archive:read")
        for node in self.company.nodes:
            self.company.spawn(self.follow(node, name, key))
        webhook = {"url": self.company.site.receiver.url, "messages": {"to": [MAILBOX]}, "authorization": name}
        await self.api.call("POST", f"{HEARTH}/webhooks", key=key, json=webhook)
        await self.company.pause(6)
        await self.api.call("DELETE", f"{HEARTH}/keys/{name}")
        self.history.record("revoked", reader=name)
        await self.company.pause(2)
        for webhook in (await self.api.get(f"{HEARTH}/webhooks"))["webhooks"]:
            if webhook["state"] == "resting":
                await self.api.call("DELETE", f"{HEARTH}/webhooks/{webhook['id']}")

    async def follow(self, node: Member, name: str, key: str) -> None:
        """Reads server-sent events until the node ends the stream."""
        with contextlib.suppress(OSError):
            reader, writer = await asyncio.open_connection("127.0.0.1", node.ports["rest"])
            with contextlib.closing(writer):
                writer.write(f"GET {HEARTH}/messages?to={MAILBOX} HTTP/1.0\r\nAuthorization: Bearer {key}\r\nAccept: text/event-stream\r\n\r\n".encode())
                async for line in reader:
                    if line.startswith(b"data:") and line.endswith(b"\n") and (message := json.loads(line[5:]).get("data")):
                        self.history.record("read", reader=f"{name} at node {node.index}", text=message["body"], id=None)
