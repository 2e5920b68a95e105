"""The simulated power supply."""

import os
import subprocess

import pytest

from harness.faults.power import power_supply


@pytest.mark.needs("loop", "namespaces")
def test_the_disk_returns_while_another_mount_namespace_exists(tmp_path):
    disk = tmp_path / "disk"
    bystander = ["unshare", "--mount", "sh", "-c", "echo ready; cat"]
    with power_supply(disk, 16) as cut, subprocess.Popen(bystander, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        assert other.stdout.readline() == b"ready\n"
        with (disk / "synced").open("wb", buffering=0) as file:
            file.write(b"kept")
            os.fsync(file)
            file.write(b", lost")
        cut()
        (disk / "new").touch()
        assert (disk / "synced").read_bytes() == b"kept"
