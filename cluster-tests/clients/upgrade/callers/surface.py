"""The operations and commands that a release offers, and which of them its recordings cover."""

import dataclasses
import json
import pathlib
import re
import urllib.parse
from collections.abc import Iterator

from upgrade.callers.recording import FOLDER, Step


@dataclasses.dataclass
class Surface:
    version: str
    store_format: int
    # Each operation, such as `GET /hearth/v1/users/{username}`, with its forms: `takes MEDIA-TYPE`, `takes nothing`,
    # `gives MEDIA-TYPE`, and for the User Service `type=ACTION`.
    operations: dict[str, list[str]]
    # Each command, such as `hearth user list`, with the form `--json` if it has that option.
    commands: dict[str, list[str]]

    @classmethod
    def load(cls, folder: pathlib.Path = FOLDER) -> "Surface":
        return cls(**json.loads((folder / "surface.json").read_text()))

    def save(self, folder: pathlib.Path) -> None:
        """Writes one line for each operation and command."""
        text = json.dumps(dataclasses.asdict(self), indent=1)
        (folder / "surface.json").write_text(re.sub(r"\n {3}|\n {2}(?=\])", "", text) + "\n")

    def items(self) -> set[str]:
        """Everything that needs a successful call: each operation and command, and each of their forms."""
        return {f"{name} {form}".strip() for name, forms in (self.operations | self.commands).items() for form in ["", *forms]}

    def operation_of(self, step: Step) -> str | None:
        """As in the server's router, a literal segment takes precedence over a parameter."""
        matching = [name for name in self.operations if re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", name), step["request"])]
        return min(matching, key=lambda name: [segment.startswith("{") for segment in name.split("/")], default=None)

    def command_of(self, step: Step) -> str | None:
        words = ["hearth", *step["command"]]
        return max((name for name in self.commands if name.split() == words[: len(name.split())]), key=len, default=None)

    def covered_by(self, step: Step) -> Iterator[str]:
        if "command" in step and step["status"] == 0 and (command := self.command_of(step)):
            yield command
            if "--json" in step["command"]:
                yield f"{command} --json"

        if "request" in step and step["status"] < 300 and (operation := self.operation_of(step)):
            takes = step.get("headers", {}).get("Content-Type", "application/json" if "json" in step else "").partition(";")[0]
            action = (step.get("query") or dict(urllib.parse.parse_qsl(step.get("text", "")))).get("type")
            forms = (f"takes {takes or 'nothing'}", f"gives {step.get('type')}", f"type={action}")
            yield from (operation, *(f"{operation} {form}" for form in forms))
