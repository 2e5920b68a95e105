"""The shipped HAProxy configuration closes the connections to a frozen node, and keeps them in every other case."""

import select
import socket
import time
import types

import pytest
import requests

from balancer import TRUSTING, balanced, needs_haproxy
from conftest import PATIENCE, SECRET, create_user, eventually, start_cluster
from stanzas import PING, ask
from test_xmpp_failover import leader
from test_xmpp_majority import frozen
from uploads import LISTENER
from xmpp_client import Raw, WebSocket

pytestmark = needs_haproxy

# The nodes never end a session in these tests, so only the balancer can.
CONFIG = TRUSTING + LISTENER + "[cluster]\ndown_after_ms = 200000\ntransfer_after_ms = 600000\n"
BACKENDS = ("xmpp", "xmpps", "files", "streams")
# Longer than the balancer needs to give up a node that does not answer.
DRAIN_S = 18


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster(config=CONFIG)
    yield nodes
    for node in nodes:
        node.kill()


@pytest.fixture
def balancer(nodes):
    for node in nodes:
        eventually(lambda node=node: node.api("GET", "/system/readiness").ok, "a ready node")
    with balanced(nodes) as balancer:
        for number in range(3):
            wait_for_status(balancer, number, "UP")
        yield balancer


def wait_for_status(balancer, number, status):
    eventually(lambda: all(balancer.server(backend, number).get("status") == status for backend in BACKENDS), f"status {status}")


def connect_to(balancer, backend, number, connect):
    """Opens connections until the balancer gives one to this node."""
    others = []  # They stay open meanwhile, so that the node gets its turn.
    for _ in range(10):
        before = int(balancer.server(backend, number)["stot"])
        client = connect()
        if int(balancer.server(backend, number)["stot"]) > before:
            return client
        others.append(client)
    raise AssertionError(f"{backend} sends nobody to node {number}")


def new_user(node):
    name = f"user{time.monotonic_ns()}"
    create_user(node, name)
    return name


def connect_everything(balancer, nodes, number):
    """XMPP clients on all three transports and an event stream, all at this node."""

    def log_in(way):
        client = WebSocket(balancer) if way == "websocket" else Raw(balancer, way)
        return (client.start_tls() if way == "starttls" else client).login(new_user(nodes[number]))

    def follow():
        stream = socket.create_connection(("127.0.0.1", balancer.ports["rest"]), PATIENCE)
        headers = f"Host: localhost\r\nAuthorization: {SECRET}\r\nAccept: text/event-stream\r\n"
        stream.sendall(f"GET /hearth/v1/changes HTTP/1.1\r\n{headers}\r\n".encode())
        read_until(stream, b"retry:")
        return stream

    return types.SimpleNamespace(
        starttls=connect_to(balancer, "xmpp", number, lambda: log_in("starttls")),
        tls=connect_to(balancer, "xmpps", number, lambda: log_in("tls")),
        websocket=connect_to(balancer, "streams", number, lambda: log_in("websocket")),
        events=connect_to(balancer, "streams", number, follow),
    )


def read_until(stream, marker):
    seen = b""
    while marker not in seen:
        came = stream.recv(65536)
        assert came, f"the stream ended before {marker}: {seen}"
        seen += came


def assert_xmpp_works(clients):
    for client in (clients.starttls, clients.tls):
        assert ask(client, PING).get("type") == "result"
    clients.websocket.send(f"<iq xmlns='jabber:client' type='get' id='alive'>{PING}</iq>").until("id='alive'")


def assert_everything_works(clients, node):
    assert_xmpp_works(clients)
    read_until(clients.events, new_user(node).encode())


def is_closed(connection):
    """Whether the peer has closed or reset the connection, whatever it has sent before."""
    poll = select.poll()
    poll.register(connection, select.POLLRDHUP)
    return bool(poll.poll(0))


def test_a_frozen_leader_loses_its_connections_and_the_election_costs_no_others(nodes, balancer):
    victim = nodes.index(leader(nodes))
    survivor = (victim + 1) % 3
    stuck, unaffected = (connect_everything(balancer, nodes, number) for number in (victim, survivor))

    def open_download():
        client = Raw(balancer, "files")
        client.encrypt()
        return client

    download = connect_to(balancer, "files", victim, open_download)
    connections = [stuck.starttls.socket, stuck.tls.socket, stuck.websocket.socket, stuck.events, download.socket]
    assert not any(map(is_closed, connections))
    with frozen(nodes[victim]):
        start = time.monotonic()
        eventually(lambda: all(map(is_closed, connections)), "the end of all connections to the frozen node")
        assert time.monotonic() - start < 30
        assert_everything_works(unaffected, nodes[survivor])
        assert_xmpp_works(connect_everything(balancer, nodes, survivor))


def test_a_short_pause_of_a_node_keeps_its_clients(nodes, balancer):
    clients = connect_everything(balancer, nodes, 0)
    with frozen(nodes[0]):
        eventually(lambda: balancer.server("streams", 0)["check_status"].endswith("L7TOUT"), "a failed health check")
    wait_for_status(balancer, 0, "UP")
    assert_xmpp_works(clients)


def test_a_loss_of_quorum_keeps_the_clients_of_the_remaining_node(nodes, balancer):
    """Event streams are not checked: a node without a quorum ends those itself."""
    clients = connect_everything(balancer, nodes, 0)
    with frozen(*nodes[1:]):
        wait_for_status(balancer, 0, "NOLB")
        for number in (1, 2):
            wait_for_status(balancer, number, "DOWN")
    wait_for_status(balancer, 0, "UP")
    assert_xmpp_works(clients)


def test_a_drained_node_keeps_its_connections_and_gets_no_new_ones(nodes, balancer):
    clients = connect_everything(balancer, nodes, 0)
    assert nodes[0].api("POST", "/cluster/drain", own=True).ok
    try:
        wait_for_status(balancer, 0, "NOLB")
        before = [balancer.server(backend, 0)["stot"] for backend in BACKENDS]
        deadline = time.monotonic() + DRAIN_S
        while time.monotonic() < deadline:
            connect_everything(balancer, nodes, 1)
            assert_everything_works(clients, nodes[1])
            time.sleep(1)
        assert [balancer.server(backend, 0)["stot"] for backend in BACKENDS] == before
    finally:
        nodes[0].api("DELETE", "/cluster/drain", own=True)
    wait_for_status(balancer, 0, "UP")


def test_a_browser_stays_on_one_node_while_api_requests_are_spread(balancer):
    def requests_per_node():
        return [int(balancer.server("nodes", number)["stot"]) for number in range(3)]

    def nodes_used(path):
        before = requests_per_node()
        for _ in range(9):
            assert requests.get(balancer.url + path, timeout=PATIENCE).ok
        return sum(now > then for now, then in zip(requests_per_node(), before, strict=True))

    eventually(lambda: all(balancer.server("nodes", number)["status"] == "UP" for number in range(3)), "all nodes")
    assert nodes_used("/console/login") == 1
    assert nodes_used("/plugins/restapi/v1/system/readiness") == 3
