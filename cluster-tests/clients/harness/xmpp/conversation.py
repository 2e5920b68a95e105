"""People who talk while nodes die, and the check of what became of their messages.

Each keeps what the server has not acknowledged and sends it again at another node, as XEP-0198 wants it.
"""

import asyncio
import base64
import contextlib
import itertools
import random
import time
from collections import Counter, defaultdict, deque
from xml.etree import ElementTree

from harness.node import DOMAIN
from harness.xmpp.tls import unverified_context

CLIENT, SM = "{jabber:client}", "{urn:xmpp:sm:3}"
HEADER = f"<?xml version='1.0'?><stream:stream to='{DOMAIN}' version='1.0' xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'>"
PAUSE = 0.02
# How long a client waits for an acknowledgement before it tries another node.
PATIENCE = 4


class Stream:
    """A connection that gives one element after another."""

    def __init__(self, reader, writer, header=HEADER):
        self.reader, self.writer, self.header = reader, writer, header
        self.restart()

    @classmethod
    async def connect(cls, node, domain=DOMAIN, source=None):
        context = unverified_context()
        connection = await asyncio.open_connection("127.0.0.1", node.ports["tls"], ssl=context, server_hostname=domain, local_addr=source and (source, 0))
        return cls(*connection, HEADER.replace(DOMAIN, domain))

    def restart(self):
        self.parser, self.depth, self.elements = ElementTree.XMLPullParser(["start", "end"]), 0, deque()
        self.root = None
        self.writer.write(self.header.encode())

    def send(self, text):
        self.writer.write(text.encode())

    async def read(self):
        data = await self.reader.read(65536)
        if not data:
            raise ConnectionError("the stream has ended")
        self.parser.feed(data)
        for event, element in self.parser.read_events():
            self.depth += 1 if event == "start" else -1
            if self.root is None:
                self.root = element
            elif event == "end" and self.depth == 1:
                self.root.remove(element)
                self.elements.append(element)

    async def next(self):
        while not self.elements:
            await self.read()
        return self.elements.popleft()

    async def until(self, *names):
        while not (element := await self.next()).tag.endswith(names):
            pass
        return element

    async def log_in(self, user):
        await self.until("features")
        secret = base64.b64encode(f"\0{user}\0secret".encode()).decode()
        self.send(f"<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{secret}</auth>")
        assert (await self.until("success", "failure")).tag.endswith("success")
        self.restart()
        await self.until("features")

    def close(self):
        with contextlib.suppress(Exception):
            self.writer.transport.abort()


class Talker:
    """Somebody who talks to the others until told to stop, and always finds a node."""

    def __init__(self, name, nodes, node, room=None, pause=PAUSE):
        self.room, self.pause = room, pause
        self.name, self.nodes, self.node = name, nodes, node
        self.jid = f"{name}@{DOMAIN}"
        # The first stanzas of each session.
        self.presences = ["<presence/>"]
        if room:
            self.presences.append(f"<presence to='{room}/{name}'><x xmlns='http://jabber.org/protocol/muc'><history maxstanzas='0'/></x></presence>")
        # What was sent: the number of the stanza in its stream, to whom, and the text.
        self.unacked: deque[tuple[int, str, str]] = deque()
        self.texts = itertools.count()
        self.acked: list[tuple[str, str]] = []
        # Sender, text and archive id, in the order in which they came.
        self.got: list[tuple[str, str, str]] = []
        self.previd, self.received, self.sent = None, 0, 0
        self.reconnects = 0

    async def run(self, others, stop):
        while not (stop.is_set() and not self.unacked and self.previd):
            try:
                await self.serve(others, stop)
            except (OSError, asyncio.TimeoutError, AssertionError, ElementTree.ParseError):
                self.node = (self.node + 1) % len(self.nodes)
                self.reconnects += 1
                await asyncio.sleep(PAUSE)

    async def listen(self):
        """Stays online, and takes what comes, until this is cancelled."""
        while True:
            try:
                stream = await self.connect()
                while True:
                    self.take(stream, await stream.next())
            except (OSError, asyncio.TimeoutError, AssertionError):
                self.node = (self.node + 1) % len(self.nodes)
                await asyncio.sleep(PAUSE)

    async def connect(self):
        async with asyncio.timeout(10):
            stream = await Stream.connect(self.nodes[self.node])
            await stream.log_in(self.name)
            if self.previd:
                stream.send(f"<resume xmlns='urn:xmpp:sm:3' previd='{self.previd}' h='{self.received}'/>")
                answer = await stream.until("resumed", "failed")
                if answer.get("h") is not None:
                    self.acknowledge(int(answer.get("h")))
                if answer.tag.endswith("resumed"):
                    self.repeat(stream, int(answer.get("h")))
                    return stream
            stream.send(f"<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>{self.name}</resource></bind></iq>")
            assert (await stream.until("iq")).get("type") == "result"
            stream.send("<enable xmlns='urn:xmpp:sm:3' resume='true'/>")
            self.previd, self.received, self.sent = (await stream.until("enabled")).get("id"), 0, len(self.presences)
            self.unacked = deque((self.sent + at, to, text) for at, (_, to, text) in enumerate(self.unacked, 1))
            self.sent += len(self.unacked)
            self.repeat(stream, 0)
            return stream

    def repeat(self, stream, handled):
        stream.send("".join(self.presences[handled:]))
        for _, to, text in self.unacked:
            self.put(stream, to, text)

    def put(self, stream, to, text):
        kind = "groupchat" if self.room else "chat"
        stream.send(f"<message to='{to}' type='{kind}'><body>{text}</body></message>")

    def acknowledge(self, count):
        while self.unacked and self.unacked[0][0] <= count:
            _, to, text = self.unacked.popleft()
            self.acked.append((to, text))

    def take(self, stream, element):
        if element.tag == f"{SM}a":
            self.acknowledge(int(element.get("h")))
        elif element.tag == f"{SM}r":
            stream.send(f"<a xmlns='urn:xmpp:sm:3' h='{self.received}'/>")
        elif element.tag.startswith(CLIENT):
            self.received += 1
            body = element.find(f"{CLIENT}body")
            # Headlines are from administrators, and not archived.
            if element.tag == f"{CLIENT}message" and body is not None and element.get("type") != "headline":
                assert element.get("type") != "error", ElementTree.tostring(element)
                archived = element.find("{urn:xmpp:sid:0}stanza-id").get("id")
                self.got.append((element.get("from").split("/")[0], body.text, archived))

    async def serve(self, others, stop):
        stream = await self.connect()
        reading, since = asyncio.ensure_future(stream.next()), time.monotonic()
        try:
            while not (stop.is_set() and not self.unacked):
                done, _ = await asyncio.wait([reading], timeout=self.pause)
                if not self.unacked:
                    since = time.monotonic()
                if time.monotonic() > since + PATIENCE:
                    raise ConnectionError("the node does not answer")
                if done:
                    since = time.monotonic()
                    self.take(stream, reading.result())
                    reading = asyncio.ensure_future(stream.next())
                elif not stop.is_set() and len(self.unacked) < 50:
                    to, text = self.room or random.choice(others).jid, f"{self.name} {next(self.texts)}"
                    self.sent += 1
                    self.unacked.append((self.sent, to, text))
                    self.put(stream, to, text)
                    stream.send("<r xmlns='urn:xmpp:sm:3'/>")
                elif stop.is_set():
                    stream.send("<r xmlns='urn:xmpp:sm:3'/>")
        finally:
            reading.cancel()
            stream.close()

    async def archive(self):
        """All that the archive of this user or the room has: sender, recipient, text and archive id."""
        to = f" to='{self.room}'" if self.room else ""
        stream, found, last = await Stream.connect(self.nodes[self.node]), [], None
        await stream.log_in(self.name)
        stream.send("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>")
        await stream.until("iq")
        while True:
            after = f"<after>{last}</after>" if last else ""
            stream.send(f"<iq type='set' id='q'{to}><query xmlns='urn:xmpp:mam:2'><set xmlns='http://jabber.org/protocol/rsm'><max>100</max>{after}</set></query></iq>")
            while not (element := await stream.next()).tag.endswith("iq"):
                message = element.find(f".//{{urn:xmpp:forward:0}}forwarded/{CLIENT}message")
                bare = [message.get(name, "").split("/")[0] for name in ("from", "to")]
                archived = element.find("{urn:xmpp:mam:2}result").get("id")
                found.append((*bare, message.find(f"{CLIENT}body").text, archived))
            end = element.find("{urn:xmpp:mam:2}fin")
            if end.get("complete") == "true":
                stream.close()
                return found
            last = end.find(".//{http://jabber.org/protocol/rsm}last").text


