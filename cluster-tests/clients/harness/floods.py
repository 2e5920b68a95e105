"""Parties that send as much as they can. Each function runs until its process is killed."""

import asyncio
import contextlib
import itertools
import socket
import threading
from collections.abc import Callable

import requests

from harness.chat_api import bearer, post
from harness.node import DOMAIN, Node, jid
from harness.servers.peers import Hearth
from harness.xmpp.crowd import Client

SOURCE = "127.0.2.1"
# The account that floods, and a group of absent users that it writes to.
FLOODER, GROUP = "flooder", [f"absent{number}" for number in range(200)]
CONNECTIONS, SESSIONS_PER_USER = 48, 10
LARGE = "x" * 30_000
SCOPES = ["chat:write", "rooms:write"]


def node_for(hearth: Hearth, number: int) -> Node:
    return hearth.nodes[number % len(hearth.nodes)]


def in_threads(work: Callable[[int], object]) -> None:
    def repeat(number: int) -> None:
        while True:
            with contextlib.suppress(OSError, requests.RequestException):
                work(number)

    for number in range(CONNECTIONS):
        threading.Thread(target=repeat, args=(number,), daemon=True).start()
    threading.Event().wait()


def key(hearth: Hearth, secret: str) -> None:
    """Large messages to a group, and large requests that are refused."""
    room = {"roomName": "refused", "members": ["x y " * 200_000]}

    def request(number: int) -> object:
        node = node_for(hearth, number)
        return post(node, None, LARGE, key=secret, group="Absent") if number % 2 else node.api("POST", "/chatrooms", json=room, headers=bearer(secret))

    in_threads(request)


async def clients(hearth: Hearth, name: str, count: int) -> None:
    """Half of the sessions never finish a large stanza. The others send messages and requests."""

    async def session(number: int) -> None:
        client = await Client(name, DOMAIN, SOURCE).log_in(node_for(hearth, number).ports["starttls"])
        if number % 2:
            client.send("<message><body>" + "<a/>" * 8000)
            await asyncio.Event().wait()
        for absent in itertools.cycle(GROUP):
            client.send(f"<message to='{jid(absent)}' type='chat'><body>{LARGE}</body></message><presence><status>{absent}</status></presence>")
            await client.iq("get", "<query xmlns='jabber:iq:roster'/>")

    await asyncio.gather(*map(session, range(count)), return_exceptions=True)


def user(hearth: Hearth) -> None:
    asyncio.run(clients(hearth, FLOODER, SESSIONS_PER_USER))


def guest(hearth: Hearth) -> None:
    asyncio.run(clients(hearth, "", CONNECTIONS))


def address(hearth: Hearth) -> None:
    """Unfinished BOSH requests of the largest size, and connections that never log in."""
    size = 512 << 10
    request = f"POST /http-bind/ HTTP/1.1\r\nHost: {DOMAIN}\r\nContent-Length: {size}\r\n\r\n".encode() + b" " * (size - 1)

    def connections(number: int) -> None:
        node = node_for(hearth, number)
        with contextlib.ExitStack() as stack:
            for _ in range(40):
                stack.enter_context(socket.create_connection(("127.0.0.1", node.ports["starttls"]), 10, (SOURCE, 0)))
                web = stack.enter_context(socket.create_connection(("127.0.0.1", node.ports["http"]), 10, (SOURCE, 0)))
                with contextlib.suppress(OSError):
                    web.sendall(request)
            threading.Event().wait(5)

    in_threads(connections)
