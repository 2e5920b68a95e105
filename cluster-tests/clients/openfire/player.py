"""Executes the steps of one sequence, and observes of each what the recording has of Openfire."""

import json
import time
from xml.sax.saxutils import escape

from harness.node import Node, jid
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.muc import MUC
from openfire import data, stanzas
from openfire.client import RESOURCE, Observer
from openfire.comparison import lacks_stanzas
from openfire.recording import PLACEHOLDER, Json, Step
from openfire.target import Target, room_path

# The only password that a room has in the recording.
ROOM_PASSWORD = "pw"


class Player:
    def __init__(self, nodes: list[Node]) -> None:
        self._target = Target(nodes)
        self._clients: dict[str, Observer] = {}
        self._data: Json = {}
        self._properties: Json = {}

    def play(self, step: Step) -> Json:
        """Returns the response, what the clients have received, and the data that has changed."""
        action = step.action
        answer = self._call(action) if "method" in action else self._act(action)

        is_read = action.get("method") == "GET" and not action["op"].startswith("userservice")
        if is_read:
            return {"answer": answer, "stanzas": {}, "changes": {}}
        return {"answer": answer, "stanzas": self._take_stanzas(step), "changes": self._read_changes(action)}

    def close(self) -> None:
        for user in self._online():
            self._log_out(user)
        data.delete_all(self._target)
        self._target.close()

    def _call(self, action: Json) -> Json:
        """Sends a request to the API."""
        body = action.get("body")
        content_type = action.get("kind")

        # Such a step reads an entity, edits it and sends it back.
        if action["op"].startswith("write back"):
            entity = self._target.request("GET", action["path"], accept=action["accept"])
            if entity.status_code != 200:
                return {"status": entity.status_code}
            body = entity.content.decode().replace("Plain", "Edited")
            content_type = entity.headers["Content-Type"]

        return self._target.summarize(self._target.request(action["method"], action["path"], body, content_type, action["accept"]))

    def _act(self, action: Json) -> Json:
        """Executes a client's action. As in the recording, one that is impossible does nothing."""
        user = action["user"]
        if user not in self._online():
            return self._log_in(user, action["password"]) if action["op"] == "login" else {}

        if action["op"] == "logout":
            self._log_out(user)
        elif action["op"] == "enter" and self._room_exists(action["room"]):
            self._send(user, f"<presence to='{action['room']}/{user}'><x xmlns='{MUC}'><password>{ROOM_PASSWORD}</password></x></presence>")
        elif action["op"] == "say":
            self._send(user, f"<message to='{action['room']}' type='groupchat' id='m'><body>{escape(action['text'])}</body></message>")
        return {}

    def _online(self) -> list[str]:
        return [user for user, client in self._clients.items() if client.is_online]

    def _log_in(self, user: str, password: str) -> Json:
        client = Observer(self._target.next_node())
        if not client.log_in(self._target.to_actual(user), password):
            return {"login": "refused"}

        self._clients[user] = client
        return {"login": "accepted"}

    def _log_out(self, user: str) -> None:
        self._clients.pop(user).log_out()

        # A node closes the connection while it commits the end of the session.
        session = f"{jid(self._target.to_actual(user))}/{RESOURCE}"
        eventually(lambda: session not in self._target.next_node().sessions(), f"the end of the session {session}")

    def _send(self, user: str, stanza: str) -> None:
        self._clients[user].sync(self._target.to_actual(stanza))

    def _room_exists(self, room: str) -> bool:
        name, _, domain = room.partition("@")
        return bool(self._target.read(room_path(name, domain.partition(".")[0])))

    def _take_stanzas(self, step: Step) -> Json:
        """What each client has received since the last call. If a stanza never comes, the comparison reports it."""
        deadline = time.monotonic() + TIMEOUT
        eventually(lambda: not lacks_stanzas(step, self._receive()) or time.monotonic() > deadline, "the stanzas", timeout=2 * TIMEOUT)

        # Presence that Openfire did not send has not been waited for, and must not count towards the next step.
        if step.action["op"] == "login" and step.action["user"] in self._clients:
            self._clients[step.action["user"]].flush()

        received = self._summarize_stanzas()
        for client in self._clients.values():
            client.received.clear()
        return received

    def _receive(self) -> Json:
        for client in self._clients.values():
            client.sync()
        return self._summarize_stanzas()

    def _summarize_stanzas(self) -> Json:
        """The recording has only the topics that name something of the sequence, and stream errors."""
        by_user = {}
        for user, client in self._clients.items():
            facts = json.loads(self._target.to_recorded(json.dumps(stanzas.summarize(client.received))))
            by_user[user] = {topic: fact for topic, fact in facts.items() if PLACEHOLDER in topic or topic == stanzas.STREAM_ERROR}
        return {user: facts for user, facts in by_user.items() if facts}

    def _read_changes(self, action: Json) -> Json:
        if "property" in action["op"]:
            self._properties = data.properties(self._target)
        sessions = {f"online {user}": True for user in self._online()}

        before = self._data
        self._data = data.users(self._target) | data.groups(self._target) | data.rooms(self._target) | self._properties | sessions
        return data.changes(before, self._data)
