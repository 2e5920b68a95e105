"""One process of the real `hearth` binary, with its own data directory."""

import contextlib
import os
import pathlib
import re
import select
import socket
import subprocess
import tempfile
import threading
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Protocol

import requests

from harness.config import completed
from harness.ports import free_address
from harness.waiting import TIMEOUT

PASSWORD = "test-password"
SECRET = "test-secret-0123"
CLUSTER_SECRET = "test-cluster-secret-0123"
DOMAIN = "example.org"
# The binary of the last release, for tests with `needs("release")`.
OLD = os.environ.get("OLD")


class Fault(Protocol):
    """Changes how a node's process is started, to inject a fault."""

    @property
    def environment(self) -> Mapping[str, str]:
        """Variables to set. The `LD_PRELOAD` values of several faults are joined."""

    @property
    def launcher(self) -> Sequence[str]:
        """Arguments to put before the command. The launcher must `exec` it, so that signals reach the node."""


def with_faults(environment: Mapping[str, str], faults: Iterable[Fault]) -> dict[str, str]:
    layers = [environment, *(fault.environment for fault in faults)]
    merged = {name: value for layer in layers for name, value in layer.items()}
    if preloaded := [library for layer in layers for library in layer.get("LD_PRELOAD", "").split(":") if library]:
        merged["LD_PRELOAD"] = ":".join(dict.fromkeys(preloaded))
    return merged


def direct_session() -> requests.Session:
    """A session that does not search the environment for proxies, which takes a quarter of a request's CPU time."""
    session = requests.Session()
    session.trust_env = False
    return session


