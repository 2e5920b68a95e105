"""`hearth cluster report` collects from every node that responds, names what is missing, and leaks no secret."""

import contextlib
import io
import json
import signal
import socket
import stat
import subprocess
import tarfile
import tomllib

import pytest
import requests

from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.node import CLUSTER_SECRET, PASSWORD, SECRET, Node
from harness.rest import node_id
from harness.waiting import TIMEOUT, eventually

UNMASKED = "[rest]\nmask_secrets = false\n"
NODE_FILES = ("hearth.toml", "metrics.txt", "warnings.log", "system.txt")
PROPERTIES = {
    "ldap.adminPassword": "planted-ldap-password",
    "xmpp.relay.secret": "planted-turn-secret",
    "plugin.other.apiToken": "planted-token",
    "jdbcProvider.connectionString": "user=ann;pwd=planted-jdbc",
    "rss.url": "https://ann:planted-userinfo@127.0.0.1/planted-path?key=planted-query",
    "plugin.motd.message": "The door code is planted-code",
}


@pytest.fixture
def cleanup():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def closed_port():
    """A port that is reserved for the test, and refuses connections."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]


def started(cleanup, *nodes):
    for node in nodes:
        cleanup.callback(node.kill)
    return [node.serving() for node in nodes]


def run_report(node, *arguments, secret=SECRET) -> subprocess.CompletedProcess:
    return run_cli(node, "cluster", "report", *arguments, via="url", environment={"HEARTH_API_SECRET": secret}, binary=True)


def unpack(archive: bytes) -> dict[str, str]:
    with tarfile.open(fileobj=io.BytesIO(archive), mode="r:gz") as tar:
        return {member.name.removeprefix("hearth-report/"): tar.extractfile(member).read().decode() for member in tar}


def report(node, secret=SECRET) -> tuple[dict[str, str], list[str]]:
    """The files of a report and its missing parts, which the README and standard error must both name."""
    done = run_report(node, "-", secret=secret)
    assert done.returncode == 0, done.stderr
    files = unpack(done.stdout)
    missing = [line.removeprefix("hearth: the report lacks ") for line in done.stderr.decode().splitlines()]
    assert missing == [line.strip() for line in files["README.txt"].partition("\nMissing:\n")[2].splitlines()]
    return files, missing


def reported_nodes(files) -> set[int]:
    return {int(name.split("/")[1]) for name in files if name.startswith("nodes/")}


def set_properties(node, properties):
    for key, value in properties.items():
        response = node.api("POST", "/system/properties", json={"key": key, "value": value})
        assert response.status_code == 201, response.text


def create_key(node, name, *scopes) -> str:
    return node.api("POST", "/keys", own=True, json={"name": name, "scopes": scopes, "expires": None}).json()["key"]


def assert_no_secret(files, *more):
    for name, content in files.items():
        for secret in ("planted", SECRET, PASSWORD, CLUSTER_SECRET, *more):
            assert secret not in content, f"{name} has {secret}"


@pytest.mark.timing
def test_a_report_has_every_part_of_every_node_that_responds(cleanup):
    nodes = started(cleanup, *start_cluster())
    first, frozen, dead = ids = [node_id(node) for node in nodes]
    files, missing = eventually(lambda: (found := report(nodes[0])) and not found[1] and found, "a complete report")
    common = {"README.txt", "status.json", "properties.json", "history-24h.json", "history-30d.json"}
    assert set(files) == common | {f"nodes/{one}/{name}" for one in ids for name in NODE_FILES}
    assert all(name in files["README.txt"] for name in files if name != "README.txt")
    assert json.loads(files["history-24h.json"])
    assert json.loads(files["history-30d.json"])
    status = json.loads(files["status.json"])
    assert status["workers"]
    assert "findings" in status["health"]
    names = {member["id"]: member["name"] for member in status["nodes"]}
    for node, one in zip(nodes, ids, strict=True):
        assert tomllib.loads(files[f"nodes/{one}/hearth.toml"])["data_dir"] == str(node.data)
        assert "\nhearth_rest_connections " in files[f"nodes/{one}/metrics.txt"]
        version = next(member["version"] for member in status["nodes"] if member["id"] == one)
        assert f"version: {version}\n" in files[f"nodes/{one}/system.txt"]
        assert f"node {one} ({names[one]}): {version}" in files["README.txt"]

    nodes[1].process.send_signal(signal.SIGSTOP)
    nodes[2].kill()
    files, missing = report(nodes[0])
    assert reported_nodes(files) == {first}
    assert common <= set(files)
    assert any(f"of node {frozen} ({names[frozen]}): the node " in line for line in missing), missing
    assert any(f"of node {dead} ({names[dead]}): the node is unavailable" in line for line in missing), missing


def test_a_report_contains_no_secret(cleanup, closed_port):
    telemetry = f'[telemetry]\notlp_endpoint = "http://127.0.0.1:{closed_port}/planted-collector"\n'
    telemetry += 'otlp_headers = { authorization = "Bearer planted-header" }\n'
    config = f'{UNMASKED}[webhooks]\nallow = ["127.0.0.1"]\n{telemetry}'
    [node] = started(cleanup, Node(config, environment={"HEARTH_FUTURE": "planted-variable"}))
    key = create_key(node, "portal", "users:read")
    hook = {"url": f"https://127.0.0.1:{closed_port}/planted-hook?t=planted-hook-query", "authorization": "Bearer planted-bearer"}
    signing_secret = node.api("POST", "/webhooks", own=True, json=hook).json()["secret"]
    assert node.api("POST", "/users", json={"username": "mira", "password": "planted-user-password"}).status_code == 201
    assert requests.get(f"{node.url}/hearth/v1/cluster", auth=("mira", "planted-wrong-password"), timeout=TIMEOUT).status_code == 401
    # No warning quotes a secret, so one secret is made of the words of a warning.
    quoted = "LDAP server failed"
    ldap = {"ldap.baseDN": f"ou={SECRET}", "ldap.adminDN": "cn=reader", "ldap.port": str(closed_port), "ldap.host": "127.0.0.1"}
    set_properties(node, {**PROPERTIES, "plugin.other.password": quoted, **ldap})
    node.api("POST", "/directory/renewal", own=True)
    eventually(lambda: any(quoted in line for line in node.log), "the warning about the directory")
    eventually(lambda: node.api("GET", "/webhooks", own=True).json()["webhooks"][0]["lastError"], "a failed delivery")
    assert "planted-ldap-password" in node.api("GET", "/system/properties").text

    files, missing = report(node)
    assert missing == []
    response = node.api("GET", "/cluster/diagnostics", own=True).text
    assert_no_secret({**files, "the API": response}, key, signing_secret.removeprefix("whsec_"))
    assert "a login failed" in files["nodes/1/warnings.log"]
    assert "an *** during a sync" in files["nodes/1/warnings.log"]
    assert "HEARTH_FUTURE" in files["nodes/1/system.txt"]
    shown = tomllib.loads(files["nodes/1/hearth.toml"])["telemetry"]
    assert (shown["otlp_endpoint"], shown["service_name"]) == (f"http://127.0.0.1:{closed_port}/***", "hearth")
    properties = json.loads(files["properties.json"])
    assert properties["ldap.host"] == "127.0.0.1"
    assert properties["rss.url"] == "https://***@127.0.0.1/***"
    assert properties["plugin.other.apiToken"] == "***"

    # Without `backup:read`, the properties come from their list.
    files, missing = report(node, create_key(node, "monitor", "cluster:read", "properties:read"))
    assert_no_secret(files)
    assert json.loads(files["properties.json"])["ldap.adminPassword"] == "***"
    assert reported_nodes(files) == set()
    assert any("lacks the scope backup:read" in line for line in missing), missing


def test_the_file_is_private_and_replaced_only_on_request(node, tmp_path):
    file = tmp_path / "report.tar.gz"
    assert run_report(node, file, secret="wrong").returncode == 4
    assert run_report(node, tmp_path / "absent" / "report.tar.gz").returncode == 1
    assert list(tmp_path.iterdir()) == []
    file.write_text("older")
    refused = run_report(node, file)
    assert (refused.returncode, file.read_text()) == (6, "older")
    assert b"--force" in refused.stderr
    assert json.loads(run_report(node, file, "--force", "--json").stdout) == {"file": str(file), "missingParts": 0}
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    assert "status.json" in unpack(file.read_bytes())
    assert run_report(node, tmp_path).returncode == 0
    assert len(list(tmp_path.glob("hearth-report-*Z.tar.gz"))) == 1
    assert len(list(tmp_path.iterdir())) == 2
