"""The readiness probe and the health check tell whether the configured listeners accept connections."""

import contextlib
import resource
import socket

import pytest
import requests

from harness.cli import run_cli
from harness.health import expect
from harness.metrics import metric
from harness.node import SECRET, Node
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw
from harness.xmpp.component import LISTENER, Component, connect, register

WEB = '[web]\nlisten = "127.0.0.1:0"\ntls_listen = "127.0.0.1:0"\n'
TYPES = ("SOCKET_C2S", "BOSH_C2S", "COMPONENT", "SOCKET_S2S", "WEBADMIN", "CONNECTION_MANAGER")
PROBES = [(kind, encrypted) for kind in TYPES for encrypted in ("false", "true")]
CLIENTS, BROWSERS = ({(kind, "false"), (kind, "true")} for kind in ("SOCKET_C2S", "BOSH_C2S"))
COMPONENTS = {("COMPONENT", "false")}


class Probe:
    """Asks a node over one connection, which stays usable when the node can accept no other."""

    def __init__(self, node):
        self.node, self.http = node, requests.Session()

    def get(self, path, **query):
        headers = {"Authorization": SECRET, "Accept": "application/json"}
        return self.http.get(self.node.url + path, params=query, headers=headers, timeout=TIMEOUT)

    def readiness(self, path="", **query):
        status = self.get(f"/plugins/restapi/v1/system/readiness{path}", **query).status_code
        assert status in (200, 503)
        return status

    def failing(self):
        """The values of `connectionType` and `encrypted` that get 503."""
        return {one for one in PROBES if self.readiness("/connections", connectionType=one[0], encrypted=one[1]) == 503}

    def wait_for(self, failing):
        eventually(lambda: self.failing() == failing, f"503 for exactly {failing}")

    def warning(self):
        findings = self.get("/hearth/v1/cluster").json()["health"]["findings"]
        return next((one["message"] for one in findings if one["check"] == "listeners"), "")


@pytest.fixture
def start():
    with contextlib.ExitStack() as stack:

        def start_node(config=""):
            node = Node(config)
            stack.callback(node.kill)
            probe = Probe(node.serving())
            eventually(lambda: probe.readiness() == 200, "readiness")
            return node, probe

        yield start_node


@pytest.mark.parametrize("config", ["", "[xmpp]\nenabled = false\n", WEB + LISTENER], ids=["default", "without XMPP", "all"])
def test_open_and_unconfigured_listeners_are_ready(start, config):
    node, probe = start(config)
    assert probe.failing() == set()
    assert probe.readiness("/connections") == 200
    assert probe.warning() == ""
    assert {"components", "http", "https"} & node.ports.keys() == ({"components", "http", "https"} if LISTENER in config else set())


def test_a_full_client_port_fails_its_own_probe_only(start):
    node, probe = start("[xmpp]\nconnections = 2\n" + LISTENER)
    create_user(node, "ann")
    clients = [Raw(node).start_tls().login("ann", "one")]
    assert probe.failing() == set()
    clients.append(Raw(node, "tls").login("ann", "two"))
    assert probe.failing() == CLIENTS
    assert probe.readiness("/connections", connectionType="SOCKET_C2S") == 503
    assert probe.readiness() == 200
    connect(node, register(node))
    expect(node, "listeners", "degraded", "limit")
    assert " 2 of 2 (xmpp)\n" in run_cli(node, "cluster", "status").stdout
    assert [metric(node, f'hearth_{name}_connections{{kind="xmpp"}}') for name in ("open", "max")] == [2, 2]
    (member,) = probe.get("/hearth/v1/cluster/nodes").json()
    assert [metric(node, f"hearth_{name}_bytes") for name in ("memory_limit", "disk_size")] == [member["memory"]["limit"], member["disk"]["limit"]]

    clients.pop().socket.close()
    probe.wait_for(set())
    expect(node, "listeners", None)
    Raw(node, "tls").login("ann", "three")


