"""`make test-one` finds a test by its name, and builds the server before any test that starts it."""

import os
import subprocess

import pytest

from harness.paths import ROOT

# A stand-in for make, cargo and pytest that records its arguments and answers as libtest does.
PROGRAM = r"""#!/usr/bin/env bash
echo "$(basename "$0") $*" >>"$(dirname "$0")/ran"
[[ $* != *--list ]] || echo "some::$NAME: test"
echo "test result: ok. ${PASSED:-1} passed"
[ "$(wc -l <"$(dirname "$0")/ran")" != "$FAILING_CALL" ]
"""


def run_one(folder, name, passed=1, repeat="", failing_call=0):
    """Returns the result, and the commands that ran apart from the listing of tests."""
    for program in ("make", "cargo", "pytest"):
        (folder / program).write_text(PROGRAM)
        (folder / program).chmod(0o755)
    (folder / "ran").touch()
    programs = {"MAKE": folder / "make", "CARGO_TEST": folder / "cargo", "PYTEST": folder / "pytest", "NAME": name, "PASSED": passed}
    programs["FAILING_CALL"] = failing_call
    environment = os.environ | {variable: str(value) for variable, value in programs.items()}
    done = subprocess.run([ROOT / ".ci/test-one", name, repeat], env=environment, capture_output=True, text=True, check=False)
    return done, [line for line in (folder / "ran").read_text().splitlines() if not line.endswith("--list")]


def test_a_python_test_runs_after_the_server_is_built(tmp_path):
    name = "test_a_python_test_runs_after_the_server_is_built"
    done, ran = run_one(tmp_path, name)
    assert (done.returncode, ran) == (0, ["make --no-print-directory server venv", f"pytest cluster-tests/clients/selftest/test_test_one.py::{name}"])


def test_a_black_box_test_runs_after_the_server_is_built(tmp_path):
    name = "a_rolling_restart_fails_no_request"
    done, ran = run_one(tmp_path, name)
    cargo = f"cargo --package cluster-tests --test cluster -- some::{name} --exact --include-ignored"
    assert (done.returncode, ran) == (0, ["make --no-print-directory server", cargo])


def test_a_unit_test_builds_only_its_crate(tmp_path):
    done, ran = run_one(tmp_path, "src/state/format_rules.rs")
    assert (done.returncode, ran) == (0, ["cargo --package hearth-state --lib -- format_rules::"])


def test_an_in_process_test_needs_no_server(tmp_path):
    done, ran = run_one(tmp_path, "cluster-tests/in-process/src/harness")
    assert (done.returncode, ran) == (0, ["cargo --package in-process --lib -- harness::"])


@pytest.mark.parametrize("name", ["src/state", "cluster-tests/clients/selftest"])
@pytest.mark.parametrize(("failing_call", "status", "runs"), [(0, 0, 5), (3, 1, 2)])
def test_a_test_is_built_once_and_repeated_until_it_fails(tmp_path, name, failing_call, status, runs):
    done, (build, *tests) = run_one(tmp_path, name, repeat="5", failing_call=failing_call)
    assert (done.returncode, len(tests)) == (status, runs) and build not in tests


@pytest.mark.parametrize(("name", "error"), [("no_such_test", "no test is called"), ("src/state/format_rules.rs", "has run")])
def test_it_fails_if_no_test_has_run(tmp_path, name, error):
    done, _ = run_one(tmp_path, name, passed=0)
    assert done.returncode == 1 and error in done.stderr
