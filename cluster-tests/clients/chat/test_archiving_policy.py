"""The properties conversation.messageArchiving and conversation.maxAge after an upgrade."""

from harness.chat_api import account, archived, bodies, send
from harness.samples import open_sample
from harness.waiting import eventually

ARCHIVING, MAX_AGE = "conversation.messageArchiving", "conversation.maxAge"


def test_the_values_that_an_earlier_release_stored_never_take_effect(cleanup):
    node = open_sample(cleanup, "3/archiving-properties").start()
    eventually(lambda: all(node.api("GET", f"/system/properties/{key}").status_code == 404 for key in (ARCHIVING, MAX_AGE)), "their removal")
    send(node, ann := account(node), "kept")
    assert bodies(archived(node, ann)) == ["kept"]
