"""Each fault of the harness has its effect on a real node."""

import concurrent.futures
import errno
import http.client
import os
import pathlib
import re
import select
import subprocess
import time
from datetime import timedelta

import pytest
import requests

from harness.cluster import start_cluster
from harness.faults import GIB, MIB, Clock, Disk, MemoryCap, Operation, memory_usage
from harness.node import Node
from harness.waiting import TIMEOUT, eventually


@pytest.fixture
def start(cleanup):
    """Starts a node with faults, and kills it after the test."""

    def start(*faults, config: str = "") -> Node:
        node = Node(config, faults=faults)
        cleanup.callback(node.kill)
        return node.serving()

    return start


def create_group(node: Node, name: str) -> int | None:
    """The status of the response, or None if the node closed the connection."""
    try:
        return node.api("POST", "/groups", json={"name": name}).status_code
    except (requests.ConnectionError, requests.exceptions.ChunkedEncodingError):
        return None


def create_key(node: Node, clock: Clock, lifetime: timedelta) -> str:
    body = {"name": "portal", "scopes": ["users:read"], "expires": f"{clock.now() + lifetime:%Y-%m-%dT%H:%M:%SZ}"}
    request = {"own": True, "json": body, "headers": {"Idempotency-Key": "create-portal"}}
    # A cluster that has just been formed may need a moment.
    return eventually(lambda: node.api("POST", "/keys", **request), "the creation of a key").json()["key"]


def status_with_key(node: Node, key: str) -> int:
    return node.api("GET", "/users", headers={"Authorization": f"Bearer {key}"}).status_code


def test_a_stalled_sync_holds_the_acknowledgement_of_a_write_until_it_is_released(start):
    disk = Disk()
    node = start(disk)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with disk.stall(Operation.SYNC) as stall:
            write = pool.submit(create_group, node, "held")
            eventually(lambda: stall.hits, "a stalled sync")
            with pytest.raises(TimeoutError):
                write.result(timeout=0.5)
        assert write.result() == 201


def test_a_delayed_sync_delays_a_write(start):
    disk = Disk()
    node = start(disk)
    with disk.delay(Operation.SYNC, timedelta(milliseconds=300)) as delay:
        started = time.monotonic()
        assert create_group(node, "slow") == 201
        assert time.monotonic() - started >= 0.3
    assert delay.hits


@pytest.mark.parametrize("operation", [Operation.WRITE, Operation.SYNC], ids=["write", "sync"])
def test_a_write_is_not_acknowledged_if_the_disk_fails(start, operation):
    disk = Disk()
    node = start(disk)
    assert create_group(node, "before") == 201
    with disk.fail(operation) as failure:
        status = create_group(node, "lost")
    assert status is None or status >= 500
    assert failure.hits


def test_a_node_does_not_start_on_a_full_disk(start):
    disk = Disk()
    with disk.fail(Operation.WRITE, errno.ENOSPC) as failure, pytest.raises(RuntimeError, match=os.strerror(errno.ENOSPC)):
        start(disk)
    assert failure.hits


def test_a_node_does_not_restart_on_an_unreadable_disk(start):
    disk = Disk()
    node = start(disk)
    node.halt()
    with disk.fail(Operation.READ) as failure, pytest.raises(RuntimeError, match=os.strerror(errno.EIO)):
        node.resume()
    assert failure.hits


def test_a_key_is_expired_while_the_wall_clock_is_ahead(start):
    clock = Clock()
    node = start(clock)
    key = create_key(node, clock, timedelta(days=1))
    assert status_with_key(node, key) == 200
    clock.jump(timedelta(days=2))
    eventually(lambda: status_with_key(node, key) == 401, "the expiry of the key")
    clock.jump(timedelta(days=-2))
    eventually(lambda: status_with_key(node, key) == 200, "the acceptance of the key")


def test_an_idle_timeout_fires_when_time_passes_but_not_when_the_wall_clock_jumps(start, cleanup):
    clock = Clock()
    node = start(clock, config="[limits]\nidle_s = 3600")
    connection = http.client.HTTPConnection(node.url.removeprefix("http://"), timeout=TIMEOUT)
    cleanup.callback(connection.close)
    connection.request("GET", "/plugins/restapi/v1/system/liveness")
    connection.getresponse().read()

    def is_closed_after(move) -> bool:
        move(timedelta(hours=2))
        return bool(select.select([connection.sock], [], [], 1)[0]) and connection.sock.recv(1) == b""

    assert not is_closed_after(clock.jump)
    eventually(lambda: is_closed_after(clock.advance), "the idle timeout")


def test_time_passes_for_a_cluster_that_has_all_kinds_of_fault(cleanup):
    clock, disks = Clock(), [Disk() for _ in range(3)]
    nodes = start_cluster(faults=lambda index: [MemoryCap(GIB), clock, disks[index]])
    for node in nodes:
        cleanup.callback(node.kill)
    syncs = [disk.count(Operation.SYNC) for disk in disks]
    key = create_key(nodes[0], clock, timedelta(hours=1))
    eventually(lambda: all(status_with_key(node, key) == 200 for node in nodes), "the acceptance of the key by every node")
    eventually(lambda: all(counter.calls for counter in syncs), "a sync on every node")
    clock.advance(timedelta(hours=2))
    eventually(lambda: all(status_with_key(node, key) == 401 for node in nodes), "the expiry of the key on every node")
    eventually(lambda: create_group(nodes[0], "later") in (201, 409), "a write")


def test_a_node_serves_within_its_memory_cap_and_is_measured(start):
    node = start(MemoryCap(GIB))
    assert create_group(node, "fits") == 201
    assert re.search(rf"Max data size +{GIB} +{GIB} ", pathlib.Path(f"/proc/{node.process.pid}/limits").read_text())
    usage = memory_usage(node.process.pid)
    assert MIB < usage.resident <= usage.peak_resident < GIB
    assert MIB < usage.mapped <= GIB
    node.kill()
    with pytest.raises(ProcessLookupError):
        memory_usage(node.process.pid)


def test_the_memory_cap_ends_a_node_that_cannot_fit(cleanup):
    # Enough to load the program, but so little that an allocation fails before the first thread needs a stack.
    _, data, bss, *_ = subprocess.check_output(["size", os.environ["HEARTH_BIN"]], text=True).splitlines()[1].split()
    node = Node(faults=[MemoryCap(int(data) + int(bss) + 3 * MIB // 2)])
    cleanup.callback(node.kill)
    assert node.process.wait(TIMEOUT) != 0
    node.follower.join()
    assert not node.url
    assert "memory" in "".join(node.log).lower()
