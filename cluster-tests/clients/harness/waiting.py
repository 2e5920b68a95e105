"""The timeout of every wait in the tests, and polling for a condition."""

import os
import time
from collections.abc import Callable
from typing import TypeVar

TIMEOUT = int(os.environ.get("HEARTH_TEST_TIMEOUT", "60"))

T = TypeVar("T")


def eventually(condition: Callable[[], T], what: str, timeout: float = TIMEOUT) -> T:
    """Polls a condition until it holds, and returns its value. A long wait polls less often, to save the nodes' CPU time."""
    start = time.monotonic()
    while not (value := condition()):
        waited = time.monotonic() - start
        assert waited < timeout, f"not in time: {what}"
        time.sleep(min(max(waited / 10, 0.05), 0.1))
    return value
