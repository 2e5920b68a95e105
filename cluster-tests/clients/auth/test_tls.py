"""HTTPS for the API and the console, and the cluster certificate."""

import asyncio
import base64
import hashlib
import json
import os
import shutil
import socket
import ssl

import pytest
import requests
from slixmpp.util.sasl import client as sasl

from auth.scram import EndPoint, binding
from auth.tls import HTTPS, https_port, install, ready
from harness.certificates import Authority, Issued, pebble, presented
from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.libfaketime import on_day
from harness.node import DOMAIN, PASSWORD, SECRET, Node, is_listening
from harness.ports import free_ports
from harness.uploads import LISTENER
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw, WebSocket

API = "/plugins/restapi/v1"


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority"))


@pytest.fixture(scope="module")
def cluster():
    nodes = ready(start_cluster(config=LISTENER + HTTPS))
    yield nodes
    for node in nodes:
        assert node.stop() == 0, "".join(node.log)


@pytest.fixture
def installed(cluster, authority):
    issued = authority.issue()
    done = install(cluster[0], issued)
    assert (done.returncode, done.stderr) == (0, "")
    assert_in_use(cluster, issued)
    return issued


def https(node, authority, method, path, **more) -> requests.Response:
    url = f"https://127.0.0.1:{https_port(node)}{path}"
    return requests.request(method, url, verify=str(authority.root.cert), timeout=TIMEOUT, allow_redirects=False, **more)


def assert_in_use(nodes, issued):
    for node in nodes:
        assert node.api("GET", "/users/ann").ok  # a linearizable read, so the node has applied the change
        assert {presented(port) for port in (https_port(node), node.ports["tls"], node.ports["files"])} == {issued.der()}
        assert Raw(node).start_tls().socket.getpeercert(binary_form=True) == issued.der()


def audit(node) -> list[dict]:
    return [entry for entry in node.api("GET", "/logs/security").json()["logs"] if "cluster certificate" in entry["summary"]]


def finding(node) -> str:
    findings = node.api("GET", "/cluster", own=True).json()["health"]["findings"]
    return "".join(one["message"] for one in findings if one["check"] == "certificate")


def test_https_serves_what_http_does(cluster, authority, installed):
    for path in (f"{API}/users/ann", f"{API}/system/liveness", "/metrics", "/console/login"):
        assert https(cluster[1], authority, "GET", path, headers={"Authorization": SECRET}).status_code == 200, path
    assert https(cluster[1], authority, "GET", f"{API}/users").status_code == 401
    assert '"href":"wss://127.0.0.1:' in https(cluster[1], authority, "GET", "/.well-known/host-meta.json").text


def test_a_console_login_over_https_gets_a_secure_cookie(cluster, authority, installed):
    def log_in(scheme):
        origin = {"Origin": f"{scheme}://127.0.0.1:{https_port(cluster[1])}"}
        return https(cluster[1], authority, "POST", "/console/login", data={"name": "admin", "password": PASSWORD}, headers=origin)

    assert log_in("http").status_code == 403
    cookie = log_in("https").headers["Set-Cookie"]
    assert cookie.startswith("__Host-hearth=") and "; Secure" in cookie
    page = https(cluster[1], authority, "GET", "/console/users", headers={"Cookie": cookie.split(";")[0]})
    assert page.status_code == 200 and "ann" in page.text


class SecureWebSocket(WebSocket):
    def __init__(self, node, authority):
        context = ssl.create_default_context(cafile=authority.root.cert)
        self.socket = context.wrap_socket(socket.create_connection(("127.0.0.1", https_port(node)), TIMEOUT), server_hostname=DOMAIN)
        upgrade = f"Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: {base64.b64encode(bytes(16)).decode()}\r\n"
        protocol = "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: xmpp\r\n"
        self.socket.sendall(f"GET /ws/ HTTP/1.1\r\nHost: {DOMAIN}\r\n{upgrade}{protocol}\r\n".encode())
        self.stream = self.socket.makefile("rb")
        assert b" 101 " in self.stream.readline()
        while self.stream.readline().strip():
            pass


