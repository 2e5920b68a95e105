"""Runs `hearth backup follow` with the command line and the variables that a deployment file gives it."""

import contextlib
import os
import pathlib
import re
import subprocess
from collections.abc import Iterator, Mapping, Sequence

from harness.node import Node
from harness.paths import ROOT
from harness.waiting import TIMEOUT, eventually

UNIT = (ROOT / "deploy/hearth-backup-follow.service").read_text()


def assignments(text: str) -> dict[str, str]:
    """The settings of a unit or an environment file."""
    return dict(re.findall(r"^(\w+)=(.*)", text, re.MULTILINE))


def unit_command(variables: Mapping[str, str], root: pathlib.Path) -> list[str]:
    """The unit's `ExecStart` on a machine whose root directory is `root`. As in systemd, `${A}` is one word, and `$A` is split."""
    unit = assignments(UNIT)
    variables = {**assignments(unit["Environment"]), **variables}
    words = []
    for word in unit["ExecStart"].split()[1:]:
        if word.startswith("${"):
            words.append(variables[word[2:-1]])
        elif word.startswith("$"):
            words += variables.get(word[1:], "").split()
        else:
            words.append(word)
    return [os.environ["HEARTH_BIN"], *(f"{root}{word}" if word.startswith("/") else word for word in words)]


@contextlib.contextmanager
def running(command: Sequence[str], variables: Mapping[str, str]) -> Iterator[subprocess.Popen]:
    """The process has no other variables, so it cannot find a context or a node on this machine."""
    with subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def node_with_key() -> Iterator[tuple[Node, str]]:
    """A node, and an API key that may only take backups."""
    node = Node().serving()
    try:
        yield node, node.api("POST", "/keys", own=True, json={"name": "follower", "scopes": ["backup:read"], "expires": None}).json()["key"]
    finally:
        node.kill()


def await_restorable(follower: subprocess.Popen, archive: pathlib.Path) -> None:
    def is_restorable() -> bool:
        assert follower.poll() is None, "the follower has exited"
        command = [os.environ["HEARTH_BIN"], "backup", "verify", archive]
        return subprocess.run(command, capture_output=True, timeout=TIMEOUT, check=False).returncode == 0

    eventually(is_restorable, "an archive that can be restored")
