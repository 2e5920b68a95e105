"""Executes the steps of a recording with the binary in `HEARTH_BIN`."""

import contextlib
import os
import pathlib
import re
import subprocess
import tempfile
import urllib.parse
from collections.abc import Callable
from typing import Any

import requests

from harness import uploads
from harness.certificates import Authority
from harness.cluster import start_cluster
from harness.node import SECRET, Node
from harness.ports import free_address
from harness.process import crash
from harness.servers import slapd
from harness.servers.webhooks import Receiver
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw
from upgrade.callers.outcome import Outcome
from upgrade.callers.recording import Step

DEFAULT_HEADERS = {"Authorization": SECRET, "Accept": "application/json"}


class UnknownVariable(Exception):
    """A step needs a value that an earlier step has not returned."""


class Player(contextlib.ExitStack):
    """Owns the nodes, the other servers and the working directory of one recording. Leaving it stops and deletes them."""

    def __init__(self) -> None:
        super().__init__()
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="hearth-callers-")))
        self.nodes: list[Node] = []
        self.clients: dict[int, Raw] = {}

        # Deliveries fail, which fills the fields that describe a webhook's last error.
        self.receiver = Receiver(self.folder)
        self.receiver.answers = [500] * 1000
        self.callback(self.receiver.server.shutdown)

        issued = Authority(self.folder).issue("other.example").body()
        self.variables: dict[str, Any] = {
            "secret": SECRET,
            "receiver": self.receiver.url,
            "receiver_ca": str(self.receiver.certificate),
            "chain": issued["chain"],
            "private_key": issued["key"],
            **{f"address{number}": free_address() for number in range(4)},
        }

    def play(self, step: Step) -> Outcome | None:
        """Executes a step, whose first key is its kind. Only requests and commands have an outcome."""
        return getattr(self, f"_{next(iter(step))}")(step)

    def _expand(self, value: Any, quote: Callable[[str], str] = str) -> Any:
        """Replaces `${name}` in texts, and `{"$": "name"}` where the variable keeps its JSON type."""
        if isinstance(value, str):
            return re.sub(r"\$\{(\w+)\}", lambda found: quote(str(self._variable(found[1]))), value)
        if isinstance(value, list):
            return [self._expand(inner) for inner in value]
        if isinstance(value, dict):
            return self._variable(value["$"]) if "$" in value else {name: self._expand(inner) for name, inner in value.items()}
        return value

    def _variable(self, name: str) -> Any:
        if name not in self.variables:
            raise UnknownVariable(name)
        return self.variables[name]

    def _start(self, step: Step) -> None:
        size, config = step["start"], self._expand(step["config"])
        self.nodes = start_cluster(size, config=config) if size > 1 else [Node(config).serving()]
        for node in self.nodes:
            self.callback(node.kill)

        for node in self.nodes:
            eventually(lambda node=node: node.api("GET", "/system/readiness").ok, "a ready node")
        self.variables |= {"url": self.nodes[0].url, "data": str(self.nodes[0].data)}

    def _stop(self, step: Step) -> None:
        self.nodes[step["stop"]].halt()

    def _kill(self, step: Step) -> None:
        crash(self.nodes[step["kill"]])

    def _ldap(self, step: Step) -> None:
        server = slapd.start()
        self.callback(server.stop)
        server.modify(slapd.OPEN, step["ldap"])
        self.variables |= {"ldap_port": server.port, "ldap_ca": str(server.certificate)}

    def _file(self, step: Step) -> None:
        (self.folder / step["file"]).write_text(self._expand(step["text"]), "utf-8")

    def _upload(self, step: Step) -> None:
        uploads.put(self.nodes[0], uploads.People(), step["user"], step["upload"], step["text"].encode())

    def _xmpp(self, step: Step) -> None:
        if "connect" in step:
            self.clients[step["xmpp"]] = Raw(self.nodes[0], step["connect"])
            self.callback(lambda: self.clients[step["xmpp"]].socket.close())
            return

        client = self.clients[step["xmpp"]]
        actions = {"start_tls": client.start_tls, "login": client.login, "send": client.send, "until": client.until, "collect": client.collect}
        actions[step["call"]](*self._expand(step.get("arguments", [])), **step.get("criteria", {}))

    def _request(self, step: Step) -> Outcome:
        method, path = self._expand(step["request"], lambda text: urllib.parse.quote(text, safe="")).split(" ")
        url = self.nodes[step.get("node", 0)].url + path
        headers = DEFAULT_HEADERS | self._expand(step.get("headers", {}))
        data = step["bytes"].encode("latin-1") if "bytes" in step else self._expand(step.get("text", "")).encode()
        content = {"json": self._expand(step["json"])} if "json" in step else {"data": data}

        with requests.Session() as session:
            session.trust_env = False
            response = session.request(method, url, self._expand(step.get("query")), headers=headers, timeout=TIMEOUT, stream=True, **content)
            with response:
                _read_body(response)
        return Outcome.of_response(response)

    def _command(self, step: Step) -> Outcome:
        command = [os.environ["HEARTH_BIN"], *self._expand(step["command"])]
        defaults = {"HEARTH_URL": self.nodes[0].url, "HEARTH_API_SECRET": SECRET}
        environment = {"HOME": str(self.folder), **self._expand(step.get("environment", defaults))}
        options = {"env": environment, "cwd": self.folder, "encoding": "utf-8", "errors": "replace"}

        if "stop_after" in step:
            return Outcome.of_command(_run_until(command, step["stop_after"], step.get("meanwhile"), options))
        stdin = self._expand(step.get("stdin", ""))
        return Outcome.of_command(subprocess.run(command, input=stdin, capture_output=True, timeout=TIMEOUT, check=False, **options))


def _read_body(response: requests.Response) -> None:
    """Reads the whole body, or an event stream up to the end of its first event."""
    is_endless = response.headers.get("Content-Type", "").startswith("text/event-stream")
    content = b""
    for piece in response.iter_content(None):
        content += piece
        if is_endless and (first := re.search(rb"^data: .*\n(.+\n)*\n", content, re.MULTILINE)):
            content = content[: first.end()]
            break
    response._content, response._content_consumed = content, True


def _run_until(command: list[str], marker: str, meanwhile: list[str] | None, options: dict[str, Any]) -> subprocess.CompletedProcess[str]:
    """Runs a command that does not end by itself. It has succeeded once it prints a line with the marker, which is then its output.

    Until then, the command with the arguments `meanwhile` is repeated, to give it something to print."""
    with tempfile.NamedTemporaryFile() as file:
        output = pathlib.Path(file.name)
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=subprocess.STDOUT, **options)

        def marked_line() -> str:
            return next((line for line in output.read_text("utf-8").splitlines(keepends=True) if marker in line and line.endswith("\n")), "")

        def has_ended() -> bool:
            if meanwhile:
                subprocess.run([command[0], *meanwhile], capture_output=True, timeout=TIMEOUT, check=False, **options)
            return bool(marked_line()) or process.poll() is not None

        try:
            with contextlib.suppress(AssertionError):
                eventually(has_ended, marker)
        finally:
            process.kill()
            process.wait()

        if line := marked_line():
            return subprocess.CompletedProcess(command, 0, line, "")
        return subprocess.CompletedProcess(command, process.returncode or 1, "", output.read_text("utf-8"))
