"""Plays a recording, and reports how the outcomes differ from the recorded ones."""

import contextlib
import dataclasses
import time
from collections.abc import Iterator

from harness.waiting import TIMEOUT
from upgrade.callers.fields import fields_of, losses
from upgrade.callers.outcome import Outcome, media_type
from upgrade.callers.player import Player, UnknownVariable
from upgrade.callers.recording import Step, is_call, label


@dataclasses.dataclass(frozen=True)
class Difference:
    # The line in the recording, from 1.
    line: int
    call: str
    what: str

    def __str__(self) -> str:
        return f"line {self.line}: {self.call}: {self.what}"


def replay(steps: list[Step]) -> list[Difference]:
    differences = []
    with Player() as player:
        for line, step in enumerate(steps, 1):
            if is_call(step):
                differences += [Difference(line, label(step), what) for what in _call(player, step)]
                continue

            try:
                player.play(step)
            except Exception as error:
                # An earlier difference is the likely cause.
                error.add_note("\n".join([*map(str, differences), f"line {line} has failed: {step}"]))
                raise
    return differences


def _call(player: Player, step: Step) -> list[str]:
    """Makes a call once. Only one that the caller has polled is repeated, until it matches."""
    deadline = time.monotonic() + (TIMEOUT if "poll" in step else 0)
    while True:
        try:
            outcome = player.play(step)
        except UnknownVariable as name:
            return [f"not replayed, because no earlier call has returned {name}"]

        differences = list(compare(step, outcome))
        if not differences or time.monotonic() >= deadline:
            break
        time.sleep(0.1)

    for name, path in step.get("save", {}).items():
        with contextlib.suppress(LookupError, TypeError):
            player.variables[name] = outcome.lookup(path)
    return differences


def compare(step: Step, outcome: Outcome) -> Iterator[str]:
    if outcome.status != step["status"]:
        yield f"status {outcome.status} instead of {step['status']} ({outcome.text.strip()[:300]})"
        return

    if outcome.response is not None:
        if "type" in step and media_type(outcome.response) != step["type"]:
            yield f"{media_type(outcome.response) or 'no body'} instead of {step['type']}"
            return
        yield from (f"the header {name} is missing" for name in step.get("response_headers", []) if name not in outcome.response.headers)

    yield from losses(step.get("fields", "null"), fields_of(outcome.body))
    for name, value in step.get("poll", {}).items():
        if not isinstance(outcome.body, dict) or outcome.body.get(name) != value:
            yield f"{name} has not become {value}"
