"""What one call was seen to do, in a form in which two calls can be compared."""

import dataclasses
import datetime
import re
import time
from collections.abc import Iterator

HOUR, YEAR = 3600, 365 * 86400
TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)")


@dataclasses.dataclass
class Observation:
    # The call, as a person would repeat it.
    call: str
    # Each value that was seen, by its place, such as `/state/0/scopes/1`.
    facts: dict[str, object]
    # The message, if the call was refused.
    error: str | None = None
    warnings: tuple[str, ...] = ()


def facts_of(seen: object) -> dict[str, object]:
    return dict(_leaves(seen, ""))


def differences(one: Observation, other: Observation) -> set[str]:
    return {place for place in one.facts | other.facts if one.facts.get(place, ...) != other.facts.get(place, ...)}


def _leaves(value: object, place: str) -> Iterator[tuple[str, object]]:
    if isinstance(value, dict | list) and value:
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _leaves(item, f"{place}/{key}")
    elif isinstance(value, str):
        yield place, TIMESTAMP.sub(lambda found: _relative(datetime.datetime.fromisoformat(found[0]).timestamp()) or found[0], value)
    elif isinstance(value, int):
        yield place, _relative(value) or _relative(value / 1000) or value
    else:
        yield place, value


def _relative(seconds: float) -> str | None:
    """A time near the present in whole hours from now, so that a lifetime is a fact although its end moves with the clock."""
    distance = seconds - time.time()
    if abs(distance) > 2 * YEAR:
        return None

    # No default lifetime is near the 35th minute of an hour, where the result changes.
    return f"now{int((distance + 1500) // HOUR):+}h"
