"""Finds where two observations of a step differ."""

import dataclasses
import json
from collections.abc import Iterator

from openfire.recording import Json, Path, Step


@dataclasses.dataclass(frozen=True)
class Difference:
    """A value is None on the side that lacks it."""

    path: Path
    openfire: object
    hearth: object

    def __str__(self) -> str:
        return f"{' / '.join(self.path)}\n    Openfire: {shown(self.openfire)}\n    Hearth:   {shown(self.hearth)}"


def shown(value: object) -> str:
    return json.dumps(value, ensure_ascii=False)


def differences(openfire: object, hearth: object, path: Path = ()) -> Iterator[Difference]:
    if isinstance(openfire, dict) and isinstance(hearth, dict):
        # A client that has received nothing is omitted. Compare its stanzas one by one nevertheless.
        absent = {} if path == ("stanzas",) else None
        for key in sorted({*openfire, *hearth}):
            yield from differences(openfire.get(key, absent), hearth.get(key, absent), (*path, key))
    elif _is_list_of_objects(openfire) and _is_list_of_objects(hearth) and len(openfire) == len(hearth):
        for recorded, observed in zip(openfire, hearth, strict=True):
            yield from differences(recorded, observed, path)
    elif openfire != hearth:
        yield Difference(path, openfire, hearth)


def _is_list_of_objects(value: object) -> bool:
    return isinstance(value, list) and all(isinstance(item, dict) for item in value)


def new_differences(step: Step, observed: Json) -> list[Difference]:
    return [difference for difference in differences(step.openfire, observed) if difference.path not in step.known_paths]


def lacks_stanzas(step: Step, stanzas: Json) -> bool:
    """Whether a client has yet to receive something that it received from Openfire, and that Hearth should send too."""
    found = new_differences(step, {**step.openfire, "stanzas": stanzas})
    return any(difference.openfire is not None for difference in found)
