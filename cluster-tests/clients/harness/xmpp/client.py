"""XMPP clients for the tests: slixmpp, and a bare socket for what no client would send."""

import asyncio
import base64
import codecs
import contextlib
import socket
import ssl

import slixmpp

from harness.node import DOMAIN
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.xml_stream import Stanza, spans

HEADER = f"<?xml version='1.0'?><stream:stream to='{DOMAIN}' version='1.0' xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'>"


class Client(slixmpp.ClientXMPP):
    """A client of slixmpp whose events can be awaited."""

    def __init__(self, user, password="secret", mechanism=None):
        # The default context loads the system's certificate authorities, which takes longer than most logins.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        super().__init__(f"{user}@{DOMAIN}" if "@" not in user else user, password, sasl_mech=mechanism, ssl_context=context)
        self.happened: dict[str, asyncio.Queue] = {}
        for name in ("session_start", "failed_all_auth", "failed_auth", "stream_error", "disconnected", "message"):
            self.happened[name] = asyncio.Queue()
            self.add_event_handler(name, self.happened[name].put_nowait)
        for plugin in ("xep_0030", "xep_0199", "xep_0092", "xep_0202", "xep_0054", "xep_0049", "xep_0050", "xep_0077"):
            self.register_plugin(plugin)
        # A session that was ended stays so.
        self.auto_reconnect = False

    async def wait(self, name):
        return await asyncio.wait_for(self.happened[name].get(), TIMEOUT)

    def begin(self, node, way="starttls"):
        """Connects, and trusts the certificate that the node has made."""
        self.ca_certs = node.certificate
        self.enable_direct_tls = way == "tls"
        self.enable_starttls = way == "starttls"
        self.connect("127.0.0.1", node.ports[way])

    async def login(self, node, way="starttls"):
        """Logs in and gives the full JID."""
        self.begin(node, way)
        await self.wait("session_start")
        return self.boundjid.full


@contextlib.asynccontextmanager
async def logged_in(node, user, way="starttls", **more):
    client = Client(user, **more)
    await client.login(node, way)
    try:
        yield client
    finally:
        await client.disconnect()


