"""Replaces the ids, tokens and cursors in a call with variables, which a replay fills from its own responses."""

import collections
import dataclasses
import json
import re
import urllib.parse
from collections.abc import Iterator
from typing import Any

from upgrade.callers.outcome import Outcome
from upgrade.callers.recording import Step

# The fields whose values the server generates, anywhere in a body and only at its top.
GENERATED = {"id", "nodeID", "url"}
GENERATED_AT_TOP = {"next", "key", "nodeId", "clusterId"}
# The query parameters and the fields of requests that can hold a numeric id.
ID_INPUTS = {"id", "node", "to"}
# A value of this length is recognised within a text. A shorter one must be a whole path segment, argument or id input.
DISTINCTIVE = 8

Path = list[str | int]


@dataclasses.dataclass
class Origin:
    step: Step
    path: Path
    value: Any


def _generated(value: Any, path: Path) -> Iterator[tuple[Path, Any]]:
    if isinstance(value, dict | list):
        # The order of the members depends on the run, so their ids come from each node's own `nodeId`.
        for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
            if key != "nodes":
                yield from _generated(inner, [*path, key])
    elif path and value is not None and (path[-1] in GENERATED or (len(path) == 1 and path[0] in GENERATED_AT_TOP)):
        yield path, value


class Variables:
    def __init__(self, values: dict[str, Any]) -> None:
        """`values` are the player's variables, to which this adds."""
        self.values = values
        self.origins: dict[str, Origin] = {}
        self.saved: set[str] = set()
        self.sent = ""

    def learn(self, step: Step, outcome: Outcome) -> None:
        """Notes the generated values of a call. What a caller has chosen itself, such as the key of a property, is not one."""
        self.sent += json.dumps([step.get(part) for part in ("request", "command", "json", "text", "arguments")], ensure_ascii=False)
        found = list(_generated(outcome.body, []))
        if outcome.response is not None and "ETag" in outcome.response.headers:
            found.append((["ETag"], outcome.response.headers["ETag"]))

        # A distinctive id comes from the first call that has returned it. Numbers and versions recur with other meanings, so they
        # come from the latest call, and in it from the outermost field.
        for path, value in sorted(found, key=lambda one: -len(one[0])):
            text = str(value)
            is_repeated = len(text) >= DISTINCTIVE and text in self.origins and path not in (["ETag"], ["next"])
            if is_repeated or (not text.isdigit() and text in self.sent):
                continue
            self.origins[text] = Origin(step, path, value)

    def _name(self, text: str) -> str:
        """Has the call that returned this value save it."""
        return self.save(self.origins[text])

    def save(self, origin: Origin) -> str:
        """Has a call save a value of its response, and returns the name of the variable."""
        saved = origin.step.setdefault("save", {})
        if name := next((name for name, path in saved.items() if path == origin.path), None):
            return name

        name = f"draft{len(self.saved)}"
        saved[name], self.values[name] = origin.path, origin.value
        self.saved.add(name)
        return name

    def in_text(self, text: str) -> str:
        for name, value in self.values.items():
            if name not in self.saved and len(str(value)) >= DISTINCTIVE:
                text = text.replace(str(value), f"${{{name}}}")

        for value in sorted(self.origins, key=len, reverse=True):
            if len(value) >= DISTINCTIVE and value in text:
                text = text.replace(value, f"${{{self._name(value)}}}")
        return text

    def in_word(self, word: str) -> str:
        return f"${{{self._name(word)}}}" if word in self.origins else self.in_text(word)

    def in_path(self, path: str) -> str:
        segments = [(segment, self.in_word(urllib.parse.unquote(segment))) for segment in path.split("/")]
        return "/".join(replaced if "${" in replaced else segment for segment, replaced in segments)

    def in_json(self, value: Any, field: str = "") -> Any:
        if isinstance(value, dict):
            return {name: self.in_json(inner, name) for name, inner in value.items()}
        if isinstance(value, list):
            return [self.in_json(inner, field) for inner in value]
        if isinstance(value, str):
            return self.in_word(value) if field in ID_INPUTS else self.in_text(value)
        return {"$": self._name(str(value))} if field in ID_INPUTS and str(value) in self.origins else value


def with_final_names(steps: list[Step]) -> list[Step]:
    """Drops the variables of calls that were not kept, and names the others after their fields, such as `id3`."""
    used = set(re.findall(r"draft\d+", json.dumps([{**step, "save": None} for step in steps])))
    counts: collections.Counter[str] = collections.Counter()
    names = {}
    for step in steps:
        saved = {draft: path for draft, path in step.pop("save", {}).items() if draft in used}
        for draft, path in saved.items():
            counts[path[-1]] += 1
            names[draft] = f"{path[-1]}{counts[path[-1]]}"
        if saved:
            step["save"] = saved

    return json.loads(re.sub(r"draft\d+", lambda found: names[found[0]], json.dumps(steps)))
