"""Messages and archives that several test files use."""

import json
from datetime import UTC, datetime, timedelta

from harness.chat_api import call, send, succeeds
from harness.node import DOMAIN, jid
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.user import body, create_room

PICTURE, INVOICE = "https://shop.example/tea.png?size=2&format=%3Cpng%3E", "http://shop.example/invoice.pdf"
REASON = "off <topic> & loud"
TEXTS = ["Your order has shipped", "Where is my ORDER?", "Grüße aus Köln", "shipped: a <b> & 'c'", "reordering", "Tea at five", "bye"]
REMOTE = "tom@partner.example"
MARCH_1, DAY = 1_772_323_200_000, 86_400_000
BULK = [f"bulk {number}" for number in range(250)]
# Day of March 2026, sender, recipient and text. The account `late` is missing in the first run of the import.
HISTORY = [
    (1, jid("early"), jid("late"), "in both runs"),
    (2, REMOTE, jid("late"), "backfilled"),
    *((3, jid("early"), "list@partner.example", one) for one in BULK),
    (4, jid("early"), REMOTE, "Résumé of the contract"),
]


def fill_archives(node):
    """Returns the owners of a `user` and a `room` archive with `TEXTS`, alternately from Bob and from Cyd, in different milliseconds."""
    for name in ("ann", "bob", "cyd"):
        create_user(node, name)
    room = create_room(node, jid("ann"))
    for number, one in enumerate(TEXTS):
        for to in ("ann", room):
            send(node, to, one, ("bob", "cyd")[number % 2])
        accepted = datetime.now(UTC) + timedelta(milliseconds=2)
        eventually(lambda accepted=accepted: datetime.now(UTC) > accepted, "the next millisecond")
    send(node, "bob", "an order that Ann must not find", "cyd")
    return {"user": "ann", "room": room}


def import_history(node):
    """Imports `HISTORY`, for which the archive must be empty."""
    lines = [{"begin": {"source": "dump", "domain": DOMAIN, "messages": len(HISTORY), "about": []}}]
    for number, (day, sender, to, content) in enumerate(HISTORY):
        stanza = f"<message xmlns='jabber:client' type='chat'>{body(content)}</message>"
        lines.append({"message": {"at": MARCH_1 + (day - 1) * DAY + number, "from": sender, "to": to, "stanza": stanza, "waits": False}})
    dump = "\n".join(map(json.dumps, [*lines, {"end": {"about": []}}]))
    for name in ("early", "late"):
        create_user(node, name)
        succeeds(call(node, "POST", "/import", headers={"Content-Type": "application/x-ndjson"}, params={"id": "ab" * 32}, data=dump))
        send(node, name, "live")


def extras(message):
    return {name: message[name] for name in ("attachments", "metadata", "thread")}


def texts(found):
    return [event["data"]["body"] for event in found]
