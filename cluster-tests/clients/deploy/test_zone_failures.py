"""Six nodes in three zones, under steady load through HAProxy and nginx, lose each zone in turn and are then all restarted."""

import concurrent.futures
import contextlib
import itertools
import threading

import pytest
import requests

from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.network import Network
from harness.node import SECRET, Node
from harness.pagination import API
from harness.process import crash
from harness.servers.balancers import BALANCERS
from harness.servers.haproxy import TRUSTING
from harness.waiting import TIMEOUT, eventually

ZONES = ("a", "a", "b", "b", "c", "c")
ROUND_TRIP_S = 0.030


class Load(threading.Thread):
    """Creates groups through a load balancer and reads each back, without retries."""

    def __init__(self, name, balancer):
        super().__init__(name=name, daemon=True)
        self.url, self.stopping = f"{balancer.url}{API}/groups", threading.Event()
        self.acknowledged, self.failures, self.stale = [], [], []
        self.start()

    def run(self):
        with requests.Session() as session:
            session.headers["Authorization"] = SECRET
            for number in itertools.takewhile(lambda _: not self.stopping.wait(0.05), itertools.count()):
                group = f"{self.name}-{number}"
                try:
                    session.post(self.url, json={"name": group}, timeout=TIMEOUT).raise_for_status()
                    self.acknowledged.append(group)
                    read = session.get(f"{self.url}/{group}", timeout=TIMEOUT)
                    if read.status_code == 404:
                        self.stale.append(group)
                    read.raise_for_status()
                except requests.RequestException as error:
                    self.failures.append(f"{group}: {error} {getattr(error.response, 'text', '')}")

    def close(self):
        self.stopping.set()
        self.join()


def wait_for_writes(loads):
    goals = {load: len(load.acknowledged) + len(ZONES) for load in loads}
    eventually(lambda: all(len(load.acknowledged) >= goal for load, goal in goals.items()), "writes through both load balancers")


def wait_until_redundant(nodes):
    eventually(lambda: all(node.api("GET", "/system/readiness").ok for node in nodes), "ready nodes")
    eventually(lambda: nodes[0].api("GET", "/cluster", own=True).json().get("toleratesZoneFailure"), "that any zone may fail")


def on_all(action, nodes):
    with concurrent.futures.ThreadPoolExecutor(len(nodes)) as pool:
        list(pool.map(action, nodes))


def drain_and_restart(node):
    run_cli(node, "cluster", "drain", "--wait", via="data-dir", check=True, timeout=len(ZONES) * TIMEOUT)
    node.restart()


@pytest.mark.needs(*BALANCERS)
def test_losing_a_zone_loses_no_write_and_restarting_all_nodes_fails_no_request():
    network = Network(delay=lambda one, other: 0 if ZONES[one] == ZONES[other] else ROUND_TRIP_S / 2)
    nodes = start_cluster(len(ZONES), network, lambda index: f'{TRUSTING}[cluster]\nzone = "{ZONES[index]}"\n')
    with contextlib.ExitStack() as stack:
        for node in nodes:
            stack.callback(node.kill)
        wait_until_redundant(nodes)
        balancers = {name: stack.enter_context(balanced(nodes)) for name, balanced in BALANCERS.items()}
        loads = [stack.enter_context(contextlib.closing(Load(name, balancer))) for name, balancer in balancers.items()]
        wait_for_writes(loads)

        for zone in sorted(set(ZONES)):
            lost = [node for node, its_zone in zip(nodes, ZONES, strict=True) if its_zone == zone]
            on_all(crash, lost)
            wait_for_writes(loads)
            on_all(Node.resume, lost)
            wait_until_redundant(nodes)

        wait_for_writes(loads)
        for load in loads:
            load.failures.clear()  # A request may fail when a zone does.
        on_all(drain_and_restart, nodes)
        wait_until_redundant(nodes)
        wait_for_writes(loads)
        for load in loads:
            load.close()

        assert [problem for load in loads for problem in load.failures + load.stale] == []
        acknowledged = {group for load in loads for group in load.acknowledged}
        for number, node in enumerate(nodes):
            assert acknowledged <= {group["name"] for group in node.api("GET", "/groups").json()["groups"]}
            assert int(balancers["haproxy"].server("nodes", number)["stot"]) > 0
