"""Programs send messages to a help desk. One consumer polls the message feed at any node, and another has a webhook."""

import asyncio
import json

from stress.api import HEARTH
from stress.workloads import Base

MAILBOX = "helpdesk"
PROGRAMS = 3
READERS = ("feed", "webhook")


class Workload(Base):
    async def prepare(self) -> None:
        await self.api.create_mailbox(MAILBOX)
        webhook = {"url": self.company.site.receiver.url, "messages": {"to": [MAILBOX]}, "authorization": "webhook"}
        await self.api.call("POST", f"{HEARTH}/webhooks", json=webhook)
        self.company.spawn(self.poll((await self.api.get(f"{HEARTH}/messages", to=MAILBOX))["next"]))
        self.company.spawn(self.record_deliveries())
        self.company.queued_readers.update(READERS)

    def loops(self):
        return [self.repeat(1, self.company.post, f"program{number}", MAILBOX, READERS) for number in range(PROGRAMS)]

    async def poll(self, position: str) -> None:
        while True:
            events, position = await self.company.poll_messages("feed", position, to=MAILBOX)
            for event in events:
                self.history.record("read", reader="feed", text=event["data"]["body"], id=None)
            await asyncio.sleep(0.5)

    async def record_deliveries(self) -> None:
        """Those of all webhooks. The Authorization header names the reader."""
        deliveries = self.company.site.receiver.deliveries
        while True:
            while deliveries:
                headers, body = deliveries.pop(0)
                for event in json.loads(body)["events"]:
                    if event["type"] == "changes.lost":
                        self.company.record_expiry(headers["authorization"])
                    else:
                        self.history.record("read", reader=headers["authorization"], text=event["data"]["body"], id=event["id"])
            await asyncio.sleep(0.5)
