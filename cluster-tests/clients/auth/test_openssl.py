"""Checks against OpenSSL the parts of TLS that Hearth implements itself: `tls-exporter` (RFC 9266) and the sending of alerts."""

import base64
import contextlib
import hashlib
import hmac
import socket
import subprocess

import pytest

from harness.node import DOMAIN
from harness.rest import create_user
from harness.waiting import TIMEOUT
from harness.xmpp.client import HEADER, Raw

pytestmark = pytest.mark.smoke

SASL = "xmlns='urn:ietf:params:xml:ns:xmpp-sasl'"
SUITES = ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"]


@pytest.fixture(scope="module", autouse=True)
def users(node):
    create_user(node, "ann")


def encode(data):
    return base64.b64encode(data).decode()


class OpenSsl(Raw):
    """The input and output of `openssl s_client`, which prints its own messages among the server's."""

    def __init__(self, connection):
        self.attach(connection)
        self.handshake = self.until("Keying material: ")
        self.exporter = bytes.fromhex(self.until("\n"))

    def scram_plus(self, binding):
        """Logs in as ann with this channel binding data, and returns the server's answer."""
        header, first = b"p=tls-exporter,,", b"n=ann,r=nonce"
        self.send(HEADER).until("</stream:features>")
        self.send(f"<auth {SASL} mechanism='SCRAM-SHA-256-PLUS'>{encode(header + first)}</auth>").until(f"<challenge {SASL}>")
        challenge = base64.b64decode(self.until("</challenge>").removesuffix("</challenge>"))
        fields = dict(field.split("=", 1) for field in challenge.decode().split(","))
        salted = hashlib.pbkdf2_hmac("sha256", b"secret", base64.b64decode(fields["s"]), int(fields["i"]))
        key, final = hmac.digest(salted, b"Client Key", "sha256"), f"c={encode(header + binding)},r={fields['r']}".encode()
        signature = hmac.digest(hashlib.sha256(key).digest(), b",".join([first, challenge, final]), "sha256")
        proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True)))
        answer = self.send(f"<response {SASL}>{encode(final + b',p=' + proof)}</response>").until(SASL)
        return answer + self.until("</success>" if "<success" in answer else "</failure>")


@contextlib.contextmanager
def s_client(node, *options, way="tls"):
    command = ["openssl", "s_client", "-connect", f"127.0.0.1:{node.ports[way]}", "-state", *options]
    command += ["-keymatexport", "EXPORTER-Channel-Binding", "-keymatexportlen", "32"]
    if way == "starttls":
        command += ["-starttls", "xmpp", "-xmpphost", DOMAIN]
    ours, theirs = socket.socketpair()
    with ours, subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs) as process:
        theirs.close()
        ours.settimeout(TIMEOUT)
        try:
            yield OpenSsl(ours)
        finally:
            process.kill()


# OpenSSL sends a key share only for its first group. The server lacks P-521, so it answers with a HelloRetryRequest.
@pytest.mark.parametrize(("groups", "hellos"), [("X25519", 1), ("P-521:X25519", 2)])
@pytest.mark.parametrize("suite", SUITES)
@pytest.mark.parametrize("way", ["starttls", "tls"])
def test_a_login_succeeds_with_the_exporter_of_openssl(node, way, suite, groups, hellos):
    with s_client(node, "-ciphersuites", suite, "-groups", groups, way=way) as client:
        assert f"Cipher is {suite}" in client.handshake
        assert client.handshake.count("read server hello") == hellos
        assert "<success" in client.scram_plus(client.exporter)


def test_a_login_fails_with_any_other_value(node):
    with s_client(node) as one, s_client(node) as other:
        assert "channel-bindings-dont-match" in other.scram_plus(one.exporter)
        assert "channel-bindings-dont-match" in one.scram_plus(one.exporter[:-1] + bytes([one.exporter[-1] ^ 1]))


def test_a_key_update_keeps_the_exporter(node):
    with s_client(node) as client:
        client.send("K\n").until("KEYUPDATE")
        assert "<success" in client.scram_plus(client.exporter)


def test_the_server_issues_no_session_ticket(node, tmp_path):
    """If it did, the exporter of a resumed session would need a test too."""
    with s_client(node, "-sess_out", tmp_path / "session") as client:
        assert "<success" in client.scram_plus(client.exporter)
    assert not (tmp_path / "session").exists()


def test_renegotiation_is_refused_at_once(node):
    with s_client(node, "-tls1_2") as client:
        # The alert must not wait for the next write, such as the stream error of the login timeout.
        client.socket.settimeout(5)
        client.send("R\n").until("no renegotiation")
