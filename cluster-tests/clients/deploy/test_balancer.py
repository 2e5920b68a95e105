"""The shipped HAProxy and nginx configurations spread clients over the ready nodes, and retry the requests that a frozen one holds."""

import concurrent.futures
import contextlib
import http.server
import select
import socket
import ssl
import subprocess
import threading
import time
import types

import pytest
import requests

from harness.certificates import Authority
from harness.cli import run_cli
from harness.cluster import leader, start_cluster
from harness.console import Console, text
from harness.node import DOMAIN, SECRET, Node
from harness.pagination import API, OWN, get
from harness.paths import BALANCER_CONFIG
from harness.ports import free_address, free_port
from harness.process import crash, frozen
from harness.rest import create_user, node_id
from harness.servers import haproxy
from harness.servers.balancers import BALANCERS, each_balancer
from harness.servers.haproxy import TRUSTING
from harness.servers.internet import STARTTLS_PORT, TLS_PORT, network_namespace
from harness.uploads import LISTENER, People, https, put
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.bosh import Session, body
from harness.xmpp.client import Raw, WebSocket
from harness.xmpp.stanzas import PING, ask

# The nodes never end a session in these tests, so only the balancer can.
pytestmark = [pytest.mark.needs(*BALANCERS), pytest.mark.timing(down_after_ms=200_000, transfer_after_ms=600_000)]


PORTS = '[web]\nlisten = "127.0.0.1:0"\n[components]\nlisten = "127.0.0.1:0"\n'
CONFIG = TRUSTING + LISTENER + PORTS
BACKENDS = ("xmpp", "xmpps", "files", "streams", "bosh", "web", "components")
# Longer than the balancer needs to give up a node that does not answer.
DRAIN_S = 18
# The longest that a frozen node may hold an ordinary request.
MAX_HOLD_S = 12


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster(config=CONFIG)
    yield nodes
    for node in nodes:
        node.kill()


@pytest.fixture
def balanced():
    """Tests without `each_balancer` are about HAProxy's health checks."""
    return haproxy.balanced


@pytest.fixture
def balancer(nodes, balanced):
    for node in nodes:
        eventually(lambda node=node: node.api("GET", "/system/readiness").ok, "a ready node")
    with balanced(nodes) as balancer:
        for number in range(3) if has_statistics(balancer) else ():
            wait_for_status(balancer, number, "UP")
        yield balancer


def has_statistics(balancer):
    return isinstance(balancer, haproxy.Balancer)


def answering_nodes(balancer):
    return {get(balancer, f"{OWN}/cluster").json()["nodeId"] for _ in range(6)}


def wait_for_status(balancer, number, status):
    eventually(lambda: all(balancer.server(backend, number).get("status") == status for backend in BACKENDS), f"status {status}")


def sessions_per_node(balancer, backend):
    return [int(balancer.server(backend, number)["stot"]) for number in range(3)]


def connect_to(balancer, backend, number, connect):
    """Opens connections until the balancer gives one to this node."""
    if number is None:
        return connect()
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


def connect_everything(balancer, nodes, number=None):
    """XMPP clients on all three transports and an event stream, all at this node if one is given."""

    def log_in(way):
        client = WebSocket(balancer) if way == "websocket" else Raw(balancer, way)
        return (client.start_tls() if way == "starttls" else client).login(new_user(nodes[number or 0]))

    def follow():
        stream = socket.create_connection(("127.0.0.1", balancer.ports["rest"]), TIMEOUT)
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


@each_balancer
def test_a_frozen_node_holds_no_request_for_long_and_applies_none_again_when_it_resumes(nodes, balancer):
    def create_and_read(name):
        send = {"headers": {"Authorization": SECRET}, "timeout": TIMEOUT}
        return [requests.post(f"{balancer.url}{API}/groups", json={"name": name}, **send), requests.get(f"{balancer.url}{API}/groups/{name}", **send)]

    survivor = leader(nodes)
    victim = next(node for node in nodes if node is not survivor)
    names = [f"group{time.monotonic_ns()}-{number}" for number in range(9)]
    eventually(lambda: len(answering_nodes(balancer)) == 3, "requests at every node")
    with frozen(victim), concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
        answers = [answer for pair in pool.map(create_and_read, names) for answer in pair]
        assert [answer.status_code for answer in answers] == [201, 200] * len(names)
        assert 5 < max(answer.elapsed.total_seconds() for answer in answers) < MAX_HOLD_S
        for name in names:
            assert survivor.api("DELETE", f"/groups/{name}").ok

    # The first attempts are still in the node's sockets. Applying one would create its group again.
    eventually(lambda: victim.api("GET", "/system/readiness").ok, "the resumed node")
    new_user(victim)
    assert not {group["name"] for group in victim.api("GET", "/groups").json()["groups"]} & set(names)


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
    def nodes_used(path):
        before = sessions_per_node(balancer, "nodes")
        for _ in range(9):
            assert requests.get(balancer.url + path, timeout=TIMEOUT).ok
        return sum(now > then for now, then in zip(sessions_per_node(balancer, "nodes"), before, strict=True))

    eventually(lambda: all(balancer.server("nodes", number)["status"] == "UP" for number in range(3)), "all nodes")
    assert nodes_used("/console/login") == 1
    assert nodes_used("/plugins/restapi/v1/system/readiness") == 3


