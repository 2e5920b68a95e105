"""Accounts and a room for the tests of multi-user chat."""

import pytest

from harness.node import DOMAIN
from harness.rest import create_user
from harness.xmpp.muc import SERVICE


@pytest.fixture(autouse=True, scope="module")
def users(cluster):
    for name in ("ann", "bob", "cid", "dee"):
        create_user(cluster[0], name)


@pytest.fixture
def room(cluster):
    """A room that the API has made; its owner is Ann."""
    form = {
        "roomName": "lab", "persistent": True, "publicRoom": True, "logEnabled": True, "canAnyoneDiscoverJID": True, "canChangeNickname": True,
        "canOccupantsChangeSubject": True, "registrationEnabled": True, "broadcastPresenceRoles": ["moderator", "participant", "visitor"],
        "owners": [f"ann@{DOMAIN}"],
    }
    assert cluster[0].api("POST", "/chatrooms", json=form).status_code == 201
    yield f"lab@{SERVICE}"
    assert cluster[1].api("DELETE", "/chatrooms/lab").status_code in (200, 404)
