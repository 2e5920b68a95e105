"""Sends a call of an operation, and observes its response and the state that it leaves."""

import copy
import json
import urllib.parse

from inputs.api.document import Operation
from inputs.api.fixtures import fixture_of
from inputs.api.samples import path_value
from inputs.experiment import Call
from inputs.observation import Observation, facts_of
from inputs.world import HEARTH, OPENFIRE, Response, World

HEADERS = ("Accept", "Authorization", "Content-Type")


class Client:
    def __init__(self, world: World, operation: Operation, readable_paths: set[str]):
        self.world, self.operation, self.fixture = world, operation, fixture_of(operation)

        parts = operation.path.split("/")
        above = ("/".join(parts[:length]) for length in range(len(parts), 1, -1))
        self.read = None if operation.method == "GET" else self.fixture.read or next((path for path in above if path in readable_paths), None)

    def observe(self, call: Call) -> Observation:
        path_values = self._reset(call)
        description, response = self._send(call, path_values)

        seen = {"status": response.status, "response": response.body, "state": self._state(path_values)}
        facts = {place: value for place, value in facts_of(seen).items() if not set(place.split("/")[2:]) & set(self.fixture.volatile)}
        return Observation(description, facts, _error(response), tuple(response.headers.get_all("Warning", ())))

    def send(self, call: Call) -> Response:
        return self._send(call, self._reset(call))[1]

    def _reset(self, call: Call) -> dict[str, str]:
        own = (self.fixture.reset(self.world) or {}) | {name.strip("{}"): value for name, value in call.items() if name.startswith("{")}
        values = {name: own[name] if name in own else path_value(self.operation, name) for name in self.operation.path_parameters}
        return {name: urllib.parse.quote(str(self.world.fill(value)), safe="@") for name, value in values.items()}

    def _send(self, call: Call, path_values: dict[str, str]) -> tuple[str, Response]:
        call, path = self.world.fill(call), HEARTH + self.operation.path.format(**path_values)
        query = {name[1:]: json.dumps(value) if isinstance(value, bool) else value for name, value in call.items() if name.startswith("?")}
        target = f"{path}?{urllib.parse.urlencode(query)}" if query else path

        headers = {name: call[name] for name in HEADERS if name in call}
        fields = {name: value for name, value in call.items() if not name.startswith(("?", "{")) and name not in (*HEADERS, "BODY")}
        content = call.get("BODY") or (json.dumps(_nested(fields)).encode() if fields or self.operation.is_body_required else None)
        description = " ".join(
            [self.operation.method, target, *headers.values(), (content or b"").decode(errors="replace")[:300].replace("\n", r"\n")]
        )
        if content:
            headers.setdefault("Content-Type", self.operation.takes[0])

        response = self.world.send(self.operation.method, target, content, headers)
        if response.status == 428:
            tag = self.world.send("GET", path, headers={"If-None-Match": '""'}).headers["ETag"]
            response = self.world.send(self.operation.method, target, content, headers | {"If-Match": tag})
        return description.strip(), response

    def _state(self, path_values: dict[str, str]) -> object:
        if not isinstance(self.read, str):
            return self.read and self.read(self.world)

        path = self.read.format(**path_values)
        return self.world.send("GET", path if path.startswith(OPENFIRE) else HEARTH + path, headers={"Accept": "application/json, */*;q=0.1"}).body


def _error(response: Response) -> str | None:
    """The message, and the `resource` to which it refers."""
    if response.status < 400:
        return None

    body = response.body if isinstance(response.body, dict) else {"message": response.body}
    return f"{response.status} {body.get('message')} ({body.get('resource')})"


def _nested(fields: Call) -> dict:
    body: dict = {}
    for name, value in sorted(fields.items()):
        *parents, key = name.split(".")
        container = body
        for parent in parents:
            container = container[int(parent)] if parent.isdigit() else container.setdefault(parent, {})
        container[key] = copy.deepcopy(value)
    return body