@pytest.mark.parametrize(("listener", "backend"), [("api", "bosh"), ("http", "web")])
@each_balancer
def test_the_requests_of_a_bosh_session_are_spread_over_the_nodes(balancer, listener, backend):
    session = Session([balancer], listener=listener)
    session.create(wait=0)
    assert [session.post().terminal for _ in range(5)] == [None] * 5
    if has_statistics(balancer):
        assert sessions_per_node(balancer, backend) == [2, 2, 2]


@pytest.mark.parametrize(("listener", "backend"), [("api", "bosh"), ("http", "web")])
@each_balancer
def test_an_aborted_bosh_request_reaches_its_node_and_swallows_no_message(nodes, balancer, listener, backend):
    def open_requests():
        return sum(int(balancer.server(backend, number)["scur"]) for number in range(3)) if has_statistics(balancer) else 0

    sender = Raw(nodes[0], "tls").login(new_user(nodes[0]))
    session = Session([balancer], listener=listener, headers={"X-Forwarded-Proto": "https"}).login(new_user(nodes[0]), wait=5)
    for number in range(3):
        held, start = session.hold(), time.monotonic()
        held.connection.close() if has_statistics(balancer) else held.abort()
        eventually(lambda: open_requests() == 0, "the end of the request")
        assert time.monotonic() - start < 3
        ask(sender.send(f"<message to='{session.jid}' type='chat'><body>{number}</body></message>"), PING)
        assert [stanza.body for stanza in session.post().stanzas] == [str(number)]
        session.post(pause=60)  # a fourth request, so that the next round begins at the next node


@each_balancer
def test_the_https_port_for_browsers_counts_as_encrypted_and_has_no_api(nodes, balanced, tmp_path):
    authority = Authority(tmp_path)
    issued, both = authority.issue(), tmp_path / "balancer.pem"
    both.write_text(issued.cert.read_text() + issued.key.read_text())
    with balanced(nodes, both) as balancer:
        secure = f"https://127.0.0.1:{balancer.ports['https']}"
        trust = {"verify": str(authority.root.cert), "timeout": TIMEOUT}
        assert ">PLAIN<" in requests.post(f"{secure}/http-bind/", body(rid=1, to=DOMAIN), **trust).text
        assert "PLAIN" not in Session([balancer]).mechanisms()
        assert f"{secure}/http-bind/" in requests.get(f"{secure}/.well-known/host-meta", **trust).text
        assert requests.get(f"{secure}/plugins/restapi/v1/users", headers={"Authorization": SECRET}, **trust).status_code == 404


@each_balancer
def test_components_reach_every_node_without_a_proxy_header(balancer):
    for _ in range(3):
        with socket.create_connection(("127.0.0.1", balancer.ports["components"]), TIMEOUT) as stream:
            stream.sendall(f"<stream:stream xmlns='jabber:component:accept' xmlns:stream='http://etherx.jabber.org/streams' to='x.{DOMAIN}'>".encode())
            read_until(stream, b"host-unknown")
    if has_statistics(balancer):
        assert sessions_per_node(balancer, "components") == [1, 1, 1]


@pytest.fixture
def federation_balancer(balanced, tmp_path):
    """In front of one gateway, in a network of their own. The gateway admits one unauthenticated connection per address."""
    listeners = f'listen = "127.0.0.1:{STARTTLS_PORT}"\ntls_listen = "127.0.0.1:{TLS_PORT}"\nca = "{Authority(tmp_path).root.cert}"\n'
    with network_namespace():
        node = Node(f"{TRUSTING}[xmpp]\nlogins_per_address = 1\n[federation]\n{listeners}")
        try:
            node.serving()
            eventually(lambda: node.api("GET", "/system/readiness").ok, "the gateway")
            node.ports |= {"s2s": STARTTLS_PORT, "s2ss": TLS_PORT}
            with balanced([node] * 3) as balancer:
                yield balancer
        finally:
            node.kill()


