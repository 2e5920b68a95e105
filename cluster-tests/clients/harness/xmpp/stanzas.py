"""Requests of a client, and stanzas in one spelling."""

import re
from xml.etree import ElementTree

PING = "<ping xmlns='urn:xmpp:ping'/>"


def barrier(id: str) -> str:
    """A request that is answered only after the client's earlier messages have been delivered.

    A plain ping overtakes messages that await their commit. An IQ `set` does not, and this one needs no quorum of its own,
    because the answer is an error.
    """
    return f"<iq type='set' id='{id}'>{PING}</iq>"


def exchange(client, payload=PING, to="", kind="get"):
    """Sends a request and a barrier, and returns all stanzas that arrive until both are answered, except the barrier's answer."""
    address = f" to='{to}'" if to else ""
    client.send(f"<iq type='{kind}' id='ask'{address}>{payload}</iq>{barrier('end')}")
    *came, _ = client.collect("iq", id="end")
    if not any(map(is_reply, came)):
        came += client.collect("iq", id="ask")
    return came


def is_reply(stanza):
    return stanza.matches("iq", id="ask")


def ask(client, payload, to="", kind="get"):
    """Sends a request, and returns its reply and nothing else."""
    return next(filter(is_reply, exchange(client, payload, to, kind)))


def ask_with_results(client, payload, to="", kind="get"):
    """Like `ask`, but returns a list that also has the messages with archive results (XEP-0313)."""
    return [stanza for stanza in exchange(client, payload, to, kind) if is_reply(stanza) or stanza.matches("message", child="result")]


def change(client, payload, to=""):
    answer = ask(client, payload, to, "set")
    assert answer.get("type") == "result", answer


def finish(client):
    """Waits until all that was sent has been done, and leaves."""
    ask(client, PING)
    client.send("</stream:stream>").rest()


def stanzas(text):
    """Each stanza in one spelling, whatever quotes, prefixes and order of attributes the server has used."""
    return [spelled(stanza) for stanza in ElementTree.fromstring(f"<stream xmlns='jabber:client'>{text}</stream>")]


def spelled(element, around="jabber:client"):
    space, name = element.tag[1:].split("}")
    attributes = {"xmlns": space} if space != around else {}
    attributes |= dict(sorted(element.items()))
    listed = "".join(f" {re.sub('{.*}', 'xml:', key)}='{value}'" for key, value in attributes.items())
    inside = (element.text or "") + "".join(spelled(child, space) + (child.tail or "") for child in element)
    return f"<{name}{listed}>{inside}</{name}>"
