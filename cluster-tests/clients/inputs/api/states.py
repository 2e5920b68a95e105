"""Functions that put an item into the same state before each request, and that read back what no `GET` shows."""

import json
import uuid

from harness.node import DOMAIN, jid
from harness.waiting import eventually
from harness.xmpp.client import Raw
from harness.xmpp.component import Component
from harness.xmpp.device import Device
from inputs import seed
from inputs.world import HEARTH, JSON, LINES, World

SCRATCH = "scratch"
# The names that requests give to new items.
NEW_NAMES = ("sample", "other")


def without(*collections: str, names=NEW_NAMES):
    def reset(world: World) -> None:
        for collection in collections:
            for name in names:
                world.api(f"DELETE {collection}/{name}", may_fail=True)

    return reset


def user(world: World) -> dict:
    world.openfire(f"DELETE /users/{SCRATCH}", may_fail=True)
    world.openfire("POST /users", {"username": SCRATCH, "password": "secret"})
    return {"username": SCRATCH}


def user_without_namesakes(world: World) -> dict:
    """A request may have renamed the last one."""
    for name in NEW_NAMES:
        world.openfire(f"DELETE /users/{name}", may_fail=True)
    return user(world)


def user_with_message(world: World) -> dict:
    path = user(world)
    world.api("POST /messages", {"from": SCRATCH, "to": "dan", "body": "Goodbye"})
    return path


def user_and_password(world: World) -> object:
    client = Raw(world.node, "tls")
    with client.socket:
        return [world.api(f"GET /users/{SCRATCH}", may_fail=True), "<success" in client.plain(SCRATCH)]


def avatar(world: World) -> dict:
    photo = "<vCard xmlns='vcard-temp'><PHOTO><TYPE>image/png</TYPE><BINVAL>AAAA</BINVAL></PHOTO></vCard>"
    seed.ask(world.clients["sam"], photo)
    return {"username": "sam"}


def rights(world: World) -> dict:
    world.api("DELETE /users/dan/rights", may_fail=True)
    world.api("PUT /users/dan/rights", {"scopes": ["users:read"]})
    return {"username": "dan"}


def no_logins(world: World) -> dict:
    world.api("DELETE /users/dan/logins")
    return {"username": "dan"}


def login(world: World) -> dict:
    return no_logins(world) | {"login": world.api("POST /users/dan/logins", {})["id"]}


def device(world: World) -> dict:
    world.api("DELETE /users/dan/devices")
    Device("dan").by_password(world.node, more="").socket.close()
    return {"username": "dan", "id": world.api("GET /users/dan/devices")["devices"][0]["id"]}


def session(world: World) -> dict:
    world.clients["dan"] = Raw(world.node, "tls").login("dan")
    return {"jid": f"{jid('dan')}/raw"}


def push_registration(world: World) -> dict:
    seed.enable_push(world.clients["sam"], "token")
    return {"username": "sam", "registration": world.api("GET /users/sam/push")["registrations"][0]["id"]}


def pubsub_item(world: World) -> dict:
    seed.publish(world.clients["sam"], "notes", "first")
    return {"owner": "sam", "item": "first"}


def group(world: World) -> dict:
    world.openfire(f"DELETE /groups/{SCRATCH}", may_fail=True)
    world.api("POST /groups", {"name": SCRATCH})
    return {"groupName": SCRATCH}


def group_without_namesakes(world: World) -> dict:
    no_new_groups(world)
    return group(world)


def no_new_groups(world: World) -> None:
    for name in NEW_NAMES:
        world.openfire(f"DELETE /groups/{name}", may_fail=True)


def room(world: World) -> dict:
    """A room in each service."""
    for service in ("games", "conference"):
        world.openfire(f"DELETE /chatrooms/{SCRATCH}?servicename={service}", may_fail=True)
        world.openfire(f"POST /chatrooms?servicename={service}", {"roomName": SCRATCH, "persistent": True})
    return {"roomName": SCRATCH}


def bookmark(world: World) -> dict:
    world.api("PUT /bookmarks/vault", {"users": ["bob"]})
    return {"room": "vault"}


def posts(world: World) -> dict:
    """A message in the room `tea` of each service. The path names the one of the default service."""
    for service in ("games", "conference"):
        message = world.api("POST /messages", {"from": "bob", "to": f"tea@{service}.{DOMAIN}", "body": "Draft"})["id"]
    return {"message": message}


