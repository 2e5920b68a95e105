"""A webhook receiver that records its deliveries."""

import http.server
import json
import pathlib
import ssl
import subprocess
import threading

from harness.ports import free_port
from harness.waiting import eventually


class Receiver:
    """Listens at 127.0.0.1, and answers with the next of `answers`, or else with 204."""

    def __init__(self, folder: pathlib.Path, port: int | None = None) -> None:
        key, self.certificate = folder / "key.pem", folder / "receiver.pem"
        names = ["-subj", "/CN=receiver", "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE"]
        curve = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]
        command = ["openssl", "req", "-x509", *curve, "-keyout", key, "-out", self.certificate, "-days", "90", *names]
        subprocess.run(command, check=True, capture_output=True)
        self.deliveries: list[tuple[dict, bytes]] = []
        self.answers: list[int] = []
        self.headers: dict[str, str] = {}
        receiver = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["content-length"]))
                status = receiver.answers.pop(0) if receiver.answers else 204
                receiver.deliveries.append((dict(self.headers), body))
                self.send_response(status)
                self.send_header("Location", "/elsewhere")
                self.send_header("Content-Length", "0")
                for name, value in receiver.headers.items():
                    self.send_header(name, value)
                self.end_headers()

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", port or free_port()), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, key)
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.url = f"https://127.0.0.1:{self.server.server_port}/in"
        threading.Thread(target=self.server.serve_forever, args=[0.05], daemon=True).start()

    def delivery(self, number: int) -> tuple[dict, bytes]:
        eventually(lambda: len(self.deliveries) > number, f"delivery {number}")
        return self.deliveries[number]

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()


def subjects(body: bytes) -> list[str]:
    return [event["subject"] for event in json.loads(body)["events"]]


def allowing(receiver: Receiver) -> str:
    """The configuration of nodes that may deliver to this receiver."""
    return f'[webhooks]\nallow = ["127.0.0.1"]\nca = "{receiver.certificate}"\n'
