"""Calls every operation of both OpenAPI documents on a real cluster, and records the exchanges.

The data is chosen so that optional fields and lists are filled. A new operation needs a call here.
"""

import contextlib
import dataclasses
import functools
import hashlib
import json
import pathlib
import re
import tempfile
import urllib.parse

import pytest
import requests

from harness import uploads
from harness.certificates import Authority
from harness.cluster import start_cluster
from harness.directory import company, person, use
from harness.node import DOMAIN, SECRET, Node
from harness.rest import create_user
from harness.servers import slapd
from harness.servers.webhooks import Receiver, allowing
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw, wait_for_pubsub
from harness.xmpp.device import Device

OPENFIRE, HEARTH = "/plugins/restapi/v1", "/hearth/v1"
JSON, LINES, EVENTS = "application/json", "application/x-ndjson", "text/event-stream"
FUTURE = "2099-03-01T00:00:00Z"


@dataclasses.dataclass
class Message:
    """A request or a response. The body of a stream is the list of its items."""

    headers: dict[str, str]
    media_type: str | None
    body: object

    @classmethod
    def of(cls, headers, content: bytes | str | None) -> "Message":
        headers = {name.lower(): value for name, value in headers.items()}
        media_type = headers["content-type"].partition(";")[0] if content else None
        if media_type == JSON:
            return cls(headers, media_type, json.loads(content))
        text = content.decode(errors="replace") if isinstance(content, bytes) else content
        if media_type == LINES:
            return cls(headers, media_type, [json.loads(line) for line in text.splitlines()])
        if media_type == EVENTS:
            return cls(headers, media_type, [json.loads(data) for data in re.findall(r"^data: (.*)$", text, re.MULTILINE)])
        return cls(headers, media_type, text)


@dataclasses.dataclass
class Exchange:
    base: str
    method: str
    path: str
    """The path template, as the document has it."""
    query: list[str]
    request: Message
    status: int
    response: Message

    def __str__(self):
        return f"{self.method.upper()} {self.path} {self.status}"


@dataclasses.dataclass
class Tour:
    documents: dict[str, dict]
    exchanges: list[Exchange] = dataclasses.field(default_factory=list)
    deliveries: list[Message] = dataclasses.field(default_factory=list)


class Api:
    """Calls one of the two APIs. `api("GET /users/{username}", "ann")` returns the response."""

    def __init__(self, tour: Tour, node: Node, base: str):
        self.tour, self.node, self.base = tour, node, base

    def __call__(self, operation: str, *values, status=None, headers=None, until="", **more) -> Message:
        """Any success is expected, unless `status` is given. A stream is read up to the text `until`."""
        method, template = operation.split()
        path = re.sub(r"\{\w+\}", "{}", template).format(*(urllib.parse.quote(str(value), safe="") for value in values))
        headers = {"Authorization": SECRET, "Accept": JSON, **(headers or {})}
        with requests.request(method, self.node.url + self.base + path, headers=headers, timeout=TIMEOUT, stream=True, **more) as answer:
            content = b""
            for piece in answer.iter_content(None):
                content += piece
                if until and until.encode() in content and content.endswith(b"\n\n"):
                    break
        assert answer.status_code in (status or range(200, 300)), (operation, answer.status_code, content)
        request, response = Message.of(answer.request.headers, answer.request.body), Message.of(answer.headers, content)
        template = ("/restapi/v1" if self.base == OPENFIRE else "") + template
        self.tour.exchanges.append(Exchange(self.base, method.lower(), template, list(more.get("params", {})), request, answer.status_code, response))
        return response

    def lines(self, operation: str, lines: list[dict], **more) -> Message:
        return self(operation, data="".join(json.dumps(line) + "\n" for line in lines), headers={"Content-Type": LINES}, **more)

    def etag(self, operation: str, *values) -> str:
        return self(operation, *values, headers={"If-None-Match": '""'}).headers["etag"]


def begin(node: Node) -> tuple[Tour, Api, Api]:
    tour = Tour({base: node.api("GET", "/openapi.json", own=base == HEARTH).json() for base in (OPENFIRE, HEARTH)})
    return tour, Api(tour, node, OPENFIRE), Api(tour, node, HEARTH)


