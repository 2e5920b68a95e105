"""Generates hostile HTTP connections: malformed, oversized, pipelined and unfinished requests, whose responses may stay unread."""

import dataclasses
import random
from collections.abc import Callable

KIB = 1024
# Around the buffers and limits of the HTTP library and of Hearth, and the limits of 16-bit lengths.
SIZES = (0, 1, 255, 8 * KIB, 32 * KIB + 1, 64 * KIB - 1, 64 * KIB, 70_000, 127 * KIB, 129 * KIB, 1100 * KIB)
# What each listener serves without credentials, including its largest responses.
TARGETS = (
    b"/",
    b"/login",
    b"/metrics",
    b"/http-bind/",
    b"/ws/",
    b"/upload/token/name",
    b"/plugins/restapi/v1/system/liveness",
    b"/plugins/restapi/v1/users",
    b"/plugins/restapi/v1/openapi.yaml",
    b"/plugins/restapi/docs/swagger-ui-bundle.js",
    b"/plugins/userService/userservice?type=add",
    b"/hearth/v1/openapi.yaml",
)
METHODS = (b"GET", b"GET", b"GET", b"POST", b"POST", b"PUT", b"HEAD", b"OPTIONS", b"CONNECT", b"PRI")
UPGRADE = (
    b"Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: xmpp\r\n"
    b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="
)
HEADERS = (
    UPGRADE,
    b"Expect: 100-continue",
    b"Content-Type: text/xml",
    b"Content-Type: application/x-www-form-urlencoded",
    b"Content-Type: multipart/form-data; boundary=b",
    b"Content-Length: 18446744073709551615",
    b"Content-Encoding: gzip",
    b"Authorization: Basic /w==",
    b"Range: bytes=18446744073709551615-,-0",
    b"Cookie: hearth=\xff; =",
    b"Accept: \"*/*;q=",
    b"Origin: null",
    b"X-Forwarded-For: [::",
    b"traceparent: 00-\xc3\xa9",
)


@dataclasses.dataclass(frozen=True)
class Script:
    """What one connection sends. It stays open afterwards."""

    name: str
    data: bytes
    reads: bool


def head(method: bytes, target: bytes, *headers: bytes) -> bytes:
    return b"\r\n".join([b"%b %b HTTP/1.1" % (method, target), b"Host: example.org", *headers, b"", b""])


def request(rng: random.Random, *headers: bytes) -> bytes:
    return head(rng.choice(METHODS), rng.choice(TARGETS), *rng.sample(HEADERS, rng.randrange(3)), *headers)


def filler(rng: random.Random) -> bytes:
    return rng.choice((b"a", b"a", b"%", b"/", b" ", b"\xc3")) * rng.choice(SIZES)


def oversized(rng: random.Random) -> bytes:
    target = rng.choice(TARGETS)
    return rng.choice(
        (
            head(filler(rng), target),
            head(b"GET", target + filler(rng)),
            head(b"GET", target + b"?" + filler(rng)),
            request(rng, filler(rng) + b": 1"),
            request(rng, rng.choice(HEADERS) + filler(rng)),
            request(rng, *[b"X: 1"] * rng.choice((95, 97, 5000))),
        )
    )


def sized_body(rng: random.Random) -> bytes:
    return request(rng, b"Content-Length: %d" % rng.choice(SIZES)) + filler(rng)


def chunked_body(rng: random.Random) -> bytes:
    chunk = filler(rng)
    chunks = (
        b"%x\r\n%b\r\n0\r\n\r\n" % (len(chunk), chunk),
        b"1\r\na\r\n" * rng.choice((1, 50_000)),
        b"1;" + chunk + b"\r\na\r\n",
        b"0\r\nTrailer: " + chunk,
        b"f" * rng.choice((15, 16, 17)) + b"\r\n" + chunk,
    )
    return request(rng, b"Transfer-Encoding: chunked") + rng.choice(chunks)


def websocket_frames(rng: random.Random) -> bytes:
    ping = b"\x89\xfd" + bytes(4 + 125)
    continuation = b"\x00\xfe\xff\xff" + bytes(4 + 0xFFFF)
    frames = (ping * 10_000, b"\x01\x80" + bytes(4) + continuation * 20, b"\x81\xff" + rng.randbytes(8) + filler(rng), rng.randbytes(KIB))
    return head(b"GET", b"/ws/", UPGRADE) + rng.choice(frames)


def pipelined(rng: random.Random) -> bytes:
    one = head(b"GET", rng.choice(TARGETS), b"X: " + b"a" * rng.choice((1, 1, 100 * KIB)))
    return one * (2048 * KIB // len(one))


def mutated(rng: random.Random) -> bytes:
    data = bytearray(request(rng, b"Content-Length: 2") + b"{}" + request(rng))
    for _ in range(rng.randint(1, 6)):
        at = rng.randrange(len(data))
        data[at : at + rng.randrange(3)] = rng.choice((b"", b"\r\n", b"\n", b"\0", b":", rng.randbytes(2)))
    return bytes(data)


def noise(rng: random.Random) -> bytes:
    return rng.randbytes(rng.choice(SIZES))


GENERATORS: tuple[Callable[[random.Random], bytes], ...] = (oversized, oversized, sized_body, chunked_body, websocket_frames, pipelined, mutated, noise)


def script(rng: random.Random) -> Script:
    generator = rng.choice(GENERATORS)
    data = generator(rng)

    if rng.random() < 0.2:
        data = data[: rng.randint(0, len(data))]

    return Script(generator.__name__, data, reads=rng.random() < 0.5)
