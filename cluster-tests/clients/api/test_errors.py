"""Every entry of the error catalogue is provoked, and the reference of its endpoint names it."""

import http.client
import json
import re

import pytest

from api.api_tour import HEARTH, JSON, OPENFIRE, Api, begin
from harness import uploads
from harness.node import DOMAIN, SECRET, Node
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw

# The checks before the handlers return these, so an endpoint lists only their status.
GENERAL_STATUSES = {401, 406, 412, 413, 415, 422, 429}
GENERAL = {(400, "IllegalArgumentException"), (403, "ForbiddenException"), (409, "NotAllowedException")}
# Only a bug causes it. A unit test in src/rest/error covers it.
INTERNAL = (500, "InternalServerErrorException")


def catalogue(document):
    table = document["components"]["schemas"]["ErrorBody"]["description"]
    return [(int(status), name) for status, name in re.findall(r"^\| (\d+) \| `(\w+)` \| \S", table, re.MULTILINE)]


def missing_things(api, own):
    for operation, *values in [
        ("GET /users/{username}", "nobody"),
        ("GET /groups/{groupName}", "None"),
        ("GET /chatrooms/{roomName}", "none"),
        ("GET /system/properties/{propertyKey}", "no.such"),
        ("GET /clustering/nodes/{nodeId}", "0b8e7b1e-2f5b-4c0e-9d8f-7a1c2d3e4f50"),
        ("DELETE /users/{username}/roster/{rosterJid}", "ann", f"nobody@{DOMAIN}"),
    ]:
        api(operation, *values, status=[404])
    api("GET /chatrooms", params={"servicename": "none"}, status=[404])
    for operation, *values in [
        ("GET /backup/files/{hash}", "none"),
        ("DELETE /backup/followers/{follower}", "none"),
        ("DELETE /certificate",),
        ("DELETE /cluster/silences/{silence}", 1),
        ("DELETE /communication-rules/{rule}", 1),
        ("GET /components/{component}", "none"),
        ("PUT /users/{username}/conversations/{with}/read", "ann", "admin"),
        ("DELETE /federation/domains/{domain}", "none.example"),
        ("DELETE /files/{file}", 1),
        ("GET /jobs/{job}", 1),
        ("GET /keys/{name}", "none"),
        ("DELETE /users/{username}/logins/{login}", "ann", 1),
        ("GET /users/{username}/messages/{message}", "ann", "0" * 32),
        ("DELETE /rooms/{roomName}/occupants/{nick}", "tea", "Nobody"),
        ("GET /pubsub/{owner}/{node}", "ann", "none"),
        ("GET /pubsub/{owner}/{node}/{item}", "ann", "notes", "none"),
        ("DELETE /users/{username}/push/{registration}", "ann", 1),
        ("GET /quotas/{quota}", "none"),
        ("GET /bookmarks/{room}", "tea"),
        ("GET /webhooks/{webhook}", 1),
    ]:
        own(operation, *values, status=[404])


def conflicts(api, own):
    api("POST /users", json={"username": "ann", "password": "secret"}, status=[409])
    api("POST /groups", json={"name": "Crew"}, status=[409])
    api("POST /chatservices", json={"serviceName": "conference", "description": "Again"}, status=[409])
    api("DELETE /chatrooms/{roomName}/{affiliation}/{jid}", "tea", "owners", "ann", status=[409])
    own("POST /components", json={"name": "conference", "secret": "secret"}, status=[409])
    own("PUT /bookmarks/{room}", "tea", json={"everyone": True}, status=[409])
    own("PUT /communication-rules", json={"rules": [{"action": "deny", "from": "guests", "to": "anyone"}] * 1001}, status=[409])
    own("POST /manifest", json={"properties": {"admin.authorizedJIDs": ""}}, status=[409])
    api("PUT /groups/{groupName}", "Crew", json={"name": "Crew"}, headers={"If-Match": '"old"'}, status=[412])
    api("POST /groups", json={"name": "Once"}, headers={"Idempotency-Key": "1"})
    api("POST /groups", json={"name": "Twice"}, headers={"Idempotency-Key": "1"}, status=[422])


def bad_requests(api, own):
    api("GET /groups", params={"limit": 0}, status=[400])
    api("POST /users", json={"username": "bob"}, status=[400])
    api("POST /users/{username}/roster", "ann", json={"jid": f"cid@{DOMAIN}", "groups": ["Crew"]}, status=[400])
    api("DELETE /users/{username}/vcard", "ann@other.example", status=[400])
    api("GET /users/{username}/groups", "ann@other.example", status=[400])
    api("GET /groups", headers={"Accept": "text/html"}, status=[406])
    api("POST /groups", data="Crew", headers={"Content-Type": "text/plain"}, status=[415])
    own("GET /messages", params={"after": own("GET /changes").body["next"]}, status=[410])


