"""SCRAM (RFC 5802): accounts with SHA-1 keys only, and channel binding for slixmpp."""

import hashlib
import hmac

from slixmpp.util.sasl.mechanisms import SCRAM

from harness.xmpp.client import Client

PLUS = ["SCRAM-SHA-256-PLUS", "SCRAM-SHA-1-PLUS"]


def account(name, password):
    """As Openfire has it: it hashes a password without preparing it."""
    salt = hashlib.sha256(name.encode()).digest()[:24]
    salted = hashlib.pbkdf2_hmac("sha1", password.encode(), salt, 4096)
    stored = hashlib.sha1(hmac.digest(salted, b"Client Key", "sha1")).digest()
    keys = {"iterations": 4096, "salt_size": 24, "bytes": list(salt + stored + hmac.digest(salted, b"Server Key", "sha1"))}
    empty = {"name": None, "email": None, "created": None, "modified": None, "properties": [], "locked": False}
    return {"user": {"username": name, "credentials": [keys], **empty}}


def weak(node):
    return [user["username"] for user in node.api("GET", "/users?withoutSha256=true", own=True).json()["users"]]


class EndPoint(SCRAM):
    """Signs the certificate of the server: Python cannot tell what slixmpp would sign with TLS 1.3."""

    def process_1(self, challenge):
        first = super().process_1(challenge)
        self.gs2_header, first = (text.replace(b"p=tls-exporter", b"p=tls-server-end-point") for text in (self.gs2_header, first))
        return first


def binding(mechanism, change=lambda certificate: certificate):
    """A client that binds its login to the connection with this certificate."""
    client = Client("ann", mechanism=mechanism)
    credentials = client.plugin["feature_mechanisms"].sasl_callback

    def with_certificate(required, optional):
        certificate = change(client.socket.getpeercert(binary_form=True))
        return {**credentials(required, optional), "channel_binding": hashlib.sha256(certificate).digest()}

    client.plugin["feature_mechanisms"].sasl_callback = with_certificate
    return client
