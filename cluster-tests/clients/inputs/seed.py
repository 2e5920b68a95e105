"""Fills the node. The items of each list differ in what its filters select. Operations that write use other items where they can."""

import hashlib
import json

from harness.node import DOMAIN, jid
from harness.rest import node_id
from harness.waiting import eventually
from harness.xmpp.client import Raw, wait_for_pubsub
from harness.xmpp.device import Device
from inputs.world import LINES, World


def seed(world: World) -> World:
    eventually(lambda: world.api("GET /cluster")["nextFormat"] is None, "the newest storage format")
    world.ids |= {"receiver": world.receiver.url, "node": node_id(world.node), "changes": world.api("GET /changes")["next"]}
    for part in (accounts, rooms, clients, messages, integrations, rules, backup_followers):
        part(world)
    return world


def lines(*records: dict) -> str:
    return "".join(json.dumps(record) + "\n" for record in records)


def imported(username: str, name: str = "Imported") -> str:
    """The records of an import with one user, who has no SCRAM-SHA-256 credentials."""
    credential = {"iterations": 4096, "salt_size": 4, "bytes": list(range(44))}
    user = {"username": username, "name": name, "credentials": [credential], "properties": [], "locked": False}
    return lines({"begin": {"source": "dump", "domain": DOMAIN, "messages": 0, "about": []}}, {"user": user}, {"end": {"about": []}})


def ask(client: Raw, payload: str) -> None:
    client.send(f"<iq type='set' id='seed'>{payload}</iq>").expect("iq", id="seed", type="result")


def publish(client: Raw, node: str, item: str) -> None:
    options = "<field var='FORM_TYPE'><value>http://jabber.org/protocol/pubsub#publish-options</value></field>"
    options += "<field var='pubsub#max_items'><value>10</value></field>"
    payload = f"<publish node='{node}'><item id='{item}'><note xmlns='urn:example'/></item></publish>"
    payload += f"<publish-options><x xmlns='jabber:x:data' type='submit'>{options}</x></publish-options>"
    ask(client, f"<pubsub xmlns='http://jabber.org/protocol/pubsub'>{payload}</pubsub>")


def enable_push(client: Raw, node: str) -> None:
    ask(client, f"<enable xmlns='urn:xmpp:push:0' jid='push.{DOMAIN}' node='{node}'/>")