def permissions(api, own):
    key = {"name": "portal", "scopes": ["users:read"], "expires": None, "rate": {"requests": 1, "seconds": 3600}}
    bearer = {"Authorization": "Bearer " + own("POST /keys", json=key).body["key"]}
    own("POST /keys", json=key, status=[409])
    own("PUT /keys/{name}", "portal", json=key, status=[428])
    api("GET /groups", headers=bearer, status=[403])
    eventually(lambda: "ratelimit" in api("GET /users", headers=bearer, status=[200, 429]).headers, "the rate limit")
    api("POST /system/properties", json={"key": "xmpp.muc.create.anyone", "value": "true"})
    api("POST /chatrooms", json={"roomName": "foreign", "owners": ["ann@other.example"]}, status=[403])
    api("GET /groups", headers={"Authorization": "wrong"}, status=[401])


def continuous_backup(api, own):
    cluster, other = own("GET /cluster").body["clusterId"], "0b8e7b1e-2f5b-4c0e-9d8f-7a1c2d3e4f50"
    own("GET /backup/log", params={"after": "1"}, status=[400])
    own("GET /backup/log", params={"after": f"{other}:1"}, status=[410])
    own("GET /backup/files/{hash}", "0" * 64, status=[410])

    report, position = "PUT /backup/followers/{follower}", {"cluster": cluster, "target": "s3://backups", "archivedIndex": 1}
    own(report, "not-an-id", json=position, status=[400])
    for change in ({"cluster": other}, {"target": "two\nlines"}, {"archivedIndex": 2**40}):
        own(report, "offsite", json=position | change, status=[400])

    for number in range(16):
        own(report, number, json=position)
    own(report, "offsite", json=position, status=[409])


def without_body(node, method, path, headers):
    """Sends only the headers of a request."""
    connection = http.client.HTTPConnection(node.url.removeprefix("http://"), timeout=TIMEOUT)
    try:
        connection.request(method, path, headers={"Authorization": SECRET, "Accept": JSON, "Content-Type": JSON, **headers})
        response = connection.getresponse()
        return response.status, json.load(response)["exception"]
    finally:
        connection.close()


@pytest.mark.smoke
def test_every_error_of_the_catalogue_occurs_where_it_is_documented(cluster, cleanup):
    node = Node(uploads.LISTENER).serving()
    cleanup.callback(node.kill)
    tour, api, own = begin(node)
    create_user(node, "ann")
    own("POST /groups", json={"name": "Crew", "members": ["ann"], "shared": True})
    api("POST /chatrooms", json={"roomName": "tea", "owners": [f"ann@{DOMAIN}"]})
    ann = Raw(node).start_tls().login("ann", "phone")
    ann.send("<iq type='set' id='p'><pubsub xmlns='http://jabber.org/protocol/pubsub'><create node='notes'/></pubsub></iq>").expect("iq", id="p")
    for part in (missing_things, conflicts, bad_requests, continuous_backup, permissions):
        part(api, own)
    Api(tour, cluster[1], HEARTH)("POST /cluster/drain")
    Api(tour, cluster[1], OPENFIRE)("GET /system/readiness", status=[503])
    Api(tour, cluster[0], HEARTH)("POST /cluster/drain", params={"ifSafe": "true"}, status=[409])

    provoked = set()
    for exchange in (one for one in tour.exchanges if one.status >= 400):
        error = exchange.status, re.search(r"exception\W+(\w+)", str(exchange.response.body))[1]
        described = tour.documents[exchange.base]["paths"][exchange.path][exchange.method]["responses"][str(exchange.status)]
        assert exchange.status in GENERAL_STATUSES or error in GENERAL or f"`{error[1]}`" in described["description"], str(exchange)
        provoked.add(error)

    impatient = Node("[limits]\nrequest_timeout_s = 1").serving()
    cleanup.callback(impatient.kill)
    provoked |= {
        without_body(node, "PATCH", f"{OPENFIRE}/groups", {}),
        without_body(node, "POST", f"{OPENFIRE}/groups", {"Content-Length": str(2**21)}),
        without_body(node, "POST", f"{HEARTH}/files?name=a", {"Content-Length": str(2**40)}),
        without_body(node, "POST", f"{HEARTH}/files?name=a", {"Transfer-Encoding": "chunked"}),
        without_body(impatient, "POST", f"{OPENFIRE}/groups", {"Content-Length": "10"}),
    }
    for document in tour.documents.values():
        assert sorted(catalogue(document)) == sorted(provoked | {INTERNAL})
