"""Records the tour of `api/api_tour.py`, by standing in for the functions through which it reaches its cluster."""

import contextlib
import functools
import uuid
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

import requests

from api import api_tour
from harness import uploads
from harness.certificates import Issued
from harness.node import Node
from harness.xmpp.client import Raw
from tools.callers.recorder import Recorder
from tools.callers.variables import Origin

FOREIGN_CURSOR = "a00000-1"


class Tap:
    """Passes what a tour does to the recorder. What the recorder then does itself, it leaves alone."""

    def __init__(self, recorder: Recorder) -> None:
        self.recorder = recorder
        self.clients = 0
        self.is_nested = False

    def replace(self, owner: object, name: str, record: Callable[..., Any]) -> contextlib.AbstractContextManager[Any]:
        """Calls `record` instead of a function, with that function as its first argument."""
        original = getattr(owner, name)

        def replacement(*arguments: Any, **options: Any) -> Any:
            if self.is_nested:
                return original(*arguments, **options)
            self.is_nested = True
            try:
                return record(original, *arguments, **options)
            finally:
                self.is_nested = False

        return mock.patch.object(owner, name, replacement)

    def start(self, _: object, config: str) -> list[Node]:
        self.recorder.prepare(start=3, config=config)
        return self.recorder.player.nodes

    def kill(self, _: object, node: Node) -> None:
        self.recorder.prepare(kill=self.recorder.player.nodes.index(node))

    def request(self, _: object, session: object, method: str, url: str, **options: Any) -> requests.Response:
        return self.recorder.request(method, url, **options)

    def upload(self, _: object, node: Node, people: object, user: str, name: str, data: bytes) -> None:
        self.recorder.prepare(upload=name, user=user, text=data.decode())

    def connect(self, original: Callable[..., None], client: Raw, node: Node, way: str = "starttls") -> None:
        self.clients += 1
        client.number = self.clients
        self.recorder.steps.append({"xmpp": client.number, "connect": way})
        original(client, node, way)

    def xmpp(self, original: Callable[..., Any], client: Raw, *arguments: str, **criteria: str) -> Any:
        step = {"xmpp": client.number, "call": original.__name__, "arguments": list(arguments), "criteria": criteria}
        self.recorder.steps.append({key: value for key, value in self.recorder.variables.in_json(step).items() if value})
        return original(client, *arguments, **criteria)


@contextlib.contextmanager
def _tapped(recorder: Recorder) -> Iterator[None]:
    tap, player = Tap(recorder), recorder.player
    certificate = {"chain": player.variables["chain"], "key": player.variables["private_key"]}
    replacements = [
        tap.replace(api_tour, "start_cluster", tap.start),
        tap.replace(Node, "kill", tap.kill),
        tap.replace(requests.Session, "request", tap.request),
        tap.replace(uploads, "put", tap.upload),
        tap.replace(Raw, "__init__", tap.connect),
        *(tap.replace(Raw, name, tap.xmpp) for name in ("start_tls", "login", "send", "until", "collect")),
        mock.patch.object(api_tour, "eventually", recorder.poll),
        mock.patch.object(api_tour, "Receiver", lambda _: player.receiver),
        mock.patch.object(Issued, "body", lambda _: certificate),
        mock.patch.object(uuid, "uuid4", functools.partial(uuid.UUID, int=1, version=4)),
    ]
    with contextlib.ExitStack() as stack:
        for replacement in replacements:
            stack.enter_context(replacement)
        yield


def _replace_log_positions(recorder: Recorder) -> None:
    """The tour takes a log index from the cluster's status. It is too short to be recognised by its value."""
    status = None
    for step in recorder.steps:
        request = step.get("request", "")
        if request == "GET /hearth/v1/cluster" and step["type"] == "application/json":
            status = step
        elif request == "GET /hearth/v1/backup/log" and "query" in step:
            cluster, index = step["query"]["after"].split(":")
            name = recorder.variables.save(Origin(status, ["applied"], int(index)))
            step["query"]["after"] = f"{cluster}:${{{name}}}"
        elif request.startswith("PUT /hearth/v1/backup/followers/") and (index := step["json"]["archivedIndex"]):
            step["json"]["archivedIndex"] = {"$": recorder.variables.save(Origin(status, ["applied"], index))}


def record(recorder: Recorder) -> None:
    with _tapped(recorder):
        api_tour.main()

    # The tour ends by killing a second node. What the last one then reports depends on when it notices.
    kills = [index for index, step in enumerate(recorder.steps) if "kill" in step]
    del recorder.steps[kills[1] :]
    _replace_log_positions(recorder)

    for step in recorder.steps:
        # The tour derives the cursor of another cluster from its own.
        if "${" not in step.get("headers", {}).get("Last-Event-ID", "${"):
            step["headers"]["Last-Event-ID"] = FOREIGN_CURSOR

        # The documents are large, and `test_released_api.py` compares them.
        if step.get("request", "").endswith("/openapi.json"):
            step["fields"] = {"openapi": "string"}
