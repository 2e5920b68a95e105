"""Reads the recording of Openfire's behaviour. README.md describes its format."""

import dataclasses
import functools
import json
import lzma
import pathlib
from typing import Any

FILE = pathlib.Path(__file__).with_name("recording.jsonl.xz")
# Every name in the recording contains this number. A replay substitutes its own, so that sequences can share a cluster.
PLACEHOLDER = "7000000"
# The API secret in the recorded calls of the User Service.
RECORDED_SECRET = "secret-of-the-cases"

Json = dict[str, Any]
# The keys that lead to a value of an observation, such as ("answer", "status").
Path = tuple[str, ...]


@dataclasses.dataclass(frozen=True)
class Step:
    """A request or a client's action, and what Openfire did. If Hearth is known to differ, `reason` says why and `known_paths` where."""

    action: Json
    openfire: Json
    reason: str | None
    known_paths: frozenset[Path]


@functools.cache
def _lines() -> dict[int, str]:
    """The line of each seed. Every pytest worker needs the seeds when it collects the tests, so only they are parsed."""
    with lzma.open(FILE, "rt", encoding="utf-8") as file:
        return {int(line[: line.index(",")].removeprefix('{"seed":')): line for line in file}


def seeds() -> list[int]:
    return list(_lines())


def sequence(seed: int) -> list[Step]:
    recorded = json.loads(_lines()[seed])

    steps = []
    for number, (action, openfire) in enumerate(zip(recorded["steps"], recorded["openfire"], strict=True)):
        known = recorded["known"].get(str(number), {"why": None, "paths": []})
        steps.append(Step(action, openfire, known["why"], frozenset(map(tuple, known["paths"]))))
    return steps
