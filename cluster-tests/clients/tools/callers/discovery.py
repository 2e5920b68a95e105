"""Reads the operations of a binary from its OpenAPI documents, and its commands from its help."""

import os
import re
import subprocess
from collections.abc import Iterator
from typing import Any

from harness.node import Node
from upgrade.callers.surface import Surface


def discover() -> Surface:
    node = Node().serving()
    try:
        documents = [node.api("GET", "/openapi.json", own=own).json() for own in (False, True)]
        store_format = node.api("GET", "/cluster", own=True).json()["format"]
    finally:
        node.kill()

    operations = {
        f"{method.upper()} {document['servers'][0]['url']}{path}": _forms(method, operation)
        for document in documents
        for path, item in document["paths"].items()
        for method, operation in item.items()
    }
    return Surface(_output("--version").split()[1], store_format, operations, dict(_commands([])))


def _forms(method: str, operation: dict[str, Any]) -> list[str]:
    body = operation.get("requestBody", {})
    takes = [*body.get("content", {}), *["nothing"] * (method in ("post", "put") and not body.get("required"))]
    gives = {kind for status, response in operation["responses"].items() if status.startswith("2") for kind in response.get("content", {})}
    forms = [*(f"takes {kind}" for kind in takes), *(f"gives {kind}" for kind in sorted(gives))]

    # The User Service has one path for all its actions.
    parameters = {parameter["name"]: parameter["schema"] for parameter in operation["parameters"]}
    if "secret" in parameters:
        forms += [f"type={action}" for action in parameters["type"]["enum"]]
    return forms


def _commands(words: list[str]) -> Iterator[tuple[str, list[str]]]:
    """The commands at and below these words. One with subcommands counts only if it also runs without one, as `backup` does."""
    text = _output(*words, "-h")
    usage = re.search(r"^Usage: (.*)", text, re.MULTILINE)[1]
    if "<COMMAND>" not in usage:
        yield " ".join(["hearth", *words]), ["--json"] * ("--json" in text.partition("\nExamples:")[0])

    for section in re.findall(r"^[\w ]*[Cc]ommands:\n((?:.+\n)+)", text, re.MULTILINE):
        for name in re.findall(r"^  (?!help )(\S+)", section, re.MULTILINE):
            yield from _commands([*words, name])


def _output(*arguments: str) -> str:
    return subprocess.run([os.environ["HEARTH_BIN"], *arguments], capture_output=True, text=True, check=True).stdout
