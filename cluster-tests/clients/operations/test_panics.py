"""A panic while a connection is served ends only that connection. Any other panic stops the node, which loses nothing."""

import contextlib
import http.client
import signal
import socket

import pytest
import requests

from harness import health
from harness.faults.panics import Failpoints, panics
from harness.metrics import memory_parts, metrics_page
from harness.node import DOMAIN, SECRET, Node, jid
from harness.process import exits
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually
from harness.xmpp import bosh, component
from harness.xmpp.client import HEADER, Raw, WebSocket
from harness.xmpp.user import User, body

pytestmark = pytest.mark.smoke

PRESENCE = "<presence xmlns='jabber:client'/>"
UNFINISHED_STANZA = "<message><body>" + "x" * 100_000


@pytest.fixture(scope="module")
def failpoints():
    return Failpoints()


@pytest.fixture(scope="module")
def node(failpoints):
    node = Node(component.LISTENER + bosh.WEB + '[proxies]\ntrusted = ["127.0.0.1"]\n', faults=[failpoints]).serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


@contextlib.contextmanager
def contained(node, protocol):
    """Expects one panic, which neither a client nor an idle HTTP connection beside it notices."""
    bystander, before = User(node), panics(node, protocol)
    with contextlib.closing(http.client.HTTPConnection(*address(node), timeout=TIMEOUT)) as idle:
        assert_ready(idle)
        yield
        assert_ready(idle)

    bystander.message(f"{bystander.jid}/r", body("still here")).expect("message", child="body")
    bystander.send("</stream:stream>").rest()
    assert panics(node, protocol) == before + 1


def assert_ready(connection):
    connection.request("GET", "/plugins/restapi/v1/system/readiness")
    response = connection.getresponse()
    assert (response.status, response.will_close, response.read()) == (200, False, b"")


def address(node):
    host, port = node.url.removeprefix("http://").rsplit(":", 1)
    return host, int(port)


def reserved(node):
    return memory_parts(metrics_page(node))["requests"]


def assert_session_ends(node, full_jid):
    eventually(lambda: full_jid not in node.sessions(), "the end of the session")


def test_a_panic_of_a_handler_is_answered_logged_and_reported(node, failpoints):
    with contained(node, "http"):
        failpoints.arm("http-handler")
        response = node.api("GET", "/users")

    assert (response.status_code, response.json()["exception"]) == (500, "InternalServerErrorException")
    assert response.headers["Connection"] == "close"
    assert any("ERROR" in line and "injected panic at src/http/span.rs:" in line for line in node.log)
    health.expect(node, "panics", "warning", "an internal error ended a connection")


def test_a_panic_of_blocking_work_fails_only_its_request(node, failpoints):
    with contained(node, "http"):
        failpoints.arm("blocking-work")
        assert node.api("GET", "/logs/security").status_code == 500

    assert node.api("GET", "/logs/security").status_code == 200


def test_a_panic_below_the_handler_releases_the_memory_of_the_request(node, failpoints):
    head = f"POST /plugins/restapi/v1/users HTTP/1.1\r\nHost: x\r\nAuthorization: {SECRET}\r\nContent-Type: application/json\r\n"
    with contained(node, "http"), socket.create_connection(address(node), TIMEOUT) as connection:
        connection.sendall(f"{head}Content-Length: 500000\r\n\r\n{' ' * 100_000}".encode())
        eventually(lambda: reserved(node) > 0, "the reservation")

        # The connection of the last scrape would otherwise take the panic when it closes.
        eventually(lambda: open_connections(node) == 2, "the end of the other connections")
        failpoints.arm("http-read")
        connection.sendall(b" ")
        with contextlib.suppress(ConnectionError):
            assert connection.recv(4096) == b""

    assert reserved(node) == 0


def open_connections(node):
    """The connections that the node has not closed, according to the kernel."""
    with open("/proc/net/tcp", encoding="ascii") as table:
        rows = [line.split() for line in table][1:]
    established, close_wait = "01", "08"
    return sum(int(row[1].split(":")[1], 16) == address(node)[1] and row[3] in (established, close_wait) for row in rows)


