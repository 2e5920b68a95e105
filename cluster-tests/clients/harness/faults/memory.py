"""Caps and measures the memory of a node.

The cap is the process limit `RLIMIT_DATA`, which needs no cgroup. It counts private writable mappings, whether or not they
were touched: the allocator's pages and the stacks of threads, but not the page cache. An allocation beyond it fails, so a
node ends with SIGABRT where a container's would get SIGKILL.
"""

import dataclasses
import pathlib

MIB = 1024**2
GIB = 1024**3
# By default, the allocator maps whole arenas as writable, and a node reaches the cap with 40 % of it in use.
MAP_ON_DEMAND = {"MIMALLOC_ARENA_EAGER_COMMIT": "0", "MIMALLOC_PAGE_COMMIT_ON_DEMAND": "1"}


class MemoryCap:
    """Limits each node that is started with it to `limit` bytes. A node that exceeds it leaves no core dump."""

    def __init__(self, limit: int):
        self.limit = limit
        self.environment = MAP_ON_DEMAND
        # `exec` keeps the process id, so that signals and measurements reach the node.
        self.launcher = ["sh", "-c", f'ulimit -c 0 && ulimit -d {limit // 1024} && exec "$@"', "sh"]


@dataclasses.dataclass(frozen=True)
class MemoryUsage:
    """The memory of a process, in bytes."""

    resident: int
    peak_resident: int
    #: What a `MemoryCap` limits. Without a cap, it includes a large reservation of the allocator.
    mapped: int


def memory_usage(pid: int) -> MemoryUsage:
    """Measures a running process. Raises `ProcessLookupError` if it has ended."""
    try:
        fields = dict(line.split(":", 1) for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines())
        return MemoryUsage(*(int(fields[name].removesuffix("kB")) * 1024 for name in ("VmRSS", "VmHWM", "VmData")))
    except (FileNotFoundError, KeyError) as error:
        raise ProcessLookupError(f"cannot measure the memory of process {pid}: it has ended") from error