def occupant(world: World) -> dict:
    """Sam is in the room `tea` of each service, and has read everything."""
    sam = world.clients["sam"]
    for service in ("conference", "games"):
        sam.send(f"<presence to='tea@{service}.{DOMAIN}/Sam' type='unavailable'/>")
        seed.join(sam, f"tea@{service}.{DOMAIN}", "Sam")
    return {"nick": "Sam"}


def occupant_and_post(world: World) -> dict:
    occupant(world)
    message = world.api("POST /messages", {"from": "bob", "to": f"tea@conference.{DOMAIN}", "body": "Draft"})["id"]
    world.clients["sam"].collect("message", child="body")
    return {"message": message}


def seen_by_occupant(world: World) -> object:
    """Whether the occupant was told a reason or of a retraction, and who is left."""
    # A message goes through the log, so it arrives after the stanzas of earlier entries. The answer to a ping can overtake them.
    sam = world.clients["sam"].send(f"<message type='chat' id='last' to='{jid('sam')}/raw'><body>Last</body></message>")
    text = "".join(map(str, sam.collect("message", id="last")))
    occupants = [world.openfire(f"GET /chatrooms/tea/occupants?servicename={service}") for service in ("conference", "games")]
    return [[word in text for word in (*NEW_NAMES, "retract")], occupants]


def search_cursor(world: World) -> None:
    if "cursor" not in world.ids:
        world.ids["cursor"] = world.api("POST /archive/search", {"criteria": {}, "limit": 1})["next"]


def direct_message(world: World) -> dict:
    return {"username": "dan", "message": world.api("POST /messages", {"from": "dan", "to": "cid", "body": "Draft"})["id"]}


def unread_messages(world: World) -> dict:
    for name in ("unread", "newest"):
        world.ids[name] = world.api("POST /messages", {"from": "cid", "to": "dan", "body": "News"})["id"]
    return {"username": "dan", "with": "cid"}


def message_feed(world: World) -> None:
    world.ids["sent"] = world.api("GET /messages")["next"]


def sent_messages(world: World) -> object:
    return [event["data"] for event in world.api(f"GET /messages?updates=true&after={world.ids['sent']}")["events"]]


def file(world: World) -> dict:
    if not world.api("GET /files?username=dan")["files"]:
        world.api("POST /files?name=scratch.txt&from=dan", "text", "text/plain")
    return {"file": world.api("GET /files?username=dan")["files"][0]["id"]}


def key(world: World) -> dict:
    """A key that has issued another one."""
    without("/keys", names=(SCRATCH, "issued"))(world)
    secret = world.api("POST /keys", {"name": SCRATCH, "scopes": ["keys:write"], "expires": None})["key"]
    _post_as(world, secret, "/keys", {"name": "issued", "scopes": ["keys:read"], "expires": None})
    return {"name": SCRATCH}


def _post_as(world: World, secret: str, path: str, body: dict) -> dict:
    response = world.send("POST", HEARTH + path, json.dumps(body).encode(), {"Authorization": f"Bearer {secret}", "Content-Type": JSON})
    assert response.status == 201, response.content
    return response.body


def no_new_webhooks(world: World) -> None:
    # Deliveries fail, so a webhook stays at the position at which it starts.
    world.receiver.answers = [500] * 1000
    for one in world.api("GET /webhooks")["webhooks"][2:]:
        world.api(f"DELETE /webhooks/{one['id']}")


def webhook(world: World, **settings) -> dict:
    no_new_webhooks(world)
    return {"webhook": world.api("POST /webhooks", {"url": world.receiver.url, **settings})["id"]}


def webhook_of_key(world: World) -> dict:
    """Two webhooks, whose owner and reach are not those of an administrator. `$change_webhook` is the one that delivers changes."""
    if "owner" not in world.ids:
        scopes = ["archive:read", "chat:read", "groups:read"]
        world.ids["owner"] = world.api("POST /keys", {"name": "owner", "scopes": scopes, "expires": None})["key"]

    no_new_webhooks(world)
    world.ids["change_webhook"] = _post_as(world, world.ids["owner"], "/webhooks", {"url": world.receiver.url, "types": ["groups"]})["id"]
    return {"webhook": _post_as(world, world.ids["owner"], "/webhooks", {"url": world.receiver.url, "messages": {"to": ["ann"]}})["id"]}


