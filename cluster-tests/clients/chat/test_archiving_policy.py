"""The properties conversation.messageArchiving and conversation.maxAge after an upgrade."""



from harness.chat_api import account, archived, bodies, send
from harness.contents.run import unpack
from harness.formats import FORMAT_3, upgrade_from_format_3
from harness.node import Node
from harness.paths import RELEASED
from harness.waiting import eventually

ARCHIVING, MAX_AGE = "conversation.messageArchiving", "conversation.maxAge"


def test_the_values_that_an_earlier_release_stored_never_take_effect(cleanup):
    """The store is that of a new node of 0.3.0 on which only these two properties were set."""
    node = Node(FORMAT_3, start=False)
    unpack(RELEASED / "3" / "archiving-properties.tar.xz", node.folder.name)
    node.resume()
    cleanup.callback(node.kill)
    assert [node.api("GET", f"/system/properties/{key}").json()["value"] for key in (ARCHIVING, MAX_AGE)] == ["false", "1"]
    upgrade_from_format_3(node)
    eventually(lambda: all(node.api("GET", f"/system/properties/{key}").status_code == 404 for key in (ARCHIVING, MAX_AGE)), "their removal")
    send(node, ann := account(node), "kept")
    assert bodies(archived(node, ann)) == ["kept"]
