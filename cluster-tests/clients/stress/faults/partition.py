"""The network drops the packets between one node and all others, or the calls of one node to another."""

import subprocess

from stress.deployment import CLUSTER_PORT
from stress.faults import fault


def change(verb: str, rules: list[str]) -> None:
    subprocess.run(["ip", "-batch", "-"], input="".join(f"rule {verb} pref 10 {rule} blackhole\n" for rule in rules), text=True, check=True)


@fault(node_counts=(1, 1, 2), weight=2, needs_peers=True, suits_last_release=True)
async def inject(company, nodes, rng):
    if len(nodes) == 1:
        others = [node for node in company.nodes if node not in nodes]
        calls = [pair for other in others for pair in ((nodes[0], other), (other, nodes[0]))]
    else:
        calls = [nodes]
    rules = [f"from {caller.address} to {callee.address} ipproto tcp dport {CLUSTER_PORT}" for caller, callee in calls]
    rules += [f"from {callee.address} to {caller.address} ipproto tcp sport {CLUSTER_PORT}" for caller, callee in calls]
    change("add", rules)
    yield "isolated" if len(nodes) == 1 else "in one direction"
    change("del", rules)
