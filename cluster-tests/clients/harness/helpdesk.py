"""The application's side of a conversation with a third-party client: an account that uses only the chat API."""

import base64

from harness.chat_api import archive_path, archived, bot_account, call, get, send
from harness.node import Node, jid
from harness.uploads import LISTENER, https
from harness.waiting import eventually
from harness.xmpp.user import create_room

# A PNG image of 3 by 2 pixels.
PICTURE = base64.b64decode("iVBORw0KGgoAAAANSUhEUgAAAAMAAAACCAAAAAC4HznGAAAAC0lEQVR4nGNggAAAAAgAAbdYc5UAAAAASUVORK5CYII=")


def start_node(config: str = "") -> Node:
    """A node whose file URLs contain its IP address, so that a client needs no DNS record for them."""
    node = Node(LISTENER + config).serving()
    port = eventually(lambda: node.ports.get("files"), "the file listener")
    setting = {"key": "xmpp.upload.url", "value": f"https://127.0.0.1:{port}"}
    assert node.api("POST", "/system/properties", json=setting).status_code == 201
    return node


class Helpdesk:
    """A new account that talks to `customer`, in a chat or in a new room. `address` is the conversation as the customer sees it."""

    def __init__(self, node: Node, customer: str, in_room: bool, **room_settings: object):
        self.node, self.customer, self.name = node, customer, bot_account(node)
        contact = {"jid": jid(self.name), "subscriptionType": 3}
        assert node.api("POST", f"/users/{customer}/roster", json=contact).status_code == 201
        self.room = create_room(node, jid(self.name), members=[jid(customer)], **room_settings) if in_room else None
        self.address = self.room or jid(self.name)
        self.archive = self.room or self.name
        self.filter = {"room": self.room} if in_room else {"to": f"{self.name},{customer}"}
        self.start = get(node, "/messages", updates="true", **self.filter)["next"]

    def send(self, body: str | None, **fields) -> str:
        """Returns the id of the message."""
        return send(self.node, self.room or self.customer, body, self.name, **fields)["id"]

    def upload(self, name: str) -> str:
        """Uploads `PICTURE`, and returns its URL."""
        answer = call(self.node, "POST", "/files", headers={"Content-Type": "image/png"}, params={"name": name, "from": self.name}, data=PICTURE)
        assert answer.status_code == 201, answer.text
        return answer.json()["url"]

    def download(self, url: str) -> bytes:
        return https(self.node, "GET", url).data

    def edit(self, id: str, body: str) -> None:
        answer = call(self.node, "PATCH", self._path(id), json={"body": body})
        assert answer.ok, answer.text

    def retract(self, id: str) -> None:
        answer = call(self.node, "DELETE", self._path(id))
        assert answer.ok, answer.text

    def fetch(self, id: str) -> dict:
        return get(self.node, self._path(id))

    def messages(self) -> list[dict]:
        """The conversation in its current state."""
        return archived(self.node, self.archive, updates="true")

    def unread(self) -> int:
        """The number of messages that the customer has not read."""
        listed = get(self.node, f"/users/{self.customer}/conversations")["conversations"]
        return next(one["unread"] for one in listed if one["with"] == self.address)

    def mark_read(self) -> None:
        """Marks the conversation as read by the customer."""
        answer = call(self.node, "PUT", f"/users/{self.customer}/conversations/{self.address}/read")
        assert answer.ok, answer.text

    def events(self) -> list[dict]:
        """The feed since the conversation began."""
        return get(self.node, "/messages", updates="true", after=self.start, **self.filter)["events"]

    def expect(self, kind: str, **fields) -> dict:
        """Waits for a `messages.KIND` event with these fields, checks that fetching the message agrees, and returns it."""

        def matches(message: dict) -> bool:
            return fields.items() <= message.items()

        def find() -> dict | None:
            return next((event["data"] for event in self.events() if event["type"] == f"messages.{kind}" and matches(event["data"])), None)

        try:
            message = self.fetch(eventually(find, f"messages.{kind} with {fields}")["id"])
        except AssertionError as error:
            error.add_note(f"the feed has {self.events()}")
            raise
        assert matches(message), message
        return message

    def _path(self, id: str) -> str:
        return f"{archive_path(self.archive)}/{id}"
