"""Continuous backup: a running `hearth backup follow`, and the archive that it writes."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from typing import Self

from harness.cli import run_cli
from harness.metrics import metric
from harness.node import Fault, Node, with_faults
from harness.servers.mock_s3 import MockS3
from harness.servers.seaweedfs import BUCKET, SeaweedFs
from harness.waiting import TIMEOUT, eventually

# A pair of age keys.
IDENTITY = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX"
RECIPIENT = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj"


def applied_index(node: Node) -> int:
    return int(metric(node, "hearth_raft_applied_index"))


def backup_key(node: Node, name: str = "archiver") -> str:
    """The secret of a new API key that may only take backups."""
    key = {"name": name, "scopes": ["backup:read"], "expires": None}
    return eventually(lambda: node.api("POST", "/keys", own=True, json=key), "an API key").json()["key"]


def last_index_of(file: pathlib.PurePath) -> int:
    """The last entry that a base or a file of the log contains."""
    return int(re.sub(r"^h\w+-", "", file.name).split("-")[file.parent.name == "log"])


class Archive:
    """The archive in a directory. With `identity`, the path of a key file, it is encrypted."""

    def __init__(self, target: pathlib.Path | str, identity: pathlib.Path | None = None) -> None:
        self.target, self.identity = target, identity
        self.environment: dict[str, str] = {}
        if identity:
            identity.write_text(IDENTITY)

    def names(self) -> Iterable[pathlib.PurePath]:
        return (path.relative_to(self.target) for path in self.target.glob("*/*/[!.]*"))

    def files(self, pattern: str = "*") -> list[pathlib.PurePath]:
        """The files whose paths end with a pattern such as `log/*.gap`, oldest first within each folder."""
        return sorted(name for name in self.names() if name.match(pattern))

    def last_index(self, cluster: str = "*") -> int:
        files = [file for file in self.files(f"{cluster}/*/*") if file.suffix in (".backup", ".log", ".idle")]
        return max(map(last_index_of, files), default=0)

    def wait_for_bases(self, count: int = 1) -> None:
        eventually(lambda: len(self.files("base/*.backup")) >= count, f"base {count}")

    def catch_up(self, node: Node, cluster: str = "*", timeout: float = TIMEOUT) -> None:
        """Waits until the archive has all that a node has applied. It writes, because other entries may wait for five minutes."""
        index = applied_index(node)
        eventually(lambda: node.api("POST", "/system/properties", json={"key": "test.archived", "value": str(index)}), "a write")
        eventually(lambda: self.last_index(cluster) > index, f"entry {index + 1} in the archive", timeout)

    def run(self, command: str, *options: object, node: Node | None = None, **more) -> subprocess.CompletedProcess:
        """Runs a command that reads the archive, such as `backup verify`."""
        identity = ["--identity", self.identity] if self.identity else []
        return run_cli(node, *command.split(), self.target, *identity, *options, environment=self.environment, **more)

    def verify(self, *options: object, **more) -> dict:
        """The report of `hearth backup verify`, whose exit status must agree with it."""
        done = self.run("backup verify", "--json", *options, **more)
        assert done.returncode in (0, 7), done

        report = json.loads(done.stdout)
        assert bool(report["problems"]) == bool(done.returncode), done
        return report

    @contextlib.contextmanager
    def restored(self, *options: object, config: str = "") -> Iterator[tuple[Node, str]]:
        """A standalone node that serves what `hearth restore` has written, and the output of that command."""
        node = Node(config, start=False)
        output = self.run("restore", "--data-dir", node.data, *options, check=True).stdout

        node.resume()
        try:
            yield node, output
        finally:
            node.kill()

    def add_base(self, backup: pathlib.Path, summary: Mapping[str, object]) -> pathlib.Path:
        """Moves an ordinary backup into the archive, so that `verify --replay` compares with it. `summary` is its `--json` output."""
        time = str(summary["time"]).replace("-", "").replace(":", "")
        return backup.rename(self.target / str(summary["cluster"]) / "base" / f"{summary['index']:020}-{time}.backup")


class S3Archive(Archive):
    """The archive under a prefix of a bucket."""

    def __init__(self, server: SeaweedFs | MockS3, prefix: str, identity: pathlib.Path | None = None) -> None:
        super().__init__(f"s3://{BUCKET}/{prefix}", identity)
        self.server, self.prefix = server, f"{prefix}/"
        self.environment = dict(server.environment)

    def names(self) -> Iterable[pathlib.PurePath]:
        return map(pathlib.PurePath, self.server.objects(self.prefix))


class BackupFollower:
    """A process of `hearth backup follow`, which has an API key and no other secret. It runs during a `with` block."""

    def __init__(
        self,
        archive: Archive,
        nodes: Iterable[Node],
        key: str,
        *options: object,
        faults: Iterable[Fault] = (),
        log_file: pathlib.Path | None = None,
    ) -> None:
        recipient = ["--recipient", RECIPIENT] if archive.identity else []
        self.command = [os.environ["HEARTH_BIN"], "backup", "follow", *map(str, [archive.target, *recipient, *options])]

        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("HEARTH_", "AWS_"))}
        connection = {"HEARTH_URL": ",".join(node.url for node in nodes), "HEARTH_API_SECRET": key}
        self.environment = with_faults(inherited | {"AWS_EC2_METADATA_DISABLED": "true"} | connection | archive.environment, faults)

        self._folder = tempfile.TemporaryDirectory(prefix="hearth-follower-")
        self._log_file = log_file or pathlib.Path(self._folder.name) / "log"

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        status = self.process.poll()
        self.kill()

        # pytest shows this only if the test fails.
        log = self.log()
        print(log, end="")
        self._folder.cleanup()
        assert failure or status is None, f"the follower has exited with {status}:\n{log}"

    def start(self) -> None:
        with self._log_file.open("a") as log:
            self.process = subprocess.Popen(self.command, env=self.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait(TIMEOUT)

    def restart(self) -> None:
        """Kills it with SIGKILL, and starts another."""
        assert self.process.poll() is None, self.log()
        self.kill()
        self.start()

    def log(self) -> str:
        return self._log_file.read_text()
