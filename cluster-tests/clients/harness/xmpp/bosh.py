"""A BOSH client (XEP-0124, XEP-0206) that sends each request of a session to the next node."""

import base64
import collections
import contextlib
import http.client
import random
import re
import select
import socket
import ssl
from xml.etree import ElementTree

from harness.node import DOMAIN
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import HEADER, Raw
from harness.xmpp.xml_stream import TAG, Stanza, spans

HTTPBIND, XBOSH = "http://jabber.org/protocol/httpbind", "urn:xmpp:xbosh"
STREAM_ERRORS = "{urn:ietf:params:xml:ns:xmpp-streams}"
# A node's configuration for both ports for browsers.
WEB = '[web]\nlisten = "127.0.0.1:0"\ntls_listen = "127.0.0.1:0"\n'
RESTART = {"xmpp:restart": "true", "xmlns:xmpp": XBOSH}


def port_of(node, listener):
    """The listener is `api`, or `http` or `https` of the section [web]."""
    return int(node.url.rsplit(":", 1)[1]) if listener == "api" else eventually(lambda: node.ports.get(listener), f"the {listener} port")


def body(payload="", **attributes):
    """The text of a request. Stanzas get the namespace that they inherit in a TCP stream, and attributes that are None are left out."""
    for start, _ in reversed(list(spans(payload))):
        tag = TAG.match(payload, start)[0]
        if " xmlns=" not in tag:
            at = start + re.match(r"<[^\s/>]*", tag).end()
            payload = f"{payload[:at]} xmlns='jabber:client'{payload[at:]}"
    listed = "".join(f" {name}='{value}'" for name, value in attributes.items() if value is not None)
    return f"<body xmlns='{HTTPBIND}'{listed}>{payload}</body>"


def plain_auth(user, password="secret", authzid=""):
    message = base64.b64encode(f"{authzid}\0{user}\0{password}".encode()).decode()
    return f"<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{message}</auth>"


class Response(str):
    """The text of a <body/> element from the server."""

    def __init__(self, text):
        self.xml = ElementTree.fromstring(text)
        assert self.xml.tag == f"{{{HTTPBIND}}}body", text
        assert not any(child.tag.startswith(f"{{{HTTPBIND}}}") for child in self.xml), f"a payload lacks its namespace: {text}"
        self.payload = text[TAG.match(text, text.index("<body")).end() :].removesuffix("</body>")
        self.stanzas = [Stanza(self.payload[start:end]) for start, end in spans(self.payload)]

    def get(self, attribute):
        return self.xml.get(attribute)

    @property
    def terminal(self):
        """The terminal binding condition, "" for an end without one, or None if the session goes on."""
        return self.xml.get("condition", "") if self.get("type") == "terminate" else None

    @property
    def stream_error(self):
        found = self.xml.find(f"{{http://etherx.jabber.org/streams}}error/{STREAM_ERRORS}*")
        return None if found is None else found.tag.removeprefix(STREAM_ERRORS)


class Request:
    """An HTTP request that has been sent, on a connection of its own."""

    def __init__(self, node, data, listener="http", path="/http-bind", method="POST", headers=None):
        self.connection = http.client.HTTPConnection("127.0.0.1", port_of(node, listener), timeout=TIMEOUT)
        self.connection.connect()
        if listener == "https":
            context = ssl.create_default_context(cafile=node.certificate)
            self.connection.sock = context.wrap_socket(self.connection.sock, server_hostname=DOMAIN)
        self.socket = self.connection.sock
        data = data.encode() if isinstance(data, str) else data
        # The server may respond before it has read everything.
        with contextlib.suppress(ConnectionError):
            self.connection.request(method, path, data, {"Content-Type": "text/xml; charset=utf-8", **(headers or {})})

    def is_answered(self):
        return bool(select.select([self.socket], [], [], 0)[0])

    def http(self):
        """Waits for the HTTP response, and leaves its body in `text`."""
        with contextlib.closing(self.connection):
            response = self.connection.getresponse()
            response.text = response.read().decode()
        return response

    def response(self):
        response = self.http()
        assert response.status == 200, (response.status, response.text)
        return Response(response.text)

    def abort(self):
        """Closes the connection as an unloading page does, and waits until the server has noticed."""
        self.socket.shutdown(socket.SHUT_WR)
        with contextlib.suppress(ConnectionError):
            self.socket.recv(65536)
        self.connection.close()


