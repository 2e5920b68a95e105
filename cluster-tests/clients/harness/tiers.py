"""A pytest plugin that implements the markers of pytest.ini."""

from collections.abc import Generator

import pytest

from harness import needs

# The markers of the tests that must run on every machine, and the markers that such a test cannot also have.
CONFLICTS = {
    "quick": ("needs", "slow", "skip", "skipif", "smoke", "timing"),
    "smoke": ("needs", "slow", "skip", "skipif"),
}


def needs_of(item: pytest.Item) -> list[str]:
    return sorted({name for marker in item.iter_markers("needs") for name in marker.args})


def _marker_error(item: pytest.Item) -> str:
    if unknown := [name for name in needs_of(item) if name not in needs.NEEDS]:
        return f"needs {', '.join(unknown)}, which harness/needs.py does not define"
    for tier, others in CONFLICTS.items():
        for other in others:
            if item.get_closest_marker(tier) and item.get_closest_marker(other):
                return f"is marked both {tier} and {other}"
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
    for tier in CONFLICTS:
        if report.skipped and item.get_closest_marker(tier):
            report.outcome, report.longrepr = "failed", f"a {tier} test must not skip: {report.longrepr}"
    return report
