"""Whatever bytes arrive at an HTTP listener, the node does not panic, stays within its memory, and serves everybody else.

HEARTH_FUZZ_RUNS sets the number of generated connections.
"""

import asyncio
import os
import random
import resource
import socket
import ssl

import pytest

from api.raw_http import KIB, Script, head, script
from harness.faults.memory import MIB, MemoryCap, memory_usage
from harness.node import DOMAIN, Node
from harness.ports import free_address
from harness.rest import create_user
from harness.waiting import TIMEOUT

pytestmark = pytest.mark.smoke

RUNS = int(os.environ.get("HEARTH_FUZZ_RUNS", "500"))
AT_ONCE = 125
CAP = 512 * MIB
# A connection that cannot write for this long has met back-pressure.
STALL_SECONDS = 1

TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE


@pytest.fixture
def node(cleanup):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    cleanup.callback(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))

    keys = {"rest": ["tls_listen"], "web": ["listen", "tls_listen"], "console": ["listen"], "metrics": ["listen"]}
    addresses = {(section, key): free_address() for section in keys for key in keys[section]}
    config = "".join(f"[{section}]\n" + "".join(f'{key} = "{addresses[section, key]}"\n' for key in keys[section]) for section in keys)

    node = Node(config, faults=[MemoryCap(CAP)]).serving()
    cleanup.callback(node.kill)

    # Each listener is a port, and whether it has TLS.
    node.listeners = {f"{section}.{key}": (port_of(address), key == "tls_listen") for (section, key), address in addresses.items()}
    node.listeners |= {"rest.listen": (port_of(node.url), False), "files.listen": (node.ports["files"], True)}
    return node


def port_of(address):
    return int(address.rsplit(":", 1)[1])


async def connect(port, has_tls):
    # With the kernel's default buffers, a node would send megabytes before it meets back-pressure.
    connection = socket.socket()
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8 * KIB)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1460)
    connection.setblocking(False)

    await asyncio.get_running_loop().sock_connect(connection, ("127.0.0.1", port))
    tls = {"ssl": TLS, "server_hostname": DOMAIN} if has_tls else {}
    return await asyncio.open_connection(sock=connection, limit=KIB, **tls)


async def send(listener, one, writers):
    reader, writer = await asyncio.wait_for(connect(*listener), TIMEOUT)
    writers.append(writer)

    async def write():
        for start in range(0, len(one.data), 32 * KIB):
            writer.write(one.data[start : start + 32 * KIB])
            await asyncio.wait_for(writer.drain(), STALL_SECONDS)

    async def read():
        for _ in range(100 if one.reads else 0):
            if not await asyncio.wait_for(reader.read(64 * KIB), STALL_SECONDS):
                return

    for result in await asyncio.gather(write(), read(), return_exceptions=True):
        assert result is None or isinstance(result, OSError), result


async def withstand(node, scripts):
    """Checks the node while all the connections are open. A panic, or memory beyond the cap, aborts it."""
    writers = []
    try:
        errors = await asyncio.gather(*(send(node.listeners[name], one, writers) for name, one in scripts), return_exceptions=True)

        assert node.process.poll() is None, "".join(node.log[-5:])
        assert not any(errors), errors
        create_user(node, f"bystander{random.getrandbits(32)}")
    finally:
        for writer in writers:
            writer.transport.abort()


def test_generated_connections_do_no_harm(node):
    rng = random.Random(random.getrandbits(64))

    for _ in range(max(1, RUNS // AT_ONCE)):
        asyncio.run(withstand(node, [(rng.choice(sorted(node.listeners)), script(rng)) for _ in range(AT_ONCE)]))


LARGE_HEAD = head(b"GET", b"/plugins/restapi/v1/system/liveness", b"X: " + b"a" * 120 * KIB)
DOCUMENT = head(b"GET", b"/plugins/restapi/docs/swagger-ui-bundle.js")
FLOODS = {
    "unfinished heads": (2000, LARGE_HEAD[:-2]),
    "unread documents": (400, DOCUMENT * 8),
    "unread pipelines": (400, DOCUMENT * 8 + LARGE_HEAD * 16),
    "pipelines of unknown framing": (400, head(b"GET", b"/", b"Content-Length: " + b"0" * 100) + DOCUMENT * 8 + LARGE_HEAD * 16),
}


@pytest.mark.parametrize("flood", FLOODS)
def test_the_sum_of_many_connections_is_bounded(node, flood):
    count, data = FLOODS[flood]
    before = memory_usage(node.process.pid).resident

    asyncio.run(withstand(node, [("rest.listen", Script(flood, data, reads=False))] * count))

    assert memory_usage(node.process.pid).peak_resident < before + 64 * MIB + count * 32 * KIB


def test_large_and_pipelined_requests_are_still_served(node):
    """The pipelined requests are more than a connection reads ahead."""
    probe = head(b"GET", b"/plugins/restapi/v1/system/liveness")

    with socket.create_connection(("127.0.0.1", port_of(node.url)), TIMEOUT) as connection:
        connection.sendall(probe * 500 + LARGE_HEAD)
        responses = connection.makefile("rb").read()

    assert responses.count(b"HTTP/1.1 200 OK") == 501