def test_a_panic_before_the_login_ends_the_stream(node, failpoints):
    with contained(node, "c2s"):
        failpoints.arm("xmpp-read")
        assert component.stream_error(Raw(node).send(HEADER).rest()) == "internal-server-error"


def test_a_panic_of_a_session_ends_it_and_releases_its_memory(node, failpoints):
    ann = User(node)
    with contained(node, "c2s"):
        ann.send(UNFINISHED_STANZA)
        eventually(lambda: reserved(node) > 0, "the reservation")

        failpoints.arm("xmpp-read")
        assert component.stream_error(ann.send("</body></message>").rest()) == "internal-server-error"

    assert_session_ends(node, f"{ann.jid}/r")
    eventually(lambda: reserved(node) == 0, "the end of the reservation")
    User(node, ann.user).settle()


def test_a_panic_of_a_websocket_session_ends_it(node, failpoints):
    create_user(node, "web")
    client = WebSocket(node).login("web")
    with contained(node, "c2s"):
        failpoints.arm("xmpp-read")
        assert "internal-server-error" in client.send(PRESENCE).rest()

    assert_session_ends(node, f"{jid('web')}/ws")


def test_a_panic_of_a_bosh_session_ends_it(node, failpoints):
    create_user(node, "bosh")
    session = bosh.Session([node], listener="https").login("bosh")
    with contained(node, "c2s"):
        failpoints.arm("xmpp-read")
        assert session.end(session.post(PRESENCE)).stream_error == "internal-server-error"

    assert_session_ends(node, f"{jid('bosh')}/web")


def test_a_component_is_disconnected_by_its_panic_and_gets_its_queue_afterwards(node, failpoints):
    domain, ann = component.register(node), User(node)
    bot = component.connect(node, domain)
    bot.settle()
    with contained(node, "component"):
        failpoints.arm("xmpp-read")
        assert component.stream_error(bot.presence(DOMAIN).rest()) == "internal-server-error"

    eventually(lambda: not component.status(node, domain)["connected"], "the end of the connection")
    ann.message(f"bot@{domain}", body("queued")).settle()
    component.connect(node, domain).expect("message", child="body")


def write(node):
    node.api("POST", "/groups", json={"name": "unacknowledged"})


def read_audit_log(node):
    node.api("GET", "/logs/security")


def log_in(node):
    with contextlib.suppress(AssertionError):
        Raw(node).start_tls().login("ann")


@pytest.mark.parametrize(
    ("failpoint", "reach", "cause"),
    [
        ("raft", write, "injected panic at state_machine.rs"),
        ("apply", write, "injected panic at apply.rs"),
        ("log-write", write, "injected panic at mod.rs"),
        ("table-read", read_audit_log, "injected panic at reads.rs"),
        ("client-registry", log_in, "while shared state was locked"),
    ],
)
def test_a_panic_of_shared_state_stops_the_node(cleanup, failpoint, reach, cause):
    failpoints = Failpoints()
    node = Node(faults=[failpoints]).serving()
    cleanup.callback(node.kill)
    create_user(node, "ann")

    failpoints.arm(failpoint)
    with contextlib.suppress(OSError, requests.RequestException):
        reach(node)

    assert exits(node) == -signal.SIGABRT
    assert "aborting after an internal error" in node.log[-1] and cause in node.log[-1]

    node.resume()
    assert node.api("GET", "/users/ann").status_code == 200


def test_every_panic_stops_the_node_if_the_operator_asks_for_that(cleanup):
    failpoints = Failpoints()
    failpoints.environment["HEARTH_ABORT_ON_PANIC"] = "1"
    node = Node(faults=[failpoints]).serving()
    cleanup.callback(node.kill)

    failpoints.arm("xmpp-read")
    Raw(node).send(HEADER).rest()

    assert exits(node) == -signal.SIGABRT
