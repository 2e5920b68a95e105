"""The general-purpose XMPP client of the tests, with chats, rooms, archives and retraction."""

import itertools
from typing import Self
from xml.etree.ElementTree import Element

from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.xmpp.client import Raw
from harness.xmpp.muc import MUC
from harness.xmpp.stanzas import PING, ask, ask_with_results, exchange
from harness.xmpp.xml_stream import Stanza

RETRACT, MODERATE = "urn:xmpp:message-retract:1", "urn:xmpp:message-moderate:1"
RETRACTION = f"<retract xmlns='{RETRACT}' id='{{}}'/>"
BY_AUTHOR, BY_MODERATOR = "[retracted by the author]", "[removed by a moderator]"
serials = itertools.count()


class User(Raw):
    """A logged-in client. Without a name it gets a new account."""

    def __init__(self, node: Node, name: str | None = None) -> None:
        self.user = name or f"user{next(serials)}"
        self.jid = f"{self.user}@{DOMAIN}"
        create_user(node, self.user)
        super().__init__(node)
        self.start_tls().login(self.user, "r")

    def message(self, to: str, content: str, id: str = "m", kind: str | None = None) -> Self:
        kind = kind or ("groupchat" if "@conference." in to and "/" not in to else "chat")
        return self.send(f"<message to='{to}' type='{kind}' id='{id}'>{content}</message>")

    def say(self, room: str, content: str, id: str = "m") -> str:
        """Sends a message to a room and returns its stanza id."""
        return self.message(room, content, id).expect("message", type="groupchat", id=id).all("stanza-id")[0].get("id")

    def join(self, room: str, nick: str) -> list[Stanza]:
        """Returns the history."""
        self.send(f"<presence to='{room}/{nick}'><x xmlns='{MUC}'/></presence>")
        return [one for one in self.collect("message", type="groupchat", child="subject")[:-1] if one.name == "message"]

    def leave(self, room: str, nick: str) -> None:
        self.send(f"<presence to='{room}/{nick}' type='unavailable'/>").expect("presence", type="unavailable", code=110)

    def retract(self, to: str, id: str) -> Self:
        return self.message(to, RETRACTION.format(id), "retraction")

    def moderate(self, room: str, stanza_id: str) -> Stanza:
        return ask(self, f"<moderate xmlns='{MODERATE}' id='{stanza_id}'><retract xmlns='{RETRACT}'/><reason>spam</reason></moderate>", room, "set")

    def rejection(self) -> str | None:
        return self.expect("message", type="error").error

    def settle(self) -> list[Stanza]:
        """Waits until the server has processed everything sent so far, and returns what arrived."""
        return exchange(self, PING, f"conference.{DOMAIN}")

    def archive(self, room: str = "") -> dict[str, Element]:
        """The newest 100 archived messages by stanza id."""
        query = "<query xmlns='urn:xmpp:mam:2'><set xmlns='http://jabber.org/protocol/rsm'><max>100</max><before/></set></query>"
        self.settle()
        *results, reply = ask_with_results(self, query, room, "set")
        assert reply.get("type") == "result", reply
        return {one.all("result")[0].get("id"): one.all("message")[0] for one in results}


def create_room(node: Node, owner: str, **settings: object) -> str:
    name = f"room{next(serials)}"
    room = {"roomName": name, "persistent": True, "logEnabled": True, "canOccupantsChangeSubject": True, "owners": [owner], **settings}
    assert node.api("POST", "/chatrooms", json=room).status_code == 201
    return f"{name}@conference.{DOMAIN}"


def meet(nodes: list[Node], **settings: object) -> tuple[str, User, User]:
    """A room with its owner and a participant, who are on different nodes."""
    owner, author = User(nodes[0]), User(nodes[1])
    room = create_room(nodes[0], owner.jid, **settings)
    owner.join(room, "Owner")
    author.join(room, "Author")
    return room, owner, author


def body(text: str, corrects: str | None = None) -> str:
    return f"<body>{text}</body>" + (f"<replace xmlns='urn:xmpp:message-correct:0' id='{corrects}'/>" if corrects else "")


def contents(archive: dict[str, Element]) -> list[str]:
    """The body of each message, or the name of the element that stands in for it."""
    names = ("retracted", "retract", "reactions", "displayed", "encrypted")
    return [one.findtext("{*}body") or next(name for name in names if one.find(f".//{{*}}{name}") is not None) for one in archive.values()]


def chat_history(node: Node, room: str) -> list[str]:
    return [one["body"] for one in node.api("GET", f"/chatrooms/{room.partition('@')[0]}/chathistory").json()["message"]]