@pytest.mark.needs("namespaces")
@each_balancer
def test_other_servers_reach_both_federation_ports_with_their_own_addresses(federation_balancer):
    header = f"<stream:stream xmlns='jabber:server' xmlns:stream='http://etherx.jabber.org/streams' to='{DOMAIN}' version='1.0'>"
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    with contextlib.ExitStack() as streams:
        for host, (port, feature) in enumerate([("s2s", b"<starttls"), ("s2ss", b"<dialback")] * 2, 2):
            stream = socket.create_connection(("127.0.0.1", federation_balancer.ports[port]), TIMEOUT, (f"127.0.0.{host}", 0))
            stream = streams.enter_context(tls.wrap_socket(stream) if port == "s2ss" else stream)
            stream.sendall(header.encode())
            read_until(stream, feature)
    if has_statistics(federation_balancer):
        assert [sum(sessions_per_node(federation_balancer, port)) for port in ("s2s", "s2ss")] == [2, 2]


@each_balancer
def test_every_protocol_passes_but_the_metrics_do_not(nodes, balancer):
    assert_everything_works(connect_everything(balancer, nodes), nodes[0])
    assert requests.get(f"{balancer.url}/metrics", timeout=TIMEOUT).status_code == 404


@each_balancer
def test_a_file_is_downloaded(nodes, balanced):
    url = put(nodes[0], People(), new_user(nodes[0]), "a.jpg", b"picture")
    with balanced(nodes[:1]) as balancer:
        balancer.certificate = nodes[0].certificate
        assert https(balancer, "GET", url).data == b"picture"


@each_balancer
def test_requests_avoid_drained_nodes_and_undrain_works_when_all_are_drained(nodes, balancer):
    ids = [node_id(node) for node in nodes]
    eventually(lambda: answering_nodes(balancer) == set(ids), "requests at every node")
    try:
        for node in nodes:
            assert node.api("POST", "/cluster/drain", own=True).ok
        if has_statistics(balancer):
            eventually(lambda: requests.get(f"{balancer.url}{API}/users", timeout=TIMEOUT).status_code == 503, "that no node is in service")
        assert Console(balancer).get("cluster").url.endswith("/cluster")
        run_cli(balancer, "cluster", "undrain", "--node", ids[1], check=True)
        eventually(lambda: answering_nodes(balancer) == {ids[1]}, "requests only at the undrained node")
    finally:
        for node in nodes:
            node.api("DELETE", "/cluster/drain", own=True)


def test_the_status_is_reachable_without_a_quorum(nodes):
    with contextlib.ExitStack() as stack:
        balancers = [stack.enter_context(balanced(nodes)) for balanced in BALANCERS.values()]
        Console(nodes[0]).get("cluster")  # caches a status with a quorum
        for node in nodes[1:]:
            crash(node)
            stack.callback(node.resume)
        eventually(lambda: balancers[0].server("nodes", 0)["status"] == "DOWN", "that no node is in service")
        eventually(lambda: nodes[0].api("GET", "/system/liveness", headers={"X-Hearth-Require-Ready": "1"}).status_code == 503, "the end of the lease")
        for balancer in balancers:
            assert "no quorum, this node reaches 1 of 3 voters" in text(Console(balancer).get("cluster"))
            assert "quorum" in run_cli(balancer, "cluster", "status").stdout


