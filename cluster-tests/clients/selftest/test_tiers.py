"""The markers select and skip the right tests, and the reports for `make check` count each test once."""

import os
import re
import shutil
import subprocess
import sys

import pytest

from harness.paths import SUITE

TIERS = """
@pytest.mark.smoke
def test_smoke(): pass

def test_ordinary(): pass

@pytest.mark.needs("release")
def test_release(): pass

@pytest.mark.slow
def test_slow(): pass
"""
TIMERS = """
import tomllib
from harness.config import LONG_TIMERS, completed

@pytest.fixture(scope="module")
def timers(): return tomllib.loads(completed("[cluster]", is_member=True))["cluster"]

@pytest.mark.timing
def test_defaults(timers): assert timers == {}

def test_long(timers): assert timers == LONG_TIMERS

@pytest.mark.timing(down_after_ms=9000)
def test_own(timers): assert timers == {"down_after_ms": 9000}
"""


@pytest.fixture
def run(tmp_path):
    """Runs pytest on a file with the given tests, under this suite's configuration and without `OLD`. Returns its output."""

    def run(tests, *options):
        for name in ("pytest.ini", "conftest.py"):
            shutil.copy(SUITE / name, tmp_path)
        (tmp_path / "test_sample.py").write_text(f"import pytest\nfrom harness.needs import require\n{tests}")
        environment = {name: value for name, value in os.environ.items() if name != "OLD" and not name.startswith("PYTEST_")}
        environment |= {name: str(tmp_path / name) for name in ("SKIPPED", "DURATIONS", "LEFT_OUT")}
        environment |= {"PYTHONPATH": str(SUITE), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        command = [sys.executable, "-B", "-m", "pytest", "-q", *options]
        return subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False).stdout

    return run


@pytest.mark.parametrize("options", [(), ("-p", "xdist.plugin", "-n", "2")], ids=["one process", "xdist"])
def test_skips_durations_and_deselected_tests_are_reported_once(run, tmp_path, options):
    assert "1 passed, 1 skipped" in run(TIERS, "-m", "smoke or upgrade", *options)
    assert re.fullmatch(r"\S+/test_sample.py: needs release \(set OLD .*\)\n", (tmp_path / "SKIPPED").read_text())
    assert re.fullmatch(r"\d+\.\d\t\S+/test_sample.py\n", (tmp_path / "DURATIONS").read_text())
    assert (tmp_path / "LEFT_OUT").read_text().splitlines() == [
        "1\tPython tests that do not match -m 'smoke or upgrade'",
        "1\tPython tests that are marked slow",
    ]


def test_each_test_gets_the_timers_of_its_marker_also_from_a_shared_fixture(run):
    assert "3 passed" in run(TIMERS)


def test_the_smoke_tier_says_why_it_left_tests_out(run, tmp_path):
    timing = "@pytest.mark.smoke\n@pytest.mark.timing\ndef test_timing(): pass"
    quick = "\n@pytest.mark.quick\ndef test_quick(): pass"
    assert "1 passed, 5 deselected" in run(TIERS + timing + quick, "-m", "smoke and not timing")
    reasons = ("need release", "are not marked smoke", "are marked slow")
    assert (tmp_path / "LEFT_OUT").read_text().splitlines() == [f"1\tPython tests that {reason}" for reason in reasons]


@pytest.mark.parametrize(
    ("tests", "error"),
    [
        ('pytestmark = pytest.mark.needs("root")\n@pytest.mark.smoke\ndef test_it(): pass', "is marked both smoke and needs"),
        ('@pytest.mark.needs("typo")\ndef test_it(): pass', "needs typo, which harness/needs.py does not define"),
        ('@pytest.mark.smoke\ndef test_it(): pytest.skip("no")', "a smoke test must not skip"),
        ('@pytest.mark.quick\n@pytest.mark.timing\ndef test_it(): pass', "is marked both quick and timing"),
        ('@pytest.mark.quick\ndef test_it(): pytest.skip("no")', "a quick test must not skip"),
        ('def test_it(): require("root")', "the test uses root; declare that"),
    ],
    ids=["smoke with needs", "unknown need", "skipping smoke test", "quick with timing", "skipping quick test", "undeclared need"],
)
def test_a_wrong_marker_fails_the_run(run, tests, error):
    output = run(tests)
    assert error in output and re.search(r"^1 (failed|error)", output, re.MULTILINE), output
