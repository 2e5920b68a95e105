"""An HTTP proxy that records each CONNECT request, and tunnels it to one local port whatever its target."""

import base64
import contextlib
import http.server
import select
import socket
import threading

from harness.ports import free_port
from harness.waiting import TIMEOUT


def _relay(one: socket.socket, other: socket.socket) -> None:
    with contextlib.suppress(ConnectionError):
        while (ready := select.select([one, other], [], [], TIMEOUT)[0]) and (data := ready[0].recv(65536)):
            (other if ready[0] is one else one).sendall(data)


class ConnectProxy:
    def __init__(self, port: int, credentials: str) -> None:
        self.token = base64.b64encode(credentials.encode()).decode()
        self.targets: list[str] = []
        proxy = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_CONNECT(self):
                proxy.targets.append(self.path)
                is_allowed = self.headers["proxy-authorization"] == f"Basic {proxy.token}"
                self.send_response(200 if is_allowed else 407)
                self.end_headers()
                if is_allowed:
                    with socket.create_connection(("127.0.0.1", port), TIMEOUT) as upstream:
                        _relay(self.connection, upstream)

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", free_port()), Handler)
        self.address = f"127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, args=[0.05], daemon=True).start()
