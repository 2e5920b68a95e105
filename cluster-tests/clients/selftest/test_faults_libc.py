"""The preloaded libraries intercept each libc function, and affect exactly the calls that a test selects.

A node's calls cannot be predicted, so a Python process makes them here.
"""

import ast
import errno
import os
import platform
import select
import subprocess
import sys
import time
from datetime import timedelta

import pytest

from harness.faults import Clock, Disk, Operation
from harness.waiting import TIMEOUT, eventually

# Evaluates each line of its input, and prints the result.
INTERPRETER = """
import ctypes, os, select, sys, time
libc = ctypes.CDLL(None, use_errno=True)

def error_of(function, *arguments):
    arguments = [ctypes.c_long(argument) if isinstance(argument, int) else argument for argument in arguments]
    return ctypes.get_errno() if getattr(libc, function)(*arguments) == -1 else 0

def timespec(seconds):
    return (ctypes.c_long * 2)(int(seconds), 0)

for line in sys.stdin:
    print(repr(eval(line)), flush=True)
"""
FUNCTIONS = {
    Operation.READ: ["read", "pread", "pread64", "readv", "preadv", "preadv64"],
    Operation.WRITE: ["write", "pwrite", "pwrite64", "writev", "pwritev", "pwritev64", "ftruncate", "ftruncate64", "fallocate", "fallocate64"],
    Operation.SYNC: ["fsync", "fdatasync", "sync_file_range"],
}
SYS_FUTEX = 202 if platform.machine() == "x86_64" else 98  # 98 on arm64 and RISC-V
# Each waits for an hour.
WAITS = {
    "epoll_wait": "select.epoll().poll(3600)",
    "poll": "libc.poll(None, 0, 3_600_000)",
    "nanosleep": "libc.nanosleep(timespec(3600), None)",
    "absolute clock_nanosleep": "libc.clock_nanosleep(time.CLOCK_MONOTONIC, 1, timespec(time.monotonic() + 3601), None)",
    "FUTEX_WAIT": f"error_of('syscall', {SYS_FUTEX}, timespec(0), 0, 0, timespec(3600), 0, 0)",
    "FUTEX_WAIT_BITSET": f"error_of('syscall', {SYS_FUTEX}, timespec(0), 9, 0, timespec(time.monotonic() + 3601), 0, -1)",
}


