"""Accounts and TCP clients that the BOSH tests exchange messages with."""

import uuid

from harness.node import DOMAIN
from harness.rest import create_user
from harness.xmpp.client import Raw
from harness.xmpp.stanzas import exchange


def new_user(nodes):
    name = f"u{uuid.uuid4().hex[:8]}"
    create_user(nodes[0], name)
    return name


def over_tcp(node):
    return Raw(node, "tls").login("ann", "desk")


def chat(to, text):
    return f"<message to='{to if '@' in to else f'{to}@{DOMAIN}'}' type='chat'><body>{text}</body></message>"


def tell(sender, to, text):
    """Returns when the message is committed."""
    came = exchange(sender.send(chat(to, text)))
    assert not any(stanza.error for stanza in came)
    sender.seen = "".join(stanza for stanza in came if stanza.body) + sender.seen  # they are still unread
