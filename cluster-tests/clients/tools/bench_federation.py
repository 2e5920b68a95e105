"""Measures the CPU time of a federated, archived message: three Hearth nodes together, compared with Prosody.

The two servers exchange messages with each other, in alternating directions, so each is measured as the sender and as the recipient.
"""

import math
import statistics
from concurrent.futures import ThreadPoolExecutor

from harness.process import cpu_seconds
from harness.servers.internet import private_internet
from harness.servers.peers import Hearth, Prosody, federate
from harness.xmpp.streams import BackgroundClient

CONVERSATIONS, IN_FLIGHT, BURSTS, ROUNDS = 4, 10, 50, 7
TEXT = "The tea is ready, and so are the biscuits. Will you come, or shall we start?"
UNLIMITED = "stanzas_per_s = 0\nbytes_per_s = 0\n"


def cpu_micros(pids: list[int]) -> float:
    return sum(map(cpu_seconds, pids)) * 1e6


def converse(pair: tuple[BackgroundClient, BackgroundClient]) -> None:
    sender, recipient = pair
    for burst in range(BURSTS):
        bodies = [f"{burst}.{number} {TEXT}" for number in range(IN_FLIGHT)]
        sender.send("".join(f"<message to='{recipient.jid}' type='chat'><body>{body}</body></message>" for body in bodies))
        assert "<stanza-id" in recipient.take("message", body=bodies[-1]), "the message was not archived"
        recipient.clear()


def sample(pairs: list[tuple[BackgroundClient, BackgroundClient]], servers: list[list[int]]) -> list[float]:
    """The microseconds per message of each server, which is given by its processes."""
    before = [cpu_micros(pids) for pids in servers]
    with ThreadPoolExecutor(len(pairs)) as pool:
        list(pool.map(converse, pairs))
    return [(cpu_micros(pids) - old) / (len(pairs) * IN_FLIGHT * BURSTS) for pids, old in zip(servers, before, strict=True)]


def report(what: str, ours: list[float], theirs: list[float]) -> None:
    ratios = [one / other for one, other in zip(ours, theirs, strict=True)]
    margin = 2 * statistics.stdev(ratios) / math.sqrt(len(ratios))
    times = f"Hearth {statistics.mean(ours):.0f} µs, Prosody {statistics.mean(theirs):.0f} µs"
    print(f"{what}: {times}, ratio {statistics.mean(ratios):.2f} ± {margin:.2f} (target: below 0.5)")


def main() -> None:
    with private_internet() as internet, Prosody(internet) as prosody, Hearth(internet, size=3, xmpp=UNLIMITED) as hearth:
        federate(hearth, prosody)
        outward = [(hearth.online(), prosody.online()) for _ in range(CONVERSATIONS)]
        inward = [pair[::-1] for pair in outward]
        servers = [[node.process.pid for node in hearth.nodes], [prosody.process.pid]]
        # The first round opens the links.
        rounds = [sample(outward, servers) + sample(inward, servers) for _ in range(1 + ROUNDS)][1:]
    we_send, they_receive, we_receive, they_send = map(list, zip(*rounds, strict=True))
    report("Sending", we_send, they_send)
    report("Receiving", we_receive, they_receive)


if __name__ == "__main__":
    main()
