"""One S3 bucket in memory, for the faults and the rules that SeaweedFS does not have. It checks no signature.

It is as strict as the strictest providers: an upload needs a right checksum, as with Object Lock. That must be CRC64NVME, and its parts
must be equal, as with R2. Its listings have the XML namespace of Google Cloud Storage.
"""

import base64
import functools
import http.server
import re
import threading
import time
import urllib.parse
from collections.abc import Callable

NAMESPACE = "http://doc.s3.amazonaws.com/2006-03-01"

Response = tuple[int, bytes, dict[str, str]]

CRC_POLYNOMIAL, CRC_MASK = 0x1_AD93_D235_94C9_3659, 2**64 - 1
REFLECTED = bytes(int(f"{byte:08b}"[::-1], 2) for byte in range(256))


def crc_remainder(number: int) -> int:
    """Divides a polynomial over GF(2). It folds the upper half onto the lower, because a loop over 8 MiB would take seconds."""
    while number.bit_length() > 256:
        half = 1 << ((number.bit_length() - 66).bit_length() - 1)
        upper, number, factor = number >> half, number & ((1 << half) - 1), crc_power(half)
        for bit in range(64):
            if factor >> bit & 1:
                number ^= upper << bit

    while number > CRC_MASK:
        number ^= CRC_POLYNOMIAL << (number.bit_length() - 65)
    return number


@functools.cache
def crc_power(exponent: int) -> int:
    """The remainder of x to a power of two. Squaring puts a zero between the bits."""
    return 2 if exponent == 1 else crc_remainder(int("0".join(f"{crc_power(exponent // 2):b}"), 2))


def crc64nvme(data: bytes) -> bytes:
    message = (int.from_bytes(data.translate(REFLECTED)) << 64) ^ (CRC_MASK << 8 * len(data))
    return (crc_remainder(message) ^ CRC_MASK).to_bytes(8, "little").translate(REFLECTED)


def document(name: str, content: str, status: int = 200) -> Response:
    return status, f'<?xml version="1.0"?><{name} xmlns="{NAMESPACE}">{content}</{name}>'.encode(), {}


def error(status: int, code: str) -> Response:
    return document("Error", f"<Code>{code}</Code>", status)


class MockS3(http.server.ThreadingHTTPServer):
    request_queue_size, daemon_threads = 256, True

    def __init__(self, page_size: int = 1000) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.page_size, self.latency = page_size, 0.0
        self.contents: dict[str, bytes] = {}
        self.parts: dict[str, dict[int, bytes]] = {}
        # Gets the method and the key. It returns a status, "reset" for no response, "cut" for half of one, or None.
        self.fault: Callable[[str, str], int | str | None] = lambda *_: None

        endpoint = f"http://127.0.0.1:{self.server_port}"
        self.environment = {"AWS_ENDPOINT_URL": endpoint, "AWS_ACCESS_KEY_ID": "mock", "AWS_SECRET_ACCESS_KEY": "mock"}
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self) -> None:
        self.shutdown()
        self.server_close()

    def handle_error(self, *_: object) -> None:
        """Followers are killed in the middle of requests."""

    def objects(self, prefix: str) -> list[str]:
        return [key.removeprefix(prefix) for key in list(self.contents) if key.startswith(prefix)]

    def listing(self, query: dict[str, str]) -> Response:
        prefix, after = query.get("prefix", ""), query.get("continuation-token") or query.get("start-after", "")
        names = self.objects(prefix)
        if "delimiter" in query:
            names = {"".join(name.partition("/")[:2]) for name in names}

        keys = sorted(prefix + name for name in names if prefix + name > after)
        page = keys[: self.page_size]
        entries = [f"<CommonPrefixes><Prefix>{key}</Prefix></CommonPrefixes>" for key in page if key.endswith("/")]
        for key in page:
            if (content := self.contents.get(key)) is not None:
                entries.append(f"<Contents><Key>{key}</Key><Size>{len(content)}</Size><LastModified>2027-01-01T00:00:00Z</LastModified></Contents>")

        token = f"<NextContinuationToken>{page[-1]}</NextContinuationToken>" if page != keys else ""
        return document("ListBucketResult", "".join(entries) + token)

    def download(self, key: str, wanted: str | None) -> Response:
        if (content := self.contents.get(key)) is None:
            return error(404, "NoSuchKey")
        if not wanted:
            return 200, content, {}

        first = int(re.fullmatch(r"bytes=(\d+)-\d*", wanted)[1])
        return 206, content[first:], {"Content-Range": f"bytes {first}-{len(content) - 1}/{len(content)}"}

    def upload(self, key: str, query: dict[str, str], checksum: str | None, body: bytes) -> Response:
        if checksum != base64.b64encode(crc64nvme(body)).decode():
            return error(400, "BadDigest")

        if "partNumber" in query:
            self.parts[key][int(query["partNumber"])] = body
        else:
            self.contents[key] = body
        return 200, b"", {}

    def multipart(self, key: str, query: dict[str, str]) -> Response:
        if "uploads" in query:
            self.parts[key] = {}
            return document("InitiateMultipartUploadResult", "<UploadId>1</UploadId>")

        parts = [part for _, part in sorted(self.parts[key].items())]
        if len({len(part) for part in parts[:-1]}) > 1:
            return error(400, "InvalidPart")
        self.contents[key] = b"".join(parts)
        return document("CompleteMultipartUploadResult", "<ETag>0</ETag>")


class Handler(http.server.BaseHTTPRequestHandler):
    server: MockS3
    protocol_version, disable_nagle_algorithm, wbufsize = "HTTP/1.1", True, -1

    def respond(self, key: str, query: dict[str, str], body: bytes) -> Response:
        match self.command:
            case "GET" if not key:
                return self.server.listing(query)
            case "GET":
                return self.server.download(key, self.headers["Range"])
            case "PUT":
                return self.server.upload(key, query, self.headers["x-amz-checksum-crc64nvme"], body)
            case "POST":
                return self.server.multipart(key, query)

        (self.server.parts if "uploadId" in query else self.server.contents).pop(key, None)
        return 204, b"", {}

    def serve(self) -> None:
        url = urllib.parse.urlsplit(self.path)
        key = urllib.parse.unquote(url.path).removeprefix("/").partition("/")[2]
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        time.sleep(self.server.latency)

        fault = self.server.fault(self.command, key)
        self.close_connection = isinstance(fault, str)
        if fault == "reset":
            return

        query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        status, content, headers = error(fault, "Injected") if isinstance(fault, int) else self.respond(key, query, body)
        self.send_response(status)
        for name, value in {"ETag": '"0"', "Content-Length": str(len(content)), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content[: len(content) // 2] if fault == "cut" else content)

    do_GET = do_PUT = do_POST = do_DELETE = serve

    def log_message(self, *_: object) -> None:
        pass
