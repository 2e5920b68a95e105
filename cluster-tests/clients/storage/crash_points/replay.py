"""Replays a trace on the model of a file system, and stops at each point where a crash matters."""

import dataclasses
import os
import pathlib
import re
from collections.abc import Iterable, Iterator

from storage.crash_points.filesystem import Directory, File, FileSystem, Write
from storage.crash_points.trace import Call, bytes_of

SYNCS = ("fsync", "fdatasync")
# The positions of each call's paths among its arguments. A pair is a directory's descriptor and a path in it.
PATHS: dict[str, list[tuple[int, ...]]] = {
    **{name: [(0,)] for name in ("open", "mkdir", "unlink", "rmdir")},
    **{name: [(0, 1)] for name in ("openat", "mkdirat", "unlinkat")},
    **{name: [(0,), (1,)] for name in ("rename", "link", "symlink")},
    **{name: [(0, 1), (2, 3)] for name in ("renameat", "renameat2", "linkat")},
    "symlinkat": [(1, 2)],
    "copy_file_range": [(2,)],
}


@dataclasses.dataclass(frozen=True)
class CrashPoint:
    """The moment before a sync returns, or after a rename or an unlink."""

    position: int
    # Such as `rename log/db`. It has `#` for each number, so that all points of one kind have the same.
    kind: str


class Replay:
    def __init__(self, root: pathlib.Path):
        self.root, self.file_system = root, FileSystem()
        # Where the next write of each open file goes; `None` at its end.
        self.offsets: dict[tuple[int, File], int | None] = {}

    def crash_points(self, calls: Iterable[Call]) -> Iterator[CrashPoint]:
        """While a point is yielded, `file_system` is as it was then."""
        for call in calls:
            paths = self._paths(call)
            if not paths:
                continue
            point = CrashPoint(call.ended, f"{call.name} {re.sub(r'[0-9a-fA-F]*[0-9][0-9a-fA-F]*', '#', str(paths[-1]))}")

            if call.name in SYNCS:
                yield point
            self._apply(call, *paths)
            if call.name.startswith(("rename", "unlink")):
                yield point

    def _paths(self, call: Call) -> list[pathlib.PurePath]:
        """Empty if the call is about another directory, or about a deleted file."""
        paths = []
        for positions in PATHS.get(call.name, [(0,)]):
            parts = [call.arguments[position] for position in positions]
            path = pathlib.PurePath(os.path.normpath(os.path.join(*(os.fsdecode(bytes_of(part)) for part in parts))))
            if not path.is_relative_to(self.root) or parts[0].endswith("(deleted)") or path.name.endswith(" (deleted)"):
                return []
            paths.append(path.relative_to(self.root))
        return paths

    def _apply(self, call: Call, path: pathlib.PurePath, target: pathlib.PurePath | None = None) -> None:
        file_system, item = self.file_system, self.file_system.find(path)

        if call.name.startswith("open"):
            self._open(call, path, item)
        elif call.name.startswith("mkdir"):
            file_system.set_names(call.ended, {path: Directory()})
        elif call.name.startswith("rename") and target:
            file_system.set_names(call.ended, {path: None, target: item})
        elif call.name.startswith(("unlink", "rmdir")):
            file_system.set_names(call.ended, {path: None})
        elif call.name in SYNCS and item:
            file_system.sync(item, call.began)
        elif isinstance(item, File):
            self._change(call, item)

    def _open(self, call: Call, path: pathlib.PurePath, item: File | Directory | None) -> None:
        flags = " ".join(call.arguments[-2:])
        if item is None and "O_CREAT" in flags:
            item = File()
            self.file_system.set_names(call.ended, {path: item})

        if isinstance(item, File):
            self.offsets[call.result, item] = None if "O_APPEND" in flags else 0
            if "O_TRUNC" in flags:
                item.write(Write(call.ended, 0, None))

    def _change(self, call: Call, file: File) -> None:
        opened = int(call.arguments[0].partition("<")[0]), file

        def data() -> bytes:
            return bytes_of("".join(call.arguments[1:]))[: call.result]

        if call.name == "lseek":
            self.offsets[opened] = None if self.offsets.get(opened, 0) is None else call.result
        elif call.name == "ftruncate":
            file.write(Write(call.ended, int(call.arguments[1]), None))
        elif call.name in ("pwrite64", "pwritev"):
            file.write(Write(call.ended, int(call.arguments[-1]), data()))
        elif call.name in ("write", "writev"):
            offset = self.offsets[opened]
            file.write(Write(call.ended, file.length if offset is None else offset, data()))
            self.offsets[opened] = None if offset is None else offset + call.result
        else:
            raise NotImplementedError(f"the model lacks {call.name}")
