"""Multi-user chat (XEP-0045) for a `Raw` client."""

from harness.node import DOMAIN, Node
from harness.xmpp import stanzas
from harness.xmpp.client import Raw
from harness.xmpp.xml_stream import Stanza

SERVICE = f"conference.{DOMAIN}"
MUC = "http://jabber.org/protocol/muc"


def log_in(node: Node, user: str) -> Raw:
    return Raw(node).start_tls().login(user, "r")


def enter(client: Raw, room: str, nick: str, more: str = "") -> str:
    """Joins, and returns the text of the room's stanzas up to the subject."""
    client.send(f"<presence to='{room}/{nick}'><x xmlns='{MUC}'>{more}</x></presence>")
    came = client.collect("message", type="groupchat", child="subject")
    return "".join(stanza for stanza in came if (stanza.get("from") or "").partition("/")[0] == room)


def form(kind: str, **fields: object) -> str:
    """A submitted data form (XEP-0004). In field names, two underscores stand for `#`."""
    values = "".join(f"<field var='{name.replace('__', '#')}'><value>{value}</value></field>" for name, value in fields.items())
    return f"<x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'><value>{MUC}#{kind}</value></field>{values}</x>"


def ask(client: Raw, room: str, payload: str, kind: str = "get") -> Stanza:
    """Sends a request to a room, and returns its reply and nothing else."""
    return stanzas.ask(client, payload, room, kind)


def refusal(client: Raw, name: str) -> str | None:
    """The condition of the next error of this kind of stanza."""
    return client.expect(name, type="error").error


def configure(owner: Raw, room: str, **fields: object) -> None:
    query = f"<query xmlns='{MUC}#owner'>{form('roomconfig', **fields)}</query>"
    stanzas.change(owner, query, room)


def say(client: Raw, room: str, text: str) -> None:
    client.send(f"<message to='{room}' type='groupchat' id='own'><body>{text}</body></message>")
