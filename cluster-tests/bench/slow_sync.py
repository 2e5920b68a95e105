"""Runs a program whose fsync and fdatasync calls each take longer: `slow_sync.py SECONDS PROGRAM [ARGUMENT...]`.

It uses seccomp_unotify(2). A preloaded library would miss Go's system calls, and strace slows down other calls too.
"""

import contextlib
import ctypes
import fcntl
import os
import platform
import signal
import struct
import sys
import threading
import time

# The numbers of seccomp, fsync and fdatasync.
SYSTEM_CALLS = {"x86_64": (317, 74, 75), "aarch64": (277, 82, 83)}
LOAD_WORD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
ALLOW, NOTIFY = 0x7FFF0000, 0x7FC00000
SET_MODE_FILTER, NEW_LISTENER, CONTINUE = 1, 8, 1
RECEIVE, SEND, NOTIFICATION_BYTES = 0xC0502100, 0xC0182101, 80
SET_PARENT_DEATH_SIGNAL, SET_NO_NEW_PRIVILEGES = 1, 38
CONCURRENT_SYNCS = 4

libc = ctypes.CDLL(None, use_errno=True)


def intercept_syncs() -> int:
    """Returns the descriptor that announces them."""
    seccomp, fsync, fdatasync = SYSTEM_CALLS[platform.machine()]
    rules = [(LOAD_WORD, 0, 0, 0), (JUMP_IF_EQUAL, 2, 0, fsync), (JUMP_IF_EQUAL, 1, 0, fdatasync), (RETURN, 0, 0, ALLOW), (RETURN, 0, 0, NOTIFY)]
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))

    libc.prctl(SET_NO_NEW_PRIVILEGES, 1, 0, 0, 0)
    listener = int(libc.syscall(seccomp, SET_MODE_FILTER, NEW_LISTENER, struct.pack("HP", len(rules), ctypes.addressof(program))))
    if listener < 0:
        raise OSError(ctypes.get_errno(), "cannot install a seccomp filter")
    return listener


def delay_syncs(listener: int, seconds: float) -> None:
    while True:
        # A call that a signal has interrupted is announced again.
        with contextlib.suppress(FileNotFoundError):
            call = fcntl.ioctl(listener, RECEIVE, bytes(NOTIFICATION_BYTES))[:8]
            time.sleep(seconds)
            fcntl.ioctl(listener, SEND, call + struct.pack("qiI", 0, 0, CONTINUE))


def main() -> None:
    listener = intercept_syncs()
    if os.fork():
        os.execv(sys.argv[2], sys.argv[2:])

    libc.prctl(SET_PARENT_DEATH_SIGNAL, signal.SIGKILL, 0, 0, 0)
    for _ in range(CONCURRENT_SYNCS):
        threading.Thread(target=delay_syncs, args=(listener, float(sys.argv[1]))).start()


if __name__ == "__main__":
    main()
