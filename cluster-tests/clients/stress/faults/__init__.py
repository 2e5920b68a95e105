"""What goes wrong. Each module has a function `inject`, which `fault` turns into a `Fault`."""

import contextlib
import dataclasses
from collections.abc import AsyncIterator, Callable

# Parts of paths in a data directory.
FILES = ("log/db", "log/journal", "log/s", "tables/", "snapshots/", "index/", "files/")


@dataclasses.dataclass(frozen=True)
class Fault:
    # Gets the company, the nodes and a random generator. The fault lasts while the context is open, which yields a description.
    inject: Callable[..., contextlib.AbstractAsyncContextManager[str]]
    # How many nodes it hits; one of these is drawn. The clients of the others must not suffer.
    node_counts: tuple[int, ...] = (1,)
    # Whether it also hits the other nodes of their zones.
    hits_zones: bool = False
    # How often it occurs, relative to the others.
    weight: int = 1
    # In seconds.
    min_duration: int = 5
    max_duration: int = 40
    # Whether a node may exit because of it.
    ends_process: bool = False
    # Whether clients must not notice it at all, so that it excuses no failure.
    is_harmless: bool = False
    destroys_data: bool = False
    needs_peers: bool = False
    # Whether the last release withstands it, so that it can occur during an upgrade.
    suits_last_release: bool = False


def fault(**properties) -> Callable[[Callable[..., AsyncIterator[str]]], Fault]:
    return lambda function: Fault(contextlib.asynccontextmanager(function), **properties)


@contextlib.asynccontextmanager
async def stopped(nodes: list, gracefully: bool = False) -> AsyncIterator[None]:
    """Takes the nodes in a fixed order, so that two faults cannot wait for each other."""
    async with contextlib.AsyncExitStack() as stack:
        for node in sorted(nodes, key=lambda node: node.index):
            await stack.enter_async_context(node.stopped(gracefully))
        yield
