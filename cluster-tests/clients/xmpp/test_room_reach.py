"""A room passes on only what its sender may send, and tells outsiders nothing."""

import pytest

from harness.node import DOMAIN
from harness.xmpp.muc import MUC
from harness.xmpp.stanzas import ask
from harness.xmpp.user import User, create_room

DISCO_INFO = "<query xmlns='http://jabber.org/protocol/disco#info'/>"
pytestmark = pytest.mark.smoke


def decline(invitee, room, inviter):
    invitee.message(room, f"<x xmlns='{MUC}#user'><decline to='{inviter.jid}'><reason>no</reason></decline></x>", kind="normal")
    return [one.error for one in invitee.settle() if one.error]


def test_a_decline_needs_an_invitation_and_uses_it_up(node):
    owner, invitee = User(node), User(node)
    room = create_room(node, owner.jid)
    owner.send("<presence/>").join(room, "Owner")
    assert decline(invitee, room, owner) == ["not-allowed"]
    owner.message(room, f"<x xmlns='{MUC}#user'><invite to='{invitee.jid}'/></x>", kind="normal").settle()
    assert [decline(invitee, room, owner) for _ in range(2)] == [[], ["not-allowed"]]
    assert len([one for one in owner.settle() if one.all("decline")]) == 1


@pytest.mark.parametrize(
    ("settings", "is_shown"),
    [({"publicRoom": True}, True), ({"publicRoom": False}, False), ({"publicRoom": True, "membersOnly": True}, False), ({"publicRoom": True, "password": "x"}, False)],
)
def test_only_an_open_room_tells_outsiders_its_subject(node, settings, is_shown):
    owner, outsider = User(node), User(node)
    room = create_room(node, owner.jid, subject="confidential", **settings)
    assert ["confidential" in ask(client, DISCO_INFO, room) for client in (owner, outsider)] == [True, is_shown]


def test_a_ban_of_the_own_domain_spares_only_those_with_an_affiliation(node):
    owner, other = User(node), User(node)
    room = create_room(node, owner.jid, publicRoom=True)
    other.join(room, "Other")
    assert node.api("POST", f"/chatrooms/{room.partition('@')[0]}/outcasts/{DOMAIN}").ok
    other.expect("presence", type="unavailable", code=301)
    owner.join(room, "Owner")


def test_a_name_with_a_dot_is_a_user_unless_it_is_a_known_domain_or_ends_with_a_dot(node):
    path = f"/chatrooms/{create_room(node, User(node).jid).partition('@')[0]}"
    for name in ("jim.doe", "spam.example."):
        assert node.api("POST", f"{path}/outcasts/{name}").ok
    assert sorted(node.api("GET", path).json()["outcasts"]) == [f"jim.doe@{DOMAIN}", "spam.example"]
