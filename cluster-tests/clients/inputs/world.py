"""A node with at least two items in each list, and the clients and servers around it."""

import contextlib
import dataclasses
import http.client
import json
import pathlib
import re
import urllib.parse
from collections.abc import Iterator

from harness.certificates import Authority
from harness.cluster import start_cluster
from harness.node import DOMAIN, SECRET, Node
from harness.servers.webhooks import Receiver, allowing
from harness.waiting import TIMEOUT
from harness.xmpp import component
from harness.xmpp.client import Raw

OPENFIRE, HEARTH = "/plugins/restapi/v1", "/hearth/v1"
JSON, LINES, EVENTS = "application/json", "application/x-ndjson", "text/event-stream"
NOTIFICATIONS = '[notifications]\nxmpp = ["admin"]\ndelay_s = 3600\n'


@dataclasses.dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    content: bytes

    @property
    def body(self):
        if self.content and self.headers.get_content_type() == JSON:
            return json.loads(self.content)

        # A batch of log entries begins with the current time, which must not make the whole of it noise.
        if self.content.startswith(b"HRTHLOG"):
            return [self.content[start : start + 256].hex() for start in range(0, len(self.content), 256)]
        return self.content.decode(errors="replace")


class World:
    def __init__(self, node: Node, receiver: Receiver, folder: pathlib.Path):
        self.node, self.receiver, self.folder = node, receiver, folder
        self.authority = Authority(folder)
        self.certificates = {name: self.authority.issue(name) for name in (DOMAIN, "other.example")}
        # What the node has chosen for the seeded items, such as ids and feed positions.
        self.ids: dict[str, str] = {}
        self.clients: dict[str, Raw] = {}

    def send(self, method: str, target: str, content: bytes | None = None, headers: dict[str, str] | None = None) -> Response:
        """Of a stream of events, only the first is read. `Node.api` would need more CPU time than the node."""
        with contextlib.closing(http.client.HTTPConnection(urllib.parse.urlsplit(self.node.url).netloc, timeout=TIMEOUT)) as connection:
            connection.request(method, target, content, {"Authorization": SECRET, "Accept": JSON, **(headers or {})})
            response = connection.getresponse()
            if response.headers.get_content_type() == EVENTS:
                events = (line for line in response if line.startswith(b"data:") and b'"specversion"' in line)
                return Response(response.status, response.headers, next(events, b""))
            return Response(response.status, response.headers, response.read())

    def api(self, request: str, body: object = None, media_type: str = JSON, may_fail: bool = False):
        """Sends a request such as `GET /users` to Hearth's own API, unless its path begins with that of Openfire's."""
        method, path = request.split()
        content = None if body is None else (json.dumps(body) if media_type == JSON else body).encode()
        response = self.send(method, path if path.startswith(OPENFIRE) else HEARTH + path, content, {"Content-Type": media_type} if content else {})
        assert may_fail or response.status < 300, (request, response.status, response.content)
        return response.body

    def openfire(self, request: str, body: object = None, may_fail: bool = False):
        return self.api(request.replace(" ", f" {OPENFIRE}"), body, may_fail=may_fail)

    def fill(self, value):
        """Replaces each `$name` with an entry of `ids`, in a text or in the texts of a JSON value."""
        if isinstance(value, dict):
            return {key: self.fill(item) for key, item in value.items()}
        if isinstance(value, list):
            return [self.fill(item) for item in value]
        return re.sub(r"\$(\w+)", lambda found: str(self.ids[found[1]]), value) if isinstance(value, str) else value


@contextlib.contextmanager
def empty_world(folder: pathlib.Path) -> Iterator[World]:
    with contextlib.ExitStack() as stack:
        receiver = Receiver(folder)
        stack.callback(receiver.server.shutdown)

        (node,) = start_cluster(1, config=allowing(receiver) + component.LISTENER + NOTIFICATIONS)
        stack.callback(node.kill)
        yield World(node, receiver, folder)
