"""The ways in which the tours of the command line run a command."""

import collections
from typing import Any

from tools.callers.recorder import Recorder


def _nothing() -> Any:
    """Stands for the output of a failed command, at any depth, so that a tour continues with a release that lacks the command."""
    return collections.defaultdict(_nothing)


class Shell:
    def __init__(self, recorder: Recorder) -> None:
        self.recorder = recorder
        self.prepare, self.plain = recorder.prepare, recorder.command

    def json(self, line: str, **options: Any) -> Any:
        """Runs a command with `--json`, and returns its output."""
        return self.plain(f"{line} --json", **options) or _nothing()

    def both(self, line: str, **options: Any) -> Any:
        """Runs a command that can be repeated, without and with `--json`."""
        self.plain(line, **options)
        return self.json(line, **options)

    def get(self, path: str, node: int = 0) -> Any:
        """Reads from the API what no command prints."""
        return self.recorder.request("GET", f"{self.recorder.player.nodes[node].url}/hearth/v1{path}").json()

    def log_in(self, client: int, user: str) -> None:
        self.prepare(xmpp=client, connect="starttls")
        self.prepare(xmpp=client, call="start_tls")
        self.prepare(xmpp=client, call="login", arguments=[user, "phone"])

    def send(self, client: int, stanzas: str, until: str) -> None:
        self.prepare(xmpp=client, call="send", arguments=[stanzas])
        self.prepare(xmpp=client, call="until", arguments=[until])
