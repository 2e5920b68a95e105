"""External components (XEP-0114) for the tests: their registration, and a bare socket that sends what it is told."""

import hashlib
import itertools
import re

from harness.chat_api import call, get
from harness.node import DOMAIN
from harness.xmpp.client import Raw
from harness.xmpp.stanzas import PING

LISTENER = '[components]\nlisten = "127.0.0.1:0"\n'
SECRET = "a component's secret"
serials = itertools.count()


def register(node):
    """Registers a new component, and returns its domain."""
    name = f"gateway{next(serials)}"
    answer = call(node, "POST", "/components", json={"name": name, "secret": SECRET})
    assert answer.status_code == 201, answer.text
    return f"{name}.{DOMAIN}"


def path(domain):
    return "/components/" + domain.removesuffix(f".{DOMAIN}")


def status(node, domain):
    return get(node, path(domain))


def stream_error(text):
    """The condition of the stream error in a text, or None."""
    found = re.search(r"<stream:error[^>]*><([\w-]+)", text)
    return found and found[1]


class Component(Raw):
    """A connection to the component port. It answers the server's pings while it waits for a stanza."""

    def __init__(self, node, domain):
        super().__init__(node, "components")
        self.domain, self.answers_pings = domain, True

    def open(self):
        self.send(f"<stream:stream xmlns='jabber:component:accept' xmlns:stream='http://etherx.jabber.org/streams' to='{self.domain}'>")
        self.until("<stream:stream")
        self.header = self.until(">")
        self.id = re.search(r" id='([^']*)'", self.header)[1]
        return self

    def handshake(self, secret=SECRET):
        return self.send(f"<handshake>{hashlib.sha1((self.id + secret).encode()).hexdigest()}</handshake>")

    def next_stanza(self):
        while (stanza := super().next_stanza()) and self.answers_pings and stanza.matches("iq", sender=DOMAIN, child="ping", type="get"):
            self.send(f"<iq type='result' id='{stanza.get('id')}' from='{self.domain}' to='{DOMAIN}'/>")
        return stanza

    def message(self, to, content, id="m", sender="bot"):
        return self.send(f"<message from='{sender}@{self.domain}' to='{to}' type='chat' id='{id}'>{content}</message>")

    def presence(self, to, kind=None, content="", sender="bot"):
        kind = f" type='{kind}'" if kind else ""
        return self.send(f"<presence from='{sender}@{self.domain}' to='{to}'{kind}>{content}</presence>")

    def settle(self):
        """Waits until the server has processed everything sent so far, and returns what arrived."""
        return self.send(f"<iq type='get' id='settled' from='{self.domain}' to='{DOMAIN}'>{PING}</iq>").collect("iq", id="settled")[:-1]

    def close(self):
        """Answers the outstanding ping, and ends the stream."""
        self.settle()
        self.settle()
        self.send("</stream:stream>").rest()


def connect(node, domain, secret=SECRET):
    """A component that has completed its handshake."""
    component = Component(node, domain).open().handshake(secret)
    component.expect("handshake")
    return component