def test_a_websocket_over_tls_counts_as_secure(cluster, authority, installed):
    client = SecureWebSocket(cluster[2], authority).login("ann")  # PLAIN needs a secure connection
    assert cluster[2].sessions()[f"ann@{DOMAIN}/ws"]["secure"]
    client.stream.close()
    client.socket.close()


@pytest.mark.parametrize("way", ["starttls", "tls"])
def test_channel_binding_follows_the_certificate(cluster, authority, installed, monkeypatch, way):
    monkeypatch.setitem(sasl.MECHANISMS, "SCRAM-SHA-256-PLUS", EndPoint)
    monkeypatch.setattr(cluster[1], "certificate", authority.root.cert)

    async def run():
        client = binding("SCRAM-SHA-256-PLUS")
        await client.login(cluster[1], way)
        await client.disconnect()

    asyncio.run(run())


def test_a_repetition_and_a_dry_run_change_nothing(cluster, authority, installed):
    before = audit(cluster[0])
    assert install(cluster[1], installed).returncode == 0
    for done in (install(cluster[1], authority.issue(), "--dry-run"), run_cli(cluster[1], "certificate", "delete", "--dry-run", via="data-dir")):
        assert done.returncode == 0 and "nothing was changed" in done.stdout + done.stderr
    assert audit(cluster[0]) == before
    assert_in_use(cluster, installed)


@pytest.mark.needs("libfaketime")
def test_an_unusable_certificate_is_rejected(cluster, authority, installed):
    good, other = authority.issue().body(), authority.issue("other.example")
    for body, reason in [
        ({**good, "chain": "text"}, "no certificate found"),
        ({**good, "key": good["chain"]}, "no key found"),
        ({**good, "key": other.body()["key"]}, "does not match"),
        ({**good, "chain": good["chain"] * 200}, "at most 65536 bytes"),
        (authority.issue(key=["rsa:1024"]).body(), "not supported"),
        (authority.issue(environment=on_day(-91)).body(), "expired"),
        (authority.issue(environment=on_day(2)).body(), "not valid yet"),
        ({**good, "chain": good["chain"][:-100]}, "truncated or damaged"),
        (authority.issue(usage="clientAuth").body(), "lacks serverAuth"),
        (other.body(), f"does not cover the domain {DOMAIN}"),
    ]:
        answer = cluster[1].api("PUT", "/certificate", own=True, json=body)
        assert answer.status_code == 400 and reason in answer.json()["message"], answer.text
    assert_in_use(cluster, installed)
    assert "does not match the domain" in install(cluster[1], other, "--force").stderr
    assert_in_use(cluster, other)
    eventually(lambda: "the cluster certificate does not match" in finding(cluster[0]), "the finding")


def test_files_joined_without_a_newline_keep_their_chain(cluster, authority):
    issued = authority.issue()
    issued.cert.write_text("\ufeff" + issued.cert.read_text().replace("-----\n-----", "-" * 10), "utf-8")
    done = install(cluster[0], issued)
    assert (done.returncode, done.stderr) == (0, "") and "CN=Test CA" in done.stdout and "2 certificates" in done.stdout
    assert run_cli(cluster[0], "certificate", "show", "--quiet", via="data-dir").stdout == f"{DOMAIN}\n"


def test_a_missing_chain_and_an_ed25519_key_get_warnings(cluster, authority):
    issued = authority.issue(key=["ed25519"])
    issued.cert.write_text(ssl.DER_cert_to_PEM_cert(issued.der()))
    done = install(cluster[0], issued, "--dry-run")
    assert done.returncode == 0 and "lacks the issuer's certificate" in done.stderr and "Ed25519" in done.stderr


