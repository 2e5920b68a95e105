"""Freezes, kills and inspects the process of a node."""

import contextlib
import os
import pathlib
import re
import signal
from collections.abc import Iterator

from harness.node import Node
from harness.waiting import TIMEOUT


def crash(node: Node) -> None:
    """Kills the process and keeps its data."""
    node.process.kill()
    node.process.wait(TIMEOUT)
    node.follower.join()


def exits(node: Node) -> int:
    """Waits until the process ends by itself, and returns its exit status."""
    status = node.process.wait(TIMEOUT)
    node.follower.join()
    return status


def memory(node: Node) -> int:
    """Resident memory in KiB."""
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"VmRSS:\s+(\d+)", status)[1])


@contextlib.contextmanager
def frozen(*nodes: Node) -> Iterator[None]:
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
        os.waitpid(node.process.pid, os.WUNTRACED)  # until all its threads stand still
    try:
        yield
    finally:
        for node in nodes:
            node.process.send_signal(signal.SIGCONT)
