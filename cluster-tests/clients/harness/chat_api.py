"""Helpers for the tests of the chat API (docs/guides/chat.md)."""

import contextlib
import itertools
import json
import os
import subprocess
import threading

import requests

from harness.cli import cli_environment
from harness.node import SECRET
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.stanzas import change
from harness.xmpp.user import User, body, create_room

OLDER_AREAS = ("users", "groups", "rosters", "rooms", "sessions", "messages", "properties", "audit", "cluster", "keys", "privacy", "pubsub")
OLDER_SCOPES = ["backup:read", *(f"{area}:write" for area in OLDER_AREAS)]
INVALID, NOT_ALLOWED = (400, "IllegalArgumentException"), (409, "NotAllowedException")
STORE = "<store xmlns='urn:xmpp:hints'/>"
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


def succeeds(answer):
    assert answer.ok, f"{answer.status_code} {answer.text}"
    return answer


def ready(nodes):
    """Waits until every node answers the chat API."""
    for node in nodes:
        eventually(lambda node=node: call(node, "GET", "/messages").ok, "the chat API")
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


def create_key(node, *scopes, **more):
    """Returns the name and the secret of a new API key."""
    answer = call(node, "POST", "/keys", json={"name": f"key{next(serials)}", "scopes": scopes, "expires": None, **more})
    assert answer.status_code == 201, answer.text
    return answer.json()["name"], answer.json()["key"]


def archive_path(owner):
    """The archive of a username, or of a room's JID."""
    return f"/rooms/{name_of(owner)}/messages" if "@" in owner else f"/users/{owner}/messages"


def archived(node, owner, **query):
    return get(node, archive_path(owner), **query)["messages"]


def fetch(node, owner, id, key=None):
    """The current state of a message."""
    return get(node, f"{archive_path(owner)}/{id}", key)


def edit(node, owner, id, text, **more):
    return call(node, "PATCH", f"{archive_path(owner)}/{id}", json={"body": text}, **more)


def retract(node, owner, id, **more):
    return call(node, "DELETE", f"{archive_path(owner)}/{id}", **more)


def mark_read(node, name, contact, up_to=None, **more):
    return call(node, "PUT", f"/users/{name}/conversations/{contact}/read", json=up_to and {"upTo": up_to}, **more)


def conversations(node, name, key=None):
    """The contact, the last text and the unread count of each conversation. They must fit on one page."""
    page = get(node, f"/users/{name}/conversations", key)
    assert (page["next"], page["unread"]) == (None, sum(one["unread"] for one in page["conversations"])), page
    return [(one["with"], one["lastMessage"]["body"], one["unread"]) for one in page["conversations"]]


def upload(node, name, data, sender=None, key=None, headers=None, kind="image/png"):
    return call(node, "POST", "/files", key, {"Content-Type": kind, **(headers or {})}, params={"name": name, "from": sender}, data=data)


def position(node):
    return get(node, "/messages")["next"]


def events(node, after, **query):
    """All events of the message feed after a position."""
    found = []
    while (page := get(node, "/messages", after=after, **query))["events"]:
        found, after = found + page["events"], page["next"]
    return found


@contextlib.contextmanager
def stream(node, headers=None, **query):
    """The frames of an event stream, without heartbeats."""
    headers = {"Authorization": SECRET, "Accept": "text/event-stream", **(headers or {})}
    with requests.get(f"{node.url}/hearth/v1/messages", params=query, headers=headers, stream=True, timeout=TIMEOUT) as answer:
        assert answer.status_code == 200, answer.text

        def frames():
            frame, heartbeats = {}, 0
            for line in answer.iter_lines(chunk_size=None):
                if line:
                    name, _, value = line.decode().partition(": ")
                    frame[name] = value
                    continue
                if frame.get("event") == "heartbeat":
                    heartbeats += 1
                    assert heartbeats * 15 < TIMEOUT, "only heartbeats arrive"
                elif "data" in frame:
                    yield frame
                frame = {}

        yield frames()


@contextlib.contextmanager
def watch(node, *options):
    """The output of `hearth message watch`."""
    command = [os.environ["HEARTH_BIN"], "message", "watch", *options]
    with subprocess.Popen(command, env=cli_environment(node), stdout=subprocess.PIPE, encoding="utf-8") as process:
        watchdog = threading.Timer(TIMEOUT, process.kill)
        watchdog.start()
        try:
            yield process.stdout
        finally:
            watchdog.cancel()
            process.kill()