@functools.cache
def main() -> Tour:
    """Everything but the directory."""
    with contextlib.ExitStack() as stack:
        receiver = Receiver(pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory())))
        stack.callback(receiver.server.shutdown)
        nodes = start_cluster(config=uploads.LISTENER + allowing(receiver) + '[notifications]\nxmpp = ["admin", "nobody"]\ndelay_s = 3600\n')
        for node in nodes:
            stack.callback(node.kill)
        create_user(nodes[0], "ann")
        wait_for_pubsub(nodes[0], "ann")
        tour, api, own = begin(nodes[0])
        eventually(lambda: own("GET /cluster").body["nextFormat"] is None, "the newest storage format")
        start = own("GET /changes").body["next"]
        for part in (users, groups, rooms, clients, chat, system, keys, oidc, jobs, imports, personal_data, conditions, certificate):
            part(api, own)
        continuous_backup(own)
        communication_rules(own)
        patches(own)
        shared_bookmarks(own)
        components(own)
        federation(own)
        push(own)
        changes(own, start)
        webhooks(own, receiver)
        cluster(api, own, nodes)
        return tour


@functools.cache
def directory() -> Tour:
    with contextlib.ExitStack() as stack:
        server = slapd.start()
        stack.callback(server.stop)
        server.modify(slapd.OPEN, "\n".join([company(slapd.OPEN), person("mira")]))
        node = Node(f'[directory]\nca = "{server.certificate}"').serving()
        stack.callback(node.kill)
        tour, _, own = begin(node)
        assert not own("POST /directory/check").body["good"]
        use(node, server.settings(slapd.OPEN))
        assert own("POST /directory/check", json={"username": "mira", "password": "pass of mira"}).body["steps"]
        own("POST /directory/renewal", params={"confirm": "true"})
        return tour


TOURS = {"main": main, "directory": directory}
TOUR_NEEDS = {"directory": pytest.mark.needs("slapd")}


def users(api, own):
    properties = [{"key": "shift", "value": "night"}]
    for name in ("bob", "cid", "dan"):
        api("POST /users", json={"username": name, "password": "secret", "name": name.title(), "email": f"{name}@mail.example"})
    api("PUT /users/{username}", "bob", json={"username": "bob", "properties": properties})
    api("PUT /users/{username}", "dan", json={"username": "dana"})
    api("POST /lockouts/{username}", "cid")
    for one in (api, own):
        assert "link" in one("GET /users", params={"limit": 2}).headers
        one("GET /users/{username}", "bob")
        one("GET /users/{username}", "bob", headers={"Accept": "application/xml"})
        one("GET /users/{username}", "nobody", status=[404])
    api("DELETE /lockouts/{username}", "cid")
    api("DELETE /users/{username}", "dana")
    contact = {"jid": f"bob@{DOMAIN}", "nickname": "Bob", "subscriptionType": 3, "groups": ["Friends"]}
    api("POST /users/{username}/roster", "ann", json=contact)
    api("PUT /users/{username}/roster/{rosterJid}", "ann", contact["jid"], json=contact)
    api("GET /users/{username}/roster", "ann")
    api("DELETE /users/{username}/roster/{rosterJid}", "ann", contact["jid"])
    xml = {"Accept": "application/xml", "Content-Type": "application/xml"}
    api("PUT /users/{username}/vcard", "ann", data="<vCard xmlns='vcard-temp'><FN>Ann</FN></vCard>", headers=xml)
    api("GET /users/{username}/vcard", "ann", headers=xml)
    api("DELETE /users/{username}/vcard", "ann")
    api("GET /users/{username}/vcard", "ann", headers=xml, status=[204])
    api("GET /userservice", params={"type": "grouplist", "secret": SECRET})
    api("POST /userservice", params={"type": "grouplist", "secret": SECRET})


def groups(api, own):
    crew = {"name": "Crew", "description": "All hands", "admins": ["ann"], "members": ["bob"], "shared": False}
    api("POST /groups", json=crew)
    api("PUT /groups/{groupName}", "Crew", json=crew)
    desk = {"name": "Desk", "members": ["cid"], "shared": True, "displayName": "Help Desk", "sharedWithGroups": ["Crew"]}
    own("POST /groups", json=desk)
    own("PUT /groups/{groupName}", "Desk", json=desk)
    api("POST /users/{username}/groups", "ann", json={"groupnames": ["Desk"]})
    api("POST /users/{username}/groups/{groupName}", "bob", "Desk")
    api("GET /users/{username}/groups", "ann")
    for one in (api, own):
        one("GET /groups")
        one("GET /groups/{groupName}", "Crew")
        one("GET /groups/{groupName}", "Desk")
    api("DELETE /users/{username}/groups", "ann", json={"groupnames": ["Desk"]})
    api("DELETE /users/{username}/groups/{groupName}", "bob", "Desk")
    api("DELETE /groups/{groupName}", "Desk")


