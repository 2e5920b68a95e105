"""Helpers for the tests of the chat API (docs/chat.md)."""

import itertools

from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.stanzas import change
from harness.xmpp.user import User

OLDER_AREAS = ("users", "groups", "rosters", "rooms", "sessions", "messages", "properties", "audit", "cluster", "keys", "privacy", "pubsub")
OLDER_SCOPES = ["backup:read", *(f"{area}:write" for area in OLDER_AREAS)]
serials = itertools.count()


def name_of(address):
    return address.partition("@")[0]


def call(node, method, path, key=None, headers=None, **more):
    """Calls Hearth's own API, with an API key or else with the shared secret."""
    return node.api(method, path, own=True, headers=(bearer(key) if key else {}) | (headers or {}), **more)


def bearer(key):
    return {"Authorization": f"Bearer {key}"}


def get(node, path, key=None, **query):
    answer = call(node, "GET", path, key, params=query)
    assert answer.status_code == 200, answer.text
    return answer.json()


def post(node, to, body, sender=None, key=None, headers=None, params=None, **fields):
    message = {"to": to, "body": body, "from": sender, **fields}
    return call(node, "POST", "/messages", key, headers, params=params, json={name: value for name, value in message.items() if value is not None})


def send(node, to, body, sender=None, **more):
    """Like `post`, for a message that must be accepted."""
    answer = post(node, to, body, sender, **more)
    assert answer.status_code == 201, answer.text
    return answer.json()


def failure(answer):
    assert not answer.ok, answer.text
    return answer.status_code, answer.json()["exception"]


def ready(nodes):
    """Waits until a new cluster has switched to the store format that the chat API needs."""
    for node in nodes:
        eventually(lambda node=node: call(node, "GET", "/messages").ok, "store format 3")
    return nodes


def account(node):
    """Creates a user who is not logged in, and returns the username."""
    name = f"account{next(serials)}"
    create_user(node, name)
    return name


def bot_account(node):
    """Like `account`, for a user without an offline queue."""
    name = f"bot{next(serials)}"
    user = {"username": name, "password": "secret", "properties": [{"key": "hearth.offlineQueue", "value": "false"}]}
    assert node.api("POST", "/users", json=user).status_code == 201
    return name


def online(node, name=None):
    """A client that is available."""
    client = User(node, name)
    client.send("<presence/>").expect("presence", sender=f"{client.jid}/r")
    return client


def hibernate(node, client):
    """Drops the connection of a client, whose session then waits to be resumed (XEP-0198). Returns the id for that."""
    enabled = client.send("<enable xmlns='urn:xmpp:sm:3' resume='true'/>").expect("enabled")
    client.socket.close()
    eventually(lambda: not node.sessions()[f"{client.jid}/r"]["secure"], "a detached session")
    return enabled.get("id")


def block(client, address):
    change(client, f"<block xmlns='urn:xmpp:blocking'><item jid='{address}'/></block>")


def create_group(node, *members):
    name = f"Group {next(serials)}"
    assert node.api("POST", "/groups", json={"name": name, "members": members}).status_code == 201
    return name


def create_key(node, *scopes):
    """Returns the name and the secret of a new API key."""
    answer = call(node, "POST", "/keys", json={"name": f"key{next(serials)}", "scopes": scopes, "expires": None})
    assert answer.status_code == 201, answer.text
    return answer.json()["name"], answer.json()["key"]


def archive_path(owner):
    """The archive of a username, or of a room's JID."""
    return f"/rooms/{name_of(owner)}/messages" if "@" in owner else f"/users/{owner}/messages"


def archived(node, owner, **query):
    return get(node, archive_path(owner), **query)["messages"]


def bodies(messages):
    return [message["body"] for message in messages]


def stanza_id(message):
    (element,) = message.all("stanza-id")
    return element.get("id")


def received(client):
    """The bodies of the messages that have arrived so far."""
    return [stanza.body for stanza in client.settle() if stanza.name == "message" and stanza.body]


class Audit:
    """Reads the audit entries that were written since the last call, oldest first."""

    def __init__(self, node):
        self.node, self.last = node, -1
        self.read()

    def read(self):
        logs = self.node.api("GET", "/logs/security?limit=1000").json()["logs"]
        entries = sorted((entry for entry in logs if entry["logId"] > self.last), key=lambda entry: entry["logId"])
        self.last = entries[-1]["logId"] if entries else self.last
        return entries

    def summaries(self):
        return [entry["summary"] for entry in self.read()]
