"""A client that openapi-typescript generates from the documents compiles against real requests and responses."""

import json
import re
import subprocess

import pytest

from api import api_tour
from api.api_tour import HEARTH, JSON, OPENFIRE, TOURS
from harness import npm

pytestmark = pytest.mark.needs("npm")


MODULES = {OPENFIRE: "openfire", HEARTH: "hearth"}
IMPORTS = [f'import type {{ paths as {name} }} from "./{name}.js";' for name in MODULES.values()]
CHANGES = 'hearth["/changes"]["get"]["responses"][200]["content"]["application/json"]'


def run(folder, program, *arguments):
    command = [folder / "node_modules" / ".bin" / program, *arguments]
    return subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False)


@pytest.fixture(scope="module")
def client(tmp_path_factory):
    folder = npm.install("typescript", tmp_path_factory.mktemp("typescript"))
    for base, document in api_tour.main().documents.items():
        name = MODULES[base]
        (folder / f"{name}.json").write_text(json.dumps(document))
        done = run(folder, "openapi-typescript", f"{name}.json", "--output", f"{name}.ts")
        assert done.returncode == 0, done.stdout
    return folder


def compile_errors(folder, statements: list[str]) -> dict[str, str]:
    """The compiler's messages, by the statement that caused them."""
    lines = IMPORTS + statements
    (folder / "main.ts").write_text("\n".join(lines))
    done = run(folder, "tsc", "--noEmit", "--strict", "--module", "nodenext", "--target", "es2022", "--lib", "es2022", "main.ts")
    errors = {lines[int(line) - 1]: text for line, text in re.findall(r"^main\.ts\((\d+),\d+\): (.*)", done.stdout, re.MULTILINE)}
    assert done.returncode == 0 or errors, done.stdout
    return errors


def statements(exchange):
    """`satisfies` rejects a literal with a missing, mistyped or undeclared field."""
    operation = f'{MODULES[exchange.base]}["{exchange.path}"]["{exchange.method}"]'
    bodies = [(exchange.response, f'{operation}["responses"][{exchange.status}]')]
    if exchange.status < 400:
        bodies.append((exchange.request, f'NonNullable<{operation}["requestBody"]>'))
    for message, part in bodies:
        if message.media_type == "application/xml":
            yield f'"application/xml" satisfies keyof {part}["content"];'
        elif message.media_type:
            value = message.body if message.media_type == JSON else "text"
            yield f'({json.dumps(value)}) satisfies {part}["content"]["{message.media_type}"];'
    if not exchange.response.media_type:
        yield f'undefined satisfies {operation}["responses"][{exchange.status}]["content"];'


@pytest.mark.parametrize("name", [pytest.param(name, marks=api_tour.TOUR_NEEDS.get(name, ())) for name in TOURS])
def test_real_exchanges_compile(client, name):
    program = sorted({statement for exchange in TOURS[name]().exchanges for statement in statements(exchange)})
    assert program
    assert compile_errors(client, program) == {}


def test_the_types_accept_correct_code_and_reject_mistakes(client):
    correct = [
        f"declare const data: {CHANGES};",
        "data.next satisfies string;",
        "data.events.map((event) => event.subject) satisfies string[];",
        '({ "If-Match": "x", "Idempotency-Key": "1" }) satisfies openfire["/restapi/v1/users/{username}"]["put"]["parameters"]["header"];',
        'declare const headers: openfire["/restapi/v1/users"]["get"]["responses"][200]["headers"];',
        '[headers.Link, headers.ETag, headers["Hearth-Position"]] satisfies (string | undefined)[];',
    ]
    mistakes = [
        "data.next satisfies number;",
        f'({{ "events": [] }}) satisfies {CHANGES};',
        f'({{ "events": [], "next": "", "more": 1 }}) satisfies {CHANGES};',
    ]
    assert list(compile_errors(client, correct + mistakes)) == mistakes
