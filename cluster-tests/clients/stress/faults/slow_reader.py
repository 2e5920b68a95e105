"""A client in a busy room stops reading, while another sends it large stanzas."""

import asyncio

from stress.client import Client
from stress.faults import fault


class Sluggard(Client):
    is_steady = is_resumable = False

    def record_disconnection(self, reason: str) -> None:
        """It is not well-behaved."""


@fault(node_counts=(0,))
async def inject(company, nodes, rng):
    await company.api.create_users([name := company.unique("sluggard")])
    reader, writer = Sluggard(company, name, "reader", rooms=["all-hands"]), Sluggard(company, name, "writer")

    async def send() -> None:
        await reader.online()
        reader.stream.writer.transport.pause_reading()
        while True:
            await writer.online()
            writer.stream.send(f"<message to='{reader.jid}' type='headline'><subject>{'x' * 50_000}</subject></message>")
            await asyncio.sleep(0.1)

    tasks = [reader.start(), writer.start(), company.spawn(send())]
    yield name
    for task in tasks:
        task.cancel()
    await company.api.call("DELETE", f"/plugins/restapi/v1/users/{name}")
    reader.left_at = writer.left_at = company.history.now()
