"""Who is invited to a chat room by the API gets the invitation, even later."""

import pytest

from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.xmpp.client import Raw

PEOPLE = ("ann", "bob", "cid")


@pytest.fixture
def own():
    """A node with three users, a group and a room of its own."""
    node = Node().serving()
    for name in PEOPLE:
        create_user(node, name)
    group = {"name": "Brewers", "description": "d", "members": ["bob", "cid", "ghost"]}
    assert node.api("POST", "/groups", json=group).status_code == 201
    assert node.api("POST", "/chatrooms", json={"roomName": "tea", "owners": ["ann"]}).status_code == 201
    yield node
    assert node.stop() == 0, "".join(node.log)


def invitations(node, user) -> int:
    """How many invitations have waited for a user. They wait no longer then."""
    client = Raw(node).start_tls().login(user)
    # The user is not available yet, so this message waits behind all others.
    client.send(f"<message to='{user}@{DOMAIN}' type='chat'><body>the last one</body></message><presence/>")
    count = client.until("the last one</body>").count("<invite from=")
    client.send("</stream:stream>").rest()
    return count


def invited(node) -> list[int]:
    return [invitations(node, name) for name in PEOPLE]


def invite(node, path, json):
    assert node.api("POST", f"/chatrooms/tea/invite{path}", json=json).status_code == 200


def test_one_user_or_a_group_is_invited(own):
    invite(own, "/ann", {"reason": "Tea is served"})
    invite(own, f"/ann@{DOMAIN}%2Fdesk", {"jidsToInvite": ["bob"]})
    invite(own, "/zoe@other.example", {})
    invite(own, "/ghost", {})
    invite(own, "/Brewers", {})
    assert invited(own) == [2, 1, 1]


def test_many_are_invited_each_once(own):
    invite(own, "", {"jidsToInvite": [f"bob@{DOMAIN}", "bob", "Brewers", "ann"]})
    assert invited(own) == [1, 1, 1]
    assert own.api("POST", "/chatrooms/tea/invite", json={"jidsToInvite": ["ann", "a b"]}).status_code == 400
    assert invited(own) == [0, 0, 0]


def test_a_new_affiliation_causes_an_invitation_on_request(own):
    def give(path):
        assert own.api("POST", f"/chatrooms/tea/{path}").status_code == 201

    give("members/bob")
    give("members/bob?sendInvitations=true")
    assert invited(own) == [0, 0, 0]
    give("admins/bob?sendInvitations=true")
    give("outcasts/cid?sendInvitations=true")
    assert invited(own) == [0, 1, 0]
    give("members/group/Brewers?sendInvitations=true")
    assert invited(own) == [0, 1, 1]
    room = {"roomName": "mug", "owners": ["ann", "bob"], "members": ["cid"]}
    assert own.api("POST", "/chatrooms?sendInvitations=true", json=room).status_code == 201
    assert invited(own) == [0, 1, 1]


def test_an_invitation_follows_the_account(own):
    invite(own, "/ann", {})
    assert own.api("PUT", "/users/ann", json={"username": "zoe"}).status_code == 200
    assert invitations(own, "zoe") == 1
    invite(own, "/zoe", {})
    assert own.api("DELETE", "/users/zoe").status_code == 200
    create_user(own, "zoe")
    assert invitations(own, "zoe") == 0
