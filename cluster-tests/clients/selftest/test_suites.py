"""`make test` runs every suite although one fails, and ends with the names of what failed."""

import os
import subprocess

import pytest

from harness.paths import ROOT

SCRIPT = ROOT / ".ci/suites"
STEPS = {"format", "lint", "deny", "build", "simulation", "clients", "crate-tests", "black-box"}
# A stand-in for make that records its target, and fails for those in FAILING.
MAKE = """#!/usr/bin/env bash
echo "$2" >>"$(dirname "$0")/ran"
[[ " $FAILING " != *" $2 "* ]] || { echo "FAILED a_test_of_$2"; exit 2; }
"""


def run_suites(folder, failing):
    """Returns the exit status, the lines of output and the steps that ran."""
    make = folder / "make"
    make.write_text(MAKE)
    make.chmod(0o755)
    environment = {**os.environ, "MAKE": str(make), "FAILING": " ".join(failing), "SKIPPED": ""}
    done = subprocess.run([SCRIPT, folder], env=environment, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout.splitlines(), set((folder / "ran").read_text().split())


def test_without_a_failure_it_succeeds(tmp_path):
    assert run_suites(tmp_path, []) == (0, ["All steps passed."], STEPS)


@pytest.mark.parametrize("failing", [["format"], ["simulation"], ["lint", "clients", "crate-tests", "black-box"]], ids="+".join)
def test_a_failure_stops_no_other_suite_and_is_named_at_the_end(tmp_path, failing):
    status, lines, ran = run_suites(tmp_path, failing)
    summary = [line for step in failing for line in (f"FAILED: make {step} (output in {tmp_path}/{step}.txt)", f"    FAILED a_test_of_{step}")]
    assert (status, lines[-len(summary) :], ran) == (1, summary, STEPS)


def test_no_tests_run_on_a_stale_binary(tmp_path):
    status, _, ran = run_suites(tmp_path, ["build"])
    assert (status, ran) == (1, {"format", "lint", "deny", "build"})
