"""Merge patches at several nodes, with XMPP clients and in the console. The rules of a single patch are tested in process."""

import concurrent.futures

import pytest

from harness.console import Visitor
from harness.node import DOMAIN
from harness.rest import create_user
from harness.xmpp.client import Raw

CREATE = {"If-None-Match": "*"}


@pytest.mark.smoke
def test_concurrent_patches_at_all_nodes_survive_without_a_retry(cluster):
    assert cluster[0].api("PATCH", "/rooms/tea", own=True, json={}, headers=CREATE).ok
    names = [f"user{number}" for number in range(60)]

    def add(number):
        patch = {"affiliations": {names[number]: "member"}}
        return cluster[number % 3].api("PATCH", "/rooms/tea", own=True, json=patch).status_code

    with concurrent.futures.ThreadPoolExecutor(9) as pool:
        statuses = set(pool.map(add, range(len(names))))

    assert statuses == {200}
    assert cluster[1].api("GET", "/rooms/tea", own=True).json()["affiliations"] == {"admin": "owner"} | dict.fromkeys(names, "member")


@pytest.mark.parametrize("more", [{}, {"maxUsers": 9}], ids=["only a grant", "with a setting"])
def test_a_new_member_is_invited_on_request(node, more):
    name = f"invitee{len(more)}"
    create_user(node, name)
    client = Raw(node, "tls")
    client.login(name)
    client.send("<presence/>")
    client.expect("presence")

    for room, query in ((f"silent-{name}", ""), (f"open-{name}", "?sendInvitations=true")):
        assert node.api("PATCH", f"/rooms/{room}", own=True, json={}, headers=CREATE).ok
        assert node.api("PATCH", f"/rooms/{room}{query}", own=True, json={"affiliations": {name: "member"}} | more).ok
    assert f"open-{name}@" in client.until("</message>")
    client.socket.close()


def test_saving_an_untouched_form_keeps_the_line_breaks_of_a_description(node):
    console = Visitor(node)
    for path, page, field, as_sent in (
        ("/groups/Crew", "group?name=Crew", "about", "onetwo"),
        ("/rooms/hall", f"room?name=hall@conference.{DOMAIN}&tab=settings", "description", "one\r\ntwo"),
    ):
        assert node.api("PATCH", path, own=True, json={"description": "one\ntwo"}, headers=CREATE).ok
        action = {"do": "edit" if field == "about" else "settings", field: as_sent}
        saved = console.post(page.partition("?")[0], console.form(page) | action)
        assert saved.ok and saved.history, saved.text
        assert node.api("GET", path, own=True).json()["description"] == "one\ntwo"
