"""Reads the operations of an OpenAPI document, and flattens their inputs.

An input is named `?limit` for a query parameter, `rate.seconds` for a field, and `rules.0.action` for a field of the first item of an array.
A map, whose keys the caller chooses, is a single input.
"""

import dataclasses
import re
from collections.abc import Iterator

from inputs.world import JSON

MERGE_PATCH = "application/merge-patch+json"


@dataclasses.dataclass(frozen=True)
class Input:
    name: str
    schema: dict
    is_required: bool
    # The name of the object that has this field; empty for the body itself and for parameters.
    parent: str = ""

    @property
    def has_fields(self) -> bool:
        return "properties" in self.schema.get("items", self.schema)


@dataclasses.dataclass(frozen=True)
class Operation:
    method: str
    path: str
    inputs: dict[str, Input]
    path_parameters: dict[str, dict]
    # The media types of the request body. Of the JSON types, which share a schema, only the first is listed.
    takes: list[str]
    is_body_required: bool
    gives: set[str]
    scope: str | None

    def __str__(self) -> str:
        return f"{self.method} {self.path}"

    def children(self, parent: str) -> list[Input]:
        return [one for one in self.inputs.values() if one.parent == parent]


def operations(document: dict) -> list[Operation]:
    paths = document["paths"].items()
    return [_operation(document, method.upper(), path, described) for path, item in paths for method, described in item.items()]


def _operation(document: dict, method: str, path: str, described: dict) -> Operation:
    parameters = _resolved(document, described.get("parameters", []))
    inputs = [Input(f"?{one['name']}", one["schema"], one.get("required", False)) for one in parameters if one["in"] == "query"]

    body = described.get("requestBody", {})
    content = body.get("content", {})
    json_types = [kind for kind in (MERGE_PATCH, JSON) if kind in content][:1]
    for kind in json_types:
        inputs += _fields(_resolved(document, content[kind]["schema"]), "", "")

    successes = [response for status, response in described["responses"].items() if status.startswith("2")]
    scope = re.search(r"needs the scope `(\S+)`", described.get("description", ""))
    return Operation(
        method,
        path,
        inputs={one.name: one for one in inputs},
        path_parameters={one["name"]: one["schema"] for one in parameters if one["in"] == "path"},
        takes=json_types or list(content),
        is_body_required=body.get("required", False),
        gives={kind for response in successes for kind in response.get("content", {})},
        scope=scope and scope[1],
    )


def _fields(schema: dict, parent: str, prefix: str) -> Iterator[Input]:
    for key, field in schema.get("properties", {}).items():
        name = prefix + key
        yield Input(name, field, key in schema.get("required", []), parent)
        yield from _fields(field["items"], name, f"{name}.0.") if "items" in field else _fields(field, name, f"{name}.")


def _resolved(document: dict, value):
    """Inlines references, and merges the parts of `allOf`, `oneOf` and `anyOf`."""
    if isinstance(value, list):
        return [_resolved(document, item) for item in value]
    if not isinstance(value, dict):
        return value

    merged = {key: _resolved(document, item) for key, item in value.items() if key != "$ref"}
    if "$ref" in value:
        _, _, section, name = value["$ref"].split("/")
        merged = _resolved(document, document["components"][section][name]) | merged

    for part in [part for keyword in ("allOf", "oneOf", "anyOf") for part in merged.pop(keyword, [])]:
        fields = merged.get("properties", {}) | part.get("properties", {})
        merged = part | merged | ({"properties": fields} if fields else {})
    return merged
