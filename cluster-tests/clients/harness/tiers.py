"""A pytest plugin that implements the markers of pytest.ini."""

from collections.abc import Generator

import pytest

from harness import needs


def needs_of(item: pytest.Item) -> list[str]:
    return sorted({name for marker in item.iter_markers("needs") for name in marker.args})


def _marker_error(item: pytest.Item) -> str:
    if unknown := [name for name in needs_of(item) if name not in needs.NEEDS]:
        return f"needs {', '.join(unknown)}, which harness/needs.py does not define"
    for other in ("needs", "slow", "skip", "skipif"):
        if item.get_closest_marker("smoke") and item.get_closest_marker(other):
            return f"is marked both smoke and {other}"
    return ""


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem(collector: pytest.Collector) -> Generator[None, object, object]:
    made = yield
    for item in made if isinstance(made, list) else [made]:
        if not isinstance(item, pytest.Item):
            continue
        if error := _marker_error(item):
            raise collector.CollectError(f"{item.name} {error}")
        if "release" in needs_of(item):
            item.add_marker("upgrade")
    return made


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    with needs.declared(needs_of(item)):
        return (yield)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if missing := needs.describe_missing(needs_of(item)):
        pytest.skip(missing)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.skipped and item.get_closest_marker("smoke"):
        report.outcome, report.longrepr = "failed", f"a smoke test must not skip: {report.longrepr}"
    return report
