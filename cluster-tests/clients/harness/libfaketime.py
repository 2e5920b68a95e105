"""Shifts the wall clock of a process with libfaketime."""

import pathlib

from harness.needs import require


def on_day(day: int) -> dict[str, str]:
    """The environment of a process whose clock is this many days ahead."""
    require("libfaketime")
    library = next(pathlib.Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
    return {"LD_PRELOAD": str(library), "FAKETIME": f"{day:+}d", "DONT_FAKE_MONOTONIC": "1"}
