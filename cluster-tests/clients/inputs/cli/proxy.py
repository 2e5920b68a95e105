"""Stands between the command line and the node. It records each request, and forwards writes as dry runs, so the node never changes."""

import dataclasses
import http.server
import re
import threading
import urllib.parse

from harness.ports import free_port
from inputs.world import Response, World

# Requests that have no dry run, and change nothing that a later command shows. The fixture of `backup undelete` reverts its changes.
HARMLESS = re.compile(r"/hearth/v1/(archive/\w+|backup/failure|directory/check|federation/checks|oidc/check|undelete)")
HOP_BY_HOP = ("connection", "content-length", "transfer-encoding", "host", "expect", "accept-encoding")
# More than any command that ends by itself sends.
MAX_ANSWERS = 200


@dataclasses.dataclass
class Exchange:
    method: str
    path: str
    query: dict[str, str]
    content: bytes
    status: int


class Proxy(http.server.ThreadingHTTPServer):
    def __init__(self, world: World):
        super().__init__(("127.0.0.1", free_port()), Handler)
        self.world, self.url = world, f"http://127.0.0.1:{self.server_port}"
        self.exchanges: list[Exchange] = []
        # Later requests get 403, which ends a command that would run until it is interrupted.
        self.max_answers = MAX_ANSWERS
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def forward(self, method: str, target: str, content: bytes, headers: dict[str, str]) -> Response | None:
        path, _, text = target.partition("?")
        query = dict(urllib.parse.parse_qsl(text))

        forwarded = {name: value for name, value in query.items() if name != "wait"}
        if method != "GET" and not HARMLESS.fullmatch(path):
            forwarded["dryRun"] = "true"

        response = None
        if len(self.exchanges) < self.max_answers:
            response = self.world.send(method, f"{path}?{urllib.parse.urlencode(forwarded)}", content or None, headers)
        self.exchanges.append(Exchange(method, path, query, content, response.status if response else 403))
        return response


class Handler(http.server.BaseHTTPRequestHandler):
    server: Proxy

    def answer(self) -> None:
        headers = {name.title(): value for name, value in self.headers.items() if name.lower() not in HOP_BY_HOP}
        response = self.server.forward(self.command, self.path, self.rfile.read(int(self.headers.get("Content-Length", 0))), headers)

        content = response.content if response else b'{"message": "the proxy ends this command"}'
        self.send_response_only(response.status if response else 403)
        for name, value in response.headers.items() if response else [("Content-Type", "application/json")]:
            if name.lower() not in HOP_BY_HOP:
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = answer