def join(client: Raw, room: str, nick: str) -> None:
    client.send(f"<presence to='{room}/{nick}'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
    client.collect("message", type="groupchat", child="subject")


def accounts(world: World) -> None:
    for name, shift in (("ann", "night"), ("bob", "day"), ("cid", None), ("dan", None), ("sam", None)):
        properties = [{"key": "shift", "value": shift}] if shift else []
        world.openfire("POST /users", {"username": name, "password": "secret", "name": name.title(), "properties": properties})
    world.api(f"POST /import?id={'ab' * 32}", imported("hal"), LINES)

    world.api("POST /groups", {"name": "Crew", "members": ["ann", "bob"]})
    world.api("POST /groups", {"name": "Desk", "members": ["ann", "cid"]})
    for name in ("bob", "cid"):
        world.openfire("POST /users/ann/roster", {"jid": jid(name), "subscriptionType": 0})
        world.api(f"PUT /users/{name}/rights", {"scopes": ["users:read"]})
        world.ids["login"] = world.api("POST /users/ann/logins", {"name": f"phone of {name}"})["id"]


def rooms(world: World) -> None:
    settings = {"persistent": True, "publicRoom": True, "logEnabled": True, "members": [jid("bob"), jid("cid")], "memberGroups": ["Desk"]}
    world.openfire("POST /chatservices", {"serviceName": "games"})
    for service, room in (("conference", "tea"), ("conference", "lobby"), ("games", "tea")):
        world.openfire(f"POST /chatrooms?servicename={service}", {"roomName": room, "naturalName": f"{room} at {service}", **settings})
    world.openfire("POST /chatrooms", {"roomName": "vault", "persistent": True, "publicRoom": True, "password": "sesame"})
    world.openfire("POST /chatrooms", {"roomName": "attic", "persistent": True, "publicRoom": False})

    for room in ("tea", "lobby"):
        world.api(f"PUT /bookmarks/{room}", {"users": ["dan"]})


def clients(world: World) -> None:
    """What only XMPP clients create. Ann is online, and Bob is not."""
    # The clients answer no pings, and a test can take longer than the idle timeout.
    world.openfire("POST /system/properties", {"key": "xmpp.client.idle", "value": "-1"})

    wait_for_pubsub(world.node, "sam")
    for name in ("push", "irc"):
        world.api("POST /components", {"name": name, "secret": "secret"})

    for name in ("phone", "desk"):
        ann = world.clients[name] = Device("ann", name).by_password(world.node, more="")
        ask(ann, f"<bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>{name}</resource></bind>")
        join(ann.send("<presence/>"), f"tea@conference.{DOMAIN}", name)
        enable_push(ann, name)
        publish(ann, "notes", name)
        publish(ann, name, "first")

    world.clients["sam"] = Raw(world.node, "tls").login("sam")


def messages(world: World) -> None:
    def send(**message) -> str:
        return world.api("POST /messages", message)["id"]

    # The first event after the position `messages` is an update, and the second passes none of the feed's filters.
    draft = world.ids["message"] = send(**{"from": "ann", "to": "bob", "body": "Soop"})
    world.ids["messages"] = world.api("GET /messages")["next"]
    world.api(f"PATCH /users/ann/messages/{draft}", {"body": "Soup"})
    send(**{"from": "cid", "to": "ann", "body": "Good morning"})
    world.ids["later_messages"] = world.api("GET /messages")["next"]
    world.ids["reply"] = send(**{"from": "bob", "to": "ann", "body": "Hello"})
    send(**{"from": "ann", "to": "bob", "body": "Hello again"})

    for room in (f"lobby@conference.{DOMAIN}", f"tea@games.{DOMAIN}", f"tea@conference.{DOMAIN}"):
        world.ids["post"] = send(**{"from": "bob", "to": room, "body": "Hello, room"})
        send(**{"from": "cid", "to": room, "body": "Tea is served"})
    world.api(f"PATCH /rooms/tea/messages/{world.ids['post']}", {"body": "Hello, all"})

    for name, owner, content in (("menu.txt", "ann", "Soup"), ("prices.txt", "bob", "Soup costs 3"), ("list.txt", "cid", "Tea and")):
        world.api(f"POST /files?name={name}&from={owner}", content, "text/plain")


def integrations(world: World) -> None:
    for name in ("portal", "reports"):
        world.ids["key"] = world.api("POST /keys", {"name": name, "scopes": ["users:read"], "expires": None})["key"]
        world.ids["webhook"] = world.api("POST /webhooks", {"url": f"{world.receiver.url}/{name}", "types": ["rosters"]})["id"]
        world.api(f"PUT /federation/domains/{name}.example", {"policy": "deny"})

        failing = lines(*({"method": "DELETE", "path": f"users/{user}"} for user in ("nobody", "nobody-else")))
        world.ids["job"] = finished(world, world.api("POST /jobs?onError=continue", failing, LINES)["id"])["id"]

    for check in ("memory", "backup"):
        world.api("POST /cluster/silences", {"check": check, "period": "2d"})
    world.ids["later_changes"] = world.api("GET /changes")["next"]
    world.api("POST /groups", {"name": "Late"})


def finished(world: World, job: str) -> dict:
    return eventually(lambda: (found := world.api(f"GET /jobs/{job}"))["state"] in ("done", "stopped") and found, "the end of the job")


def backup_followers(world: World) -> None:
    status = world.api("GET /cluster")
    world.ids |= {"cluster": status["clusterId"], "applied": status["applied"], "hash": hashlib.sha256(b"Soup").hexdigest()}

    for name in ("offsite", "vault"):
        report_position(world, name)


def report_position(world: World, follower: str) -> None:
    world.api(f"PUT /backup/followers/{follower}", {"cluster": world.ids["cluster"], "target": f"s3://{follower}", "archivedIndex": None})


def rules(world: World) -> None:
    pairs = (("user:dan", "user:hal"), ("user:hal", "user:dan"), ("user:hal", "user:cid"))
    world.api("PUT /communication-rules", {"rules": [{"action": "deny", "from": sender, "to": recipient} for sender, recipient in pairs]})
    world.ids["rule"] = world.api("GET /communication-rules")["rules"][-1]["id"]
