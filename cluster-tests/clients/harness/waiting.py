"""The timeout of every wait in the tests, and polling for a condition."""

import os
import time
from collections.abc import Callable
from typing import TypeVar

TIMEOUT = int(os.environ.get("HEARTH_TEST_TIMEOUT", "60"))

T = TypeVar("T")


def eventually(condition: Callable[[], T], what: str, timeout: float = TIMEOUT) -> T:
    """Polls a condition until it holds, and returns its value."""
    deadline = time.monotonic() + timeout
    while not (value := condition()):
        assert time.monotonic() < deadline, f"not in time: {what}"
        time.sleep(0.05)
    return value
