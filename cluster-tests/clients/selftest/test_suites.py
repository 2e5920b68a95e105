"""A tier runs every step although one fails, fails on a skipped test, and ends with a summary."""

import json
import os
import re
import subprocess

import pytest

from harness.paths import ROOT

QUICK = {"server", "unit-test-programs", "unit-tests", "in-process", "architecture", "clients-quick"}
STANDARD = {"server", "smoke", "crate-tests", "access-test", "black-box", "rust-timing", "smoke-timing"}
EXTENDED = {"server", "clients", "black-box-extended", "crate-tests-extended", "release-binary", "upgrade-test", "stress-short"}
# The tests of the smoke steps are part of clients and clients-timing, and those of rust-timing are part of rust-timing-extended.
EXTENDED |= {"test-programs", "rust-timing-extended", "clients-timing"} | STANDARD - {"smoke", "smoke-timing", "rust-timing"}
LINT = {"format", "clippy", "without-test-features", "rustdoc", "deny", "ruff", "types", "shellcheck", "book"}
# A stand-in for make that records its target, reports as pytest and cargo do, and fails for the targets in FAILING.
# Background steps take a while, and also record their end.
MAKE = r"""#!/usr/bin/env bash
echo "$2" >>"$(dirname "$0")/ran"
case $2 in
unit-tests | crate-tests* | release-binary | lint) sleep 0.2; echo "$2" >>"$(dirname "$0")/ran" ;;
smoke)
    printf '3.0\ttest_fast.py\n50.0\ttest_slow.py\n' >>"$DURATIONS"
    printf '86\tPython tests that need prosody\n' >>"$LEFT_OUT"
    ;;
black-box)
    echo '     Running tests/storage/main.rs (target/debug/deps/storage-0123abcd)'
    echo 'test power::cut ... ignored, needs root'
    echo 'test result: ok. 1 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out; finished in 20.10s'
    ;;
esac
[[ " $SKIPPING " != *" $2 "* ]] || echo "a_test_of_$2: needs ejabberd" >>"$SKIPPED"
[[ " $FAILING " != *" $2 "* ]] || { echo "FAILED a_test_of_$2"; exit 2; }
"""


def run_suites(folder, tier, failing=(), skipping="", beside=""):
    """Returns the exit status, the lines of output and the steps that ran."""
    make = folder / "make"
    make.write_text(MAKE)
    make.chmod(0o755)
    environment = {**os.environ, "MAKE": str(make), "FAILING": " ".join(failing), "SKIPPING": skipping, "BESIDE": beside}
    done = subprocess.run([ROOT / ".ci/suites", folder, *tier.split()], env=environment, capture_output=True, text=True, check=False)
    return done.returncode, [" ".join(line.split()) for line in done.stdout.splitlines()], set((folder / "ran").read_text().split())


@pytest.mark.parametrize(
    ("tier", "steps"),
    [("quick", QUICK), ("quick standard", QUICK | STANDARD), ("extended", EXTENDED), ("lint", LINT)],
    ids=["quick", "check", "extended", "lint"],
)
def test_without_a_failure_it_succeeds(tmp_path, tier, steps):
    status, lines, ran = run_suites(tmp_path, tier)
    assert (status, lines[-1], ran) == (0, "All steps passed.", steps)


@pytest.mark.parametrize(
    ("tier", "steps", "failing"),
    [
        ("lint", LINT, ["format"]),
        ("extended", EXTENDED, ["crate-tests", "crate-tests-extended"]),
        ("quick", QUICK, ["clients-quick", "unit-tests"]),
        ("quick standard", QUICK | STANDARD, ["in-process", "smoke", "black-box", "crate-tests"]),
    ],
    ids=["lint", "extended", "quick", "check"],
)
def test_a_failure_stops_no_other_suite_and_is_named_at_the_end(tmp_path, tier, steps, failing):
    status, lines, ran = run_suites(tmp_path, tier, failing)
    summary = [line for step in failing for line in (f"FAILED: make {step} (output in {tmp_path}/{step}.txt)", f"FAILED a_test_of_{step}")]
    assert (status, lines[-len(summary) :], ran) == (1, summary, steps)


@pytest.mark.parametrize("tier", ["quick standard", "extended"])
def test_the_timing_tests_start_when_all_builds_and_other_tests_have_ended(tmp_path, tier):
    run_suites(tmp_path, tier, beside="lint")
    is_timing = ["timing" in step for step in (tmp_path / "ran").read_text().split() if step != "lint"]
    assert is_timing[-2:] == [True, True] and is_timing == sorted(is_timing)


def test_the_quick_tier_names_each_step_and_compiles_in_the_foreground(tmp_path):
    _, lines, _ = run_suites(tmp_path, "quick")
    background = f"== make unit-tests starts in the background (output in {tmp_path}/unit-tests.txt)"
    assert lines.index("== make unit-test-programs") < lines.index(background) < lines.index("== make in-process")


def test_the_makefile_runs_every_rust_test_program_once():
    def output(command):
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "MFLAGS"))}
        return subprocess.check_output(command.split(), cwd=ROOT, env=environment, text=True)

    packages = json.loads(output("cargo metadata --format-version 1 --no-deps --offline"))["packages"]
    programs = [target["name"] for package in packages for target in package["targets"] if target["kind"] == ["test"]]

    selected = re.findall(r"--test (\S+)", output("make --dry-run architecture black-box"))
    assert sorted(selected) == sorted(programs)


def test_lints_that_run_beside_a_tier_can_fail_it(tmp_path):
    status, lines, _ = run_suites(tmp_path, "extended", ["lint"], beside="lint")
    assert (status, lines[-1]) == (1, "FAILED a_test_of_lint")


def test_no_tests_run_on_a_stale_binary(tmp_path):
    status, _, ran = run_suites(tmp_path, "quick", ["server"])
    assert (status, ran) == (1, {"server"})


def test_a_skipped_test_fails_its_tier(tmp_path):
    status, lines, _ = run_suites(tmp_path, "extended", skipping="clients")
    assert (status, lines[-1]) == (1, "a_test_of_clients: needs ejabberd")


def test_the_last_lines_list_the_slowest_files_and_what_was_left_out(tmp_path):
    _, lines, _ = run_suites(tmp_path, "quick standard")
    summary = lines[lines.index("Slowest files:") + 1 :]
    assert summary[:3] == ["50 s test_slow.py", "20 s cluster-tests/tests/storage", "3 s test_fast.py"]
    assert summary[3].startswith("Left out") and summary[4:6] == ["86 Python tests that need prosody", "1 Rust tests: needs root"]