class Node:
    """A running node, which keeps its ports. Changes to `command`, `environment` and `faults` take effect at its next start."""

    def __init__(
        self,
        config: str = "",
        options: Sequence[str] = (),
        environment: dict[str, str] | None = None,
        start: bool = True,
        binary: str = "",
        faults: Iterable[Fault] = (),
    ) -> None:
        self.folder = tempfile.TemporaryDirectory(prefix="hearth-clients-")
        data = pathlib.Path(self.folder.name) / "data"
        self.data, self.certificate = data, data / "xmpp-cert.pem"
        self._config_file, self._is_member = data.with_name("hearth.toml"), "--cluster-listen" in options
        self._config_file.write_text(completed(config, self._is_member))
        ports = [option for name in ("rest", "xmpp", "xmpps") for option in (f"--{name}-listen", free_address())]
        arguments = ["serve", *ports, "--domain", DOMAIN, "--data-dir", data, "--config", self._config_file, *options]
        self.environment = {
            **os.environ,
            # Otherwise a panic would end only one connection, and could go unnoticed.
            "HEARTH_ABORT_ON_PANIC": "1",
            **(environment or {}),
            "HEARTH_ADMIN_PASSWORD": PASSWORD,
            "HEARTH_API_SECRET": SECRET,
            "HEARTH_CLUSTER_SECRET": CLUSTER_SECRET,
        }
        self.environment.pop("HEARTH_LOG", None)
        self.command = [binary or os.environ["HEARTH_BIN"], *arguments]
        self.faults = list(faults)
        self.log: list[str] = []
        self.ports: dict[str, int] = {}
        self.follower: threading.Thread | None = None
        self.log_is_read = threading.Event()
        self.log_is_read.set()
        if start:
            self._start()

    def _start(self) -> None:
        if self.follower:
            self.follower.join(TIMEOUT)  # or the end of the old process's log would count as the new one's
        # The test may have replaced the file.
        self._config_file.write_text(completed(self._config_file.read_text(), self._is_member))
        launchers = [argument for fault in self.faults for argument in fault.launcher]
        environment = with_faults(self.environment, self.faults)
        self.process = subprocess.Popen([*launchers, *self.command], env=environment, stderr=subprocess.PIPE, text=True, encoding="utf-8")
        self.told, self.url = threading.Event(), ""
        self.follower = threading.Thread(target=self._follow, daemon=True)
        self.follower.start()

    def serving(self) -> "Node":
        """Waits until the node serves."""
        if not self.told.wait(TIMEOUT) or not self.url:
            self.stop()
            raise RuntimeError("hearth does not serve:\n" + "".join(self.log))
        return self

    def _log_lines(self) -> Iterator[str]:
        for line in self.process.stderr:
            # Others wait for the end of the log, so a process that has ended is always read.
            while not self.log_is_read.wait(0.2) and self.process.poll() is None:
                pass

            if line.strip():
                yield line

    def fill_log_pipe(self) -> None:
        """Fills standard error with empty lines. Unless `log_is_read` is set, the node's next write to it blocks."""
        pipe = os.open(f"/proc/self/fd/{self.process.stderr.fileno()}", os.O_WRONLY | os.O_NONBLOCK)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(pipe, b"\n" * select.PIPE_BUF)
        os.close(pipe)

    def _follow(self) -> None:
        for line in self._log_lines():
            self.log = [*self.log[-999:], line]
            if "serving XMPP clients on " in line:
                address, way = line.split("serving XMPP clients on ")[1].split(")")[0].split(" (")
                self.ports[way] = int(address.rsplit(":", 1)[1])
            if found := re.search(r"serving files on \S+:(\d+)", line):
                self.ports["files"] = int(found[1])
            if found := re.search(r"serving XMPP components on \S+:(\d+)", line):
                self.ports["components"] = int(found[1])
            if found := re.search(r"serving BOSH and WebSocket on \S+:(\d+) \((https?)\)", line):
                self.ports[found[2]] = int(found[1])
            if not self.url and "serving http://" in line:
                self.url = "http://" + line.split("serving http://")[1].split("/")[0]
                self.told.set()
        self.told.set()

    def api(self, method: str, path: str, session: requests.Session | None = None, **more) -> requests.Response:
        """Calls the REST API with the secret, on a new connection unless there is a `session`."""
        base = "/hearth/v1" if more.pop("own", False) else "/plugins/restapi/v1"
        headers = {"Authorization": SECRET, "Accept": more.pop("accept", "application/json"), **more.pop("headers", {})}
        with contextlib.nullcontext(session) if session else direct_session() as http:
            return http.request(method, self.url + base + path, headers=headers, timeout=TIMEOUT, **more)

    def sessions(self) -> dict[str, dict]:
        """The sessions that the API lists, by full JID."""
        listed = self.api("GET", "/sessions").json()["sessions"]
        return {session["sessionId"]: session for session in listed}

    def voters(self) -> list[int]:
        """The ids of the nodes that vote; empty while the node cannot say."""
        answer = self.api("GET", "/cluster", own=True)
        return answer.json()["voters"] if answer.status_code == 200 else []

    def restart(self) -> None:
        """Stops it, starts it again on the same data, and waits until it serves."""
        self.halt()
        self.resume()

    def halt(self) -> None:
        """Stops it, and keeps its data."""
        self.process.terminate()
        assert self.process.wait(TIMEOUT) == 0, "".join(self.log)
        self.follower.join()

    def resume(self, binary: str = "") -> None:
        """Starts it again on the same data, with another binary if one is given, and waits until it serves."""
        self.command[0] = binary or self.command[0]
        self._start()
        self.serving()

    def kill(self) -> None:
        """Kills it with SIGKILL, and deletes its data."""
        self.process.kill()
        self.process.wait(TIMEOUT)
        self.folder.cleanup()

    def stop(self) -> int:
        """Stops it, deletes its data, and returns its exit code."""
        self.process.terminate()
        try:
            return self.process.wait(TIMEOUT)
        except subprocess.TimeoutExpired:
            self.process.kill()
            raise
        finally:
            self.folder.cleanup()


def is_listening(address: str, port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((address, port)) == 0


def jid(name: str) -> str:
    """The bare JID of a local user."""
    return f"{name}@{DOMAIN}"
