"""Runs a call of a command, and observes its requests, its output and its files."""

import hashlib
import json
import pathlib
import re
import shlex
import tempfile

from harness.cli import run_cli
from inputs.cli.commands import Command
from inputs.cli.fixtures import FIXTURES, Fixture
from inputs.cli.proxy import MAX_ANSWERS, Exchange, Proxy
from inputs.cli.samples import File
from inputs.experiment import Call
from inputs.observation import Observation, facts_of
from inputs.world import OPENFIRE, World

# The time in the name of a backup, except for the prepared ones.
NEW_BACKUP = re.compile(r"(?!2020)\d{4}-\d\d-\d\dT\d{6}Z")
WARNING = "hearth: warning: "
# Hearth has added these to all lists, Openfire's included, with the code that the test of the API covers.
LIST_PARAMETERS = ("after", "fields", "filter", "limit", "sort")


class Runner:
    def __init__(self, world: World, proxy: Proxy, command: Command):
        self.world, self.proxy, self.command = world, proxy, command
        self.fixture = FIXTURES.get(" ".join(command.words), Fixture())

    def observe(self, call: Call) -> Observation:
        self.proxy.exchanges.clear()
        self.proxy.max_answers = 1 if self.fixture.follows or call.keys() & {"--follow", "--watch"} else MAX_ANSWERS

        with tempfile.TemporaryDirectory(dir=self.world.folder) as name:
            folder = pathlib.Path(name)
            self.fixture.prepare(self.world, folder)
            variables = {"HEARTH_URL": self.proxy.url, "XDG_CONFIG_HOME": name}
            done = run_cli(None, *self._arguments(call, self._path), environment=variables, cwd=folder, binary=True)
            written = {
                NEW_BACKUP.sub("now", str(path.relative_to(folder))): _summary(path.read_bytes()) for path in folder.rglob("*") if path.is_file()
            }

        output, messages = (text.decode(errors="replace").replace(name, ".").splitlines() for text in (done.stdout, done.stderr))
        warnings = tuple(line for line in messages if line.startswith(WARNING))
        messages = [line for line in messages if line not in warnings]

        requests = {f"{one.method} {one.path}": [] for one in self.proxy.exchanges}
        for one in self.proxy.exchanges:
            requests[f"{one.method} {one.path}"].append(_request(one))

        # An error from the node shows that the input has reached it, and a command that prints a result has accepted its input.
        is_from_node = any(one.status >= 400 for one in self.proxy.exchanges[-1:])
        error = " ".join(messages) if done.returncode and not is_from_node and not output else None

        if error:
            # The path of a file names the input that it was given for.
            error += "".join(f" ({option})" for option, value in call.items() if isinstance(value, File) and self._path(value) in error)

        seen = {"status": done.returncode, "requests": requests, "output": output, "messages": messages, "files": written}
        description = shlex.join(["hearth", *self._arguments(call, lambda file: f"<({file.text.strip()[:80]})")])
        return Observation(description, facts_of(seen), error, warnings)

    def failure(self, seen: Observation) -> str | None:
        """Why the last call cannot serve as a base, if it cannot."""
        messages = " ".join(str(value) for place, value in seen.facts.items() if place.startswith("/messages/"))
        has_write = any(one.method != "GET" for one in self.proxy.exchanges[-1:])
        was_ended = len(self.proxy.exchanges) > self.proxy.max_answers
        return None if seen.error is None and (seen.facts["/status"] in self.fixture.statuses or has_write or was_ended) else messages

    def _arguments(self, call: Call, path_of) -> list[str]:
        arguments = list(self.command.words)
        for name, one in self.command.inputs.items():
            if name in call:
                value = path_of(call[name]) if isinstance(call[name], File) else self.world.fill(call[name])
                arguments.append(name if value is True else f"{name}={value}" if one.is_option else value)
        return arguments

    def _path(self, file: File) -> str:
        path = self.world.folder / hashlib.sha256(file.text.encode()).hexdigest()[:12]
        path.write_text(file.text, "utf-8")
        return str(path)


def _request(exchange: Exchange) -> dict:
    """Openfire's routes ignore what they do not know, so the parameters of a read there count only if they change the output."""
    is_lenient_read = exchange.method == "GET" and exchange.path.startswith(OPENFIRE)
    query = {name: value for name, value in exchange.query.items() if not is_lenient_read or name in LIST_PARAMETERS}
    try:
        return {"query": query, "body": json.loads(exchange.content)}
    except ValueError:
        return {"query": query, "body": exchange.content.decode(errors="replace").splitlines()}


def _summary(content: bytes) -> dict:
    """The start of a file shows its format, even if the rest differs in each run."""
    return {"exists": True, "start": content[:8].hex(), "digest": hashlib.sha256(content).hexdigest()}
