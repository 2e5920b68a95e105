"""A file system that can lose power: ext4 on a loop device, which is shut down without writing its cache or its journal."""

import contextlib
import fcntl
import os
import pathlib
import struct
import subprocess
from collections.abc import Callable, Iterator

from harness.needs import require

_SHUTDOWN, _WITHOUT_FLUSH = 0x8004587D, 2


@contextlib.contextmanager
def power_supply(path: pathlib.Path, mebibytes: int = 400) -> Iterator[Callable[[], None]]:
    """Mounts an empty file system, and yields the function that cuts its power. No process may use it at that moment."""
    require("loop")
    image = path.with_name(f"{path.name}.image")
    path.mkdir(exist_ok=True)
    subprocess.run(["mkfs.ext4", "-q", image, f"{mebibytes}M"], check=True, capture_output=True)
    subprocess.run(["mount", "-o", "loop", image, path], check=True)

    def cut() -> None:
        directory = os.open(path, os.O_RDONLY)
        fcntl.ioctl(directory, _SHUTDOWN, struct.pack("I", _WITHOUT_FLUSH))
        os.close(directory)
        subprocess.run(["umount", path], check=True)
        # A mount namespace that another test has created meanwhile keeps the dead file system, and `mount` would return
        # that one for the same file.
        if subprocess.check_output(["losetup", "--associated", image]):
            copy = image.with_suffix(".copy")
            subprocess.run(["cp", "--sparse=always", image, copy], check=True)
            copy.replace(image)
        subprocess.run(["mount", "-o", "loop", image, path], check=True)

    try:
        yield cut
    finally:
        subprocess.run(["umount", "-l", path], check=True)