def rooms(api, _):
    api("POST /chatservices", json={"serviceName": "games", "description": "For players", "hidden": False})
    api("GET /chatservices")
    tea = {"roomName": "tea", "subject": "Green or black?", "persistent": True, "publicRoom": True, "logEnabled": True}
    tea["broadcastPresenceRoles"] = ["moderator", "participant"]
    api("POST /chatrooms", json=tea)
    api("PUT /chatrooms/{roomName}", "tea", json=tea)
    api("POST /chatrooms/bulk", json={"chatRooms": [tea | {"roomName": "coffee"}, {"roomName": "no room"}]})
    api("DELETE /chatrooms/{roomName}", "coffee")
    api("PUT /chatrooms/bulk", json=tea | {"roomName": "bulk"})
    api("GET /chatrooms/bulk")
    api("DELETE /chatrooms/bulk")
    for kind in ("owners", "admins", "members", "outcasts"):
        api("PUT /chatrooms/{roomName}/{affiliation}", "tea", kind, json={kind: [f"{kind}@{DOMAIN}"]})
        api("POST /chatrooms/{roomName}/{affiliation}", "tea", kind, json={kind: [f"more-{kind}@{DOMAIN}"]})
        api("GET /chatrooms/{roomName}/{affiliation}", "tea", kind)
    api("POST /chatrooms/{roomName}/{affiliation}/{jid}", "tea", "members", "cid")
    api("POST /chatrooms/{roomName}/{affiliation}/group/{groupname}", "tea", "members", "Crew")
    api("GET /chatrooms")
    api("GET /chatrooms/{roomName}", "tea")
    api("DELETE /chatrooms/{roomName}/{affiliation}/{jid}", "tea", "members", "cid")
    api("DELETE /chatrooms/{roomName}/{affiliation}/group/{groupname}", "tea", "members", "Crew")
    api("POST /chatrooms/{roomName}/invite", "tea", json={"reason": "Tea", "jidsToInvite": [f"bob@{DOMAIN}"]})
    api("POST /chatrooms/{roomName}/invite/{jid}", "tea", f"bob@{DOMAIN}", json={"reason": "Tea"})


