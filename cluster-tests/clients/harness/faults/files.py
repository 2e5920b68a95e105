"""Damages the files of a node, and fills its disk."""

import os
import pathlib


def flip(path: pathlib.Path, at: int | None = None) -> None:
    """Flips a bit in place, by default in the middle of the file."""
    with path.open("r+b") as file:
        at = path.stat().st_size // 2 if at is None else at
        byte = os.pread(file.fileno(), 1, at)[0]
        os.pwrite(file.fileno(), bytes([byte ^ 1]), at)


def leave_free(ballast: pathlib.Path, mebibytes: int) -> None:
    disk = os.statvfs(ballast.parent)
    with ballast.open("ab") as file:
        os.posix_fallocate(file.fileno(), 0, file.tell() + disk.f_bavail * disk.f_frsize - (mebibytes << 20))
