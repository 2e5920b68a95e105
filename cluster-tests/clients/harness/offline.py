"""Helpers for tests that stop nodes and work on their data directories."""

import json
import pathlib
import shutil

import zstandard

from harness.cli import run_cli
from harness.waiting import eventually


def succeeds(node, *arguments):
    done = run_cli(node, *arguments, via="data-dir")
    assert done.returncode == 0, done.stderr
    return done.stdout


def log_entries(node, *arguments):
    return json.loads(succeeds(node, "log", "--json", *arguments))["entries"]


def stored_bytes(directory: pathlib.Path) -> bytes:
    """The contents of all files, and the decompressed blocks of the segment files among them."""
    parts = []
    for path in filter(pathlib.Path.is_file, directory.rglob("*")):
        try:
            parts.append(rest := path.read_bytes())
        except FileNotFoundError:  # a running node has replaced it
            continue
        while path.suffix == ".segment" and rest.startswith(zstandard.FRAME_HEADER):
            block = zstandard.ZstdDecompressor().decompressobj()
            parts.append(block.decompress(rest))
            rest = block.unused_data
    return b"".join(parts)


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
