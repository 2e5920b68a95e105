"""Processes stand still, as in a paused virtual machine."""

import signal

from stress.faults import fault


@fault(node_counts=(1, 1, 1, 2), suits_last_release=True)
async def inject(company, nodes, rng):
    processes = [node.process for node in nodes]
    for process in processes:
        process.send_signal(signal.SIGSTOP)
    yield "SIGSTOP"
    for process in processes:
        process.send_signal(signal.SIGCONT)
