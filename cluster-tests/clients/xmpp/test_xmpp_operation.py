"""XMPP clients while a node is operated: certificates, stops, a lost majority, proxies and limits."""

import asyncio
import shutil
import signal
import socket
import ssl
import statistics
import time

import pytest

from harness.cluster import start_cluster
from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.servers.balancers import each_balancer
from harness.servers.haproxy import TRUSTING
from harness.waiting import eventually
from harness.xmpp.client import HEADER, Client, Raw, logged_in


def certificate(node) -> str:
    return ssl.get_server_certificate(("127.0.0.1", node.ports["tls"]))


@pytest.mark.smoke
def test_a_running_node_takes_a_new_certificate(node, cluster, tmp_path):
    def install(other):
        shutil.copy(other.certificate.with_name("xmpp-key.pem"), tmp_path / "key.pem")
        shutil.copy(other.certificate, tmp_path / "cert.pem")

    install(node)
    own = Node(options=["--xmpp-cert", tmp_path / "cert.pem", "--xmpp-key", tmp_path / "key.pem"]).serving()
    first = certificate(own)
    assert first.strip() == node.certificate.read_text().strip()
    old = Raw(own, "tls")
    install(cluster[0])
    eventually(lambda: certificate(own) != first, "the new certificate")
    assert certificate(own).strip() == cluster[0].certificate.read_text().strip()
    old.send(HEADER).until("</stream:features>")
    assert own.stop() == 0


@pytest.mark.smoke
@pytest.mark.timing
def test_clients_leave_a_node_that_has_lost_the_majority():
    async def run(nodes):
        client = Client("ann")
        await client.login(nodes[0])
        for node in nodes[1:]:
            node.process.send_signal(signal.SIGSTOP)
        assert (await client.wait("stream_error"))["condition"] == "system-shutdown"
        await client.wait("disconnected")
        assert "resource-constraint" in await asyncio.to_thread(lambda: Raw(nodes[0]).send(HEADER).rest())
        for node in nodes[1:]:
            node.process.send_signal(signal.SIGCONT)
        await asyncio.to_thread(eventually, lambda: nodes[0].api("GET", "/users/ann").status_code == 200, "a majority")
        async with logged_in(nodes[0], "ann"):
            pass

    nodes = start_cluster()
    try:
        create_user(nodes[0], "ann")
        asyncio.run(run(nodes))
    finally:
        for node in nodes:
            node.kill()


def test_a_client_that_logs_in_while_the_node_stops_is_told():
    node = Node().serving()
    silent, halfway = Raw(node), Raw(node).start_tls()
    halfway.send(HEADER).until("</stream:features>")
    assert node.stop() == 0
    for client in (silent, halfway):
        answer = client.rest()
        assert "<system-shutdown" in answer and answer.endswith("</stream:stream>"), answer


def test_a_client_that_is_too_fast_is_slowed_down_and_loses_nothing():
    node = Node("[xmpp]\nstanzas_per_s = 50\n").serving()
    create_user(node, "ann")
    client = Raw(node).start_tls().login("ann")
    begun = time.monotonic()
    client.send("".join(f"<iq type='get' id='p{n}'><ping xmlns='urn:xmpp:ping'/></iq>" for n in range(300)))
    for n in range(300):
        client.until(f"id='p{n}'")
    assert time.monotonic() - begun > 2
    assert node.stop() == 0


def test_an_unknown_user_takes_as_long_as_a_wrong_password():
    node = Node("[throttle]\nper_address = 0\nper_name = 0\n").serving()
    create_user(node, "ann")

    def measure(user):
        client = Raw(node, "tls")
        begun = time.monotonic()
        assert "not-authorized" in client.plain(user, "wrong")
        return time.monotonic() - begun

    def ratio():
        times = [(measure("ann"), measure("nobody")) for _ in range(15)]
        known, unknown = (statistics.median(column) for column in zip(*times))
        return unknown / known

    # Without a hash the ratio would be far below. Other load can disturb one attempt, not all.
    ratios = []
    eventually(lambda: ratios.append(ratio()) or 0.6 < ratios[-1] < 1.7, "times that are alike")
    assert node.stop() == 0


@pytest.mark.smoke
def test_a_proxy_names_the_address_of_the_client(node):
    trusting = Node('[proxies]\ntrusted = ["127.0.0.1"]\n').serving()
    for one, address in ((trusting, "192.0.2.1"), (node, "127.0.0.1")):
        create_user(one, "pat")
        client = Raw(one).send("PROXY TCP4 192.0.2.1 192.0.2.9 4711 5222\r\n").start_tls().login("pat")
        assert [session["hostAddress"] for session in one.sessions().values() if session["username"] == "pat"] == [address]
        client.socket.close()
    assert trusting.stop() == 0


@each_balancer
@pytest.mark.parametrize("way", ["starttls", "tls"])
def test_clients_log_in_through_the_balancer(way, balanced):
    node = Node(TRUSTING).serving()
    create_user(node, "ann")
    with balanced([node] * 3) as balancer:
        port = balancer.ports[way]

        def answers():
            with socket.create_connection(("127.0.0.1", port), 5, ("127.0.0.7", 0)) as client:
                client.settimeout(5)
                if way == "starttls":
                    client.sendall(HEADER.encode())
                    return client.recv(1)
                context = ssl.create_default_context(cafile=node.certificate)
                return context.wrap_socket(client, server_hostname=DOMAIN).version()

        def try_answers():
            try:
                return answers()
            except OSError:
                return None

        eventually(try_answers, "the balancer")
        client = Raw.__new__(Raw)
        client.attach(socket.create_connection(("127.0.0.1", port), 60, ("127.0.0.7", 0)))
        client.encrypt() if way == "tls" else client.start_tls()
        client.login("ann")
        assert [session["hostAddress"] for session in node.sessions().values()] == ["127.0.0.7"]
    assert node.stop() == 0
