"""Uploads to nodes whose disks have no room."""

import contextlib
import subprocess

import pytest

from harness.cluster import start_cluster
from harness.needs import require
from harness.rest import create_user
from harness.uploads import LISTENER, People, https, put

PICTURE = bytes(range(256)) * 12_000


@contextlib.contextmanager
def small_disks(nodes):
    """Puts the files of these nodes on disks that are smaller than the picture."""
    require("mount")
    with contextlib.ExitStack() as mounted:
        for node in nodes:
            folder = node.data / "files"
            done = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", folder], capture_output=True, text=True)
            assert done.returncode == 0, done.stderr
            mounted.callback(subprocess.run, ["umount", "-l", folder], check=True)
        yield


@pytest.mark.needs("mount")
def test_an_upload_goes_to_a_node_that_has_room():
    nodes, people = start_cluster(config=LISTENER), People()
    create_user(nodes[0], "ann")
    full = nodes[0]
    with small_disks([full]):
        url = put(full, people, "ann", "a.jpg", PICTURE)
        assert [https(node, "GET", url).data == PICTURE for node in nodes] == [True] * 3
        assert list((full.data / "files").iterdir()) == []
    with small_disks(nodes):
        _, url, token = people.slot(full, "ann", "b.jpg", len(PICTURE))
        refused = https(full, "PUT", url, body=PICTURE, headers={"Authorization": token})
        assert refused.status == 507, refused.data
        assert https(full, "GET", url).status == 404
    assert [node.stop() for node in nodes] == [0] * 3
