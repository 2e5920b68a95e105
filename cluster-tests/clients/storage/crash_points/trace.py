"""Records the file operations of a node with strace, which also sees the system calls that bypass libc."""

import dataclasses
import pathlib
import re
from collections.abc import Iterator, Mapping

CALLS = (
    "open,openat,mkdir,mkdirat,rename,renameat,renameat2,unlink,unlinkat,rmdir,link,linkat,symlink,symlinkat,"
    "lseek,write,writev,pwrite64,pwritev,ftruncate,fallocate,copy_file_range,sendfile,fsync,fdatasync"
)
# More than any single write has.
MAX_STRING = 16 << 20

LINE = re.compile(r"(?P<thread>\d+) +(?:<\.\.\. \w+ resumed>|(?P<name>\w+)\()(?P<rest>.*)", re.DOTALL)
UNFINISHED = " <unfinished ...>"
RESULT = re.compile(r"\) += (\d+)(<[^>]*>(\(deleted\))?)?$")
# strace escapes every byte of a string or a path, so none contains a comma or a quote.
STRING = re.compile(r'["<]([^">]*)[">]')


@dataclasses.dataclass(frozen=True)
class Call:
    """A system call that has succeeded."""

    name: str
    arguments: list[str]
    result: int
    # The positions in the trace at which it began and returned.
    began: int
    ended: int


def bytes_of(argument: str) -> bytes:
    """The content of the strings in an argument, or the path of a file descriptor."""
    return b"".join(bytes.fromhex(text.replace("\\x", "")) for text in STRING.findall(argument))


class Trace:
    """A fault for `Node` that changes nothing. It follows the node through restarts, and its child processes."""

    def __init__(self, path: pathlib.Path):
        self.path = path
        path.touch()
        self.environment: Mapping[str, str] = {}
        output = ["--output", str(path), "--output-append-mode", "--quiet=all", "--signal=none", "--decode-fds=path"]
        strings = ["--strings-in-hex=all", f"--string-limit={MAX_STRING}"]
        self.launcher = ["strace", "--daemonize", "--follow-forks", "--seccomp-bpf", f"--trace={CALLS}", *output, *strings]

    def position(self) -> int:
        """strace writes a call before the call returns, so everything that has caused an observed effect is before this position."""
        return self.path.stat().st_size

    def calls(self) -> Iterator[Call]:
        """In the order in which they returned."""
        unfinished: dict[str, tuple[str, str, int]] = {}
        position = 0

        with self.path.open(encoding="ascii") as lines:
            for line in lines:
                began, position = position, position + len(line)
                parts = LINE.match(line.rstrip("\n"))
                if not parts:
                    continue

                name, text = parts["name"], parts["rest"]
                if text.endswith(UNFINISHED):
                    unfinished[parts["thread"]] = name, text.removesuffix(UNFINISHED), began
                    continue
                if not name:
                    name, start, began = unfinished.pop(parts["thread"])
                    text = start + text

                if result := RESULT.search(text, max(text.rfind(") "), 0)):
                    yield Call(name, text[: result.start()].split(", "), int(result[1]), began, position)
