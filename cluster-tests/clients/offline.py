"""Helpers for tests that stop nodes and work on their data directories."""

import json
import os
import shutil
import subprocess

from conftest import PATIENCE, eventually


def hearth(node, *arguments):
    """Runs an offline command on the data directory of a node."""
    command = [os.environ["HEARTH_BIN"], *map(str, arguments), "--data-dir", node.data]
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)


def succeeds(node, *arguments):
    done = hearth(node, *arguments)
    assert done.returncode == 0, done.stderr
    return done.stdout


def log_entries(node, *arguments):
    return json.loads(succeeds(node, "log", "--json", *arguments))["entries"]


def crash(node):
    """Kills the process and keeps its data."""
    node.process.kill()
    node.process.wait(PATIENCE)
    node.follower.join()


def exits(node):
    """Waits until the process ends by itself, and returns its exit status."""
    status = node.process.wait(PATIENCE)
    node.follower.join()
    return status


def start_all(nodes):
    for node in nodes:
        node._start()
    for node in nodes:
        node.serving()
    for node in nodes:
        eventually(lambda node=node: node.api("GET", "/system/readiness").status_code == 200, "readiness")


def rejoin_empty(node):
    shutil.rmtree(node.data)
    start_all([node])


def create_group(node, name):
    eventually(lambda: node.api("POST", "/groups", json={"name": name}).status_code in (201, 409), f"the group {name}")


def read(node, path):
    """A linearizable read, retried while the cluster elects a leader."""
    return eventually(lambda: node.api("GET", path), path).json()  # a response with an error status is false


def groups(node):
    return {group["name"] for group in read(node, "/groups")["groups"]}


def assert_identical(nodes):
    """The nodes have the same state checksum and the same audit ledger."""

    def checksums():
        members = nodes[0].api("GET", "/cluster?checksum=true", own=True).json().get("nodes", [])
        sums = [json.dumps(member["checksum"]) for member in members if member.get("checksum")]
        return len(sums) == len(nodes) and sums

    assert len(set(eventually(checksums, "a checksum of every node"))) == 1
    first, *others = (read(node, "/logs/security?limit=1000") for node in nodes)
    assert all(other == first for other in others)
