"""An XMPP server whose behaviour the tests control: what it offers, what it confirms, and what it sends."""

import contextlib
import itertools
import re
import socket
import ssl
import threading

from harness.node import DOMAIN
from harness.servers.internet import BOTH_USAGES, STARTTLS_PORT
from harness.waiting import TIMEOUT
from harness.xmpp.stanzas import PING
from harness.xmpp.streams import MUC, SASL, SM, STANZAS, TLS, BackgroundStream, Inbox, error
from harness.xmpp.xml_stream import Stanza

NAMESPACES = "xmlns='jabber:server' xmlns:db='jabber:server:dialback' xmlns:stream='http://etherx.jabber.org/streams'"
DIALBACK_KEY = "the-key-of-the-scripted-peer"
serials = itertools.count()


def domain_of(jid):
    return jid.partition("/")[0].rpartition("@")[2]


class ServerStream(BackgroundStream):
    def read(self):
        came = super().read()
        # `Stanza` does not know the prefix of dialback.
        self.seen = re.sub("<(/?)db:", r"<\1", self.seen)
        return came

    def read_header(self):
        self.until("<stream:stream")
        return {name: value for name, _, value in re.findall(r"""([\w:]+)=(['"])(.*?)\2""", self.until(">"))}


class Outgoing(ServerStream):
    """A connection to a node, before TLS."""

    def __init__(self, address, sender, recipient=DOMAIN):
        super().__init__(socket.create_connection((address, STARTTLS_PORT), TIMEOUT))
        self.sender, self.recipient = sender, recipient

    def open(self):
        """Sets `features`, which can also be a stream error."""
        header = self.send(f"<stream:stream {NAMESPACES} from='{self.sender}' to='{self.recipient}' version='1.0'>").read_header()
        assert header["id"]
        self.features = self.next_stanza()
        return self

    def secure(self, certificate):
        self.open().send(f"<starttls xmlns='{TLS}'/>").expect("proceed")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if certificate:
            context.load_cert_chain(certificate.cert, certificate.key)
        self.socket = context.wrap_socket(self.socket, server_hostname=self.recipient)
        return self.open()

    def external(self, identity="="):
        """Tries SASL EXTERNAL, and returns whether it succeeded."""
        answer = self.send(f"<auth xmlns='{SASL}' mechanism='EXTERNAL'>{identity}</auth>").next_stanza()
        return bool(answer and answer.name == "success" and self.open())

    def dialback(self, key=DIALBACK_KEY):
        """Tries dialback (XEP-0220), and returns whether it succeeded."""
        answer = self.send(f"<db:result from='{self.sender}' to='{self.recipient}'>{key}</db:result>").next_stanza()
        return bool(answer and answer.matches("result", type="valid"))


class Incoming(ServerStream):
    """A connection from Hearth."""

    def __init__(self, peer, connection):
        super().__init__(connection)
        self.peer, self.handled, self.server_name = peer, 0, None

    def open(self, features):
        self.header, self.id = self.read_header(), f"stream{next(serials)}"
        addresses = f"from='{self.header['to']}' to='{self.header['from']}'"
        self.send(f"<stream:stream {NAMESPACES} {addresses} id='{self.id}' version='1.0'><stream:features>{features}</stream:features>")

    def negotiate(self):
        peer = self.peer
        try:
            self.open(f"<starttls xmlns='{TLS}'><required/></starttls>" if peer.offers_tls else "")
            if peer.offers_tls:
                self.expect("starttls")
                self.send(f"<proceed xmlns='{TLS}'/>")
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
                context.load_cert_chain(peer.certificate.cert, peer.certificate.key)
                context.sni_callback = lambda _socket, name, _context: setattr(self, "server_name", name)
                self.socket = context.wrap_socket(self.socket, server_side=True)
                external = f"<mechanisms xmlns='{SASL}'><mechanism>EXTERNAL</mechanism></mechanisms>" if peer.offers_external else ""
                self.open(f"{external}<dialback xmlns='urn:xmpp:features:dialback'><errors/></dialback>{self.limits()}")
            self.follow()
        except (OSError, AssertionError):  # Hearth has refused the peer.
            self.socket.close()
            self.ended.set()

    def limits(self):
        return f"<limits xmlns='urn:xmpp:stream-limits:0'><max-bytes>{self.peer.limit}</max-bytes></limits>" if self.peer.limit else ""

    def handle(self, stanza):
        peer, back = self.peer, f"from='{stanza.get('to')}' to='{stanza.get('from')}'"
        if stanza.name == "auth" and peer.accepts:
            self.send(f"<success xmlns='{SASL}'/>").open((f"<sm xmlns='{SM}'/>" if peer.offers_acks else "") + self.limits())
        elif stanza.name == "auth":
            self.send(f"<failure xmlns='{SASL}'><not-authorized/></failure>")
        elif stanza.name == "result":
            self.key = stanza.xml.text
            self.send(f"<db:result {back} type='{'valid' if peer.accepts else 'invalid'}'/>")
        elif stanza.name == "verify":
            self.send(f"<db:verify {back} id='{stanza.get('id')}' type='{'valid' if stanza.xml.text == DIALBACK_KEY else 'invalid'}'/>")
        elif stanza.name == "enable":
            self.handled = 0
            self.send(f"<enabled xmlns='{SM}'/>")
        elif stanza.name == "r" and peer.confirms:
            self.send(f"<a xmlns='{SM}' h='{self.handled}'/>")
        elif peer.rejects and peer.rejects in stanza:
            peer.rejections += 1
            self.send("<stream:error><not-well-formed xmlns='urn:ietf:params:xml:ns:xmpp-streams'/></stream:error></stream:stream>")
            raise ConnectionAbortedError
        elif stanza.name in STANZAS:
            self.handled += 1
            if peer.confirms and stanza.matches("iq", type="get", child="ping"):
                # The answer needs a stream to Hearth, which refuses one if the domain has been denied since the ping.
                with contextlib.suppress(AssertionError):
                    peer.answer(stanza, peer.ping_errors.get(stanza.get("to")))
            peer.put(stanza)


