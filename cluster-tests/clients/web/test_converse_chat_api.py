"""Converse.js shows what the chat API sends and changes, and the API reports what a user does in Converse.

Converse 14 does not clear its unread badge when another device has read a conversation (XEP-0333, XEP-0490), so read state
is tested in one direction only.
"""

import contextlib

import pytest

from harness import npm
from harness.browser import WebBrowser
from harness.helpdesk import PICTURE, Helpdesk, start_node
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import wait_for_pubsub
from web.converse import JANE, ConverseChat, site

pytestmark = pytest.mark.needs("chromium", "npm")


@pytest.fixture(scope="module")
def node():
    node = start_node()
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.fixture(scope="module")
def converse(node, tmp_path_factory):
    create_user(node, "jane")
    wait_for_pubsub(node, "jane")
    folder = npm.install("converse", tmp_path_factory.mktemp("converse"))
    with site(folder, [node]) as url, contextlib.closing(WebBrowser(accepts_any_certificate=True)) as browser:
        converse = ConverseChat(browser, url)
        converse.arrive(node)
        yield converse


@pytest.fixture(params=["chat", "room"])
def helpdesk(request, node, converse):
    helpdesk = Helpdesk(node, "jane", in_room=request.param == "room")
    converse.open(helpdesk.address, bool(helpdesk.room))
    yield helpdesk
    converse.close()


def test_converse_shows_an_attachment_as_a_picture(converse, helpdesk):
    url = helpdesk.upload("parcel label.png")
    helpdesk.send(None, attachments=[{"url": url}])
    converse.shows({"pictures": [url]})


def test_converse_keeps_an_attachment_when_its_text_is_edited(converse, helpdesk):
    url = helpdesk.upload("label.png")
    id = helpdesk.send("Your lable.", attachments=[{"url": url}])
    pictures = [url, url]  # Converse ignores the fallback indication (XEP-0428), so it also embeds the URL below the text
    converse.shows({"text": "Your lable.", "pictures": pictures})
    helpdesk.edit(id, "Your label.")
    converse.shows({"text": "Your label.", "pictures": pictures, "edited": True})


def test_converse_shows_neither_metadata_nor_a_payload(converse, helpdesk):
    helpdesk.send(None, metadata={"order": 1042})
    helpdesk.send("It has shipped.", metadata={"order": 1042})
    converse.shows({"text": "It has shipped."})


def test_converse_shows_a_reply_and_its_edits(converse, helpdesk):
    converse.say("Where is my order?")
    question = {"text": "Where is my order?"}
    id = helpdesk.send("In Rome.", replyTo=helpdesk.expect("created", body=question["text"])["id"])
    converse.shows(question, {"text": "In Rome.", "replyTo": question["text"]})
    for text in ("In Paris.", "In Köln & on time."):
        helpdesk.edit(id, text)
        converse.shows(question, {"text": text, "replyTo": question["text"], "edited": True})


@pytest.mark.parametrize("version", ["original", "edited"])
def test_converse_removes_a_retracted_message(converse, helpdesk, version):
    id = helpdesk.send("Your code is 1234.")
    converse.shows({"text": "Your code is 1234."})
    if version == "edited":
        helpdesk.edit(id, "Your code is 4321.")
        converse.shows({"text": "Your code is 4321.", "edited": True})
    helpdesk.retract(id)
    converse.shows({"retracted": True})


def test_the_api_reports_corrections_and_a_retraction(converse, helpdesk):
    converse.say("Order 1024")
    id = helpdesk.expect("created", body="Order 1024")["id"]
    for old, new in (("Order 1024", "Order 1041"), ("Order 1041", "Order 1042")):
        converse.correct(old, new)
        assert helpdesk.expect("updated", id=id, body=new)["edited"]
    assert [message["id"] for message in helpdesk.messages()] == [id]
    converse.retract("Order 1042")
    helpdesk.expect("deleted", id=id)
    assert "Order" not in str([helpdesk.fetch(id), helpdesk.messages(), helpdesk.events()])


def test_the_api_reports_an_upload_as_an_attachment(converse, helpdesk, tmp_path):
    file = tmp_path / "damage.png"
    file.write_bytes(PICTURE)
    converse.upload(file)
    (attachment,) = helpdesk.expect("created")["attachments"]
    assert helpdesk.download(attachment["url"]) == PICTURE


def test_the_api_reports_a_reply_and_a_reaction_to_an_edited_message(converse, helpdesk):
    id = helpdesk.send("Is Monday fine?")
    helpdesk.edit(id, "Is Friday fine?")
    converse.reply("Is Friday fine?", "It is.")
    assert helpdesk.expect("created", replyTo=id)["body"] == "It is."
    converse.react("Is Friday fine?")
    helpdesk.expect("updated", id=id, body="Is Friday fine?", reactions=[{"emoji": "👍", "count": 1, "from": [JANE]}])
    converse.remove_reaction("Is Friday fine?")
    eventually(lambda: helpdesk.fetch(id)["reactions"] == [], "that the reaction is removed")


def test_a_message_that_converse_has_displayed_is_read(converse, helpdesk):
    helpdesk.send("It has shipped.")
    converse.shows({"text": "It has shipped."})
    eventually(lambda: helpdesk.unread() == 0, "that the message is read")
