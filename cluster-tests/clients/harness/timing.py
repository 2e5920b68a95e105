"""A pytest plugin that gives every cluster long failure timers, unless its test is marked `timing`."""

from collections.abc import Generator

import pytest

from harness.config import LONG_TIMERS, failure_timers


def _timers(item: pytest.Item) -> dict[str, int]:
    marker = item.get_closest_marker("timing")
    return dict(marker.kwargs) if marker else LONG_TIMERS


@pytest.hookimpl(wrapper=True, specname="pytest_runtest_protocol")
def pytest_set_timers(item: pytest.Item) -> Generator[None, object, object]:
    with failure_timers(_timers(item)):
        return (yield)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> object:
    """Tears down all fixtures if the next test has other timers, so that it inherits no cluster."""
    if nextitem and _timers(nextitem) != _timers(item):
        return item.ihook.pytest_runtest_protocol(item=item, nextitem=None)
    return None