class ScriptedPeer(Inbox, contextlib.AbstractContextManager):
    """A server with a domain of its own. Its inbox has the stanzas from Hearth. Keyword arguments override the attributes below."""

    offers_tls = offers_external = offers_acks = True
    # Whether it accepts Hearth's authentication.
    accepts = True
    # Whether it acknowledges stanzas (XEP-0198) and answers pings.
    confirms = True
    # The stanza size that it announces (XEP-0478).
    limit = None
    # It ends the stream at a stanza that contains this text.
    rejects = None

    def __init__(self, hearth, listens=True, address=None, srv="xmpp-server", usage=BOTH_USAGES, **behaviour):
        super().__init__()
        self.hearth, self.domain = hearth, f"peer{next(serials)}.example"
        self.address = address or hearth.internet.address()
        self.certificate = hearth.internet.authority.certify(self.domain, usage)
        self.listener, self.incoming, self.outgoing, self.links = None, [], [], {}
        # The error condition with which a ping is answered, by the JID that is pinged.
        self.ping_errors = {}
        self.rejections, self.sending = 0, threading.Lock()
        assert all(hasattr(self, name) for name in behaviour), behaviour
        vars(self).update(behaviour)
        hearth.internet.publish(self.domain, [self.address], srv)
        if listens:
            self.listen()

    def __exit__(self, *_):
        self.stop()

    def listen(self):
        self.listener = socket.create_server((self.address, STARTTLS_PORT))
        threading.Thread(target=self._accept, args=(self.listener,), daemon=True).start()

    def _accept(self, listener):
        with listener, contextlib.suppress(OSError):
            while True:
                self.incoming.append(Incoming(self, listener.accept()[0]))
                threading.Thread(target=self.incoming[-1].negotiate, daemon=True).start()

    def stop(self):
        if self.listener:
            self.listener.shutdown(socket.SHUT_RDWR)
            self.listener = None
        self.break_links()

    def break_links(self):
        with self.sending:
            self.links.clear()
            for stream in self.incoming + self.outgoing:
                stream.drop()

    def dial(self, recipient=DOMAIN, sender=None, node=None):
        self.outgoing.append(Outgoing((node or self.hearth.node).address, sender or self.domain, recipient))
        return self.outgoing[-1]

    def connect(self, recipient=DOMAIN, sender=None, node=None):
        """An authenticated stream to Hearth."""
        stream = self.dial(recipient, sender, node).secure(self.certificate)
        assert stream.external() if stream.features.all("mechanism") else stream.dialback(), stream.features
        return stream.follow()

    def send(self, text):
        """Sends one stanza over the link of its two domains."""
        pair = tuple(domain_of(Stanza(text).get(end)) for end in ("to", "from"))
        with self.sending:
            if pair not in self.links or self.links[pair].ended.is_set():
                self.links[pair] = self.connect(*pair)
            self.links[pair].send(text)
        return self

    def answer(self, stanza, condition=None):
        """Returns an error for any stanza, or the result of a request."""
        attributes = f"from='{stanza.get('to')}' to='{stanza.get('from')}' id='{stanza.get('id') or ''}'"
        kind, content = ("error", error(condition)) if condition else ("result", "")
        return self.send(f"<{stanza.name} {attributes} type='{kind}'>{content}</{stanza.name}>")

    def jid(self, name="bob"):
        return f"{name}@{self.domain}/r"

    def ask(self, to, payload=PING, kind="get", name="bob"):
        id = f"ask{next(serials)}"
        return self.send(f"<iq from='{self.jid(name)}' to='{to}' type='{kind}' id='{id}'>{payload}</iq>").take("iq", id=id)

    def join(self, room, name="bob"):
        self.send(f"<presence from='{self.jid(name)}' to='{room}/{name}'><x xmlns='{MUC}'/></presence>")
        self.take("presence", sender=f"{room}/{name}", to=self.jid(name), type=None, code=110)
        self.take("message", child="subject", to=self.jid(name))


@contextlib.contextmanager
def scripted_peers(hearth):
    """For a fixture: a function that starts a peer, and by default allows its domain. The peers stop and are forbidden afterwards."""
    with contextlib.ExitStack() as stack:

        def start(policy="allow", **options):
            peer = stack.enter_context(ScriptedPeer(hearth, **options))
            stack.callback(hearth.allow, peer.domain, "deny")
            if policy:
                hearth.allow(peer.domain, policy)
            return peer

        yield start


def chat(sender, recipient, text):
    return f"<message from='{sender}' to='{recipient}' type='chat' id='{text}'><body>{text}</body></message>"
