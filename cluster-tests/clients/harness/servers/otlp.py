"""An OTLP/HTTP receiver that keeps the spans it gets, decoded without Hearth's protobuf library."""

import dataclasses
import http.server
import threading

from harness.ports import free_port


def fields(message: bytes) -> dict[int, list]:
    """The fields of a protobuf message, by number."""
    found, at = {}, 0

    def varint() -> int:
        nonlocal at
        value = shift = 0
        while True:
            byte, at = message[at], at + 1
            value, shift = value | (byte & 0x7F) << shift, shift + 7
            if byte < 0x80:
                return value

    while at < len(message):
        number, wire_type = divmod(varint(), 8)
        if wire_type == 0:
            value = varint()
        else:
            size = varint() if wire_type == 2 else {1: 8, 5: 4}[wire_type]
            value, at = message[at : at + size], at + size
        found.setdefault(number, []).append(value)
    return found


def attributes(pairs: list[bytes]) -> dict[str, str | int]:
    decoded = {pair[1][0].decode(): fields(pair[2][0]) for pair in map(fields, pairs)}
    return {key: value[1][0].decode() if 1 in value else value[3][0] for key, value in decoded.items()}


@dataclasses.dataclass
class Span:
    trace: str
    id: str
    parent: str
    name: str
    start: int
    end: int
    attributes: dict
    resource: dict


def spans(body: bytes) -> list[Span]:
    found = []
    for of_resource in map(fields, fields(body)[1]):
        resource = attributes(fields(of_resource[1][0])[1])
        for span in (fields(span) for scope in of_resource[2] for span in fields(scope)[2]):
            ids = [span.get(number, [b""])[0].hex() for number in (1, 2, 4)]
            times = [int.from_bytes(span[number][0], "little") for number in (7, 8)]
            found.append(Span(*ids, span[5][0].decode(), *times, attributes(span.get(9, [])), resource))
    return found


class OtlpReceiver(http.server.ThreadingHTTPServer):
    """Responds with `status`, and not at all while `responds` is cleared."""

    def __init__(self):
        super().__init__(("127.0.0.1", free_port()), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.status, self.responds = 200, threading.Event()
        self.responds.set()
        self.requests, self.spans = [], []
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def trace(self, trace_id: str) -> list[Span]:
        return [span for span in self.spans if span.trace == trace_id]

    def close(self):
        self.responds.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, request, client_address):
        """A node may close its connection at any time."""


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.requests.append((self.path, self.headers, body))
        self.server.responds.wait()
        status = self.server.status
        if status == 200:
            self.server.spans.extend(spans(body))
        self.send_response(status)
        self.send_header("Content-Type", "application/x-protobuf")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass
