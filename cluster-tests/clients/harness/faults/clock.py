"""Moves the clocks of running nodes, through clock.c.

`CLOCK_BOOTTIME` is not moved: a node reads it through rustix, which bypasses libc. Majority leases and membership
(`fence_after_ms`, `down_after_ms`, `transfer_after_ms`, `remove_after_s`) therefore run in real time. Neither are the
modification times of files, the kernel's TCP timers, or waits inside libc such as `pthread_cond_timedwait`.
"""

import ctypes
import datetime

from . import preload


class _Control(ctypes.Structure):
    """`struct control` in clock.c."""

    _fields_ = (("advanced_ns", ctypes.c_int64), ("jumped_ns", ctypes.c_int64))


def _nanoseconds(span: datetime.timedelta) -> int:
    return span // datetime.timedelta(microseconds=1) * 1000


class Clock:
    """The clock of all nodes that are started with it. It keeps ticking, and keeps its offset when a node restarts.

    Share one among the nodes of a cluster to move them together, or give a node its own to skew it."""

    def __init__(self):
        path, self._control = preload.control_file(_Control)
        self.environment = {"LD_PRELOAD": preload.library("clock"), "FAULT_CLOCK": path}
        self.launcher: list[str] = []

    def advance(self, span: datetime.timedelta) -> None:
        """Lets time pass on the wall clock and the monotonic clock. Timers that become due fire within about 0.1 s.

        That includes the timeouts of requests in flight and of Raft elections. A timer that is set afterwards starts at
        the new time, so a chain of timers needs several steps.

        actix-web makes up for every missed tick of its own 0.5 s clock, and may answer new connections with 408 until it
        is done. That takes seconds for each day in an unoptimised build, so call `process.let_pass` instead, and prefer
        `jump` for what depends only on timestamps."""
        if span < datetime.timedelta(0):
            raise ValueError("the monotonic clock cannot go backwards: use jump() to set the wall clock back")
        self._control.advanced_ns += _nanoseconds(span)

    def jump(self, span: datetime.timedelta) -> None:
        """Steps only the wall clock, forwards or backwards, as an operator or NTP would. No timer fires."""
        self._control.jumped_ns += _nanoseconds(span)

    def now(self) -> datetime.datetime:
        """The time on the nodes' wall clock, in UTC."""
        offset_ns = self._control.advanced_ns + self._control.jumped_ns
        return datetime.datetime.now(datetime.UTC) + datetime.timedelta(microseconds=offset_ns // 1000)
