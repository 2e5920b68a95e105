"""A sleeping phone moves between nodes of the last release and of this one."""

import asyncio

import pytest

from harness.cluster import start_cluster
from harness.node import OLD
from harness.xmpp.sleeper import Sleeper


@pytest.mark.needs("release")
def test_a_phone_catches_up_across_releases():
    nodes = start_cluster(founder=OLD)
    new, other, old = sorted(nodes, key=lambda node: node.command[0] == OLD)

    async def run():
        phone = Sleeper(other)
        await phone.log_in(new)
        # The last two have more roster pushes than a detached session could queue.
        for node, partners in ((old, 300), (new, 2100), (other, 1)):
            phone.change(partners)
            assert await phone.resume(node)
            await phone.catch_up_and_sleep()

    asyncio.run(run())
    for node in nodes:
        node.kill()
