"""A cluster whose nodes are in different regions works with the default configuration."""

import contextlib
import queue
import socket
import threading
import time

import pytest

from harness.cluster import start_cluster
from harness.metrics import is_leader
from harness.ports import free_port
from harness.rest import create_user
from harness.uploads import LISTENER, People, https, put
from harness.waiting import eventually


class DelayingNetwork:
    """A TCP proxy in front of each node that adds latency without limiting throughput."""

    def __init__(self, round_trip: float):
        self.round_trip = round_trip
        # New connections carry nothing before this time.
        self.handshakes_resume = 0.0

    def add(self, _: int, port: int) -> tuple[str, str]:
        """Returns the address where the node has to listen, and the address of its proxy."""
        proxy = socket.create_server(("127.0.0.1", free_port()))
        threading.Thread(target=self._accept, args=(proxy, port), daemon=True).start()
        return f"127.0.0.1:{port}", f"127.0.0.1:{proxy.getsockname()[1]}"

    def _accept(self, proxy: socket.socket, port: int):
        while True:
            caller, _ = proxy.accept()
            try:
                callee = socket.create_connection(("127.0.0.1", port))
            except OSError:
                caller.close()
                continue
            # A real TCP handshake takes one round trip before the first byte can be sent.
            connected = max(time.monotonic() + self.round_trip, self.handshakes_resume)
            for source, target in ((caller, callee), (callee, caller)):
                target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                in_flight = queue.SimpleQueue()
                threading.Thread(target=self._read, args=(source, in_flight, connected), daemon=True).start()
                threading.Thread(target=self._deliver, args=(target, in_flight), daemon=True).start()

    def _read(self, source: socket.socket, in_flight: queue.SimpleQueue, connected: float):
        while True:
            try:
                data = source.recv(65536)
            except OSError:
                data = b""
            in_flight.put((max(time.monotonic(), connected) + self.round_trip / 2, data))
            if not data:
                return

    @staticmethod
    def _deliver(target: socket.socket, in_flight: queue.SimpleQueue):
        with contextlib.suppress(OSError):
            while True:
                due, data = in_flight.get()
                time.sleep(max(0, due - time.monotonic()))
                if not data:
                    return target.shutdown(socket.SHUT_RDWR)
                target.sendall(data)


def is_ready(node):
    return node.api("GET", "/system/readiness").status_code == 200


@pytest.mark.smoke
@pytest.mark.timing
def test_a_cluster_forms_serves_and_fails_over_at_a_round_trip_of_300_ms():
    nodes = start_cluster(network=DelayingNetwork(0.3), config=LISTENER)
    try:
        eventually(lambda: all(map(is_ready, nodes)), "every node to be ready")
        create_user(nodes[0], "ann")
        for number in range(9):
            assert nodes[number % 3].api("POST", "/groups", json={"name": f"g{number}"}).status_code == 201
            assert nodes[(number + 1) % 3].api("GET", f"/groups/g{number}").status_code == 200
        picture = bytes(range(256)) * 4000
        url = put(nodes[1], People(), "ann", "far.jpg", picture)
        assert [https(node, "GET", url).data == picture for node in nodes] == [True] * 3

        leader = eventually(lambda: next((node for node in nodes if is_leader(node)), None), "a leader")
        leader.process.kill()
        for number, node in enumerate(node for node in nodes if node is not leader):
            create_user(node, f"survivor{number}")
    finally:
        for node in nodes:
            node.kill()


@pytest.mark.timing
def test_an_upload_outlasts_handshakes_that_time_out_once():
    network = DelayingNetwork(0)
    nodes = start_cluster(network=network, config=LISTENER)
    try:
        create_user(nodes[0], "ann")
        people = People()
        _, url, token = people.slot(nodes[0], "ann", "slow.jpg", 5)

        network.handshakes_resume = time.monotonic() + 1.5
        done = https(nodes[0], "PUT", url, body=b"image", headers={"Authorization": token})
        assert done.status == 201, done.data
    finally:
        for node in nodes:
            node.kill()


@pytest.mark.timing
def test_the_log_names_a_round_trip_that_is_too_long():
    network = DelayingNetwork(0)
    nodes = start_cluster(network=network)
    try:
        network.round_trip = 0.5
        warning = "the round trip to the leader is longer than a cluster supports"
        eventually(lambda: any(warning in line for node in nodes for line in node.log), "the warning")
    finally:
        for node in nodes:
            node.kill()
