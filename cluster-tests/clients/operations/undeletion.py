"""What the tests of undeletion create and delete. It works with any release since 0.4."""

from harness.node import jid
from harness.rest import create_user
from harness.xmpp.client import wait_for_pubsub


def populate(node):
    for name in ("ann", "bob", "cid"):
        create_user(node, name)
    wait_for_pubsub(node, "ann")
    assert node.api("POST", "/users/ann/groups/Crew").ok
    assert node.api("POST", "/users/bob/roster", json={"jid": jid("ann"), "subscriptionType": 3}).ok
    assert node.api("POST", "/chatrooms", json={"roomName": "tea", "persistent": True, "owners": [jid("ann")]}).ok
    assert node.api("POST", "/messages", own=True, json={"from": "bob", "to": "ann", "body": "Hello"}).ok


def delete(node):
    for path in ("/users/ann", "/groups/Crew", "/chatrooms/tea"):
        assert node.api("DELETE", path).ok
    assert node.api("POST", "/users/cid/erasure", own=True).ok
