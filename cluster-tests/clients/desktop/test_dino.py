"""Dino shows what the chat API sends and changes, and the API reports what a user does in Dino.

Dino 0.4 has no retraction (XEP-0424, XEP-0425), and applies a correction only to the last message of its author. It lacks
XEP-0490, so it does not learn that a room was marked as read.
"""

import contextlib
from xml.etree import ElementTree

import pytest

from desktop.dino import Dino
from harness.helpdesk import PICTURE, Helpdesk, start_node
from harness.node import jid
from harness.rest import create_user
from harness.servers.internet import private_internet
from harness.waiting import eventually
from harness.xmpp.client import wait_for_pubsub
from harness.xmpp.pubsub import PUBSUB
from harness.xmpp.stanzas import change
from harness.xmpp.user import User

pytestmark = pytest.mark.needs("dino", "dnsmasq", "namespaces")

BOOKMARKS = "urn:xmpp:bookmarks:1"
# The signature and the dimensions of a PNG image.
PNG_HEADER = slice(24)


@pytest.fixture(scope="module")
def internet():
    with private_internet() as internet:
        yield internet


@pytest.fixture(scope="module")
def node(internet):
    node = start_node("[xmpp]\n" + internet.authority.issue().config())
    node.certificate = internet.ca
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.fixture(scope="module")
def dino(internet, node):
    create_user(node, "jane")
    wait_for_pubsub(node, "jane")
    with contextlib.ExitStack() as stack:
        yield Dino(stack, internet, node, "jane", clipboard=PICTURE)


def join(node, room):
    """Makes Dino join a room, by bookmarking it on another device."""
    bookmark = f"<item id='{room}'><conference xmlns='{BOOKMARKS}' autojoin='true'><nick>jane</nick></conference></item>"
    phone = User(node, "jane")
    change(phone, f"<pubsub xmlns='{PUBSUB}'><publish node='{BOOKMARKS}'>{bookmark}</publish></pubsub>")
    phone.send("</stream:stream>")


@pytest.fixture(params=["chat", "room"])
def helpdesk(request, node, dino):
    # Dino sends chat markers to a room only if it is private.
    helpdesk = Helpdesk(node, "jane", in_room=request.param == "room", membersOnly=True, canAnyoneDiscoverJID=True)
    if helpdesk.room:
        join(node, helpdesk.room)
    dino.open(helpdesk.address, bool(helpdesk.room))
    return helpdesk


def test_dino_shows_an_attachment_as_a_file(dino, helpdesk):
    helpdesk.send(None, attachments=[{"url": helpdesk.upload("parcel label.png")}])
    # Dino downloads a file unasked only from a contact.
    dino.shows(*(["parcel label.png", "File offered"] if helpdesk.room else ["[picture]"]))


def test_dino_shows_a_reply_and_its_edits(dino, helpdesk):
    question = "Where is my order?"
    dino.say(question)
    id = helpdesk.send("In Rome.", replyTo=helpdesk.expect("created", body=question)["id"], metadata={"order": 1042})
    dino.shows(question, question, "In Rome.")
    for text in ("In Paris.", "In Köln <3 & on time."):
        helpdesk.edit(id, text)
        dino.shows(question, question, f"{text}  (edited)")


def test_the_api_reports_corrections(dino, helpdesk):
    dino.say("Order 1024")
    id = helpdesk.expect("created", body="Order 1024")["id"]
    dino.shows("Order 1024")
    for text in ("Order 1041", "Order 1042"):
        dino.correct(text)
        assert helpdesk.expect("updated", id=id, body=text)["edited"]
        dino.shows(f"{text}  (edited)")
    assert [message["id"] for message in helpdesk.messages()] == [id]


def test_the_api_reports_an_upload_as_an_attachment(dino, helpdesk):
    dino.send_clipboard()
    (attachment,) = helpdesk.expect("created")["attachments"]
    assert helpdesk.download(attachment["url"])[PNG_HEADER] == PICTURE[PNG_HEADER]


def test_the_api_reports_a_reply(dino, helpdesk):
    id = helpdesk.send("Is Monday fine?")
    dino.shows("Is Monday fine?")
    if not helpdesk.room:  # there, Dino names an edited message by the wrong id
        helpdesk.edit(id, "Is Friday fine?")
        dino.shows("Is Friday fine?  (edited)")
    dino.reply("It is.")
    helpdesk.expect("created", body="It is.", replyTo=id)


def test_the_api_reports_a_reaction(node, dino, helpdesk):
    id = helpdesk.send("Is Monday fine?")
    name = id if helpdesk.room else ElementTree.fromstring(helpdesk.fetch(id)["stanza"]).get("id")
    dino.shows("Is Monday fine?")
    # Pressing somebody else's reaction needs no emoji chooser.
    agent = User(node, helpdesk.name)
    if helpdesk.room:
        agent.join(helpdesk.room, helpdesk.name)
    agent.message(helpdesk.room or jid("jane"), f"<reactions xmlns='urn:xmpp:reactions:0' id='{name}'><reaction>👍</reaction></reactions>")
    dino.toggle_reaction("👍")
    helpdesk.expect("updated", id=id, reactions=[{"emoji": "👍", "count": 2, "from": [jid("jane"), jid(helpdesk.name)]}])


def test_a_message_that_dino_has_displayed_is_read(dino, helpdesk):
    helpdesk.send("It has shipped.")
    dino.shows("It has shipped.")
    eventually(lambda: helpdesk.unread() == 0, "that the message is read")


@pytest.mark.parametrize("helpdesk", ["chat"], indirect=True)
def test_marking_a_chat_as_read_clears_the_badge(dino, helpdesk):
    dino.open(jid("jane"))
    helpdesk.send("It has shipped.")
    dino.shows_in_sidebar(helpdesk.address, "It has shipped.", "1")
    assert helpdesk.unread() == 1
    helpdesk.mark_read()
    dino.shows_in_sidebar(helpdesk.address, "It has shipped.")
