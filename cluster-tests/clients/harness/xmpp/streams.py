"""XMPP streams that are read in the background, for tests in which several parties must answer requests at the same time."""

import base64
import contextlib
import hashlib
import itertools
import select
import socket
import ssl
import threading

from harness.waiting import TIMEOUT
from harness.xmpp.client import Raw
from harness.xmpp.stanzas import PING

SASL, TLS, SM = "urn:ietf:params:xml:ns:xmpp-sasl", "urn:ietf:params:xml:ns:xmpp-tls", "urn:xmpp:sm:3"
MUC, PUBSUB, DISCO_INFO = (f"http://jabber.org/protocol/{name}" for name in ("muc", "pubsub", "disco#info"))
DEVICE_LIST, AVATAR_METADATA = "eu.siacs.conversations.axolotl.devicelist", "urn:xmpp:avatar:metadata"
FEATURES = sorted([DISCO_INFO, f"{DEVICE_LIST}+notify", f"{AVATAR_METADATA}+notify"])
CAPS_HASH = base64.b64encode(hashlib.sha1("".join(f"{one}<" for one in ["client/pc//", *FEATURES]).encode()).digest()).decode()
CAPS = f"<c xmlns='http://jabber.org/protocol/caps' hash='sha-1' node='urn:example:tests' ver='{CAPS_HASH}'/>"
STANZAS = ("message", "presence", "iq")
serials = itertools.count()


def numbers(*limits):
    return [str(number) for number in range(*limits)]


def form(kind, fields):
    listed = "".join(f"<field var='{name}'><value>{value}</value></field>" for name, value in fields.items())
    return f"<x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE' type='hidden'><value>{kind}</value></field>{listed}</x>"


def error(condition, kind="cancel"):
    return f"<error type='{kind}'><{condition} xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error>"


class Inbox:
    """Stanzas that have arrived and have not been taken. The criteria are those of `Stanza.matches`, `body` and `containing`."""

    def __init__(self):
        self.stanzas, self.changed = [], threading.Condition()

    def put(self, stanza):
        with self.changed:
            self.stanzas.append(stanza)
            self.changed.notify_all()

    def pending(self, name, body=None, containing="", **criteria):
        with self.changed:
            return [one for one in self.stanzas if one.matches(name, **criteria) and body in (None, one.body) and containing in one]

    def take(self, name, **criteria):
        """Waits for the first stanza that matches, and leaves the others."""
        with self.changed:
            found = self.changed.wait_for(lambda: self.pending(name, **criteria), TIMEOUT)
            assert found, f"no {name} with {criteria} came, but:\n" + "\n".join(one[:1000] for one in self.stanzas[-20:])
            self.stanzas.remove(found[0])
            return found[0]

    def bodies_up_to(self, last, **criteria):
        """Takes the messages with text, up to the one with this text."""
        bodies = []
        while last not in bodies:
            bodies.append(self.take("message", child="body", **criteria).body)
        return bodies

    def clear(self):
        with self.changed:
            self.stanzas.clear()


class BackgroundStream(Raw, Inbox):
    """Negotiate with the methods of `Raw`. After `follow`, a thread passes each element to `handle`."""

    def __init__(self, connection):
        Inbox.__init__(self)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.settimeout(TIMEOUT)
        self.attach(connection)
        # OpenSSL does not allow two threads to use one connection at once.
        self.lock, self.is_followed, self.ended = threading.Lock(), False, threading.Event()

    def follow(self):
        self.is_followed = True
        threading.Thread(target=self._follow, daemon=True).start()
        return self

    def _follow(self):
        try:
            with contextlib.suppress(OSError):
                while stanza := self.next_stanza():
                    self.handle(stanza)
        finally:
            with self.lock:
                self.socket.close()
            self.ended.set()

    def handle(self, stanza):
        self.put(stanza)

    def read(self):
        if not self.is_followed:
            return super().read()
        readable = select.poll()
        readable.register(self.socket, select.POLLIN)
        while True:
            with self.lock:
                self.socket.setblocking(False)
                try:
                    return super().read()
                except (BlockingIOError, ssl.SSLWantReadError):
                    pass
                finally:
                    self.socket.settimeout(TIMEOUT)
            readable.poll()

    def send(self, text):
        with self.lock, contextlib.suppress(OSError):
            self.socket.sendall(text.encode())
        return self

    def drop(self):
        """Ends the connection without closing the stream."""
        with self.lock, contextlib.suppress(OSError):
            socket.socket.shutdown(self.socket, socket.SHUT_RDWR)