def clients(api, own):
    """What only XMPP clients create: sessions, occupants, history, items, devices and files."""
    room, ann = f"tea@conference.{DOMAIN}", Raw(api.node).start_tls().login("ann", "phone")
    ann.send(f"<presence><status>here</status></presence><presence to='{room}/Ann'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
    ann.collect("message", type="groupchat", child="subject")
    ann.send(f"<message to='{room}' type='groupchat' id='m'><body>Hello</body></message>").expect("message", id="m")
    item = "<publish node='notes'><item id='a'><note xmlns='urn:example'/></item></publish>"
    ann.send(f"<iq type='set' id='p'><pubsub xmlns='http://jabber.org/protocol/pubsub'>{item}</pubsub></iq>").expect("iq", id="p")
    for part in ("occupants", "participants", "chathistory"):
        assert all(api(f"GET /chatrooms/{{roomName}}/{part}", "tea").body.values())
    api("GET /sessions")
    api("GET /sessions/{username}", "ann")
    own("GET /sessions")
    own("GET /users/{username}/sessions", "ann")
    api("GET /system/statistics/sessions")
    api("POST /messages/users", json={"body": "Maintenance at ten"})
    api("GET /archive/messages/unread/{jid}", f"bob@{DOMAIN}")
    own("GET /pubsub/{owner}", "ann")
    own("GET /pubsub/{owner}/{node}", "ann", "notes")
    own("GET /pubsub/{owner}/{node}/{item}", "ann", "notes", "a")
    own("GET /quotas")
    own("GET /quotas/{quota}", own("GET /users/{username}/quotas", "ann").body["usages"][0]["quota"])
    own("DELETE /pubsub/{owner}/{node}/{item}", "ann", "notes", "a")
    own("DELETE /pubsub/{owner}/{node}", "ann", "notes")
    own("DELETE /users/{username}/avatar", "ann")
    uploads.put(api.node, uploads.People(), "ann", "garden.jpg", b"picture")
    own("DELETE /files/{file}", own("GET /files").body["files"][0]["id"])
    with Device("ann").by_password(api.node).socket:
        device = own("GET /users/{username}/devices", "ann").body["devices"][0]
    own("DELETE /users/{username}/devices/{id}", "ann", device["id"])
    own("DELETE /users/{username}/devices", "ann")
    own("POST /users/{username}/sign-out", "ann")
    own("DELETE /sessions/{jid}", f"ann@{DOMAIN}/phone")
    api("DELETE /sessions/{username}", "ann")


def chat(api, own):
    room, start = f"lobby@conference.{DOMAIN}", own("GET /messages").body["next"]
    api("POST /chatrooms", json={"roomName": "lobby", "naturalName": "Lobby", "description": "Lobby", "persistent": True, "logEnabled": True})
    token = own("POST /users/{username}/logins", "ann", json={"seconds": 600, "name": "phone"}).body
    ann = Raw(api.node).start_tls().login("ann", "phone")
    ann.send(f"<presence to='{room}/Ann'><x xmlns='http://jabber.org/protocol/muc'/></presence>").collect("message", child="subject")
    file = own("POST /files", params={"name": "menu.txt", "from": "bob"}, data=b"Soup", headers={"Content-Type": "application/octet-stream"}).body
    extras = {"attachments": [{**file, "description": "The menu"}], "metadata": {"order": 7}, "thread": "lunch"}
    hello = own("POST /messages", json={"to": "ann", "from": "bob", "body": "Hello", **extras}).body["id"]
    reply = own("POST /messages", json={"to": "bob", "from": "ann", "body": "Soop", "replyTo": hello}).body["id"]
    own("PATCH /users/{username}/messages/{message}", "ann", reply, json={"body": "Soup"})
    assert own("GET /users/{username}/messages/{message}", "ann", reply).body["edited"]
    own("DELETE /users/{username}/messages/{message}", "ann", reply)
    own("PUT /users/{username}/conversations/{with}/read", "ann", "bob", json={"upTo": hello})
    sent = own("POST /messages", json={"to": room, "nick": "Portal", "body": "Welcome"}).body["id"]
    reaction = f"<reactions xmlns='urn:xmpp:reactions:0' id='{sent}'><reaction>👍</reaction></reactions><store xmlns='urn:xmpp:hints'/>"
    ann.send(f"<message to='{room}' type='groupchat'>{reaction}</message>").collect("message", child="reactions")
    own("PATCH /rooms/{roomName}/messages/{message}", "lobby", sent, json={"body": "Welcome, all"})
    assert own("GET /rooms/{roomName}/messages/{message}", "lobby", sent).body["reactions"]
    page = {"start": "2020-01-01T00:00:00Z", "end": FUTURE, "order": "newest", "limit": 5, "updates": "true"}
    assert own("GET /users/{username}/messages", "ann", params={**page, "with": "bob", "text": "hello"}).body["messages"]
    assert own("GET /rooms/{roomName}/messages", "lobby", params=page).body["messages"]
    assert own("GET /users/{username}/conversations", "ann").body["conversations"]
    criteria = {"start": "2020-01-01", "end": FUTURE, "participants": ["ann"], "with": ["bob"], "rooms": [], "text": "hello"}
    step = own("POST /archive/search", json={"criteria": criteria, "limit": 1}).body
    own("POST /archive/search", json={"criteria": criteria, "after": step["next"]})
    assert own("POST /archive/search", json={"criteria": {}}).body["messages"]
    own("POST /archive/export", json={"criteria": criteria, "format": "csv"})
    assert own("GET /messages", params={"after": start, "to": "ann", "offline": "true"}).body["events"]
    assert own("GET /messages", params={"after": start, "updates": "true"}).body["events"]
    own("GET /messages", params={"room": "lobby"}, headers={"Accept": EVENTS, "Last-Event-ID": start}, until="messages.created")
    own("GET /messages", params={"after": own("GET /changes").body["next"]}, status=[410])
    own("DELETE /rooms/{roomName}/messages/{message}", "lobby", sent, params={"reason": "Spam"})
    own("DELETE /rooms/{roomName}/messages", "lobby")
    own("PUT /rooms/{roomName}/occupants/{nick}", "lobby", "Ann", json={"role": "visitor", "reason": "Quiet"})
    own("DELETE /rooms/{roomName}/occupants/{nick}", "lobby", "Ann")
    assert own("GET /users/{username}/logins", "ann").body["logins"]
    own("DELETE /users/{username}/logins/{login}", "ann", token["id"])
    own("DELETE /users/{username}/logins", "ann")
    api("DELETE /sessions/{username}", "ann")


def system(api, own):
    lamp = {"key": "lamp.color", "value": "amber"}
    api("POST /system/properties", json=lamp)
    api("PUT /system/properties/{propertyKey}", lamp["key"], json=lamp)
    api("GET /system/properties")
    api("GET /system/properties/{propertyKey}", lamp["key"])
    api("DELETE /system/properties/{propertyKey}", lamp["key"])
    for probe in ("", "/deadlock", "/properties"):
        api(f"GET /system/liveness{probe}")
    for probe in ("", "/server", "/cluster", "/plugins", "/connections"):
        api(f"GET /system/readiness{probe}")
    api("GET /logs/security")
    own("GET /audit/verification")
    own("GET /backup")
    own("POST /backup/failure")
    own("POST /backup")
    own("POST /undelete", data=bytes(4), headers={"Content-Type": "application/octet-stream"})
    own("GET /export")


def continuous_backup(own):
    status = own("GET /cluster").body
    own("POST /files", params={"name": "notes.txt"}, data=b"Notes", headers={"Content-Type": "application/octet-stream"})

    own("GET /backup/log")
    own("GET /backup/log", params={"after": f"{status['clusterId']}:{status['applied']}"})
    assert own("GET /backup/files/{hash}", hashlib.sha256(b"Notes").hexdigest()).body == "Notes"

    for follower, index in (("current", status["applied"]), ("starting", None)):
        position = {"cluster": status["clusterId"], "target": f"s3://backups/{follower}", "archivedIndex": index}
        own("PUT /backup/followers/{follower}", follower, json=position)
    for follower in own("GET /backup/followers").body["followers"]:
        own("DELETE /backup/followers/{follower}", follower["id"])


def keys(api, own):
    settings = {"scopes": ["users:read"], "expires": FUTURE, "addresses": ["127.0.0.0/8"], "rate": {"requests": 3, "seconds": 3600}}
    own("POST /keys", json={"name": "plain", "scopes": ["rooms:read"], "expires": None})
    own("POST /keys", json={"name": "bot", "scopes": ["chat:write"], "expires": None, "account": "ann"})
    own("POST /keys", json={"name": "portal", **settings})
    own("PUT /keys/{name}", "portal", json=settings, status=[428])
    own("PUT /keys/{name}", "portal", json=settings, headers={"If-Match": own.etag("GET /keys/{name}", "portal")})
    bearer = {"Authorization": "Bearer " + own("POST /keys/{name}/rotate", "portal", json={"overlap": 3600}).body["key"]}
    own("GET /whoami")
    own("GET /keys/self", headers=bearer)
    assert "www-authenticate" in api("GET /groups", headers=bearer, status=[403]).headers
    eventually(lambda: "ratelimit" in api("GET /users", headers=bearer, status=[200, 429]).headers, "the rate limit")
    own("POST /keys/{name}/takeover", "portal")
    own("GET /keys")
    own("DELETE /keys/{name}", "portal", params={"revokeIssued": "true"})
    own("PUT /users/{username}/rights", "bob", json={"scopes": ["users:read"], "expires": FUTURE, "addresses": ["127.0.0.0/8"]})
    own("GET /rights")
    own("DELETE /users/{username}/rights", "bob")


def oidc(_, own):
    """No provider is configured yet when the check runs, so it contacts none."""
    assert not own("POST /oidc/check", json={"token": "e30.e30."}).body["good"]
    jwt = {"issuer": "https://id.example.org", "subject": "reports", "audience": "hearth"}
    own("POST /keys", json={"name": "reports", "scopes": ["users:read"], "expires": None, "jwt": jwt})
    assert own("GET /keys/{name}", "reports").body["jwt"] == jwt
    own("DELETE /keys/{name}", "reports")
    settings = {"oidc.issuer": "https://127.0.0.1:1", "oidc.clientId": "hearth", "oidc.consoleUrl": "https://chat.example.org/console"}
    own("PATCH /properties", json=settings)
    own("PUT /oidc/bindings/{username}", "bob", json={"subject": "id-bob"})
    own("GET /oidc/bindings")
    own("DELETE /oidc/bindings/{username}", "bob")
    own("PATCH /properties", json=dict.fromkeys(settings))


def jobs(_, own):
    lines = [{"method": "POST", "path": "groups", "ifNoneMatch": None, "body": {"name": "Day"}}, {"method": "DELETE", "path": "users/nobody"}]
    assert own.lines("POST /jobs", lines, params={"dryRun": "true"}).body["failures"]
    job = own.lines("POST /jobs", lines, params={"onError": "continue"}).body["id"]
    table = own("POST /jobs", data="username,password,groups\njoe,secret-1,Late\n", headers={"Content-Type": "text/csv"}).body["id"]
    for one in (job, table):
        eventually(lambda one=one: own("GET /jobs/{job}", one).body["state"] == "done", "the end of the job")
    assert own("GET /jobs/{job}/failures", job).body["failures"]
    own("GET /jobs")
    own("DELETE /jobs/{job}", job)


def imports(api, own):
    api("POST /lockouts/{username}", "cid")
    rows = ["username;name;password;groups;active;floor", "eve;Ève;secret-1;Night;yes;1", "bob;Robert;;;yes;1", "cid;;;;yes;2"]
    rows += ["fay;Fay;secret-2;;no;2", "gus;Gus;;;yes;3"]
    result = own("POST /users", data="\n".join(rows).encode("cp1252"), headers={"Content-Type": "text/csv"}).body
    assert all(result[field] for field in ("created", "changed", "refused", "newGroups", "locked", "skipped", "warnings", "sample")), result
    credential = {"iterations": 4096, "salt_size": 4, "bytes": list(range(44))}
    account = {"credentials": [credential], "properties": [["shift", "night"]], "locked": False}
    lines = [
        {"begin": {"source": "dump", "domain": DOMAIN, "messages": 0, "about": []}},
        *({"user": {"username": name, **account}} for name in ("hal", "bob", "no name@")),
        {"roster": {"username": "hal", "contacts": [{"jid": f"bob@{DOMAIN}", "groups": [], "subscription": "Both", "asked": False}], "requests": []}},
        {"end": {"about": []}},
    ]
    assert any(tally["reasons"] for tally in own.lines("POST /import", lines, params={"id": "ab" * 32}).body["kinds"].values())


def personal_data(_, own):
    own("GET /users/{username}/export", "ann")
    own("GET /users/{username}/erasure", "cid")
    own("POST /users/{username}/erasure", "cid", params={"messages": "true"})


def conditions(api, _):
    """Preconditions, idempotency, local reads, and the errors that all operations share."""
    read, write, crew = "GET /groups/{groupName}", "PUT /groups/{groupName}", {"name": "Crew", "description": "New"}
    tag = api.etag(read, "Crew")
    api(read, "Crew", headers={"If-None-Match": tag}, status=[304])
    api(write, "Crew", json=crew, headers={"If-Match": tag})
    api(write, "Crew", json=crew, headers={"If-Match": tag}, status=[412])
    api(read, "Crew", headers={"If-Match": tag}, status=[412])
    api("POST /groups", json={"name": "Once"}, headers={"Idempotency-Key": "1"})
    api("POST /groups", json={"name": "Twice"}, headers={"Idempotency-Key": "1"}, status=[422])
    api("POST /groups", json={"name": "Once"}, status=[409])
    assert "x-hearth-applied" in api("GET /groups", headers={"X-Hearth-Consistency": "local"}).headers
    api("GET /groups", params={"limit": 0}, status=[400])
    api("GET /groups", headers={"Authorization": "wrong"}, status=[401])
    api("GET /groups", headers={"Accept": "text/html"}, status=[406])
    api("POST /groups", data="Crew", headers={"Content-Type": "text/plain"}, status=[415])


def certificate(_, own):
    assert own("GET /certificate").body["certificate"] is None
    with tempfile.TemporaryDirectory() as folder:
        body = Authority(pathlib.Path(folder)).issue("other.example").body()
    own("PUT /certificate", json=body, status=[400])
    assert own("PUT /certificate", json=body, params={"force": "true"}).body["certificate"]["problem"]
    own("GET /certificate")
    own("DELETE /certificate")
    own("DELETE /certificate", status=[404])


def changes(own, start):
    events = own("GET /changes", params={"after": start, "limit": 1000}).body["events"]
    assert {"by", "audit", "from", "to"} <= {field for event in events for field in event}
    own("GET /changes", headers={"Accept": EVENTS, "Last-Event-ID": start}, until="users.created")
    other_cluster = ("b" if start[0] == "a" else "a") + start[1:]
    own("GET /changes", params={"after": other_cluster}, status=[410])
    own("GET /changes", headers={"Accept": EVENTS, "Last-Event-ID": other_cluster}, until="changes.lost")


def communication_rules(own):
    deny = {"action": "deny", "from": "user:ann", "to": "group:Crew", "position": 1, "enabled": False, "description": "Quiet"}
    rule = own("POST /communication-rules", json=deny).body["id"]
    assert own("GET /communication-rules/check", params={"from": "ann", "to": "bob"}).body["allowed"]
    own("PATCH /communication-rules/{rule}", rule, json={"action": "allow", "to": "anyone", "enabled": True})
    own("PUT /communication-rules", json=own("GET /communication-rules").body)
    assert own("GET /communication-rules/check", params={"from": "ann", "to": "bob"}).body["rule"] == rule
    assert own("GET /users/{username}/explanation", "ann", params={"room": "tea", "to": "bob"}).body["contact"]["rule"] == rule
    own("DELETE /communication-rules/{rule}", rule)
    own("DELETE /communication-rules/{rule}", rule, status=[404])


def patches(own):
    own("PATCH /users/{username}", "bob", json={"name": "Bob", "email": None, "properties": {"shift": None, "desk": "7"}})
    own("PATCH /groups/{groupName}", "Crew", json={"members": {"eve": "admin", "fay": None}, "sharedWithGroups": {"Once": True}})
    own("PATCH /rooms/{roomName}", "tea", json={"affiliations": {"eve": "member", "fay": None}, "groupAffiliations": {"Once": "member"}})
    assert own("PATCH /groups/{groupName}", "Crew", json={"members": {"nobody": None}}).headers["warning"]
    own("GET /rooms/{roomName}", "tea")
    own("PATCH /bookmarks/{room}", "tea", json={"users": {"bob": True}}, headers={"If-None-Match": "*"})
    own("PATCH /keys/{name}", "plain", json={"expires": FUTURE, "rate": {"requests": 5}})
    own("PATCH /properties", json={"lamp.color": "amber", "lamp": None})
    for kind in ("groups", "services", "rooms", "bookmarks", "federation", "rules", "properties"):
        own("GET /manifest/{kind}", kind)

    manifest = {"groups": {"Brief": {"members": {"nobody": "member"}}}, "rooms": {"brief": {"password": "sesame"}}, "properties": {"brief": "yes"}}
    assert own("POST /manifest/diff", json=manifest).body["changes"] == own("POST /manifest", json=manifest).body["changes"]
    own("POST /manifest", json={"rooms": {"brief": {"membersOnly": 1}}}, status=[400])
    own("GET /rooms")
    assert own("GET /properties").body["brief"] == own("GET /properties/{propertyKey}", "brief").body["value"]
    own("DELETE /groups/{groupName}", "Brief")
    own("DELETE /rooms/{roomName}", "brief")
    own("GET /effective-properties")
    own("DELETE /properties/{propertyKey}", "brief")


def shared_bookmarks(own):
    own("PUT /bookmarks/{room}", "tea", json={"name": "Tea", "autojoin": False, "everyone": False, "groups": ["Crew"], "users": ["ann"]})
    assert own("GET /bookmarks").body["bookmarks"] == [own("GET /bookmarks/{room}", "tea").body]
    own("DELETE /bookmarks/{room}", "tea")
    own("GET /bookmarks/{room}", "tea", status=[404])


def components(own):
    own("POST /components", json={"name": "irc", "secret": "first"})
    own("POST /components", json={"name": "irc", "secret": "first"}, status=[409])
    own("PUT /components/{component}", "irc", json={"secret": "second", "upload": True})
    assert own("GET /components").body["components"] == [own("GET /components/{component}", "irc").body]
    own("DELETE /components/{component}", "irc")
    own("GET /components/{component}", "irc", status=[404])


def federation(own):
    """No node is a gateway, so the check ends at its first step."""
    own("PUT /federation/domains/{domain}", "partner.example", json={"policy": "push", "dialback": True})
    own("PUT /federation/domains/{domain}", f"conference.{DOMAIN}", json={"policy": "deny"}, status=[409])
    assert own("GET /federation/domains").body["domains"] == [own("GET /federation/domains/{domain}", "partner.example").body]
    own("GET /federation/links")
    own("POST /federation/checks", json={"domain": "partner.example"})
    own("DELETE /federation/domains/{domain}", "partner.example")
    own("GET /federation/domains/{domain}", "partner.example", status=[404])


def push(own):
    own("POST /components", json={"name": "push", "secret": "secret"})
    create_user(own.node, "pia")
    pia = Raw(own.node).start_tls().login("pia", "phone")
    pia.send(f"<iq type='set' id='e'><enable xmlns='urn:xmpp:push:0' jid='push.{DOMAIN}' node='token'/></iq>").expect("iq", id="e")
    (registration,) = own("GET /users/{username}/push", "pia").body["registrations"]
    own("DELETE /users/{username}/push/{registration}", "pia", registration["id"])
    own("DELETE /users/{username}/push/{registration}", "pia", registration["id"], status=[404])


def webhooks(own, receiver):
    settings = {"url": receiver.url, "types": ["groups"], "authorization": "Bearer token"}
    webhook = own("POST /webhooks", json=settings).body["id"]
    own("PUT /webhooks/{webhook}", webhook, json=settings)
    own("PATCH /webhooks/{webhook}", webhook, json={"types": ["groups"]})
    own("POST /webhooks/{webhook}/rotate", webhook, json={"overlap": 60})
    own("POST /webhooks/{webhook}/takeover", webhook)
    own("GET /webhooks")
    receiver.answers = [500] * 100
    own("POST /groups", json={"name": "Announced"})
    own.tour.deliveries.append(Message.of(*receiver.delivery(0)))
    eventually(lambda: own("GET /webhooks/{webhook}", webhook).body["lastError"], "the failed delivery")
    own("DELETE /webhooks/{webhook}", webhook)


def cluster(api, own, nodes):
    """It comes last, because it leaves the cluster without a majority."""
    api("GET /clustering/status")
    api("GET /clustering/nodes/{nodeId}", api("GET /clustering/nodes").body["clusterNodes"][0]["nodeID"])
    own("GET /cluster/nodes", params={"checksum": "true"})
    own("GET /cluster/incidents", params={"range": "90d"})
    own("GET /cluster/incidents", params={"range": "soon"}, status=[400])
    own("GET /cluster/history", params={"range": "30d"})
    own("GET /cluster/history", params={"range": "31d"}, status=[400])
    own("GET /cluster/history", params={"node": 999_999}, status=[404])
    first, second, third = (node.api("GET", "/cluster", own=True).json()["nodeId"] for node in nodes)
    for leader in (second, first):
        eventually(lambda to=leader: own("POST /cluster/transfer", params={"to": to}, status=[200, 503]).body.get("leader"), "the transfer")
    own("POST /cluster/drain", params={"node": third})
    own("DELETE /cluster/drain", params={"node": third})
    own("POST /cluster/compact")
    own("POST /cluster/scrub")
    own("GET /cluster/losses")
    own("POST /cluster/losses")
    own("GET /cluster/retention")
    own("POST /cluster/retention/confirmation")
    own("POST /cluster/retention/discard")
    own("POST /cluster/time/confirmation")
    own("POST /cluster/tolerance/acceptance")
    own("POST /cluster/notifications/test")
    silence = own("POST /cluster/silences", json={"check": "memory", "node": str(third), "period": "2h", "comment": "a load test"}).body
    own("GET /cluster/silences")
    own("GET /cluster")
    own("DELETE /cluster/silences/{silence}", silence["id"])
    nodes[2].kill()
    eventually(lambda: own("GET /cluster").body["health"]["findings"], "a finding")
    own("GET /cluster/diagnostics")
    eventually(lambda: not own("DELETE /cluster/nodes/{id}", third, params={"force": "true"}, status=[200, 503]).body, "the removal")
    nodes[1].kill()
    assert "retry-after" in api("GET /users", status=[503]).headers
    own("GET /cluster")
    own("GET /cluster/history", params={"series": "memory,errors"})
