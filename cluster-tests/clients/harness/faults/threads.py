"""Keeps running nodes from starting threads, through threads.c. `RLIMIT_NPROC` would not apply to root."""

import contextlib
import ctypes
from collections.abc import Iterator

from . import preload


class _Control(ctypes.Structure):
    """`struct control` in threads.c."""

    _fields_ = (("is_reached", ctypes.c_int32),)


class ThreadLimit:
    """The limit of threads of all nodes that are started with it."""

    def __init__(self):
        path, self._control = preload.control_file(_Control)
        self.environment = {"LD_PRELOAD": preload.library("threads"), "FAULT_THREADS": path}
        self.launcher: list[str] = []

    @contextlib.contextmanager
    def reached(self) -> Iterator[None]:
        self._control.is_reached = True
        try:
            yield
        finally:
            self._control.is_reached = False
