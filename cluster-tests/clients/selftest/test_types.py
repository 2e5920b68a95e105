"""`make lint` type-checks a new source file that nobody has listed."""

import os
import pathlib
import subprocess
import sys

import pytest

from harness import npm
from harness.paths import ROOT

pytestmark = pytest.mark.needs("npm")

TYPED = {"py": "def double(x: int) -> int:\n    return 2 * x\n", "js": "/** @param {number} x */\nconst double = (x) => 2 * x;\n"}
UNTYPED = {"py": "def double(x):\n    return 2 * x\n", "js": "const double = (x) => 2 * x;\n"}


@pytest.fixture(scope="module")
def check(tmp_path_factory):
    """Checks a repository that has these files."""
    tools = npm.install(ROOT / ".ci/types", tmp_path_factory.mktemp("tools"))
    programs = {"MYPY": pathlib.Path(sys.executable).with_name("mypy"), "MYPY_CACHE_DIR": tools / "cache", "TSC": tools / "node_modules/.bin/tsc"}

    def check(files):
        folder = tmp_path_factory.mktemp("repository")
        subprocess.run(["git", "init", "--quiet", folder], check=True)
        for name, text in files.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text)
        return subprocess.run([ROOT / ".ci/types/check"], cwd=folder, env=os.environ | programs, capture_output=True, text=True, check=False)

    return check


def test_typed_files_tests_and_excluded_files_pass(check):
    done = check({"new.py": TYPED["py"], "new.js": TYPED["js"], "cluster-tests/new.py": UNTYPED["py"], "docs/book.py": UNTYPED["py"]})
    assert done.returncode == 0, done


@pytest.mark.parametrize("suffix", TYPED)
def test_a_new_file_with_wrong_or_missing_types_fails(check, suffix):
    files = {f"new/wrong.{suffix}": TYPED[suffix] + 'double("two")\n', f"new/missing.{suffix}": UNTYPED[suffix]}
    done = check(files)
    assert done.returncode == 1 and all(name in done.stdout for name in files), done
