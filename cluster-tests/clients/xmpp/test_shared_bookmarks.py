"""Shared bookmarks appear in both bookmark protocols, follow group membership, and leave a user's own alone."""

import pytest

from harness.chat_api import call, create_group, get, online, succeeds
from harness.xmpp.pubsub import PUBSUB
from harness.xmpp.stanzas import ask, change
from harness.xmpp.user import create_room

NODE = "urn:xmpp:bookmarks:1"


def storage(content=""):
    return f"<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'>{content}</storage></query>"


def bookmarks(client):
    """The name of each bookmark by its room, which both protocols must agree on."""
    items = ask(client, f"<pubsub xmlns='{PUBSUB}'><items node='{NODE}'/></pubsub>").all("item")
    names = {item.get("id"): item[0].get("name") for item in items}
    assert {one.get("jid"): one.get("name") for one in ask(client, storage()).all("conference")} == names
    return names


def publish(client, room, name, extensions=""):
    item = f"<item id='{room}'><conference xmlns='{NODE}' name='{name}' autojoin='true'><nick>Me</nick>{extensions}</conference></item>"
    change(client, f"<pubsub xmlns='{PUBSUB}'><publish node='{NODE}'>{item}</publish></pubsub>")


def store(client, room, name):
    change(client, storage(f"<conference jid='{room}' name='{name}' autojoin='true'><nick>Me</nick></conference>"))


def notified(client):
    (event,) = client.expect("message", child="event").all("items")[0]
    return event.tag.rpartition("}")[2], event.get("id")


class Team:
    """A group with a shared bookmark, and a user who is not yet a member."""

    def __init__(self, node):
        self.node, self.ann, self.group, self.room = node, online(node), create_group(node), create_room(node, "admin")
        self.share("Team")

    def share(self, name):
        succeeds(call(self.node, "PUT", f"/bookmarks/{self.room}", json={"name": name, "groups": [self.group]}))

    def set_member(self, is_member):
        succeeds(self.node.api("POST" if is_member else "DELETE", f"/users/{self.ann.user}/groups/{self.group}"))


@pytest.fixture
def team(node):
    return Team(node)


@pytest.mark.smoke
def test_a_bookmark_follows_membership_and_ends_with_its_room(node, team):
    ann, room, outsider = team.ann, team.room, online(node)
    for step, event, expected in (
        (lambda: team.set_member(True), "item", {room: "Team"}),
        (lambda: team.share("Crew"), "item", {room: "Crew"}),
        (lambda: team.set_member(False), "retract", {}),
        (lambda: team.set_member(True), "item", {room: "Crew"}),
        (lambda: node.api("DELETE", f"/chatrooms/{room.partition('@')[0]}"), "retract", {}),
    ):
        step()
        assert (notified(ann), bookmarks(ann)) == ((event, room), expected)
    assert room not in "".join(outsider.settle()) + str(get(node, "/bookmarks"))


def test_spark_joins_the_room_and_no_client_can_remove_the_bookmark(team):
    team.set_member(True)
    change(team.ann, storage())
    assert ask(team.ann, f"<pubsub xmlns='{PUBSUB}'><retract node='{NODE}'><item id='{team.room}'/></retract></pubsub>", kind="set").error == "not-allowed"
    (bookmark,) = ask(team.ann, storage()).all("conference")
    assert (bookmark.get("autojoin"), bookmark[0].tag) == ("true", "{http://jivesoftware.com/jeps/bookmarks}shared_bookmark")


@pytest.mark.parametrize("write", [publish, store])
def test_what_a_client_writes_back_lasts_as_long_as_the_membership(team, write):
    team.set_member(True)
    write(team.ann, team.room, "Renamed")
    assert bookmarks(team.ann) == {team.room: "Renamed"}
    team.share("Crew")
    assert bookmarks(team.ann) == {team.room: "Crew"} and ask(team.ann, storage()).all("nick")[0].text == "Me"
    team.set_member(False)
    assert bookmarks(team.ann) == {}
    write(team.ann, team.room, "Own")
    assert bookmarks(team.ann) == {team.room: "Own"}


@pytest.mark.parametrize("write", [publish, store])
def test_an_own_bookmark_for_the_same_room_is_left_alone(team, write):
    write(team.ann, team.room, "Own")
    team.set_member(True)
    assert bookmarks(team.ann) == {team.room: "Own"}
    write(team.ann, team.room, "Still mine")
    team.set_member(False)
    assert bookmarks(team.ann) == {team.room: "Still mine"}


def test_a_published_bookmark_is_kept_although_it_still_has_the_mark_of_a_shared_one(team):
    publish(team.ann, team.room, "Own", "<extensions><shared_bookmark xmlns='http://jivesoftware.com/jeps/bookmarks'/></extensions>")
    assert bookmarks(team.ann) == {team.room: "Own"}
