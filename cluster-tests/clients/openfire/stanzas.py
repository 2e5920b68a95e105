"""Reduces stanzas to the form that the recording has: what a client learns from them, by topic."""

from collections.abc import Iterable
from xml.etree.ElementTree import Element

from harness.xmpp.xml_stream import Stanza
from openfire.recording import Json

STREAM_ERROR = "stream error"
# These status codes (XEP-0045) describe the room or mark the client's own presence, and say nothing about a change.
IGNORED_CODES = {100, 110, 170, 210}

# A topic, such as "presence ann@example.org/r", and what the client learns about it.
Fact = tuple[str, object]


def summarize(stanzas: Iterable[Stanza]) -> Json:
    """A later stanza replaces an earlier one on the same topic."""
    return dict(filter(None, map(_fact, stanzas)))


def _fact(stanza: Stanza) -> Fact | None:
    sender = stanza.get("from") or ""
    if stanza.name == "error":
        return STREAM_ERROR, _condition(stanza.xml)
    if stanza.name == "iq":
        return _roster_push(stanza)
    if stanza.get("type") == "error":
        return f"error {sender}", _condition(stanza.all("error")[0])
    if stanza.name == "presence":
        return _presence(stanza, sender)
    return _message(stanza, sender)


def _condition(error: Element) -> str:
    return error[0].tag.rpartition("}")[2]


def _roster_push(iq: Stanza) -> Fact | None:
    item = iq.xml.find("{jabber:iq:roster}query/{*}item")
    if iq.get("type") != "set" or item is None:
        return None

    return f"push {item.get('jid')}", {
        "name": item.get("name") or None,
        "subscription": item.get("subscription", "none"),
        "ask": item.get("ask"),
        "groups": sorted(group.text or "" for group in item.findall("{*}group")),
    }


def _presence(presence: Stanza, sender: str) -> Fact:
    items = presence.all("item")
    if not items:
        kind = presence.get("type") or "available"
        topic = "subscription" if "subscribe" in kind else "presence"
        return f"{topic} {sender}", kind

    return f"occupant {sender}", {
        "type": presence.get("type"),
        "affiliation": items[0].get("affiliation"),
        "role": items[0].get("role"),
        "codes": sorted(map(str, presence.codes - IGNORED_CODES)),
        "destroyed": bool(presence.all("destroy")),
    }


def _message(message: Stanza, sender: str) -> Fact | None:
    def text(name: str) -> str | None:
        return message.xml.findtext(f".//{{*}}{name}")

    if invites := message.all("invite"):
        return f"invitation {sender}", {"by": invites[0].get("from"), "reason": text("reason") or None, "password": text("password") or None}
    if text("body") is not None:
        return f"message {sender} {text('body')}", message.get("type")
    if text("subject"):
        return f"subject {sender.partition('/')[0]}", text("subject")
    return None
