"""Measures the disk space that a node needs to join a cluster with an archive of `MEBIBYTES`. It is killed once, halfway."""

import base64
import contextlib
import os
import pathlib
import shutil
import time

from harness.chat_api import bot_account, call, create_group, succeeds
from harness.cli import cli_output
from harness.cluster import start_cluster
from harness.process import crash

ARCHIVE_BYTES = int(os.environ.get("MEBIBYTES", "1024")) << 20


def disk_bytes(folder: pathlib.Path) -> int:
    total = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += (pathlib.Path(parent) / name).stat().st_blocks * 512
    return total


def main() -> None:
    peer, _, new = nodes = start_cluster()
    group = create_group(peer, *(bot_account(peer) for _ in range(20)))
    while disk_bytes(peer.data / "tables/archive") < ARCHIVE_BYTES:
        for _ in range(20):
            succeeds(call(peer, "POST", "/messages", json={"group": group, "body": base64.b64encode(os.urandom(20_000)).decode()}))
    cli_output(peer, "cluster", "compact")
    crash(new)
    shutil.rmtree(new.data)
    new._start()
    started, peak, is_interrupted = time.monotonic(), 0, False
    while not new.told.wait(0.05):
        peak = max(peak, disk_bytes(new.data))
        if not is_interrupted and peak > ARCHIVE_BYTES / 2:
            print(f"Half of the archive has arrived after {time.monotonic() - started:.0f} s")
            crash(new)
            new._start()
            is_interrupted = True
    print(f"The node serves after {time.monotonic() - started:.0f} s")
    started = time.monotonic()
    print(f"{cli_output(new.serving(), 'cluster', 'scrub')}The scrub took {time.monotonic() - started:.0f} s")
    peak, theirs = max(peak, disk_bytes(new.data)), disk_bytes(peer.data)
    print(f"It needed {peak >> 20} MiB, and a compacted peer has {theirs >> 20} MiB: {peak / theirs:.2f}")
    for node in nodes:
        node.kill()


if __name__ == "__main__":
    main()
