"""Unmodified xmpp.js and Strophe.js log in with login tokens. test_tutorial.py runs Strophe.js in a browser."""

import os
import subprocess

import pytest

from auth.tls import HTTPS, https_port, install, ready
from harness import npm
from harness.certificates import Authority
from harness.cluster import start_cluster
from harness.login_tokens import issue, listed, revoke
from harness.node import DOMAIN
from harness.waiting import TIMEOUT

pytestmark = pytest.mark.needs("npm")


@pytest.fixture(scope="module")
def xmppjs(tmp_path_factory):
    return npm.install("xmppjs", tmp_path_factory.mktemp("xmppjs"))


@pytest.fixture(scope="module")
def strophe(tmp_path_factory):
    return npm.install("strophe", tmp_path_factory.mktemp("strophe"))


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority"))


@pytest.fixture(scope="module")
def cluster(xmppjs, authority):
    """It has the user ann, and HTTPS, because PLAIN is offered only over TLS."""
    nodes = ready(start_cluster(config=HTTPS))
    assert install(nodes[0], authority.issue()).returncode == 0
    yield nodes
    for node in nodes:
        node.kill()


@pytest.fixture
def token(cluster):
    """A token from a node at which the clients do not log in."""
    token = issue(cluster[0], "ann")
    for node in cluster:
        assert listed(node, "ann")  # a linearizable read, so the node also has the certificate
    return token


def websocket(node):
    return node.url.replace("http", "ws") + "/ws/"


def assert_logs_in_until_revoked(cluster, token, modules, arguments, refusal, **environment):
    def log_in():
        command = ["node", "login.mjs", *arguments]
        return subprocess.run(command, cwd=modules, env=os.environ | environment, check=False, capture_output=True, text=True, timeout=TIMEOUT)

    accepted = log_in()
    assert accepted.returncode == 0 and accepted.stdout.startswith(f"ann@{DOMAIN}/"), accepted.stdout + accepted.stderr
    assert revoke(cluster[0], "ann", token).status_code == 200
    refused = log_in()
    assert (refused.returncode, refused.stdout) == (1, "") and refusal in refused.stderr, refused.stderr


@pytest.mark.parametrize("way", ["starttls", "tls", "websocket"])
def test_xmppjs_logs_in_with_a_token(xmppjs, cluster, token, way):
    node = cluster[1]
    urls = {"starttls": f"xmpp://127.0.0.1:{node.ports['starttls']}", "tls": f"xmpps://127.0.0.1:{node.ports['tls']}", "websocket": websocket(node)}
    assert_logs_in_until_revoked(cluster, token, xmppjs, [urls[way], DOMAIN, "ann", token["password"]], "not-authorized")


@pytest.mark.parametrize("mechanism", ["SCRAM-SHA-256", "SCRAM-SHA-1", "PLAIN"])
def test_strophe_logs_in_with_a_token(strophe, cluster, authority, token, mechanism):
    arguments = [f"wss://127.0.0.1:{https_port(cluster[2])}/ws/", token["jid"], token["password"], mechanism]
    assert_logs_in_until_revoked(cluster, token, strophe, arguments, "authentication failed", NODE_EXTRA_CA_CERTS=str(authority.root.cert))
