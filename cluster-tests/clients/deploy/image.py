"""Runs deploy/image.sh without a release build or a Docker daemon."""

import os
import shutil
import subprocess

from harness.needs import require
from harness.paths import ROOT

# Stand-ins, so that the script needs neither a release build nor a Docker daemon.
STUBS = {
    "cargo": f'[ "$1" = build ] || PATH="{os.environ["PATH"]}" exec "{shutil.which("cargo")}" "$@"; '
    'out="$CARGO_TARGET_DIR/${*: -1}/dist"; mkdir -p "$out"; cp /bin/true "$out/hearth"',
    "rustup": "true",
    "docker": 'cat >"$CARGO_TARGET_DIR/Dockerfile"; cp -a "${*: -1}" "$CARGO_TARGET_DIR/context"',
}


def make_image(folder, **variables):
    require("cargo")
    for name, script in STUBS.items():
        (folder / name).write_text(f"#!/usr/bin/env bash\n{script}\n")
        (folder / name).chmod(0o755)
    environment = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}", "CARGO": "cargo", "CARGO_TARGET_DIR": str(folder), **variables}
    return subprocess.run([ROOT / "deploy/image.sh", "hearth"], env=environment, capture_output=True, text=True, check=False)
