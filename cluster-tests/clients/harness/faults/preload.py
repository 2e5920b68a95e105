"""Builds the libraries that are preloaded into a node, and shares memory with them.

Every test process has its own temporary directory, so parallel workers never see each other's files. It is removed only
at exit, because a node may be restarted at any time.
"""

import atexit
import ctypes
import functools
import mmap
import pathlib
import shutil
import subprocess
import tempfile
from typing import TypeVar

Control = TypeVar("Control", bound=ctypes.Structure)


@functools.cache
def _directory() -> str:
    directory = tempfile.mkdtemp(prefix="hearth-faults-")
    atexit.register(shutil.rmtree, directory, ignore_errors=True)
    return directory


@functools.cache
def library(name: str) -> str:
    """Compiles `<name>.c` of this package on first use, and returns the path of the shared library."""
    source = pathlib.Path(__file__).with_name(f"{name}.c")
    output = pathlib.Path(tempfile.mkdtemp(dir=_directory())) / f"{name}.so"
    command = ["cc", "-O1", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-o", output, source, "-ldl"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise RuntimeError(f"cannot compile {source}:\n{result.stderr}")
    return str(output)


def control_file(layout: type[Control]) -> tuple[str, Control]:
    """Creates a file of zeros for `map_control` in preload.h. Returns its path, and a structure that is mapped to it."""
    descriptor, path = tempfile.mkstemp(dir=_directory())
    with open(descriptor, "r+b", buffering=0) as file:
        file.write(bytes(ctypes.sizeof(layout)))
        return path, layout.from_buffer(mmap.mmap(descriptor, 0))
