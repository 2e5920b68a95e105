"""Starts the real binary for the tests of this folder, which know it only from outside."""

import contextlib
import os
import pathlib
import random
import re
import socket
import subprocess
import tempfile
import threading
import time

import pytest
import requests

from network import Network

PASSWORD = "test-password"
SECRET = "test-secret-0123"
CLUSTER_SECRET = "test-cluster-secret-0123"
DOMAIN = "example.org"
PATIENCE = int(os.environ.get("PATIENCE", "60"))


def pytest_runtest_logreport(report):
    """Notes which tests this machine cannot run: `make test` lists them at its end."""
    if report.skipped and (file := os.environ.get("SKIPPED")) and isinstance(report.longrepr, tuple):
        with open(file, "a") as skipped:
            skipped.write(f"cluster-tests/clients/{pathlib.Path(report.location[0]).name}: {report.longrepr[2].removeprefix('Skipped: ')}\n")


class Node:
    """A running node on a data directory of its own."""

    def __init__(
        self, config: str = "", options: list[str] = (), environment: dict[str, str] | None = None, start: bool = True, binary: str = ""
    ):  # fmt: skip
        self.folder = tempfile.TemporaryDirectory(prefix="hearth-clients-")
        data = pathlib.Path(self.folder.name) / "data"
        self.data, self.certificate = data, data / "xmpp-cert.pem"
        file = pathlib.Path(self.folder.name) / "hearth.toml"
        file.write_text(config)
        ports = [option for name in ("rest", "xmpp", "xmpps") for option in (f"--{name}-listen", "127.0.0.1:0")]
        arguments = ["serve", *ports, "--domain", DOMAIN, "--data-dir", data, "--config", file, *options]
        self.environment = {
            **os.environ,
            **(environment or {}),
            "HEARTH_ADMIN_PASSWORD": PASSWORD,
            "HEARTH_API_SECRET": SECRET,
            "HEARTH_CLUSTER_SECRET": CLUSTER_SECRET,
        }
        self.environment.pop("HEARTH_LOG", None)
        self.command = [binary or os.environ["HEARTH_BIN"], *arguments]
        self.log: list[str] = []
        self.ports: dict[str, int] = {}
        if start:
            self._start()

    def _start(self):
        self.process = subprocess.Popen(self.command, env=self.environment, stderr=subprocess.PIPE, text=True, encoding="utf-8")
        self.told, self.url = threading.Event(), ""
        self.follower = threading.Thread(target=self._follow, daemon=True)
        self.follower.start()

    def serving(self) -> "Node":
        """Waits until the node serves."""
        if not self.told.wait(PATIENCE) or not self.url:
            self.stop()
            raise RuntimeError("hearth does not serve:\n" + "".join(self.log))
        return self

    def _follow(self):
        for line in self.process.stderr:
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

    def api(self, method: str, path: str, **more) -> requests.Response:
        """Calls the REST API with the secret."""
        base = "/hearth/v1" if more.pop("own", False) else "/plugins/restapi/v1"
        headers = {"Authorization": SECRET, "Accept": more.pop("accept", "application/json"), **more.pop("headers", {})}
        return requests.request(method, self.url + base + path, headers=headers, timeout=PATIENCE, **more)

    def sessions(self) -> dict[str, dict]:
        """The sessions that the API lists, by full JID."""
        listed = self.api("GET", "/sessions").json()["sessions"]
        return {session["sessionId"]: session for session in listed}

    def voters(self) -> list[int]:
        """The ids of the nodes that vote; empty while the node cannot say."""
        answer = self.api("GET", "/cluster", own=True)
        return answer.json()["voters"] if answer.status_code == 200 else []

    def restart(self):
        """Stops it, starts it again on the same data, and waits until it serves."""
        self.halt()
        self.resume()

    def halt(self):
        """Stops it, and keeps its data."""
        self.process.terminate()
        assert self.process.wait(PATIENCE) == 0, "".join(self.log)
        self.follower.join()

    def resume(self, binary: str = ""):
        """Starts it again on the same data, with another binary if one is given, and waits until it serves."""
        self.command[0] = binary or self.command[0]
        self._start()
        self.serving()

    def kill(self):
        """Ends it at once, as a crash would."""
        self.process.kill()
        self.process.wait(PATIENCE)
        self.folder.cleanup()

    def stop(self) -> int:
        """Tells it to stop and gives its exit code."""
        self.process.terminate()
        try:
            return self.process.wait(PATIENCE)
        except subprocess.TimeoutExpired:
            self.process.kill()
            raise
        finally:
            self.folder.cleanup()


def on_day(day: int) -> dict[str, str]:
    """The environment of a node whose clock is so many days ahead."""
    library = next(pathlib.Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
    if not library:
        pytest.skip("needs libfaketime (Debian's package)")
    return {"LD_PRELOAD": str(library), "FAKETIME": f"{day:+}d", "DONT_FAKE_MONOTONIC": "1"}


def free_ports(count: int) -> list[int]:
    """Ports that nobody uses. They are below the range of outgoing connections, so they stay free."""
    ports: set[int] = set()
    while len(ports) < count:
        port = random.SystemRandom().randrange(10_000, 30_000)  # tests seed the other generator
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
            ports.add(port)
    return list(ports)


def start_cluster(size: int = 3, network: Network | None = None, config: str = "", binary: str = "", founder: str = "") -> list[Node]:
    """Starts nodes that form one cluster, and waits until all of them vote: before that it may not survive a death.

    The first seed, which creates the cluster, can have another binary than the others."""
    addresses = [(f"127.0.0.1:{port}",) * 2 for port in free_ports(size)]
    if network:
        addresses = [network.add(at, port) for at, port in enumerate(free_ports(size))]
    common = ["--cluster-seeds", ",".join(seed for _, seed in addresses), "--cluster-bootstrap-expect", str(size)]
    first = min(seed for _, seed in addresses)
    nodes = [
        Node(config, binary=(founder if seed == first else "") or binary, options=["--cluster-listen", listens, "--cluster-advertise", seed, *common])
        for listens, seed in addresses
    ]
    nodes = [node.serving() for node in nodes]
    eventually(lambda: len(nodes[0].voters()) == size, "the vote of every node")
    return nodes


def eventually(condition, what: str):
    """Waits until a condition holds, and gives its value."""
    deadline = time.monotonic() + PATIENCE
    while not (value := condition()):
        assert time.monotonic() < deadline, f"not in time: {what}"
        time.sleep(0.05)
    return value


def create_user(node: Node, name: str):
    """Makes a user with the password `secret`; a cluster that has just been formed may need a moment."""
    account = {"username": name, "password": "secret"}
    eventually(lambda: node.api("POST", "/users", json=account).status_code in (201, 409), f"the user {name}")


@pytest.fixture(scope="session")
def node():
    node = Node().serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.fixture(scope="module")
def cluster():
    nodes = start_cluster()
    yield nodes
    for node in nodes:
        assert node.stop() == 0, "".join(node.log)
