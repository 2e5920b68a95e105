"""Freezes, kills and inspects the process of a node."""

import contextlib
import datetime
import http.client
import os
import pathlib
import re
import signal
import time
from collections.abc import Iterator

from harness.faults.clock import Clock
from harness.node import Node
from harness.waiting import TIMEOUT, eventually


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


def cpu_seconds(pid: int) -> float:
    """The user and system time of a process."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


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


def let_pass(node: Node, clock: Clock, span: datetime.timedelta) -> None:
    """Advances the clock, and waits until every HTTP worker has caught up with it. One that is behind refuses a late request."""

    def accepts_late_request() -> bool:
        connection = http.client.HTTPConnection(node.url.removeprefix("http://"), timeout=TIMEOUT)
        with contextlib.closing(connection), contextlib.suppress(ConnectionError):
            connection.connect()
            time.sleep(0.05)
            connection.request("GET", "/plugins/restapi/v1/system/readiness")
            return connection.getresponse().status == 200
        return False

    clock.advance(span)
    eventually(lambda: all(accepts_late_request() for _ in range(2 * os.cpu_count() + 2)), "that the node has caught up")
