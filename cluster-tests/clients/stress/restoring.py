"""Starts a standalone node from a backup or from the archive of a backup follower."""

import asyncio
import contextlib
from collections.abc import AsyncIterator

from harness.backups import Archive
from harness.node import Node
from stress.api import HEARTH, RETRIED, request
from stress.company import Company


class RestoredNode(Node):
    # What the history has in place of a member's number.
    index = "restored"


class RestoreFailed(Exception):
    """The message is the error of `hearth restore`."""


@contextlib.asynccontextmanager
async def restored(company: Company, source: Archive) -> AsyncIterator[RestoredNode]:
    node = RestoredNode(start=False, faults=[company.site.clock])
    done = await asyncio.to_thread(source.run, "restore", "--data-dir", node.data, timeout=None)
    if done.returncode:
        raise RestoreFailed(done.stderr)

    await asyncio.to_thread(node.resume)
    try:
        # It responds with 503 until it has indexed the archive, which must not count as a failure.
        while (response := await request(node, "GET", f"{HEARTH}/users/admin/messages")) is not None and response.status_code in RETRIED:
            await asyncio.sleep(1)
        yield node
    finally:
        node.kill()
