"""Every list can be read page by page, and the command line follows all pages."""

import json
import re

import pytest

from api.jobs import failures, new_groups, submit
from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.node import DOMAIN, Node
from harness.pagination import BASES, get, items, walk
from harness.rest import create_user
from harness.xmpp.client import Raw

ROOM = f"tea@conference.{DOMAIN}"


@pytest.fixture(scope="module")
def filled():
    """A node of a cluster with several items in its lists, and the values of path parameters."""
    nodes = start_cluster()
    node = nodes[0]

    def post(path, body=None, own=False):
        answer = node.api("POST", path, json=body, own=own)
        assert answer.status_code == 201, answer.text

    for name in ("ann", "bob", "cid"):
        create_user(node, name)
    post("/chatrooms", {"roomName": "tea", "persistent": True, "publicRoom": True, "members": [f"cid@{DOMAIN}", "eve@other.example"]})
    for name in ("one", "two", "three"):
        post("/groups", {"name": name, "members": ["ann"]})
        post("/chatrooms", {"roomName": name, "persistent": True, "publicRoom": True})
        post("/users/ann/roster", {"jid": f"{name}@other.example"})
        post("/keys", {"name": name, "scopes": ["users:read"], "expires": None}, own=True)
        post("/components", {"name": name, "secret": "secret"}, own=True)
        assert node.api("PUT", f"/federation/domains/{name}.example", json={"policy": "deny"}, own=True).ok
        post("/communication-rules", {"action": "deny", "from": "guests", "to": f"group:{name}", "position": 1}, own=True)
        assert node.api("PUT", f"/bookmarks/{name}", json={"groups": [name]}, own=True).ok
        post("/webhooks", {"url": f"https://127.0.0.1/{name}", "types": ["vcards"]}, own=True)
        job = submit(node, [{"method": "DELETE", "path": "users/nobody"}] * 3)
        failures(node, job)
    clients = []
    for user, resource in (("ann", "phone"), ("ann", "laptop"), ("bob", "phone")):
        client = Raw(node).start_tls().login(user, resource)
        client.send(f"<presence/><presence to='{ROOM}/{user}'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
        client.collect("message", type="groupchat", child="subject")
        clients.append(client)
    clients[0].send("".join(f"<message to='{ROOM}' type='groupchat' id='m{n}'><body>{n}</body></message>" for n in range(3)))
    clients[0].expect("message", id="m2")
    clients[0].send(
        "<iq type='set' id='p'><pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='notes'>"
        "<item id='a'><note xmlns='urn:example'/></item></publish></pubsub></iq>"
    )
    clients[0].expect("iq", id="p")
    quota = items(get(node, "/hearth/v1/quotas"))[0]["quota"]
    names = {"username": "ann", "roomName": "tea", "affiliation": "members", "owner": "ann", "node": "notes"}
    yield node, {**names, "job": job.json()["id"], "quota": quota}
    for one in nodes:
        one.kill()


def test_every_list_ends_at_limit_1_with_the_items_of_the_whole_list(filled):
    node, names = filled
    counts = {}
    for base in BASES:
        for template, methods in get(node, f"{base}/openapi.json").json()["paths"].items():
            if not any(one.get("name") == "filter" for one in methods.get("get", {}).get("parameters", [])):
                continue
            path = base + re.sub(r"\{(\w+)\}", lambda found: names[found[1]], template.removeprefix("/restapi/v1"))
            whole = items(get(node, f"{path}?after="))
            paged = walk(node, f"{path}?after=&limit=1", len(whole))
            counts[template.removeprefix("/restapi/v1")] = len(paged)
            assert len(paged) == len(whole), path
            # These lists have live values, such as the time of a node.
            if not re.search("nodes$|sessions|webhooks|incidents", template):
                assert paged == whole, path
    room = "/chatrooms/{roomName}"
    for template in ("/clustering/nodes", "/federation/domains", f"{room}/occupants", f"{room}/participants", f"{room}/chathistory"):
        assert counts[template] == 3, template
    assert counts["/communication-rules"] == counts["/bookmarks"] == 3
    assert len(counts) >= 25


@pytest.mark.parametrize("order", ["jid", "-jid", "role"])
def test_a_sorted_list_has_both_sessions_of_an_occupant(filled, order):
    found = walk(filled[0], f"{BASES[0]}/chatrooms/tea/occupants?limit=1&sort={order}", 3)
    assert len({one["userAddress"] for one in found}) == len(found) == 3


def test_the_command_line_follows_all_pages():
    node = Node().serving()
    assert failures(node, submit(node, new_groups(2100))) == {}

    def listed(*options):
        return run_cli(node, "group", "list", *options, check=True).stdout

    names = sorted(f"g{number}" for number in range(2100))
    assert listed("--quiet", "--filter", "name:g").split() == names
    assert listed("--quiet", "--limit", "1500").split() == names[:1500]
    assert [one["name"] for one in json.loads(listed("--json", "--sort", "-name"))["groups"]] == names[::-1]
    assert json.loads(listed("--json", "--filter", "name:nothing")) == {"groups": []}
    assert node.stop() == 0
