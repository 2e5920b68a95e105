"""A model of a file system that promises no more than POSIX does.

A file's data is durable after a sync of that file, and a name after a sync of its directory. Until then, each sector and each change of
a name may be lost independently of all others. A rename is atomic.
"""

import dataclasses
import enum
import pathlib
import random
from collections.abc import Callable

SECTOR = 512

# The content of each file by its relative path, and `None` for a directory.
Tree = dict[pathlib.PurePath, bytes | None]


class Crash(enum.Enum):
    KILL = "a kill"
    SYNCED = "a power cut that keeps only what was synced"
    NAMES = "a power cut that keeps all names, but only synced data"
    RANDOM = "a power cut that keeps a random part of the rest"


@dataclasses.dataclass(frozen=True)
class Write:
    """Without data, it sets the length of the file to `offset`."""

    ended: int
    offset: int
    data: bytes | None

    def apply(self, content: bytearray) -> None:
        content.extend(bytes(max(self.offset - len(content), 0)))
        if self.data is None:
            del content[self.offset :]
        else:
            content[self.offset : self.offset + len(self.data)] = self.data

    def torn(self, chance: random.Random) -> list["Write"]:
        """The parts that reach the disk: all, none, or most sectors."""
        share = chance.choice([0, 0.9, 1])
        if self.data is None or share != 0.9:
            return [self] if share else []

        starts = sorted({0, *range(-self.offset % SECTOR, len(self.data), SECTOR)})
        parts = zip(starts, [*starts[1:], len(self.data)], strict=True)
        return [Write(self.ended, self.offset + start, self.data[start:end]) for start, end in parts if chance.random() < share]


class File:
    def __init__(self) -> None:
        self.synced = b""
        self.unsynced: list[Write] = []
        self.length = 0

    def write(self, write: Write) -> None:
        self.unsynced.append(write)
        self.length = write.offset if write.data is None else max(self.length, write.offset + len(write.data))

    def sync(self, began: int) -> None:
        """A sync covers only the writes that had returned when it began."""
        self.synced = self.content_with([write for write in self.unsynced if write.ended <= began])
        self.unsynced = [write for write in self.unsynced if write.ended > began]

    def content_with(self, writes: list[Write]) -> bytes:
        if not writes:
            return self.synced

        content = bytearray(self.synced)
        for write in writes:
            write.apply(content)
        return bytes(content)


class Directory:
    def __init__(self) -> None:
        self.entries: dict[str, File | Directory] = {}


@dataclasses.dataclass
class NameChange:
    """Sets or removes entries of directories, all or none."""

    ended: int
    entries: list[tuple[Directory, str, File | Directory | None]]
    is_synced: bool = False


class FileSystem:
    def __init__(self) -> None:
        self.root = Directory()
        self.changes: list[NameChange] = []

    def find(self, path: pathlib.PurePath) -> File | Directory | None:
        found: File | Directory | None = self.root
        for name in path.parts:
            found = found.entries.get(name) if isinstance(found, Directory) else None
        return found

    def set_names(self, ended: int, names: dict[pathlib.PurePath, File | Directory | None]) -> None:
        change = NameChange(ended, [])
        for path, item in names.items():
            directory = self.find(path.parent)
            assert isinstance(directory, Directory), f"the trace has not created {path.parent}"
            change.entries.append((directory, path.name, item))

        for directory, name, item in change.entries:
            if item:
                directory.entries[name] = item
            else:
                directory.entries.pop(name, None)
        self.changes.append(change)

    def sync(self, item: File | Directory, began: int) -> None:
        if isinstance(item, File):
            item.sync(began)
            return

        for change in self.changes:
            change.is_synced |= change.ended <= began and any(directory is item for directory, _, _ in change.entries)

    def after(self, crash: Crash, chance: random.Random) -> Tree:
        """What the next start would find if this happened now."""
        keeps_name: Callable[[], bool] = {Crash.SYNCED: lambda: False, Crash.RANDOM: lambda: chance.random() < 0.5}.get(crash, lambda: True)
        entries: dict[Directory, dict[str, File | Directory | None]] = {}
        for change in self.changes:
            for directory, name, item in change.entries if change.is_synced or keeps_name() else []:
                entries.setdefault(directory, {})[name] = item

        def content(file: File) -> bytes:
            if crash == Crash.RANDOM:
                return file.content_with([part for write in file.unsynced for part in write.torn(chance)])
            return file.content_with(file.unsynced if crash == Crash.KILL else [])

        tree: Tree = {}
        unlisted = [(pathlib.PurePath(), self.root)]
        while unlisted:
            path, directory = unlisted.pop()
            for name, item in entries.get(directory, {}).items():
                if isinstance(item, File):
                    tree[path / name] = content(item)
                elif item:
                    tree[path / name] = None
                    unlisted.append((path / name, item))
        return tree
