"""Runs the `hearth` command line."""

import contextlib
import os
import pathlib
import subprocess
from collections.abc import Mapping
from typing import Literal

from harness.node import SECRET, Node
from harness.waiting import TIMEOUT


def cli_environment(node: Node) -> dict[str, str]:
    """The environment of an administrator of this node, for commands that run in the background or in a shell."""
    return {**os.environ, "HEARTH_URL": node.url, "HEARTH_API_SECRET": SECRET}


def run_cli(
    node: Node | None,
    *arguments: object,
    via: Literal["environment", "url", "data-dir"] = "environment",
    environment: Mapping[str, str] | None = None,
    stdin: str | bytes | None = None,
    binary: bool = False,
    check: bool = False,
    cwd: pathlib.Path | None = None,
    timeout: float | None = TIMEOUT,
) -> subprocess.CompletedProcess:
    """Runs a command and captures its output, as bytes if `binary`. With `check`, a failure raises `CalledProcessError`.

    `via` says how the command finds the node: by `HEARTH_URL`, by `--url`, or by `--data-dir`. The last needs no secret, so the
    command then gets no variables except those in `environment`."""
    command = [os.environ["HEARTH_BIN"], *map(str, arguments)]
    variables = {**os.environ, "HEARTH_API_SECRET": SECRET}
    if node and via == "environment":
        variables = cli_environment(node)
    elif node and via == "url":
        command += ["--url", node.url]
    elif node:
        command, variables = [*command, "--data-dir", str(node.data)], {}
    done = subprocess.run(
        command,
        env={**variables, **(environment or {})},
        input=stdin,
        stdin=subprocess.DEVNULL if stdin is None else None,
        capture_output=True,
        encoding=None if binary else "utf-8",
        cwd=cwd,
        timeout=timeout,
        check=False,
    )
    if check and done.returncode:
        error = subprocess.CalledProcessError(done.returncode, command, done.stdout, done.stderr)
        error.add_note(f"{done.stdout}{done.stderr}")
        raise error
    return done


def cli_output(node: Node, *arguments: object) -> str:
    """The output of a command that must succeed. It has no time limit, because imports and exports can take long."""
    return run_cli(node, *arguments, check=True, timeout=None).stdout


def terminal_lines(node: Node, *arguments: str) -> list[str]:
    """What a command that must succeed shows on a terminal, without colours."""
    screen, terminal = os.openpty()
    environment, output = {**cli_environment(node), "NO_COLOR": "1"}, b""
    with subprocess.Popen([os.environ["HEARTH_BIN"], *arguments], env=environment, stdin=subprocess.DEVNULL, stdout=terminal) as command:
        os.close(terminal)
        # Linux reports the end of a terminal's output as an error.
        with contextlib.suppress(OSError):
            while chunk := os.read(screen, 65536):
                output += chunk
    os.close(screen)
    assert command.returncode == 0, output
    return output.decode().splitlines()
