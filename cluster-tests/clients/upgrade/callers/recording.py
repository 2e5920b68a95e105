"""The files in `released/callers`, whose README describes their format."""

import json
import pathlib
from collections.abc import Iterable
from typing import Any

from harness.paths import RELEASED

FOLDER = RELEASED / "callers"

Step = dict[str, Any]


def names(folder: pathlib.Path = FOLDER) -> list[str]:
    return sorted(file.stem for file in folder.glob("*.jsonl"))


def load(name: str, folder: pathlib.Path = FOLDER) -> list[Step]:
    return [json.loads(line) for line in (folder / f"{name}.jsonl").read_text("utf-8").splitlines()]


def save(name: str, steps: Iterable[Step], folder: pathlib.Path) -> None:
    lines = (json.dumps(step, ensure_ascii=False, separators=(",", ":")) + "\n" for step in steps)
    (folder / f"{name}.jsonl").write_text("".join(lines), "utf-8")


def is_call(step: Step) -> bool:
    """Whether the step is a request or a command. The other steps prepare those."""
    return "request" in step or "command" in step


def label(step: Step) -> str:
    """Names a call as a report shows it: `GET /hearth/v1/users` or `hearth user list --json`."""
    return step["request"] if "request" in step else " ".join(["hearth", *step["command"]])