class BackgroundClient(BackgroundStream):
    """A client of any server. It answers pings and service discovery, and acknowledges stanzas (XEP-0198) while `acknowledges`."""

    def __init__(self, port, domain):
        super().__init__(socket.create_connection(("127.0.0.1", port), TIMEOUT))
        self.domain, self.handled, self.acknowledges = domain, 0, True
        self.open()
        self.send(f"<starttls xmlns='{TLS}'/>").expect("proceed")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        self.socket = context.wrap_socket(self.socket, server_hostname=domain)
        self.open()

    def open(self):
        self.send(f"<stream:stream to='{self.domain}' version='1.0' xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'>")
        self.expect("features")

    def authenticate(self, name):
        self.name, self.jid = name, f"{name}@{self.domain}"
        credentials = base64.b64encode(f"\0{name}\0secret".encode()).decode()
        answer = self.send(f"<auth xmlns='{SASL}' mechanism='PLAIN'>{credentials}</auth>").next_stanza()
        assert answer.name == "success", answer
        self.open()
        return self.follow()

    def login(self, name, resource="r"):
        self.authenticate(name).change(f"<bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>{resource}</resource></bind>")
        self.full = f"{self.jid}/{resource}"
        return self

    def handle(self, stanza):
        self.handled = 0 if stanza.name == "enabled" else self.handled + (stanza.name in STANZAS)
        if stanza.name == "r" and self.acknowledges:
            self.send(f"<a xmlns='{SM}' h='{self.handled}'/>")
        if stanza.matches("iq", type="get"):
            content = ""
            if (query := stanza.xml.find(f"{{{DISCO_INFO}}}query")) is not None:
                node = f" node='{query.get('node')}'" if query.get("node") else ""
                features = "".join(f"<feature var='{one}'/>" for one in FEATURES)
                content = f"<query xmlns='{DISCO_INFO}'{node}><identity category='client' type='pc'/>{features}</query>"
            self.send(f"<iq type='result' id='{stanza.get('id')}' to='{stanza.get('from') or self.domain}'>{content}</iq>")
        self.put(stanza)

    def ask(self, payload, to="", kind="get"):
        id, address = f"ask{next(serials)}", f" to='{to}'" if to else ""
        return self.send(f"<iq type='{kind}' id='{id}'{address}>{payload}</iq>").take("iq", id=id)

    def query(self, payload, to="", kind="get"):
        """Like `ask`, for a request that must succeed."""
        answer = self.ask(payload, to, kind)
        assert answer.get("type") == "result", answer
        return answer

    def change(self, payload, to=""):
        return self.query(payload, to, "set")

    def settle(self):
        """Waits until the client's own server has processed everything sent so far. See `stanzas.barrier`."""
        self.ask(PING, kind="set")
        return self

    def available(self, content=""):
        self.roster()
        self.send(f"<presence>{content}</presence>").take("presence", sender=self.full)
        return self

    def roster(self):
        return {item.get("jid"): item.get("subscription") for item in self.query("<query xmlns='jabber:iq:roster'/>").all("item")}

    def presence(self, to, kind=None, content=""):
        kind = f" type='{kind}'" if kind else ""
        return self.send(f"<presence to='{to}'{kind}>{content}</presence>")

    def message(self, to, content, id="m", kind="chat"):
        return self.send(f"<message to='{to}' type='{kind}' id='{id}'>{content}</message>")

    def say(self, to, *texts, kind="chat"):
        """Sends a message for each text, which is also its id."""
        return self.send("".join(f"<message to='{to}' type='{kind}' id='{text}'><body>{text}</body></message>" for text in texts))

    def archive(self, room=""):
        """The texts in an archive (XEP-0313)."""
        id = f"query{next(serials)}"
        self.change(f"<query xmlns='urn:xmpp:mam:2' queryid='{id}'/>", room)
        results = [one for one in self.pending("message", child="result") if one.all("result")[0].get("queryid") == id]
        return [body.text for one in results for body in one.all("body")]

    def join(self, room, nick):
        """Enters a room, and returns the client's own presence there. The history is in the inbox afterwards."""
        own = self.presence(f"{room}/{nick}", content=f"<x xmlns='{MUC}'/>").take("presence", sender=f"{room}/{nick}", type=None, code=110)
        self.take("message", type="groupchat", child="subject")
        return own

    def create_room(self, nick="owner"):
        """Creates and enters a room with an archive at the client's own server, and returns its JID."""
        room = f"room{next(serials)}@conference.{self.domain}"
        self.join(room, nick)
        offered = {field.get("var") for field in self.query(f"<query xmlns='{MUC}#owner'/>", room).all("field")}
        fields = {name: 1 for name in ("muc#roomconfig_enablearchiving", "muc#roomconfig_allowinvites") if name in offered}
        self.change(f"<query xmlns='{MUC}#owner'>{form(f'{MUC}#roomconfig', fields)}</query>", room)
        return room

    def logout(self):
        self.settle().send("</stream:stream>")
        assert self.ended.wait(TIMEOUT)