def check(talkers):
    """Nothing that was acknowledged is missing or doubled, and each sender's order was kept."""
    for talker in talkers:
        texts = defaultdict(list)
        # After the death of a node a client may get a message again, but it is the same one: its archive id tells.
        for sender, text, archived in dict.fromkeys(talker.got):
            texts[sender].append(text)
        for sender in talkers:
            expected = [text for to, text in sender.acked if to == talker.jid]
            assert texts[sender.jid] == expected, f"from {sender.name} to {talker.name}"


async def check_archives(talkers):
    """Everybody finds each message once, in both archives."""
    for talker in talkers:
        sent = [(one.jid, to, text) for one in talkers for to, text in one.acked if talker.jid in (one.jid, to)]
        assert sorted(one[:3] for one in await talker.archive()) == sorted(sent), talker.name


def check_seats(talkers):
    """What is wrong with the list of occupants: each node that runs has to list everybody once, and nobody else."""
    people = sorted(f"{talker.jid}/{talker.name}" for talker in talkers)
    room, wrong = talkers[0].room.split("@")[0], []
    for node in running(talkers):
        answer = node.api("GET", f"/chatrooms/{room}/occupants")
        listed = answer.json()["occupants"] if answer.status_code == 200 else []
        if (found := sorted(one["userAddress"] for one in listed)) != people:
            wrong.append(found)
    return wrong


def running(talkers):
    return [node for node in talkers[0].nodes if node.process.poll() is None]


async def check_room(talkers):
    """The archive of the room has everything once, all have heard it in its order, and the API ends with the same."""
    archive = [(text, archived) for *_, text, archived in await talkers[0].archive()]
    for node in running(talkers):
        history = node.api("GET", f"/chatrooms/{talkers[0].room.split('@')[0]}/chathistory").json()["message"]
        assert [one["body"] for one in history] == [text for text, _ in archive[-25:]]
    sent, stored = Counter(text for talker in talkers for _, text in talker.acked), Counter(text for text, _ in archive)
    assert stored == sent, f"lost: {list(sent - stored)}, too many: {list(stored - sent)}"
    place = {archived: at for at, (_, archived) in enumerate(archive)}
    for talker in talkers:
        heard = [(text, archived) for _, text, archived in dict.fromkeys(talker.got)]
        assert [archive[place[archived]] for _, archived in heard] == heard, talker.name
        places = [place[archived] for _, archived in heard]
        assert len(places) > 50, talker.name
        assert places == sorted(places), f"{talker.name} has heard something out of order"
        if not talker.reconnects:
            assert places == list(range(places[0], len(archive))), f"{talker.name} has missed something"