@pytest.mark.needs("libfaketime")
def test_an_expired_issuer_needs_force_but_starts_a_node(cleanup, cluster, authority, tmp_path):
    issued, reason = Authority(tmp_path, on_day(-400)).issue(), "certificate 2 of the chain has expired"
    refused = install(cluster[0], issued)
    assert refused.returncode != 0 and reason in refused.stderr
    assert install(cluster[0], issued, "--force").returncode == 0
    eventually(lambda: reason in finding(cluster[0]), "the finding")
    assert install(cluster[0], authority.issue()).returncode == 0
    eventually(lambda: not finding(cluster[0]), "the end of the finding")
    node = Node(f"[xmpp]\n{issued.config()}").serving()
    cleanup.callback(node.kill)
    eventually(lambda: reason in finding(node), "the finding for the files")


def test_no_api_key_has_access(cluster, authority, installed):
    scopes = ["cluster:write", "properties:write", "keys:write"]
    key = cluster[0].api("POST", "/keys", own=True, json={"name": "operator", "scopes": scopes, "expires": None}).json()["key"]
    for method, body in [("GET", None), ("PUT", authority.issue().body()), ("DELETE", None)]:
        assert cluster[0].api(method, "/certificate", own=True, json=body, headers={"Authorization": f"Bearer {key}"}).status_code == 403


def test_the_key_is_never_shown_even_if_the_chain_contains_it(cluster, authority, tmp_path):
    node, issued, both = cluster[0], authority.issue(), tmp_path / "both.pem"
    both.write_text(issued.key.read_text() + issued.cert.read_text())
    start = node.api("GET", "/changes", own=True).json()["next"]
    done = install(node, Issued(both, both))
    fingerprint = hashlib.sha256(issued.der()).digest().hex(":").upper()
    assert fingerprint in done.stdout and any(fingerprint in entry["details"] for entry in audit(node))
    assert json.loads(run_cli(node, "certificate", "show", "--json", via="data-dir").stdout)["certificate"]["names"] == [DOMAIN]
    answers = [node.api("GET", path, own=True) for path in ("/certificate", "/export", f"/changes?after={start}")]
    answers += [node.api("GET", path) for path in ("/logs/security", "/system/properties")]
    assert all(answer.ok for answer in answers)
    shown = done.stdout + "".join(answer.text for answer in answers) + "".join(node.log)
    assert issued.key.read_text().splitlines()[1] not in shown


def test_deleting_returns_to_the_self_signed_certificates(cluster, installed):
    assert run_cli(cluster[0], "certificate", "delete", "--yes", via="data-dir").returncode == 0
    for node in cluster:
        assert_in_use([node], Issued(node.certificate, node.data / "xmpp-key.pem"))
        eventually(lambda node=node: not (node.data / "cluster-key.pem").exists(), "the removal of the copy")
    assert run_cli(cluster[0], "certificate", "delete", "--yes", via="data-dir").returncode == 3


def test_it_works_as_a_hook_without_arguments(cluster, authority, tmp_path):
    assert run_cli(cluster[0], "certificate", "set", via="data-dir").returncode == 2
    certbot, lego = authority.issue(key=["rsa:2048"]), authority.issue()
    shutil.copy(certbot.cert, tmp_path / "fullchain.pem")
    shutil.copy(certbot.key, tmp_path / "privkey.pem")
    for issued, environment in [
        (certbot, {"RENEWED_LINEAGE": tmp_path}),
        (lego, {"LEGO_HOOK_CERT_PATH": lego.cert, "LEGO_HOOK_CERT_KEY_PATH": lego.key}),
    ]:
        assert run_cli(cluster[0], "certificate", "set", via="data-dir", environment=environment).returncode == 0
        assert_in_use(cluster, issued)


