"""xmpp.js, the library of browsers and bots: logins over TCP, TLS and WebSocket, and what devices share."""

import subprocess

import pytest

from harness import npm
from harness.cluster import start_cluster
from harness.node import DOMAIN
from harness.rest import create_user
from harness.waiting import TIMEOUT
from harness.xmpp.client import wait_for_pubsub

pytestmark = pytest.mark.needs("npm")


@pytest.fixture(scope="module")
def modules(tmp_path_factory):
    return npm.install("xmppjs", tmp_path_factory.mktemp("xmppjs"))


@pytest.mark.parametrize("way", ["starttls", "tls", "websocket"])
def test_xmppjs_logs_in(node, modules, way):
    create_user(node, "jane")
    urls = {
        "starttls": f"xmpp://127.0.0.1:{node.ports['starttls']}",
        "tls": f"xmpps://127.0.0.1:{node.ports['tls']}",
        "websocket": node.url.replace("http", "ws") + "/ws/",
    }
    command = ["node", "login.mjs", urls[way], DOMAIN, "jane", "secret"]
    done = subprocess.run(command, cwd=modules, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.strip().startswith(f"jane@{DOMAIN}/")


def test_devices_share_bookmarks_pictures_and_keys_though_a_node_dies(modules):
    nodes = start_cluster()
    create_user(nodes[0], "jane")
    wait_for_pubsub(nodes[0], "jane")
    urls = [node.url.replace("http", "ws") + "/ws/" for node in nodes[:2]]
    command = ["node", "devices.mjs", *urls, DOMAIN, "jane", "secret"]
    devices = subprocess.Popen(command, cwd=modules, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    assert devices.stdout.readline() == "heard\n"
    nodes[0].kill()
    out, _ = devices.communicate("\n", timeout=TIMEOUT)
    assert out == "tea@rooms cake@rooms current\n"
    for node in nodes[1:]:
        assert node.stop() == 0