@pytest.mark.parametrize(("key", "port", "encrypted"), [("listen", "http", "false"), ("tls_listen", "https", "true")])
def test_a_full_web_port_fails_its_own_probe_only(start, key, port, encrypted):
    node, probe = start(f'[web]\n{key} = "127.0.0.1:0"\nconnections = 2\n')
    browsers = [Raw(node, port) for _ in range(2)]
    if port == "https":
        for browser in browsers:
            browser.encrypt()
    probe.wait_for({("BOSH_C2S", encrypted)})
    assert probe.readiness() == 200
    assert f"web.{key} " in eventually(probe.warning, "the health check")

    for browser in browsers:
        browser.socket.close()
    probe.wait_for(set())
    eventually(lambda: not probe.warning(), "the end of the warning")


@pytest.mark.smoke
def test_a_full_api_port_answers_probes_and_is_reported(start):
    node, probe = start("[limits]\nconnections = 4\n")
    with contextlib.ExitStack() as leaked:
        for _ in range(3):
            assert leaked.enter_context(requests.Session()).get(f"{node.url}/metrics", timeout=TIMEOUT).ok

        def fill():
            """A slot that an earlier request was slow to release is taken too."""
            leaked.enter_context(requests.Session()).get(f"{node.url}/metrics", timeout=TIMEOUT)
            return node.api("GET", "/users").status_code == 503

        eventually(fill, "a full port")
        refused = node.api("GET", "/users")
        assert (refused.json()["exception"], refused.headers["Retry-After"]) == ("ServiceUnavailableException", "1")

        # More requests than the reserve has connections.
        for _ in range(20):
            assert [node.api("GET", f"/system/{path}").status_code for path in ("liveness", "readiness")] == [200, 200]
        assert metric(node, "hearth_rest_connections") == 4
        assert "rest.listen " in eventually(probe.warning, "the health check")
        assert run_cli(node, "cluster", "status", via="data-dir").stdout.startswith("Degraded")

    eventually(lambda: node.api("GET", "/users").ok, "a free slot")


def test_unfinished_tls_handshakes_do_not_fill_the_web_port(start):
    node, probe = start(WEB + "connections = 2\n")
    with Raw(node, "https").socket, Raw(node, "https").socket:
        browser = Raw(node, "https")
        browser.socket.settimeout(5)  # shorter than the timeout of the other handshakes
        browser.encrypt()
        assert probe.failing() == set()


@pytest.mark.smoke
def test_a_full_component_port_fails_its_own_probe_only(start):
    node, probe = start("[xmpp]\nlogins = 2\nlogins_per_address = 2\n" + LISTENER)
    domain = register(node)
    with Component(node, domain).open().socket, Component(node, domain).open().socket:
        probe.wait_for(COMPONENTS)
        assert probe.readiness() == 200
    probe.wait_for(set())
    connect(node, domain)


def test_a_node_without_file_descriptors_is_not_ready_until_it_has_some_again(start):
    node, probe = start(WEB + LISTENER)
    create_user(node, "ann")
    domain = register(node)
    limits = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
    waiting = {port: Raw(node, port) for port in ("starttls", "components", "http")}
    probe.wait_for(CLIENTS | BROWSERS | COMPONENTS)
    assert (probe.readiness(), probe.readiness("/connections")) == (503, 503)
    assert probe.get("/plugins/restapi/v1/system/liveness").status_code == 200
    assert "open files" in eventually(probe.warning, "the health check")
    assert probe.get("/hearth/v1/cluster").json()["health"]["summary"].startswith("Critical")

    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, limits)
    probe.wait_for(set())
    assert probe.readiness() == 200
    # Every listener whose `accept` has failed accepts again.
    waiting["starttls"].start_tls().login("ann")
    waiting["http"].send("GET /http-bind HTTP/1.1\r\nHost: example.org\r\n\r\n").until("HTTP/1.1 ")
    connect(node, domain)
    expect(node, "listeners", None)


@pytest.mark.parametrize(("section", "key"), [("web", "listen"), ("web", "tls_listen"), ("components", "listen")])
def test_a_configured_port_that_is_in_use_stops_the_start(section, key):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        node = Node(f'[{section}]\n{key} = "{address}"\n')
        try:
            assert node.process.wait(TIMEOUT) > 0
            node.follower.join()
        finally:
            node.kill()
    assert not node.url
    (error,) = [line for line in node.log if address in line]
    assert "already in use" in error.lower()
    assert f"{section}.{key}" in error