def delivered(receiver):
    """The events that a webhook's receiver has got, without repeated deliveries."""
    deliveries = {headers["webhook-id"]: payload for headers, payload in list(receiver.deliveries)}
    return [event for payload in deliveries.values() for event in json.loads(payload)["events"]]


@contextlib.contextmanager
def webhook(node, receiver, key=None, **messages):
    """A webhook for messages, which is the receiver's only one."""
    receiver.deliveries.clear()
    id = succeeds(call(node, "POST", "/webhooks", key, json={"url": receiver.url, "messages": messages})).json()["id"]
    try:
        yield id
    finally:
        call(node, "DELETE", f"/webhooks/{id}")


def bodies(messages):
    return [message["body"] for message in messages]


def stanza_id(message):
    (element,) = message.all("stanza-id")
    return element.get("id")


def received(client):
    """The bodies of the messages that have arrived so far."""
    return [stanza.body for stanza in client.settle() if stanza.name == "message" and stanza.body]


def arrival(client, id):
    """Waits for the message with this archive id."""
    while True:
        message = client.expect("message", child="stanza-id")
        if stanza_id(message) == id:
            return message


def reactions(id, *emojis):
    return f"<reactions xmlns='urn:xmpp:reactions:0' id='{id}'>{''.join(f'<reaction>{one}</reaction>' for one in emojis)}</reactions>{STORE}"


def displayed(id):
    return f"<displayed xmlns='urn:xmpp:chat-markers:0' id='{id}'/>{STORE}"


def reply(id):
    return f"<reply xmlns='urn:xmpp:reply:0' id='{id}'/>"


class Dialogue:
    """The clients of two new users on different nodes, in a `chat` or in a `room` that Bob owns.

    `to_bob` and `to_ann` are the addresses to write to, and `archive` is the owner of an archive in which Ann's messages can be changed."""

    def __init__(self, nodes, kind):
        self.nodes, self.is_room = nodes, kind == "room"
        self.ann, self.bob = online(nodes[0]), online(nodes[1])
        self.to_bob, self.to_ann, self.archive, self.bobs_archive = self.bob.jid, self.ann.jid, self.ann.user, self.bob.user
        if self.is_room:
            self.to_bob = self.to_ann = self.archive = self.bobs_archive = create_room(nodes[0], self.bob.jid)
            self.bob.join(self.archive, "Bob")
            self.ann.join(self.archive, "Ann")

    def post(self, text, **fields):
        """Sends as Ann through the API, and returns the stanza that Bob gets."""
        return arrival(self.bob, send(self.nodes[0], self.to_bob, text, self.ann.user, **fields)["id"])

    def write(self, content, id=None):
        """Sends from Ann's client, and returns the stanza that Bob gets."""
        return self._exchange(self.ann, self.to_bob, self.bob, content, id)

    def answer(self, content, id=None):
        """Sends from Bob's client, and returns the stanza that Ann gets."""
        return self._exchange(self.bob, self.to_ann, self.ann, content, id)

    def _exchange(self, sender, to, recipient, content, id):
        id = id or f"message{next(serials)}"
        sender.message(to, content, id)
        message = recipient.expect("message", id=id)
        if self.is_room:
            sender.expect("message", id=id)
        return message

    def say(self, by, text):
        """A text from Ann, by the `api` or by her `client`."""
        return self.post(text) if by == "api" else self.write(body(text))

    def edit(self, by, message, text):
        """Returns the correction that Bob gets."""
        if by == "client":
            return self.write(body(text, message.get("id")))
        succeeds(edit(self.nodes[1], self.archive, stanza_id(message), text))
        return self.bob.expect("message", child="replace")

    def retract(self, by, message):
        """Returns the retraction that Bob gets. In a room, the API's is a moderation notice."""
        if by == "client":
            self.ann.retract(self.to_bob, self.name(message))
        else:
            succeeds(retract(self.nodes[1], self.archive, stanza_id(message)))
        return self.bob.expect("message", child="retract")

    def name(self, message):
        """The id by which a reply, a reaction, a marker or a retraction names a message."""
        return stanza_id(message) if self.is_room else message.get("id")

    def state(self, message):
        """The current state of a message, from the node that has no client."""
        return fetch(self.nodes[2], self.archive, stanza_id(message))

    def listed(self, **query):
        return archived(self.nodes[2], self.archive, **query)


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
