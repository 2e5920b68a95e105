"""Several nodes that form one cluster."""

import random
from collections.abc import Callable, Iterable

from harness.metrics import is_leader
from harness.network import Network
from harness.node import Fault, Node
from harness.ports import free_address, free_port
from harness.waiting import eventually

MAX_VOTERS = 5


def start_cluster(
    size: int = 3,
    network: Network | None = None,
    config: str | Callable[[int], str] = "",
    binary: str = "",
    founder: str = "",
    faults: Callable[[int], Iterable[Fault]] = lambda index: (),
) -> list[Node]:
    """Starts nodes that form one cluster, and waits until it has all its voters: before that it may not survive a failure.

    `founder` is another binary for the first seed, which bootstraps the cluster. `faults` maps an index of the result to that node's faults,
    and `config` can be such a function too."""
    # The node with the lowest address is the first leader. The test's seed decides which one that is.
    shuffled = {at: network.add(at, free_port()) if network else (free_address(),) * 2 for at in random.sample(range(size), size)}
    addresses = [shuffled[at] for at in range(size)]
    common = ["--cluster-seeds", ",".join(seed for _, seed in addresses), "--cluster-bootstrap-expect", str(min(size, MAX_VOTERS))]
    first = min(seed for _, seed in addresses)
    nodes = [
        Node(
            config(index) if callable(config) else config,
            binary=(founder if seed == first else "") or binary,
            options=["--cluster-listen", listens, "--cluster-advertise", seed, *common],
            faults=faults(index),
        )
        for index, (listens, seed) in enumerate(addresses)
    ]
    nodes = [node.serving() for node in nodes]
    eventually(lambda: len(nodes[0].voters()) == min(size, MAX_VOTERS), "all voters")
    return nodes


def leader(nodes: Iterable[Node]) -> Node:
    """Waits until one of the nodes is the Raft leader."""
    candidates = list(nodes)
    return eventually(lambda: next(filter(is_leader, candidates), None), "a leader")


def leader_and_follower(nodes: list[Node]) -> tuple[Node, Node]:
    found = leader(nodes)
    return found, next(node for node in nodes if node is not found)