def signed_webhook(world: World) -> dict:
    """Its `Authorization` header tells its deliveries from those of earlier webhooks."""
    world.ids["authorization"] = f"Bearer {uuid.uuid4()}"
    return webhook(world, types=["groups"], authorization=world.ids["authorization"])


def signatures(world: World) -> int:
    """How many secrets sign the next delivery."""

    def deliveries() -> list[dict]:
        everything = ({name.lower(): value for name, value in headers.items()} for headers, _ in list(world.receiver.deliveries))
        return [headers for headers in everything if headers.get("authorization") == world.ids["authorization"]]

    group(world)
    return len(eventually(deliveries, "a delivery")[0]["webhook-signature"].split())


def new_webhooks(world: World) -> object:
    starts = (world.ids["changes"], world.ids["messages"])
    return [one | {"at": one["at"] in starts} for one in world.api("GET /webhooks")["webhooks"][2:]]


def component(world: World) -> dict:
    without("/components")(world)
    world.api("POST /components", {"name": "sample", "secret": "secret"})
    return {"component": "sample"}


def components_and_secret(world: World) -> object:
    """The list, and whether the first sample is the secret of the component `sample`."""
    listed = world.api("GET /components?fields=name,upload")
    if "sample" not in [one["name"] for one in listed["components"]]:
        return listed

    client = Component(world.node, f"sample.{DOMAIN}")
    with client.socket:
        return [listed, client.open().handshake("sample").next_stanza().name]


def federation_rule(world: World) -> dict:
    world.api("PUT /federation/domains/scratch.example", {"policy": "push", "dialback": True})
    return {"domain": "scratch.example"}


def rule(world: World) -> dict:
    seed.rules(world)
    return {"rule": world.ids["rule"]}


def no_new_silences(world: World) -> None:
    for one in world.api("GET /cluster/silences")["silences"]:
        if one["check"] not in ("memory", "backup"):
            world.api(f"DELETE /cluster/silences/{one['id']}")


def backup_follower(world: World) -> dict:
    world.api(f"DELETE /backup/followers/{SCRATCH}", may_fail=True)
    seed.report_position(world, SCRATCH)
    return {"follower": SCRATCH}


def silence(world: World) -> dict:
    return {"silence": world.api("POST /cluster/silences", {"check": "clock"})["id"]}


def certificate(world: World) -> None:
    world.api("PUT /certificate", world.certificates[DOMAIN].body())


def undrained(world: World) -> None:
    world.api("DELETE /cluster/drain")


def csv_users(world: World) -> None:
    """The users that a CSV file leaves out are locked by `absent=lock`."""
    user(world)
    for one in world.api("GET /users?filter=locked=true")["users"]:
        world.openfire(f"DELETE /lockouts/{one['username']}")


def job(world: World) -> dict:
    submitted = world.api("POST /jobs", seed.lines({"method": "DELETE", "path": "users/nobody"}), LINES)
    return {"job": seed.finished(world, submitted["id"])["id"]}


def no_new_properties(world: World) -> None:
    world.openfire("DELETE /system/properties/lamp.color", may_fail=True)


def users_after_jobs(world: World) -> object:
    for running in world.api("GET /jobs?filter=state=running")["jobs"]:
        seed.finished(world, running["id"])
    return world.api("GET /users?fields=username,name,locked")


def imported_user(world: World) -> None:
    world.api(f"POST /import?id={'ab' * 32}&replace=true", seed.imported("ivy"), LINES)


def lamp(world: World) -> dict:
    world.api("PATCH /properties", {"lamp.color": "amber", "lamp.color.night": "red"})
    return {"propertyKey": "lamp.color"}


def manifest_items(world: World) -> None:
    federation = dict.fromkeys(["scratch.example", "sample.example", DOMAIN]) | {"portal.example": {"policy": "allow"}}
    absent = {"groups": {"sample": None}, "rooms": {"sample": None}, "bookmarks": {"lobby@rooms.partner.example": None}, "properties": {"lamp.color": None}}
    world.api("POST /manifest", absent | {"federation": federation, "rules": [{"action": None, "from": "guests", "to": "user:sam"}]})