@contextlib.contextmanager
def fake_node(status, delay=0):
    """Is always ready, and records the idempotency keys of writes, which take `delay` seconds. Without a status, it hangs up on them."""
    keys = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self, status=200):
            self.wfile.write(f"HTTP/1.1 {status} X\r\nContent-Length: 0\r\nConnection: close\r\n\r\n".encode())

        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            keys.append(self.headers["Idempotency-Key"])
            time.sleep(delay)
            if status:
                self.do_GET(status)

    with http.server.ThreadingHTTPServer(("127.0.0.1", free_port()), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield types.SimpleNamespace(url=f"http://127.0.0.1:{server.server_port}", ports={}, keys=keys)
        finally:
            server.shutdown()


@each_balancer
@pytest.mark.parametrize("failure", [503, None])
def test_every_attempt_at_a_write_has_the_same_key(balanced, failure):
    def write(balancer, key=None):
        return requests.post(f"{balancer.url}{API}/users", "{}", headers={"Idempotency-Key": key}, timeout=TIMEOUT).status_code

    with fake_node(failure) as bad, fake_node(201) as good:
        with balanced([bad, good]) as balancer:
            assert [write(balancer, key) for key in (None, None, "mine")] == [201] * 3
        assert len(set(filter(None, good.keys))) == 3 and good.keys[2] == "mine"
        assert bad.keys and set(bad.keys) <= set(good.keys)
        bad.keys.clear()
        with balanced([bad, bad]) as balancer:
            assert write(balancer) >= 502
        assert len(bad.keys) > 2 and len(set(bad.keys)) == 1


@each_balancer
def test_a_slow_write_succeeds_and_one_that_is_long_by_design_is_sent_once(balanced):
    def write(path):
        return requests.post(balancer.url + path, "{}", headers={"Idempotency-Key": path}, timeout=TIMEOUT).status_code

    long = [f"{OWN}/import", f"{OWN}/cluster/compact", "/console/import"]
    paths = [f"{API}/groups", *long]
    with fake_node(201, MAX_HOLD_S + 1) as slow, balanced([slow, slow]) as balancer, concurrent.futures.ThreadPoolExecutor(len(paths)) as pool:
        assert list(pool.map(write, paths)) == [201] * len(paths)
    assert [slow.keys.count(path) for path in long] == [1] * len(long)
    assert slow.keys.count(paths[0]) == (1 if has_statistics(balancer) else 2)


def stopped_node():
    return types.SimpleNamespace(url=f"http://{free_address()}", ports={})


def assert_unavailable(answer, content_type):
    assert (answer.status_code, answer.headers["Retry-After"], answer.headers["Content-Type"]) == (503, "1", content_type)
    if content_type == "application/json":
        assert answer.json() == {"resource": "", "message": "No node is available", "exception": "ServiceUnavailableException"}
    else:
        assert "<message>No node is available</message>" in answer.text


@each_balancer
def test_without_any_node_the_error_has_the_format_of_the_api(balanced):
    accepted = {
        "application/xml": [None, "*/*", "application/xml, application/json;q=0.5"],
        "application/json": ["application/json", "application/json, text/plain, */*", "application/json, application/xml;q=0.5"],
    }
    with balanced([stopped_node()]) as balancer:
        for content_type, headers in accepted.items():
            for header in headers:
                assert_unavailable(requests.get(f"{balancer.url}{API}/users", headers={"Accept": header}, timeout=TIMEOUT), content_type)


@each_balancer
def test_the_error_is_in_json_also_when_every_attempt_fails_at_a_ready_node(balanced):
    with fake_node(None) as bad, balanced([bad, bad]) as balancer:
        answer = requests.post(f"{balancer.url}{API}/users", "{}", headers={"Accept": "application/json"}, timeout=TIMEOUT)
    assert bad.keys and answer.status_code >= 502
    assert (answer.headers["Content-Type"], answer.json()["exception"]) == ("application/json", "ServiceUnavailableException")


@each_balancer
def test_a_failover_logs_no_secret(balanced, capfd):
    def add_user(balancer):
        query = {"type": "add", "secret": SECRET, "username": "ann", "password": "her-password"}
        return requests.get(f"{balancer.url}{API}/userservice", params=query, timeout=TIMEOUT).status_code

    with fake_node(200) as good, balanced([stopped_node(), good, stopped_node()]) as balancer:
        eventually(lambda: add_user(balancer) == 200, "the failover")
        assert [add_user(balancer) for _ in range(3)] == [200] * 3
    with balanced([stopped_node()]) as balancer:
        assert add_user(balancer) == 503

    # The fake node logs nothing, so this is the balancer's output.
    log = "".join(capfd.readouterr())
    assert SECRET not in log and "her-password" not in log


@each_balancer
def test_the_largest_bearer_token_reaches_a_node(balanced):
    with fake_node(200) as node, balanced([node]) as balancer:
        assert requests.get(f"{balancer.url}{API}/users", headers={"Authorization": "Bearer " + "a" * 32 * 1024}, timeout=TIMEOUT).ok


@pytest.mark.parametrize("file", ["haproxy.cfg", "nginx.conf"])
def test_the_script_reproduces_the_shipped_file_and_rejects_a_port(file):
    command = [BALANCER_CONFIG, "--ipv4-only", file.partition(".")[0]]
    assert subprocess.check_output([*command, "node1", "node2", "node3"]) == BALANCER_CONFIG.with_name(file).read_bytes()
    refused = subprocess.run([*command, "node1:9090"], capture_output=True, text=True, check=False)
    assert (refused.returncode, refused.stdout) == (2, "") and "without a port" in refused.stderr


@each_balancer
def test_a_retried_write_of_the_user_service_applies_once(nodes, balancer):
    def add(url, **headers):
        query = {"type": "add", "secret": SECRET, "username": name, "password": "secret", "groups": name}
        return requests.get(f"{url}{API}/userservice", params=query, headers=headers, timeout=TIMEOUT).text

    enabled = {"key": "plugin.userservice.enabled", "value": "true"}
    assert nodes[0].api("POST", "/system/properties", json=enabled).ok
    name = f"user{time.monotonic_ns()}"
    for node in nodes:
        eventually(lambda node=node: "<result>ok" in add(node.url, **{"Idempotency-Key": name}), "the first response")
    assert "UserAlreadyExistsException" in add(balancer.url)
