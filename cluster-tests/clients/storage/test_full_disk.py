"""A cluster whose disks are full refuses new data, and can still delete."""

import contextlib
import os
import subprocess

import pytest

from harness.chat_api import online, post
from harness.cli import cli_output
from harness.cluster import start_cluster
from harness.faults.files import leave_free
from harness.health import expect
from harness.node import Node
from harness.offline import start_all
from harness.waiting import eventually
from harness.xmpp.client import Raw
from storage.support import add_reader, archive, fill, noise, small_disk

pytestmark = pytest.mark.needs("mount")


def test_full_disks_refuse_new_data_until_some_is_deleted():
    nodes = start_cluster()
    with contextlib.ExitStack() as stack:
        for node in nodes:
            node.halt()
            stack.callback(node.folder.cleanup)
        ballasts = [stack.enter_context(small_disk(node, 200)) for node in nodes]
        start_all(nodes)
        for node in nodes:
            stack.callback(lambda node=node: node.process.kill())
        first, client = nodes[0], online(nodes[0])
        add_reader(first)
        assert first.api("POST", "/users", json={"username": "writer", "password": "secret"}).ok

        other = online(first)
        client.message(other.jid, "<body>a mistake</body>", "mistake").settle()

        leave_free(ballasts[2], 30)
        expect(first, "disk_space", "warning", "low disk space")
        bodies = fill(nodes[2], 20)

        leave_free(ballasts[1], 34)
        refusal = eventually(lambda: [answer for answer in [post(first, "reader", noise(30_000), "writer")] if not answer.ok], "a refusal")[0]
        assert refusal.status_code == 503 and "disks are full" in refusal.text
        leave_free(ballasts[1], 30)
        expect(first, "disk_space", "critical", "writes that add data are refused")
        error = client.message("reader@example.org", "<body>refused</body>").expect("message", type="error")
        assert error.error == "resource-constraint"
        assert first.api("POST", "/users", json={"username": "new", "password": "secret"}).status_code == 503
        large = [{"key": f"key{number}", "value": noise(3000)} for number in range(2)]
        assert first.api("PUT", "/users/writer", json={"username": "writer", "properties": large}).status_code == 503
        assert first.api("PUT", "/users/writer", json={"username": "writer", "password": "another"}).ok
        client.retract(other.jid, "mistake")
        assert other.expect("message").all("body") and other.expect("message").all("retract")

        Raw(nodes[1]).start_tls().login(client.user, "second")
        cli_output(first, "user", "erase", "writer", "--messages", "--yes")
        cli_output(first, "cluster", "compact")
        assert archive(nodes[1]) == bodies
        ballasts[1].unlink()
        eventually(lambda: post(first, "reader", "again").ok, "that writes are accepted")
        assert all(node.process.poll() is None for node in nodes)


def test_a_disk_without_inodes_refuses_new_data_and_wakes_retention(cleanup):
    node = Node("[xmpp]\narchive_messages = 2\n", start=False)
    cleanup.callback(node.folder.cleanup)
    ballast = cleanup.enter_context(small_disk(node, 200))
    subprocess.run(["mount", "-o", "remount,nr_inodes=1000", node.data], check=True)
    node.resume()
    cleanup.callback(node.process.kill)
    add_reader(node)
    bodies = fill(node, 5)
    files = [ballast.with_suffix(f".{number}") for number in range(os.statvfs(node.data).f_favail - 60)]
    for file in files:
        file.touch()
    eventually(lambda: archive(node) == bodies[-2:], "the purge")
    assert post(node, "reader", "refused").status_code == 503
    assert "low on inodes" in node.api("GET", "/cluster", own=True).text
    for file in files:
        file.unlink()
    eventually(lambda: post(node, "reader", "again").ok, "that writes are accepted")
