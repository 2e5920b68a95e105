"""Faults for a node under test: a memory cap, a limit of threads, a clock that the test moves, and a disk that fails or stalls.

Pass them to `Node(faults=[...])`. Each has an `environment` for the node's process and a `launcher` that is put before its
command. They need Linux and `cc`, but not root. All but `MemoryCap` use `LD_PRELOAD`, which a static binary ignores.
"""

from .clock import Clock
from .disk import Disk, DiskFault, Operation
from .memory import GIB, MIB, MemoryCap, MemoryUsage, memory_usage
from .threads import ThreadLimit

__all__ = ["GIB", "MIB", "Clock", "Disk", "DiskFault", "MemoryCap", "MemoryUsage", "Operation", "ThreadLimit", "memory_usage"]
