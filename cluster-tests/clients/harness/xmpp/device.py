"""A client that logs in with one request (XEP-0388) and keeps its token, written after the examples of the XEPs."""

import base64
import hashlib
import hmac
import re
import uuid

from harness.node import DOMAIN
from harness.xmpp.client import HEADER, Raw

SASL2, BIND2, FAST, SM = "urn:xmpp:sasl:2", "urn:xmpp:bind:0", "urn:xmpp:fast:0", "urn:xmpp:sm:3"
MECHANISM = "HT-SHA-256-ENDP"
BIND = f"<bind xmlns='{BIND2}'><tag>Tea</tag><enable xmlns='urn:xmpp:carbons:2'/><enable xmlns='{SM}' resume='true'/></bind>"


def coded(data):
    return base64.b64encode(data).decode()


class Device:
    """What the client remembers from one login to the next."""

    def __init__(self, user, name=None):
        self.user, self.id, self.token, self.name = user, uuid.uuid4(), "", name or f"{user}'s phone"

    def open(self, node):
        """A stream that names its account."""
        client = Raw(node, "tls")
        client.features = client.send(HEADER.replace(" to=", f" from='{self.user}@{DOMAIN}' to=", 1)).until("</stream:features>")
        return client

    def by_password(self, node, password="secret", more=BIND):
        wants = f"<request-token xmlns='{FAST}' mechanism='{MECHANISM}'/>"
        return self.log_in(self.open(node), "PLAIN", f"\0{self.user}\0{password}".encode(), wants + more)

    def by_token(self, node, more=BIND, token=None):
        """Signs the certificate of the server with the token."""
        client = self.open(node)
        signed = hashlib.sha256(client.socket.getpeercert(binary_form=True)).digest()
        proof = hmac.digest((token or self.token).encode(), b"Initiator" + signed, "sha256")
        return self.log_in(client, MECHANISM, self.user.encode() + b"\0" + proof, f"<fast xmlns='{FAST}'/>{more}")

    def log_in(self, client, mechanism, message, more):
        """Sends one request, and leaves the answer in the client."""
        agent = f"<user-agent id='{self.id}'><software>Tea</software><device>{self.name}</device></user-agent>"
        response = f"<initial-response>{coded(message)}</initial-response>"
        client.send(f"<authenticate xmlns='{SASL2}' mechanism='{mechanism}'>{response}{agent}{more}</authenticate>")
        client.answer = client.until(f"xmlns='{SASL2}'")
        client.answer += client.until("</success>" if "<success" in client.answer else "</failure>")
        if token := re.search("<token [^>]* token='([^']*)'", client.answer):
            self.token = token[1]
        return client


def jid(client):
    """Who the client is, as the server says."""
    return re.search("<authorization-identifier>([^<]*)<", client.answer)[1]
