"""Makes a node wait for a CPU as a CPU quota does, however busy or slow the machine is."""

import contextlib
import pathlib
import threading
import time
from collections.abc import Iterator

from harness.node import Node
from harness.process import frozen


class HighPriority:
    """A `Fault` that keeps other processes from delaying a node. Without root, `nice` warns and changes nothing."""

    def __init__(self) -> None:
        self.environment: dict[str, str] = {}
        self.launcher = ["nice", "--adjustment=-20"]


def _has_runnable_thread(node: Node) -> bool:
    for thread in pathlib.Path(f"/proc/{node.process.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if (thread / "stat").read_text().rpartition(")")[2].split()[0] == "R":
                return True
    return False


@contextlib.contextmanager
def throttled(node: Node) -> Iterator[None]:
    """Pauses a node for up to nine tenths of the time. It needs `HighPriority`, or a busy machine leaves few pauses.

    The node finishes its work before each pause. An idle debug build takes up to a tenth of a core, so with a fixed share it
    would fall behind and lose its lease."""
    is_over = threading.Event()

    def throttle() -> None:
        while not is_over.wait(0.02):
            if not _has_runnable_thread(node):
                with frozen(node):
                    time.sleep(0.18)

    throttler = threading.Thread(target=throttle)
    throttler.start()
    try:
        yield
    finally:
        is_over.set()
        throttler.join()
