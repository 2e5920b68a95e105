"""Turns calls into the steps of a recording. Each step is executed by the player that will replay it."""

import json
import shlex
import urllib.parse
from collections.abc import Callable
from typing import Any

import requests

from harness.waiting import eventually
from tools.callers.variables import Variables, with_final_names
from tools.callers.volatile import stable_fields
from upgrade.callers.fields import fields_of
from upgrade.callers.outcome import Outcome, media_type
from upgrade.callers.player import DEFAULT_HEADERS, Player
from upgrade.callers.recording import Step, is_call, label
from upgrade.callers.surface import Surface

# The response headers that callers read.
RESPONSE_HEADERS = ("ETag", "Link", "Location", "RateLimit", "X-Hearth-Applied")
# The values for which a caller polls. All other polling waits for a status or a field.
AWAITED = {"state": "done"}

MERGE_PATCH = "application/merge-patch+json"

# What callers send in place of no body: `curl -d ''`, a client that always sets the media type, and generated clients.
EMPTY_BODIES = (
    ("application/x-www-form-urlencoded", ""),
    ("application/json", ""),
    ("application/json", "null"),
    ("application/json", "{}"),
)


class Recorder:
    def __init__(self, player: Player, surface: Surface) -> None:
        self.player, self.surface = player, surface
        self.variables = Variables(player.variables)
        self.steps: list[Step] = []
        # The commands that have failed unexpectedly, and are therefore left out.
        self.failures: list[str] = []
        self._varied: set[str] = set()

    def prepare(self, **step: Any) -> None:
        """Executes and records a step that is no call."""
        self.steps.append(self.variables.in_json(step))
        self.player.play(self.steps[-1])

    def poll(self, condition: Callable[[], Any], what: str) -> Any:
        """Like `eventually`. Only the calls of the last attempt are recorded, and a replay repeats each until it matches."""
        before, varied, origins = len(self.steps), self._varied, self.variables.origins

        def attempt() -> Any:
            del self.steps[before:]
            self._varied, self.variables.origins = set(varied), dict(origins)
            return condition()

        value = eventually(attempt, what)
        for step in filter(is_call, self.steps[before:]):
            step["poll"] = step.pop("polled", {})
        return value

    def finish(self) -> list[Step]:
        for step in self.steps:
            step.pop("polled", None)
            if "fields" in step:
                step["fields"] = stable_fields(step)
        return with_final_names(self.steps)

    def request(self, method: str, url: str, **options: Any) -> requests.Response:
        """Like `requests.request`. A successful request is recorded, and followed by its variants."""
        step = self._request_step(method, url, options)
        outcome = self.player.play(step)
        if outcome.status < 400:
            self._keep(step, outcome)
            self._send_variants(step)
        return outcome.response

    def _request_step(self, method: str, url: str, options: dict[str, Any]) -> Step:
        parts = urllib.parse.urlsplit(url)
        step: Step = {"request": f"{method} {self.variables.in_path(parts.path)}"}
        node = [one.url for one in self.player.nodes].index(f"http://{parts.netloc}")
        headers = {name: value for name, value in options.get("headers", {}).items() if value != DEFAULT_HEADERS.get(name)}
        query = dict(urllib.parse.parse_qsl(parts.query)) | options.get("params", {})
        step |= {name: value for name, value in self.variables.in_json({"query": query, "headers": headers}).items() if value}
        if node:
            step["node"] = node

        if options.get("json") is not None:
            step["json"] = self.variables.in_json(options["json"])
        elif isinstance(data := options.get("data"), bytes):
            step["bytes"] = data.decode("latin-1")
        elif data:
            step["text"] = self.variables.in_text(data)
        return step

    def _send_variants(self, original: Step) -> None:
        """Repeats a request as other callers would send it, and records the variants that succeed."""
        operation = self.surface.operation_of(original)
        if not operation:
            return

        # A merge patch can be repeated without its precondition.
        forms = self.surface.operations[operation]
        is_merge_patch = f"takes {MERGE_PATCH}" in forms
        if not (is_merge_patch or set(original.get("headers", {})) <= {"Prefer"}):
            return

        target = {key: original[key] for key in ("request", "query", "node") if key in original}
        variants: list[Step] = []
        if operation.startswith("GET") and original.get("type") == "application/json" and "gives application/xml" in forms:
            key, variants = json.dumps([target, original["fields"]]), [target | {"headers": {"Accept": "application/xml"}}]
        elif is_merge_patch:
            key, variants = operation, [target | {"headers": {"Content-Type": MERGE_PATCH}, "json": original["json"]}]
        elif operation.startswith(("POST", "PUT")) and "takes nothing" in forms:
            key, variants = operation, [target | {"headers": {"Content-Type": kind}, "text": text} for kind, text in EMPTY_BODIES]
            if "json" in original:
                variants.append(target)

        if variants and key not in self._varied:
            self._varied.add(key)
            for variant in variants:
                if (outcome := self.player.play(variant)).status < 300:
                    self._keep(variant, outcome, is_variant=True)

    def command(self, line: str, status: int = 0, may_fail: bool = False, **options: Any) -> Any:
        """Runs a command line, and returns the output of `--json`. `options` are further keys of its step.

        A command that ends with another status is left out, and reported unless it `may_fail`."""
        step = {"command": [self.variables.in_word(word) for word in shlex.split(line)], **self.variables.in_json(options)}
        outcome = self.player.play(step)
        if outcome.status == status:
            self._keep(step, outcome)
            return outcome.body

        if not may_fail:
            self.failures.append(f"{label(step)}: exit status {outcome.status}: {outcome.text.strip()}")
        return None

    def _keep(self, step: Step, outcome: Outcome, is_variant: bool = False) -> None:
        step["status"] = outcome.status
        if (response := outcome.response) is not None:
            headers = [name for name in RESPONSE_HEADERS if name in response.headers]
            step |= {name: value for name, value in (("type", media_type(response)), ("response_headers", headers)) if value}
        if outcome.body is not None:
            step["fields"] = fields_of(outcome.body)
        if isinstance(outcome.body, dict):
            step["polled"] = {name: value for name, value in AWAITED.items() if outcome.body.get(name) == value}

        # No caller has seen the response to a variant.
        if not is_variant:
            self.variables.learn(step, outcome)
        self.steps.append(step)
