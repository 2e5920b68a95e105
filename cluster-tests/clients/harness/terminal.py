"""Runs shell commands on a pseudo-terminal, in a directory that stands in for the root directory."""

import os
import pathlib
import re
import select
import signal
import subprocess
import termios
import time
from collections.abc import Mapping
from typing import Self

from harness.node import PASSWORD
from harness.waiting import TIMEOUT


def install_hearth(home: pathlib.Path) -> None:
    (home / "usr/bin").mkdir(parents=True)
    (home / "usr/bin/hearth").symlink_to(pathlib.Path(os.environ["HEARTH_BIN"]).resolve())


def under(home: pathlib.Path, command: str) -> str:
    """Points a command's unquoted absolute paths into `home`."""
    return re.sub(r"(?<=[\s=@<>])/(?!dev/null)", f"{home}/", command)


class Terminal:
    """A running script, which is killed at the end of the `with` block. `typed` is what the user has typed ahead."""

    def __init__(self, script: str, home: pathlib.Path, variables: Mapping[str, str], typed: bytes = b"") -> None:
        environment = {"PATH": f"{home}/usr/bin:{os.environ['PATH']}", "HOME": str(home), **variables}
        self._keyboard, self._terminal = os.openpty()
        os.write(self._keyboard, typed)
        streams = {"stdin": self._terminal, "stdout": self._terminal, "stderr": self._terminal}
        self.process = subprocess.Popen(["bash", "-e", "-o", "pipefail", "-c", script], cwd=home, env=environment, start_new_session=True, **streams)
        self._output = b""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        os.close(self._keyboard)
        os.close(self._terminal)

    @property
    def screen(self) -> str:
        """The output so far, without colours and without progress lines."""
        return re.sub(r"\r.*?\x1b\[K|\x1b\[[\d;]*m", "", self._output.decode(errors="replace").replace("\r\n", "\n"))

    def wait(self, pattern: str = "") -> int | None:
        """Waits for the exit status, or until the screen matches a pattern. Types the password at each prompt without echo."""
        deadline, answered = time.monotonic() + TIMEOUT, b""
        while not (pattern and re.search(pattern, self.screen)):
            assert time.monotonic() < deadline, f"not in time: {self.process.args}\n{self.screen}"
            exited = self.process.poll() is not None
            if select.select([self._keyboard], [], [], 0 if exited else 0.02)[0]:
                self._output += os.read(self._keyboard, 65536)
            elif exited:
                break
            elif self._output != answered and self._output.endswith(b" ") and not termios.tcgetattr(self._terminal)[3] & termios.ECHO:
                os.write(self._keyboard, f"{PASSWORD}\n".encode())
                answered = self._output
        return self.process.returncode