class Session:
    """A session whose requests the test controls. It is created at the first of the nodes."""

    def __init__(self, nodes, sid=None, rid=None, **options):
        """`sid` and the last `rid` attach to an existing session. The options are those of `Request`."""
        self.nodes, self.options = collections.deque(nodes), options
        self.sid, self.rid = sid, rid or random.SystemRandom().randrange(1 << 10, 1 << 40)

    def next_body(self, payload="", **attributes):
        self.rid += 1
        return body(payload, **{"rid": self.rid, "sid": self.sid, **attributes})

    def send_body(self, text, at=None):
        node = at or self.nodes[0]
        self.nodes.rotate(-1)
        return Request(node, text, **self.options)

    def start(self, payload="", at=None, **attributes):
        """Sends the next request, and does not wait for its response."""
        return self.send_body(self.next_body(payload, **attributes), at)

    def post(self, payload="", at=None, **attributes):
        return self.start(payload, at, **attributes).response()

    def create(self, **attributes):
        terms = {"to": DOMAIN, "hold": 1, "wait": 60, "ver": "1.11", "xml:lang": "en", "xmpp:version": "1.0", "xmlns:xmpp": XBOSH}
        self.created = self.post(**terms | attributes)
        self.sid = self.created.get("sid")
        return self.created

    def collect(self, name, after=None, **criteria):
        """Polls until a stanza matches, and returns all that came. `after` is a response to begin with."""
        response, came = after or self.post(), []
        while True:
            came += response.stanzas
            if any(stanza.matches(name, **criteria) for stanza in came):
                return came
            assert response.terminal is None, f"no {name} with {criteria} came, but {came} and {response}"
            response = self.post()

    def expect(self, name, after=None, **criteria):
        return next(stanza for stanza in self.collect(name, after, **criteria) if stanza.matches(name, **criteria))

    def end(self, after=None):
        """Polls until the session ends, and returns the last response."""
        response = after or self.post()
        while response.terminal is None:
            response = self.post()
        return response

    def mechanisms(self, **terms):
        return [mechanism.text for mechanism in self.expect("features", self.create(**terms)).all("mechanism")]

    def authenticate(self, user, **terms):
        assert "PLAIN" in self.mechanisms(**terms)
        self.expect("success", self.post(plain_auth(user)))
        return self

    def login(self, user, resource="web", **terms):
        self.authenticate(user, **terms)
        self.features = self.expect("features", self.post(to=DOMAIN, **RESTART))
        bind = f"<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>{resource}</resource></bind></iq>"
        self.jid = self.expect("iq", self.post(bind), id="b").all("jid")[0].text
        return self

    def hold(self, at=None):
        """Returns a request that the server is known to hold, because it has displaced an earlier one."""
        earlier, held = self.start(), self.start(at=at)
        assert earlier.response().stanzas == []
        return held


class BoshStream(Raw):
    """A session with the interface of `Raw`, so that tests written for TCP run over BOSH."""

    def __init__(self, nodes, **options):
        self.session, self.open, self.is_ended = Session(nodes, **options), collections.deque(), False
        self.seen, self.skipped = "", []

    def send(self, text):
        if text == HEADER and not self.session.sid:
            self.seen += self.session.create().payload
            return self
        if len(self.open) == 2:
            self.read()
        self.open.append(self.session.start(to=DOMAIN, **RESTART) if text == HEADER else self.session.start(text))
        return self

    def read(self):
        if self.is_ended:
            return False
        response = self.open.popleft().response() if self.open else self.session.post()
        self.seen += response.payload
        self.is_ended = response.terminal is not None
        return True
