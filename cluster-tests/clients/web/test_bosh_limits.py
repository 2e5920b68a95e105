"""Unfinished BOSH requests, which need no login, have a limit on their sum."""

import contextlib
import socket

import pytest

from harness.metrics import metric
from harness.node import DOMAIN, Node
from harness.process import memory
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.bosh import WEB, Request, Session, body, port_of

MAX_BODY_BYTES = 512 << 10
CONFIG = f'{WEB}allow_plain = true\n[proxies]\ntrusted = ["127.0.0.1"]\n'


@pytest.mark.smoke
def test_unfinished_requests_hold_bounded_memory_and_spare_other_clients():
    node = Node(CONFIG).serving()
    head = f"POST /http-bind/ HTTP/1.1\r\nHost: {DOMAIN}\r\nContent-Length: {MAX_BODY_BYTES}\r\n\r\n".encode()
    large = body(" " * (MAX_BODY_BYTES - 1000), rid=1, to=DOMAIN, wait=0)
    try:
        create_user(node, "ann")
        before = memory(node)
        with contextlib.ExitStack() as unfinished:
            for _ in range(600):
                connection = unfinished.enter_context(socket.create_connection(("127.0.0.1", port_of(node, "http")), TIMEOUT))
                with contextlib.suppress(ConnectionError):
                    connection.sendall(head + b" " * (MAX_BODY_BYTES - 1))
            # The same address can still log in, and another one can send the largest request.
            Session([node]).login("ann")
            assert Request(node, large, headers={"X-Forwarded-For": "192.0.2.7"}).response().get("sid")
            assert memory(node) - before < 300 << 10

        def is_accepted():
            with contextlib.suppress(ConnectionError):
                return Request(node, large).http().status == 200

        eventually(is_accepted, "the release of the address's share")
    finally:
        node.kill()


def test_small_unfinished_requests_are_charged_for_their_headers():
    """Headers of 16 KiB or more are charged while they are read, which test_raw_http.py covers."""
    node = Node(CONFIG).serving()
    request = f"POST /http-bind/ HTTP/1.1\r\nHost: {DOMAIN}\r\nCookie: {'a' * 15_000}\r\nContent-Length: 100\r\n\r\n<body".encode()
    try:
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(socket.create_connection(("127.0.0.1", port_of(node, "http")), TIMEOUT)) for _ in range(340)]
            for connection in connections:
                connection.sendall(request)
            # The share of an address has room for 267 of them, which are held until their timeout.
            eventually(lambda: metric(node, 'hearth_bound_hits_total{bound="memory"}') == 340 - 267, "the refusals")
    finally:
        node.kill()


def test_requests_that_wait_for_an_earlier_one_are_charged_to_their_address():
    node = Node(CONFIG + "[limits]\nmemory_bytes = 67108864\n").serving()
    try:
        sessions, early = [Session([node]) for _ in range(4)], []
        for session in sessions:
            session.create()
            session.rid += 1
            early += [session.start(f"<message><body>{'x' * 400_000}</body></message>") for _ in range(3)]
        eventually(lambda: metric(node, 'hearth_bound_hits_total{bound="memory"}') > 0 and any(one.is_answered() for one in early), "a refusal")
        create_user(node, "ann")
        Session([node]).login("ann")
    finally:
        node.kill()
