"""Ports that belong to this process, also while nothing listens on them.

They are below Linux's ephemeral range, so no outgoing connection takes them. A process owns a block of ports while it holds the
abstract Unix socket that is named after the block. `src/ports.rs` uses the same blocks and names.
"""

import contextlib
import itertools
import socket

BLOCK_SIZE = 500
BLOCKS = range(10_000, 32_500, BLOCK_SIZE)


def _claim_block(lock: socket.socket) -> range:
    for first in BLOCKS:
        with contextlib.suppress(OSError):
            lock.bind(f"\0hearth-test-ports-{first}")
            return range(first, first + BLOCK_SIZE)
    raise RuntimeError(f"other test processes own all {len(BLOCKS)} blocks of ports")


# At import, because a lock that a test takes in its own network namespace would exclude nobody.
_lock = socket.socket(socket.AF_UNIX)
OWNED = _claim_block(_lock)
_candidates = itertools.cycle(OWNED)


def _is_unused(port: int) -> bool:
    with contextlib.suppress(OSError), socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        probe.bind(("", port))
        return True
    return False


def free_port() -> int:
    """The next port on which nothing listens. It is returned again only after all others of the block."""
    for port in itertools.islice(_candidates, BLOCK_SIZE):
        if _is_unused(port):
            return port
    raise RuntimeError(f"all ports from {OWNED[0]} to {OWNED[-1]} are in use")


def free_ports(count: int) -> list[int]:
    return [free_port() for _ in range(count)]


def free_address() -> str:
    return f"127.0.0.1:{free_port()}"