class Raw:
    """A connection that sends what it is told, byte by byte."""

    def __init__(self, node, way="starttls"):
        self.attach(socket.create_connection(("127.0.0.1", node.ports[way]), TIMEOUT))
        if way == "tls":
            self.encrypt()

    def attach(self, connection):
        """Uses a connection that has received nothing yet."""
        self.socket, self.decoder = connection, codecs.getincrementaldecoder("utf-8")()
        # Text that is not read yet, and text that `until` has read since the last parsed stanza.
        self.seen, self.skipped = "", []

    def encrypt(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        self.socket = context.wrap_socket(self.socket, server_hostname=DOMAIN)

    def send(self, text):
        # The server may have ended the connection before it has read everything.
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            self.socket.sendall(text.encode() if isinstance(text, str) else text)
        return self

    def until(self, marker):
        """All text up to a marker, for stream negotiation and for waiting.

        The text can contain unrelated stanzas. To assert on a stanza, use `expect`."""
        while marker not in self.seen:
            assert self.read(), f"{marker} did not come, but {self.seen!r}"
        text, self.seen = self.seen.split(marker, 1)
        self.skipped.append(text + marker)
        return text + marker

    def read(self):
        """Receives more text. Returns False at the end of the connection."""
        came = self.socket.recv(65536)
        self.seen += self.decoder.decode(came)
        return bool(came)

    def next_stanza(self):
        """The next stanza of which `until` has read no part, or None at the end of the connection."""
        skipped = "".join(self.skipped)
        while True:
            text = skipped + self.seen
            for start, end in spans(text):
                if start >= len(skipped):
                    self.seen, self.skipped = text[end:], []
                    return Stanza(text[start:end])
            if not self.read():
                return None

    def collect(self, name, **criteria):
        """All stanzas up to and including the first that matches. See `Stanza.matches` for the criteria."""
        came = []
        while not came or not came[-1].matches(name, **criteria):
            try:
                stanza = self.next_stanza()
            except TimeoutError:
                stanza = None
            assert stanza, f"no {name} with {criteria} came, but {came} and {self.seen!r}"
            came.append(stanza)
        return came

    def expect(self, name, **criteria):
        """The first stanza that matches. Those before it are dropped."""
        return self.collect(name, **criteria)[-1]

    def rest(self):
        """Everything up to the end of the connection."""
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            while self.read():
                pass
        text, self.seen = self.seen, ""
        return text

    def start_tls(self):
        self.send(HEADER).until("</stream:features>")
        self.send("<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>").until("<proceed xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>")
        self.encrypt()
        return self

    def plain(self, user, password="secret", authzid=""):
        """Logs in with the mechanism PLAIN and gives the answer."""
        self.send(HEADER).until("</stream:features>")
        message = base64.b64encode(f"{authzid}\0{user}\0{password}".encode()).decode()
        self.send(f"<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{message}</auth>")
        answer = self.until("sasl'")
        return answer + self.until(">" if "<success" in answer else "</failure>")

    def bind(self, resource="raw"):
        self.features = self.send(HEADER).until("</stream:features>")
        self.send(f"<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>{resource}</resource></bind></iq>")
        return self.until("</iq>")

    def login(self, user, resource="raw"):
        self.plain(user)
        self.bind(resource)
        return self


def wait_for_pubsub(node, user):
    """A new cluster has it as soon as all nodes have said that they know it."""
    account = Raw(node).start_tls().login(user)

    def is_on():
        account.send("<iq type='get' id='i'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>")
        return "type='pep'" in account.expect("iq", id="i")

    eventually(is_on, "publish-subscribe on all nodes")
    account.socket.close()


class WebSocket:
    """XMPP over WebSocket (RFC 7395), with any text in a message."""

    def __init__(self, node):
        host, port = node.url.removeprefix("http://").rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), TIMEOUT)
        # The node trusts this header from the address of the tests, and then allows PLAIN.
        headers = {
            "Host": DOMAIN,
            "Connection": "Upgrade",
            "Upgrade": "websocket",
            "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
            "Sec-WebSocket-Version": "13",
            "Sec-WebSocket-Protocol": "xmpp",
            "X-Forwarded-Proto": "https",
        }
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        self.socket.sendall(f"GET /ws/ HTTP/1.1\r\n{lines}\r\n".encode())
        self.stream = self.socket.makefile("rb")
        status = self.stream.readline()
        assert b" 101 " in status, status
        while self.stream.readline() != b"\r\n":
            pass

    def send(self, text):
        data = text.encode() if isinstance(text, str) else text
        length = bytes([0xFE]) + len(data).to_bytes(2, "big") if len(data) < 65536 else bytes([0xFF]) + len(data).to_bytes(8, "big")
        # The mask of zeros leaves the text as it is.
        with contextlib.suppress(ConnectionError):
            self.socket.sendall(b"\x81" + length + bytes(4) + data)
        return self

    def receive(self):
        """The next message; nothing at the end of the connection."""
        with contextlib.suppress(ConnectionError):
            while head := self.stream.read(2):
                length = head[1] & 0x7F
                if length > 125:
                    length = int.from_bytes(self.stream.read(2 if length == 126 else 8), "big")
                data = self.stream.read(length)
                if head[0] & 0x0F == 1:
                    return data.decode()
        return ""

    def until(self, marker):
        """The messages up to one that contains a text."""
        seen = ""
        while marker not in seen:
            message = self.receive()
            assert message, f"{marker} did not come, but {seen!r}"
            seen += message
        return seen

    def rest(self):
        """All messages up to the end of the connection."""
        return "".join(iter(self.receive, ""))

    def open(self, domain=DOMAIN):
        return self.send(f"<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='{domain}' version='1.0'/>")

    def plain(self, user, password="secret", authzid=""):
        """Logs in with the mechanism PLAIN and gives the answer."""
        self.open().until("features>")
        message = base64.b64encode(f"{authzid}\0{user}\0{password}".encode()).decode()
        self.send(f"<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{message}</auth>")
        return self.until("urn:ietf:params:xml:ns:xmpp-sasl")

    def login(self, user, resource="ws"):
        assert "success" in self.plain(user)
        self.open().until("features>")
        bind = f"<bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>{resource}</resource></bind>"
        self.send(f"<iq xmlns='jabber:client' type='set' id='b'>{bind}</iq>").until("</iq>")
        return self