@pytest.mark.needs("pebble")
def test_lego_installs_and_renews_a_certificate_from_pebble(cluster, authority, tmp_path):
    hook, environment = f"{os.environ['HEARTH_BIN']} certificate set", {"HEARTH_DATA_DIR": str(cluster[1].data)}
    with pebble(authority, tmp_path) as lego:
        issued = lego("run", "--run-hook", hook, environment=environment)
        assert_in_use(cluster, issued)
        first = issued.der()
        lego("renew", "--days", "9999", "--no-random-sleep", "--renew-hook", hook, environment=environment)
        assert issued.der() != first
        assert_in_use(cluster, issued)


def test_a_node_keeps_it_after_a_crash_without_a_quorum(cleanup, authority):
    nodes, issued = start_cluster(config=HTTPS), authority.issue()
    for node in nodes:
        cleanup.callback(node.kill)
    assert install(ready(nodes)[0], issued).returncode == 0
    eventually((nodes[1].data / "cluster-cert.pem").exists, "the copy")
    for node in nodes:
        node.process.kill()
        node.process.wait()
        node.follower.join()
    nodes[1].resume()
    assert presented(https_port(nodes[1])) == presented(nodes[1].ports["tls"]) == issued.der()


@pytest.mark.needs("libfaketime")
def test_files_take_precedence_and_are_reloaded_without_xmpp(cleanup, authority):
    own, new = authority.issue("admin.example"), authority.issue("admin.example", environment=on_day(-80))
    node = Node(HTTPS + own.config() + "[xmpp]\nenabled = false\n").serving()
    cleanup.callback(node.kill)
    assert "does not use this certificate for HTTPS, because its configuration sets rest.cert" in install(node, authority.issue()).stderr
    assert "rest.cert" in run_cli(node, "certificate", "show", via="data-dir").stderr
    first = own.der()
    assert presented(https_port(node)) == first and not finding(node)
    own.cert.write_text("not a certificate")
    eventually(lambda: "no certificate found" in run_cli(node, "cluster", "workers", "--json", via="data-dir").stdout, "the failed reload")
    assert presented(https_port(node)) == first
    shutil.copy(new.key, own.key)
    shutil.copy(new.cert, own.cert)
    eventually(lambda: presented(https_port(node)) == new.der(), "the new certificate")
    eventually(lambda: "the HTTPS certificate expires on" in finding(node), "the warning")


def test_a_starting_node_answers_probes_over_https(cleanup, authority):
    port, *members = free_ports(3)
    own, absent = (f"127.0.0.1:{member}" for member in members)
    options = ["--cluster-listen", own, "--cluster-seeds", f"{own},{absent}", "--cluster-bootstrap-expect", "2"]
    node = Node(f'[rest]\ntls_listen = "127.0.0.1:{port}"\n[xmpp]\n{authority.issue().config()}', options)
    cleanup.callback(node.kill)
    eventually(lambda: is_listening("127.0.0.1", port), "the HTTPS port")
    for path, status in [("/system/liveness", 200), ("/system/readiness", 503), ("/users", 503)]:
        assert requests.get(f"https://127.0.0.1:{port}{API}{path}", verify=str(authority.root.cert), timeout=TIMEOUT).status_code == status


def test_a_certificate_with_the_size_and_time_of_the_old_one_is_loaded(cleanup, authority):
    own, new = authority.issue(), authority.issue()

    def put(issued):
        for target, source in ((own.key, issued.key), (own.cert, issued.cert)):
            target.write_text(source.read_text().ljust(4096, "\n"))
            os.utime(target, (0, 0))

    put(own)
    node = Node(HTTPS + own.config()).serving()
    cleanup.callback(node.kill)
    put(new)
    eventually(lambda: presented(https_port(node)) == new.der(), "the new certificate")


def test_federation_needs_a_certificate_that_covers_the_rooms(cleanup, authority):
    node = Node(f'[federation]\nlisten = "127.0.0.1:{free_ports(1)[0]}"\n').serving()
    cleanup.callback(node.kill)
    assert install(node, authority.issue()).returncode == 0
    eventually(lambda: f"does not cover conference.{DOMAIN}" in finding(node), "the warning")
