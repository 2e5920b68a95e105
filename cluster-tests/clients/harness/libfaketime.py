"""Shifts the wall clock of a process with libfaketime."""

import pathlib

import pytest


def on_day(day: int) -> dict[str, str]:
    """The environment of a node whose clock is so many days ahead."""
    library = next(pathlib.Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
    if not library:
        pytest.skip("needs libfaketime (Debian's package)")
    return {"LD_PRELOAD": str(library), "FAKETIME": f"{day:+}d", "DONT_FAKE_MONOTONIC": "1"}
