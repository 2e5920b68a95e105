"""Makes the reads, writes and syncs of a node fail or stall, through disk.c.

The end of disk.c lists the libc functions that are intercepted. These are not: opening, listing, renaming and removing
files, access through `mmap`, and whatever bypasses libc, as rustix does. A node uses rustix for `statvfs`, so `ENOSPC`
does not change the free space that it sees.

A call that fails has no effect. In particular, the data of a failed sync stays in the page cache, and reaches the disk later.
"""

import ctypes
import datetime
import enum
import errno
import itertools
import os
import threading
from typing import Self

from . import preload

_MAX_RULES = 32
_PATH_SIZE = 256
_UNLIMITED = 2**63 - 1


class Operation(enum.Flag):
    """The kinds of call that a fault affects. Combine them with `|`."""

    READ = 1
    WRITE = 2
    SYNC = 4
    ANY = READ | WRITE | SYNC


class _Rule(ctypes.Structure):
    """`struct rule` in disk.c."""

    _fields_ = (
        *((name, ctypes.c_int64) for name in ("id", "calls", "operations", "skip", "times", "error", "delay_ns")),
        ("path", ctypes.c_char * _PATH_SIZE),
    )


class _Control(ctypes.Structure):
    """`struct control` in disk.c."""

    _fields_ = (("rules", _Rule * _MAX_RULES),)


class DiskFault:
    """A fault that is active until `clear` is called or its `with` block ends. Its counters stay readable."""

    def __init__(self, rule: _Rule):
        self._rule = rule

    @property
    def calls(self) -> int:
        """How many calls matched its operations and path, including those that `skip` or `times` spared."""
        return self._rule.calls

    @property
    def hits(self) -> int:
        """How many calls it affected. A stalled call counts as soon as it begins to wait."""
        return min(max(self._rule.calls - self._rule.skip, 0), self._rule.times)

    def clear(self) -> None:
        """Ends the fault, and releases the calls that wait because of it."""
        self._rule.id = 0
        self._rule = _Rule.from_buffer_copy(self._rule)  # the slot will be reused

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.clear()


class Disk:
    """The disk of the nodes that are started with it. Faults can be added before a start, and outlast a restart.

    They affect only files and directories in `root`, which defaults to the `--data-dir` argument of each node. Every fault
    can be narrowed: `path` is a fragment of the path relative to `root`, the first `skip` matching calls are spared, and
    only the next `times` are affected. So `skip=2, times=1` selects the third call."""

    def __init__(self, root: str | os.PathLike[str] = ""):
        path, self._control = preload.control_file(_Control)
        self._ids = itertools.count(1)
        self._lock = threading.Lock()
        self.environment = {"LD_PRELOAD": preload.library("disk"), "FAULT_DISK": path, "FAULT_DISK_ROOT": os.fspath(root)}
        self.launcher: list[str] = []

    def fail(self, operations: Operation, error: int = errno.EIO, *, path: str = "", skip: int = 0, times: int | None = None) -> DiskFault:
        """Makes calls fail with the errno `error`. A call that is also stalled fails when it is released."""
        return self._add(operations, path, skip, times, error=error)

    def stall(self, operations: Operation, *, path: str = "", skip: int = 0, times: int | None = None) -> DiskFault:
        """Makes calls wait until the fault is cleared."""
        return self._add(operations, path, skip, times, delay_ns=_UNLIMITED)

    def delay(self, operations: Operation, span: datetime.timedelta, *, path: str = "", skip: int = 0, times: int | None = None) -> DiskFault:
        """Makes each call wait for `span` on the node's monotonic clock, or until the fault is cleared."""
        return self._add(operations, path, skip, times, delay_ns=round(span.total_seconds() * 1e9))

    def count(self, operations: Operation, *, path: str = "") -> DiskFault:
        """Only counts calls, for example to choose a `skip` for the next run."""
        return self._add(operations, path, 0, None)

    def _add(self, operations: Operation, path: str, skip: int, times: int | None, error: int = 0, delay_ns: int = 0) -> DiskFault:
        fragment = os.fsencode(path)
        if os.path.isabs(fragment) or len(fragment) >= _PATH_SIZE:
            raise ValueError(f"the path must be relative to the data directory, and shorter than {_PATH_SIZE} bytes: {path}")
        with self._lock:
            # Slots are used in turn, because a call may still be looking at a rule that has just been cleared.
            for rule_id in itertools.islice(self._ids, _MAX_RULES):
                rule = self._control.rules[rule_id % _MAX_RULES]
                if not rule.id:
                    break
            else:
                raise RuntimeError(f"a disk can have only {_MAX_RULES} active faults: clear those that are no longer needed")
            rule.operations, rule.path, rule.error, rule.delay_ns = operations.value, fragment, error, delay_ns
            rule.calls, rule.skip, rule.times = 0, skip, _UNLIMITED if times is None else times
            rule.id = rule_id  # last, because it activates the rule
        return DiskFault(rule)
