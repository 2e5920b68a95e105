"""Logins of clients: bound to their TLS connection, and refused after too many that failed."""

import asyncio
import ssl

import pytest
from slixmpp.util.sasl import client as sasl

from auth.scram import PLUS, EndPoint, binding
from harness.node import DOMAIN, PASSWORD, Node
from harness.rest import create_user
from harness.xmpp.client import HEADER, Client, Raw


@pytest.fixture(scope="module", autouse=True)
def users(node):
    create_user(node, "ann")


@pytest.mark.smoke
@pytest.mark.parametrize("mechanism", PLUS)
@pytest.mark.parametrize("way", ["starttls", "tls"])
def test_a_login_is_bound_to_its_connection(node, monkeypatch, mechanism, way):
    monkeypatch.setitem(sasl.MECHANISMS, mechanism, EndPoint)

    async def run():
        client = binding(mechanism)
        await client.login(node, way)
        assert client.plugin["feature_mechanisms"].mech.name == mechanism
        await client.disconnect()
        # Somebody in between would have another certificate.
        stranger = binding(mechanism, lambda certificate: certificate + b"x")
        stranger.begin(node, way)
        failure = await stranger.wait("failed_auth")
        assert (failure["condition"], failure["text"]) == ("not-authorized", "channel-bindings-dont-match")
        await stranger.disconnect()

    asyncio.run(run())


def test_a_client_of_an_older_tls_gets_in_without_binding(node):
    """It signs what only older servers know, is refused, and takes the next mechanism."""

    async def run():
        client = Client("ann")
        client.ssl_context.maximum_version = ssl.TLSVersion.TLSv1_2
        await client.login(node)
        assert client.plugin["feature_mechanisms"].mech.name == "SCRAM-SHA-256"
        await client.disconnect()

    asyncio.run(run())


def test_names_that_nobody_has_are_offered_what_accounts_have(node):
    def offered(name):
        header = HEADER.replace("<stream:stream ", f"<stream:stream from='{name}@{DOMAIN}' ")
        features = Raw(node, "tls").send(header).until("</stream:features>")
        return features[features.index("<mechanisms") :]

    assert "SCRAM-SHA-256-PLUS" in offered("ann")
    assert "type='tls-exporter'" in offered("ann") and "type='tls-server-end-point'" in offered("ann")
    assert {offered(name) for name in ("ann", "eve", "nobody")} == {offered("ann")}


@pytest.mark.smoke
def test_failed_logins_count_for_all_protocols_and_are_in_the_audit_log():
    node = Node("[throttle]\nper_name = 3\n").serving()
    for _ in range(3):
        assert "not-authorized" in Raw(node, "tls").plain("admin", "guess")
    assert "temporary-auth-failure" in Raw(node, "tls").plain("admin", PASSWORD)
    basic = {"auth": ("admin", PASSWORD), "headers": {"Authorization": None}}
    assert node.api("GET", "/users", **basic).status_code == 429
    entries = node.api("GET", "/logs/security").json()["logs"]
    failed = [(entry["username"], entry["details"]) for entry in entries if entry["summary"] == "Failed XMPP login attempt"]
    assert failed == [("admin", "via XMPP from 127.0.0.1")]
    assert node.stop() == 0
