"""The rules of this suite: what may import what, and which tests `make check` must include."""

import ast
import os
import pathlib
import re
import subprocess
import sys

import pytest

from harness.order import LONG_FILES
from harness.paths import SUITE

FOLDERS = {init.parent.name for init in SUITE.glob("*/__init__.py")}


def imported_names(source: str, package: tuple[str, ...]) -> list[list[str]]:
    """The absolute dotted names that a module of this package imports, split into their parts."""
    names = []
    for statement in ast.walk(ast.parse(source)):
        if isinstance(statement, ast.Import):
            names += [alias.name.split(".") for alias in statement.names]
        elif isinstance(statement, ast.ImportFrom):
            base = package[: len(package) - statement.level + 1] if statement.level else ()
            module = statement.module.split(".") if statement.module else []
            names += [[*base, *module, alias.name] for alias in statement.names]
    return names


def forbidden_imports(path: pathlib.PurePath, source: str) -> list[str]:
    """Imports of test files, of conftest.py, and of another subject's modules. Only `tools` may use the latter."""
    others = set() if path.parts[0] == "tools" else FOLDERS - {"harness", path.parts[0]}
    names = imported_names(source, path.parts[:-1])
    return [".".join(name) for name in names if name[0] in others or any(part == "conftest" or part.startswith("test_") for part in name)]


@pytest.mark.parametrize(
    "source",
    ["import test_feed", "from api import test_feed", "from .test_feed import Feed", "from conftest import node", "from xmpp import fixtures"],
)
def test_a_forbidden_import_is_detected(source):
    assert forbidden_imports(pathlib.PurePath("api/test_other.py"), source)


def test_no_module_imports_a_test_file_or_another_subject():
    found = {path: forbidden_imports(path.relative_to(SUITE), path.read_text("utf-8")) for path in SUITE.rglob("*.py")}
    assert len(found) > 100
    assert {str(path): names for path, names in found.items() if names} == {}


def test_every_test_file_is_in_the_folder_of_a_subject():
    assert {path.parent for path in SUITE.rglob("test_*.py")} <= {SUITE / folder for folder in FOLDERS - {"harness", "tools"}}


def test_the_files_that_start_first_exist():
    assert [name for name in LONG_FILES if not (SUITE / name).exists()] == []


def guarantees() -> dict[str, set[str]]:
    """The Python files of each guarantee in the README that names any."""
    tables = (SUITE.parent / "README.md").read_text("utf-8").partition("\n## Guarantees and their tests\n")[2]
    rows = re.findall(r"^\| (.*?) \| (.*) \|$", tables, re.MULTILINE)
    return {guarantee: files for guarantee, tests in rows if (files := set(re.findall(r"\(clients/(\S+?\.py)\)", tests)))}


def files_with(markers: str, files: set[str]) -> set[str]:
    """Those of the files in which `pytest -m` selects a test."""
    command = [sys.executable, "-B", "-m", "pytest", "-p", "no:cacheprovider", "--assert=plain", "--collect-only", "-q", "-m", markers, *files]
    environment = {name: value for name, value in os.environ.items() if name != "LEFT_OUT" and not name.startswith("PYTEST_")}
    done = subprocess.run(command, cwd=SUITE, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED), done.stdout + done.stderr
    return set(re.findall(r"^(\S+\.py)::", done.stdout, re.MULTILINE))


def test_every_guarantee_has_a_smoke_test_or_only_tests_with_needs():
    rows = guarantees()
    assert len(rows) > 50
    with_smoke = files_with("smoke", set().union(*rows.values()))
    without = {guarantee: files for guarantee, files in rows.items() if not files & with_smoke}
    runnable = files_with("not needs", set().union(*without.values()))
    assert [guarantee for guarantee, files in without.items() if files & runnable] == []
