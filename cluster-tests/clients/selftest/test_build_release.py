"""`.ci/build-release` builds a release once for all checkouts."""

import os
import shutil
import subprocess

import pytest

from harness.paths import ROOT

# Counts its calls, and builds a program that prints the commit. The last argument is the target directory.
CARGO = """#!/usr/bin/env bash
echo >>"$0.calls"
printf '#!/bin/sh\\necho %s\\n' "$HEARTH_COMMIT" | install -D /dev/stdin "${*: -1}/debug/examples/released"
"""


@pytest.fixture
def build(tmp_path):
    """Returns a function that gets a release into an empty target directory, and returns the number of builds so far."""
    cargo, target = tmp_path / "cargo", tmp_path / "target"
    for directory in (".ci", ".cargo"):
        shutil.copytree(ROOT / directory, tmp_path / directory)
    (tmp_path / "src/hearth").mkdir(parents=True)
    (tmp_path / "src/hearth/main.rs").touch()
    (tmp_path / "Cargo.toml").touch()
    cargo.write_text(CARGO)
    cargo.chmod(0o755)
    environment = {"PATH": os.environ["PATH"], "CARGO": cargo, "XDG_CACHE_HOME": tmp_path / "cache"}

    def run(*command):
        return subprocess.check_output(command, cwd=tmp_path, env=environment, text=True)

    for arguments in ("init", "add .", "-c user.name=test -c user.email=test@example.org commit -m release", "tag one", "tag two"):
        run("git", *arguments.split())

    def build(commit):
        shutil.rmtree(target, ignore_errors=True)
        run(".ci/build-release", commit, target, target / "released/hearth")
        assert run(target / "released/hearth") == f"{commit}\n"
        return len(cargo.with_suffix(".calls").read_text())

    return build


def test_each_release_is_built_once(build):
    assert [build(commit) for commit in ("one", "one", "two", "one")] == [1, 1, 2, 2]


def test_a_cached_binary_that_does_not_run_is_replaced(build, tmp_path):
    build("one")
    (cached,) = tmp_path.glob("cache/hearth/*")
    cached.write_bytes(b"")
    assert [build("one"), build("one")] == [2, 2]


def test_the_cache_is_optional(build, tmp_path):
    (tmp_path / "cache").touch()
    assert [build("one"), build("one")] == [1, 2]