class Process:
    """A Python process with a fault."""

    def __init__(self, fault: Clock | Disk, *arguments: str | os.PathLike[str]):
        command = [sys.executable, "-I", "-S", "-c", INTERPRETER, *arguments]
        self.process = subprocess.Popen(command, env=os.environ | fault.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate(timeout=TIMEOUT)

    def send(self, expression: str) -> None:
        print(expression, file=self.process.stdin, flush=True)

    def has_result(self, seconds: float = 0) -> bool:
        return bool(select.select([self.process.stdout], [], [], seconds)[0])

    def result(self):
        assert self.has_result(TIMEOUT), "the process does not answer"
        return ast.literal_eval(self.process.stdout.readline())

    def evaluate(self, expression: str):
        self.send(expression)
        return self.result()

    def open(self, path: os.PathLike[str]) -> int:
        return self.evaluate(f"os.open({str(path)!r}, os.O_RDWR | os.O_CREAT)")

    def error_of(self, function: str, *arguments: int) -> int:
        """The errno of a libc call, or 0. Arguments that are not given are 0."""
        return self.evaluate(f"error_of({function!r}, *{[*arguments, 0, 0, 0, 0, 0]})")


@pytest.mark.parametrize("operation", FUNCTIONS, ids=lambda operation: operation.name)
def test_a_failure_affects_the_functions_of_its_operation_and_no_others(tmp_path, operation):
    disk = Disk(tmp_path)
    with Process(disk) as process, disk.fail(operation, errno.EDQUOT) as failure:
        file = process.open(tmp_path / "file")
        failed = [name for names in FUNCTIONS.values() for name in names if process.error_of(name, file) == errno.EDQUOT]
    assert failed == FUNCTIONS[operation]
    assert failure.hits == len(failed)


def test_a_copy_is_a_read_of_its_source_and_a_write_of_its_target(tmp_path):
    disk = Disk(tmp_path)
    with Process(disk) as process:
        source, target = process.open(tmp_path / "source"), process.open(tmp_path / "target")
        for operation, path in ((Operation.READ, "source"), (Operation.WRITE, "target")):
            with disk.fail(operation, path=path):
                assert process.error_of("copy_file_range", source, 0, target) == errno.EIO
                assert process.error_of("sendfile64", target, source) == errno.EIO


def test_a_fault_affects_only_matching_files_in_the_data_directory(tmp_path):
    paths = [tmp_path / name for name in ("data/log/db", "data/index/db", "data-copy/log/db")]
    (tmp_path / "link").symlink_to("data")
    disk = Disk()
    with Process(disk, "--data-dir", tmp_path / "link") as process:
        for path in paths:
            path.parent.mkdir(parents=True)
        files = [process.open(path) for path in paths]
        for fragment, expected in (("", [errno.EIO, errno.EIO, 0]), ("log/", [errno.EIO, 0, 0]), ("data", [0, 0, 0])):
            with disk.fail(Operation.ANY, path=fragment):
                assert [process.error_of("write", file) for file in files] == expected


def test_a_fault_affects_only_the_selected_calls_and_keeps_its_counters(tmp_path):
    disk = Disk(tmp_path)
    with Process(disk) as process:
        file = process.open(tmp_path / "file")
        with disk.fail(Operation.READ, skip=2, times=2) as first:
            assert [process.error_of("read", file) for _ in range(5)] == [0, 0, errno.EIO, errno.EIO, 0]
        for _ in range(100):  # more than there are slots
            with disk.fail(Operation.READ) as later:
                first.clear()
                assert process.error_of("read", file) == errno.EIO
            assert later.hits == 1
        assert process.error_of("read", file) == 0
    assert (first.calls, first.hits) == (5, 2)


def test_a_stalled_call_can_end_in_an_error(tmp_path):
    disk = Disk(tmp_path)
    with Process(disk) as process:
        file = process.open(tmp_path / "file")
        with disk.stall(Operation.READ) as stall:
            process.send(f"error_of('read', {file}, 0, 0)")
            eventually(lambda: stall.hits, "a stalled read")
            disk.fail(Operation.READ, errno.ETIMEDOUT)
            assert not process.has_result(0.1)
        assert process.result() == errno.ETIMEDOUT


def test_faults_that_could_have_no_effect_are_refused():
    disk = Disk()
    with pytest.raises(ValueError, match="relative"):
        disk.fail(Operation.READ, path="/log/db")
    with pytest.raises(RuntimeError, match="active faults"):
        for _ in range(100):
            disk.fail(Operation.READ)
    with pytest.raises(ValueError, match="backwards"):
        Clock().advance(timedelta(seconds=-1))


def test_a_jump_moves_only_the_wall_clock_and_passing_time_moves_both():
    clock, day = Clock(), timedelta(days=1)
    clock.jump(-5 * day)

    with Process(clock) as process:

        def days_ahead() -> list[int]:
            readings = process.evaluate("time.time(), libc.time(None), libc.gettimeofday(now := timespec(0), None) or now[0], time.monotonic()")
            real = [time.time()] * 3 + [time.monotonic()]
            return [round((moved - unmoved) / day.total_seconds()) for moved, unmoved in zip(readings, real, strict=True)]

        assert days_ahead() == [-5, -5, -5, 0]
        clock.advance(2 * day)
        assert days_ahead() == [-3, -3, -3, 2]
    assert abs(clock.now().timestamp() - time.time() + 3 * day.total_seconds()) < TIMEOUT


@pytest.mark.parametrize("wait", WAITS.values(), ids=WAITS)
def test_a_wait_ends_when_its_time_has_passed(wait):
    clock = Clock()
    with Process(clock) as process:
        process.evaluate("None")  # it has started
        process.send(wait)
        clock.jump(timedelta(hours=2))
        clock.advance(timedelta(minutes=30))
        assert not process.has_result(0.25)
        # Repeated, because the wait may not have begun yet.
        eventually(lambda: clock.advance(timedelta(hours=2)) or process.has_result(), "the end of the wait")
        assert process.result() in ([], 0, errno.ETIMEDOUT)
