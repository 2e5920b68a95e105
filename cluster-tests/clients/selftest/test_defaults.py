"""By default, a node has ports that no other test takes, and a cluster outlasts a pause of the machine."""

import socket
import subprocess
import sys
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

from harness.cluster import start_cluster
from harness.config import LONG_TIMERS, completed
from harness.node import Node
from harness.paths import SUITE
from harness.ports import BLOCK_SIZE, OWNED, free_port, free_ports
from harness.process import frozen
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.bosh import WEB


def test_another_process_gets_other_ports():
    command = [sys.executable, "-B", "-c", "from harness.ports import free_port; print(free_port())"]
    assert int(subprocess.check_output(command, cwd=SUITE)) not in OWNED


def test_a_port_in_use_is_skipped():
    with socket.create_server(("127.0.0.2", taken := free_port())):
        assert taken not in free_ports(BLOCK_SIZE)


def test_all_ports_of_a_node_are_owned_and_survive_a_restart(cleanup):
    def ports():
        eventually(lambda: node.ports.keys() == {"starttls", "tls", "files", "http", "https"}, "all listeners")
        return {urlsplit(node.url).port, *node.ports.values()}

    node = Node(WEB).serving()
    cleanup.callback(node.kill)
    before = ports()
    node.ports.clear()
    node.restart()
    assert ports() == before <= set(OWNED)


def test_the_settings_of_a_test_take_precedence():
    config = completed('[files]\nlisten = "127.0.0.1:1"\n[cluster]\ntransfer_after_ms = 1', is_member=True)
    assert tomllib.loads(config) == {"files": {"listen": "127.0.0.1:1"}, "cluster": LONG_TIMERS | {"transfer_after_ms": 1}}


def test_a_write_outlasts_a_pause_of_the_majority(cleanup):
    first, *others = nodes = start_cluster()
    for node in nodes:
        cleanup.callback(node.kill)
    create_user(first, "ann")
    with ThreadPoolExecutor() as pool, frozen(*others):
        write = pool.submit(first.api, "POST", "/groups", json={"name": "late"})
        time.sleep(4.5)  # longer than the product's default of fence_after_ms
    assert write.result().status_code == 201
