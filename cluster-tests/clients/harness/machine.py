"""A stand-in for a machine with the Debian package, on which the manual's commands run as they are printed.

It has a directory as its root, 127.0.0.N for 10.0.0.N, and free ports. `systemctl` runs the `ExecStart` of the packaged units."""

import contextlib
import json
import os
import pathlib
import re
import shlex
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterable, Mapping
from typing import Any

import requests

from harness.config import completed
from harness.manual import Example
from harness.paths import ROOT
from harness.ports import free_port
from harness.terminal import Terminal, install_hearth, under
from harness.waiting import TIMEOUT, eventually

UNITS = ROOT / "deploy"


def replacement_ports() -> dict[int, int]:
    """A free port for each default one. The machines of a cluster share them."""
    return {port: free_port() for port in (9090, 5222, 5223, 5443, 5275)}


class Machine:
    def __init__(self, number: int, ports: Mapping[int, int], key_cache: pathlib.Path) -> None:
        """`key_cache` spares later starts the slow derivation of a key from the cluster secret."""
        self._key_cache = key_cache
        self._folder = tempfile.TemporaryDirectory(prefix="hearth-machine-")
        self.root, self.number, self.ports = pathlib.Path(self._folder.name), number, ports
        self.data, self.url = self.root / "var/lib/hearth", f"http://127.0.0.{number}:{ports[9090]}"
        self._variables: dict[str, str] = {}
        self._service: subprocess.Popen[bytes] | None = None
        install_hearth(self.root)
        for directory in ("etc/hearth", "var/lib/hearth", "backup"):
            (self.root / directory).mkdir(parents=True)

    def configure(self, config: str) -> None:
        """Installs the configuration that the manual shows for the first machine."""
        config = config.replace('listen = "10.0.0.1:', f'listen = "10.0.0.{self.number}:').replace('"/', f'"{self.root}/')
        config = re.sub(r'(?<=:)\d+(?=")', lambda port: str(self.ports[int(port[0])]), config.replace("10.0.0.", "127.0.0."))
        (self.root / "etc/hearth/hearth.toml").write_text(completed(config, "[cluster]" in config))
        self._variables["HEARTH_DATA_DIR"] = str(self.data)

    def destroy(self) -> None:
        """Kills the node and deletes its disk. Prints the node's log, which pytest shows if the test has failed."""
        if self._service:
            self._service.kill()
            self._service.wait(TIMEOUT)
            self._service = None
            print(f"machine {self.number}:\n{(self.root / 'journal').read_text('utf-8')}")
        self._folder.cleanup()

    def terminal(self, command: str) -> Terminal:
        command = under(self.root, command).replace("-o hearth -g hearth", f"-o {os.getuid()} -g {os.getgid()}")
        command = command.replace("age1…", "$(age-keygen -y backup-key.txt)").replace("ssh vault", "sh -c")
        return Terminal(command, self.root, self._variables)

    def run(self, command: str) -> str:
        """The output of a command that must succeed."""
        status, output = self._try(command)
        assert status == 0, f"{command}\n{output}"
        return output

    def query(self, command: str) -> Any:
        return json.loads(self.run(f"{command} --json"))

    def follow(self, examples: Iterable[Example], timeout: float = 0) -> str:
        """Runs examples, which must succeed and print what the page shows, and returns their output.

        An example that only reads can be repeated for `timeout` seconds until it does."""
        outputs, deadline = "", time.monotonic() + timeout
        for example in examples:
            while True:
                status, output = self._try(example.command)
                if status == 0 and example.shows(output):
                    break
                assert time.monotonic() < deadline, f"`{example.command}` exits with {status}:\n{output}\nThe page shows:{example.output}"
                time.sleep(0.2)
            outputs += output
        return outputs

    def _try(self, command: str) -> tuple[int | None, str]:
        if command.startswith("systemctl "):
            self._systemctl(command.removeprefix("systemctl "))
            return 0, ""
        with self.terminal(command) as terminal:
            return terminal.wait(), self._as_in_the_manual(terminal.screen)

    def _as_in_the_manual(self, output: str) -> str:
        """Removes what depends on the host: its paths, its name, the user, and health warnings such as those about a full or slow disk."""
        output = re.sub(r"(?m)(?<=^Healthy) with \d+ warnings?|^warning +\[.*\n( +.*\n)*", "", output)
        output = re.sub(r"(?<=deleted by ).+(?= at )", "root", output)
        return output.replace(str(self.root), "").replace(f"  {socket.gethostname()}  ", "  chat-1  ")

    def _systemctl(self, arguments: str) -> None:
        match arguments:
            case "enable --now --no-block hearth":
                self._start()
            case "start hearth":
                self._start()
                eventually(self.is_ready, f"machine {self.number} is ready")
            case "stop hearth":
                self._service.terminate()
                assert self._service.wait(TIMEOUT) == 0
            case "enable --now hearth-backup.timer":
                self.run(self._prepare_unit("hearth-backup"))
            case _:
                raise NotImplementedError(f"systemctl {arguments}")

    def _prepare_unit(self, name: str) -> str:
        """Creates a unit's state directory, and returns its command."""
        unit = dict(re.findall(r"^(\w+)=(.*)", (UNITS / f"{name}.service").read_text(), re.MULTILINE))
        (self.root / "var/lib" / unit["StateDirectory"]).mkdir(exist_ok=True)
        return f"env {unit['ExecStart']}"

    def _start(self) -> None:
        assert not self._service or self._service.poll() is not None, "the node is running already"
        command = shlex.split(under(self.root, self._prepare_unit("hearth")))
        environment = {"PATH": os.environ["PATH"], "CREDENTIALS_DIRECTORY": str(self.root / "etc/hearth"), "TEST_KEY_CACHE": str(self._key_cache)}
        with (self.root / "journal").open("a") as journal:
            self._service = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=journal, stderr=journal)

    def is_ready(self) -> bool:
        assert self._service.poll() is None, f"the node of machine {self.number} has exited"
        with contextlib.suppress(requests.ConnectionError):
            return requests.get(f"{self.url}/plugins/restapi/v1/system/readiness", timeout=TIMEOUT).ok
        return False
