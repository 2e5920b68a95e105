"""The network drops the packets between one node and all others, or the calls of one node to another."""

import collections
import contextlib
import subprocess
from collections.abc import Iterator

from stress.deployment import CLUSTER_PORT
from stress.faults import fault

# How many faults need each rule. Several can cut the same link, and the kernel refuses a duplicate.
users: collections.Counter[str] = collections.Counter()


def change(verb: str, rules: list[str]) -> None:
    subprocess.run(["ip", "-batch", "-"], input="".join(f"rule {verb} pref 10 {rule} blackhole\n" for rule in rules), text=True, check=True)


@contextlib.contextmanager
def dropped(calls: list) -> Iterator[None]:
    """Drops the connections that the first node of each pair opens to the second."""
    rules = [f"from {caller.address} to {callee.address} ipproto tcp dport {CLUSTER_PORT}" for caller, callee in calls]
    rules += [f"from {callee.address} to {caller.address} ipproto tcp sport {CLUSTER_PORT}" for caller, callee in calls]

    change("add", [rule for rule in rules if not users[rule]])
    users.update(rules)
    yield

    users.subtract(rules)
    change("del", [rule for rule in rules if not users[rule]])


def between(some: list, others: list) -> list:
    return [pair for one in some for other in others for pair in ((one, other), (other, one))]


@fault(node_counts=(1, 1, 2), weight=2, needs_peers=True, suits_last_release=True)
async def inject(company, nodes, rng):
    others = [node for node in company.nodes if node not in nodes]
    with dropped(between(nodes, others) if len(nodes) == 1 else [nodes]):
        yield "isolated" if len(nodes) == 1 else "in one direction"
