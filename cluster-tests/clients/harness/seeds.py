"""The seed of all randomised tests, and a pytest plugin that seeds the `random` module for each test."""

import os
import random

import pytest

SEED = int(os.environ.get("HEARTH_TEST_SEED", "0"))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    random.seed(f"{SEED} {item.nodeid}")


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    terminalreporter.write_line(f"HEARTH_TEST_SEED={SEED}")
