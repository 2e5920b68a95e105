"""A pytest plugin that appends to the files from which a tier prints its summary.

| Variable    | One line for each                                                     |
| `SKIPPED`   | skipped test: `path: reason`                                          |
| `DURATIONS` | test file: seconds of setup, call and teardown, a tab, and the path   |
| `LEFT_OUT`  | group of tests that `-m` deselected: the count, a tab, and the reason |
"""

import collections
import os
from collections.abc import Iterable, Sequence

import pytest

from harness.paths import ROOT
from harness.tiers import needs_of

# Smaller groups of tests with the same needs share one line.
MAX_NEED_GROUPS = 7


def _append(variable: str, lines: Iterable[str]) -> None:
    if path := os.environ.get(variable):
        with open(path, "a", encoding="utf-8") as file:
            file.writelines(f"{line}\n" for line in lines)


def _left_out(items: Sequence[pytest.Item], expression: str) -> list[str]:
    by_needs: collections.Counter[tuple[str, ...]] = collections.Counter()
    others: collections.Counter[str] = collections.Counter()
    is_smoke_tier = expression.removesuffix(" and not timing") == "smoke"
    for item in items:
        if is_smoke_tier and (item.get_closest_marker("quick") or item.get_closest_marker("smoke")):
            continue  # other steps run the quick tests and the timing tests
        if item.get_closest_marker("slow"):
            others["are marked slow"] += 1
        elif names := needs_of(item):
            by_needs[tuple(names)] += 1
        else:
            others["are not marked smoke" if is_smoke_tier else f"do not match -m '{expression}'"] += 1
    groups = by_needs.most_common()
    counts = [(f"need {', '.join(names)}", count) for names, count in groups[:MAX_NEED_GROUPS]]
    if rest := groups[MAX_NEED_GROUPS:]:
        union = sorted({name for names, _ in rest for name in names})
        counts.append((f"need some of {', '.join(union)}", sum(count for _, count in rest)))
    return [f"{count}\tPython tests that {reason}" for reason, count in [*counts, *others.most_common()]]


class Reports:
    """With xdist, the controller gets every result, and every worker deselects the same tests. Each line is written once."""

    def __init__(self, config: pytest.Config) -> None:
        self.config = config
        self.worker = getattr(config, "workerinput", {}).get("workerid")
        self.durations: collections.Counter[str] = collections.Counter()
        self.deselected: list[pytest.Item] = []

    def pytest_deselected(self, items: Sequence[pytest.Item]) -> None:
        self.deselected += items

    def pytest_collection_finish(self) -> None:
        options = self.config.option
        if self.worker in (None, "gw0") and options.markexpr and not options.keyword:
            _append("LEFT_OUT", _left_out(self.deselected, options.markexpr))

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if self.worker:
            return
        path = os.path.relpath(self.config.rootpath / report.fspath, ROOT)
        self.durations[path] += report.duration
        if report.skipped and isinstance(report.longrepr, tuple):
            _append("SKIPPED", [f"{path}: {report.longrepr[2].removeprefix('Skipped: ')}"])

    def pytest_sessionfinish(self) -> None:
        _append("DURATIONS", (f"{seconds:.1f}\t{path}" for path, seconds in self.durations.most_common()))
