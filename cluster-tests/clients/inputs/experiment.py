"""Decides whether an input has an effect, by comparing a call that has it with one that lacks it."""

import dataclasses
import enum
import re
from collections.abc import Callable, Iterator

from inputs.observation import Observation, differences

# The value of each input of a call, by name: `?limit`, `rate.seconds`, `--file` or `USER`.
Call = dict[str, object]

# As a value: leave the input out.
OMITTED = object()
# As a value in a fixture: the input's first sample.
SAMPLE = object()


class Verdict(enum.Enum):
    EFFECT = "has an effect"
    WARNED = "gets a warning"
    REFUSED = "is refused"
    UNNAMED = "gets an error that does not name it"
    IGNORED = "is accepted and has no effect"
    NEVER_ACCEPTED = "is refused in every form, so its effect is untested"
    NOT_FORBIDDEN = "does not get 403, although the key cannot read the field"
    NOT_RUN = "cannot be tried"

    @property
    def is_fault(self) -> bool:
        return self not in (Verdict.EFFECT, Verdict.WARNED, Verdict.REFUSED)


@dataclasses.dataclass(frozen=True)
class Result:
    # An operation such as `POST /keys`, or a command such as `hearth key create`.
    subject: str
    input: str
    # The inputs that select the form of the call; empty for the plain form.
    beside: str
    verdict: Verdict
    detail: str = ""

    def __str__(self) -> str:
        beside = f" beside {self.beside}" if self.beside else ""
        return f"{self.subject}: {self.input}{beside} {self.verdict.value}\n      {self.detail}"


class MissingFixture(Exception):
    """The message says what to add, and where."""


def changed(call: Call, changes: Call) -> Call:
    return {name: value for name, value in (call | changes).items() if value is not OMITTED}


def beside(*names: str) -> tuple[Call, ...]:
    """A form for each of these inputs."""
    return tuple({name: SAMPLE} for name in names)


def label_of(changes: Call) -> str:
    """The name of a form in reports and exceptions."""
    given = [
        name if value is SAMPLE or value is True or len(str(value)) > 30 else f"{name}={value}"
        for name, value in changes.items()
        if value is not OMITTED
    ]
    return " ".join(given or [f"no {name}" for name in changes])


def names(text: str, name: str, value: object = None) -> bool:
    """Whether a message has the last part of an input's name, also as separate words, or its value, or a field of that value."""
    word = re.split(r"[?.]", name)[-1]
    quoted = [one for one in (value if isinstance(value, list | dict) else [value]) if isinstance(one, str) and len(one) > 2]
    words = [word, re.sub(r"(?<=[a-z])(?=[A-Z])", " ", word), *quoted, *["cursor"] * (word == "after")]
    return any(re.search(rf"(?<![\w-]){re.escape(one)}(?![\w-])", text, re.IGNORECASE) for one in words)


def try_inputs(
    observe: Callable[[Call], Observation], base: Call, before: Observation, values: dict[str, list]
) -> Iterator[tuple[str, Verdict, str]]:
    """Sets each input in turn. `before` is the observation of the base call.

    An input gets its next value only if the last had no effect, as happens when that value is the default."""
    best: dict[str, tuple[Verdict, str]] = {}
    remaining = {name: list(candidates) for name, candidates in values.items()}

    while remaining:
        tried = {name: candidates.pop(0) for name, candidates in remaining.items()}
        seen = {name: observe(changed(base, {name: value})) for name, value in tried.items()}

        if not best and _are_own_controls(before, seen):
            yield from ((name, Verdict.EFFECT, one.call) for name, one in seen.items())
            return

        # The control comes last, so whatever has changed by itself during the trials differs between the two base calls.
        after = observe(base)
        noise = differences(before, after)

        for name, value in tried.items():
            effects = differences(before, seen[name]) - noise
            if noise and effects and effects.isdisjoint(before.facts):
                # Noise can also appear in places that neither base call has, such as a file with a random name.
                effects -= differences(seen[name], observe(changed(base, {name: value})))

            verdict = _verdict(name, value, seen[name], bool(effects))
            if name not in best or _rank(verdict) < _rank(best[name][0]):
                best[name] = verdict, " -> ".join(filter(None, [seen[name].call, seen[name].error, *seen[name].warnings]))

        remaining = {name: candidates for name, candidates in remaining.items() if candidates and best[name][0] != Verdict.EFFECT}
        before = after

    yield from ((name, *outcome) for name, outcome in best.items())


def _are_own_controls(base: Observation, seen: dict[str, Observation]) -> bool:
    """Whether each command has changed a part of its requests that another has left as in the base call. That saves a process."""
    changes = [{place for place in differences(base, one) if place.startswith("/requests/")} for one in seen.values()]
    return all(one.error is None for one in seen.values()) and all(own - set.intersection(*changes) for own in changes)


def _rank(verdict: Verdict) -> int:
    return list(Verdict).index(verdict)


def _verdict(name: str, value: object, seen: Observation, has_effect: bool) -> Verdict:
    if seen.error is not None and value is not OMITTED:
        return Verdict.REFUSED if names(seen.error, name, value) else Verdict.UNNAMED
    if has_effect:
        return Verdict.EFFECT

    return Verdict.WARNED if any(names(warning, name) for warning in seen.warnings) else Verdict.IGNORED


def never_accepted(results: list[Result], advice: str) -> Iterator[Result]:
    """An invalid sample is refused by name too, so each input of a subject must also be accepted in one of its forms."""
    for name in dict.fromkeys(result.input for result in results):
        own = [result for result in results if result.input == name]
        if all(result.verdict == Verdict.REFUSED for result in own):
            yield dataclasses.replace(own[0], verdict=Verdict.NEVER_ACCEPTED, detail=f"{own[0].detail}\n      {advice}")
