"""What a request or a command has returned."""

import contextlib
import dataclasses
import json
import re
import subprocess
from typing import Any
from xml.etree import ElementTree

import requests


@dataclasses.dataclass
class Outcome:
    # The HTTP status or the exit status.
    status: int
    # A JSON value, the list of a stream's JSON values, an XML element, or None for anything else.
    body: Any
    # What a report shows of a failure.
    text: str
    response: requests.Response | None = None

    @classmethod
    def of_response(cls, response: requests.Response) -> "Outcome":
        text = response.content.decode(errors="replace")
        return cls(response.status_code, _parse(media_type(response), text), text, response)

    @classmethod
    def of_command(cls, done: subprocess.CompletedProcess[str]) -> "Outcome":
        """Output for humans may change in any release, so only that of `--json` counts as a body."""
        body = None
        if any(argument.startswith("--json") for argument in done.args):
            for candidate in ("application/json", "application/x-ndjson", "application/xml"):
                body = _parse(candidate, done.stdout) if body is None else body
        return cls(done.returncode, body, done.stderr or done.stdout)

    def lookup(self, path: list[str | int]) -> Any:
        """The value at a path in the JSON body. The path `["ETag"]` stands for that header."""
        if path == ["ETag"] and self.response is not None:
            return self.response.headers["ETag"]

        value = self.body
        for key in path:
            value = value[key]
        return value


def media_type(response: requests.Response) -> str:
    return response.headers.get("Content-Type", "").partition(";")[0] if response.content else ""


def _parse(media_type: str, text: str) -> Any:
    with contextlib.suppress(ValueError, ElementTree.ParseError):
        if media_type == "application/json":
            return json.loads(text)
        if media_type == "application/x-ndjson":
            return [json.loads(line) for line in text.splitlines()] or None
        if media_type == "text/event-stream":
            return [json.loads(data) for data in re.findall(r"^data: (.*)$", text, re.MULTILINE)]
        if media_type.endswith("/xml"):
            return ElementTree.fromstring(text)
    return None
