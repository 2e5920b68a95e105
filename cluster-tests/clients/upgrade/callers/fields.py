"""The fields of a response or an output, without their values, and the comparison of two sets of fields.

The fields of a JSON value are that value with the name of its type in place of each scalar, and with the items of each list merged
into one. The fields of an XML element are an object with a `<child>` for each kind of child and an `@name` for each attribute.
"""

import functools
from collections.abc import Iterator
from xml.etree import ElementTree

Fields = str | list["Fields"] | dict[str, "Fields"]

_TYPES = {type(None): "null", bool: "boolean", int: "number", float: "number", str: "string"}


def fields_of(value: object) -> Fields:
    if isinstance(value, ElementTree.Element):
        attributes: Fields = {f"@{name}": "string" for name in value.attrib}
        return {f"<{value.tag}>": functools.reduce(_merge, map(fields_of, value), attributes)}
    if isinstance(value, dict):
        return {name: fields_of(inner) for name, inner in value.items()}
    if isinstance(value, list):
        return [functools.reduce(_merge, map(fields_of, value))] if value else []
    return _TYPES[type(value)]


def _merge(one: Fields, other: Fields) -> Fields:
    if isinstance(one, dict) and isinstance(other, dict):
        return {name: _merge(one.get(name, "null"), other.get(name, "null")) for name in one | other}
    if isinstance(one, list) and isinstance(other, list):
        return [_merge(*one, *other)] if one and other else one or other
    return other if one == "null" else one


def _type_of(fields: Fields) -> str:
    return fields if isinstance(fields, str) else "list" if isinstance(fields, list) else "object"


def losses(old: Fields, new: Fields, path: str = "") -> Iterator[str]:
    """Describes each field that is gone or has another type. New fields, and values in place of `null`, are no losses."""
    if old == "null":
        return

    if _type_of(old) != _type_of(new):
        yield f"{path or 'the body'} is {_type_of(new)} instead of {_type_of(old)}"
    elif isinstance(old, list) and old:
        yield from losses(old[0], new[0], f"{path}[]") if new else [f"{path or 'the body'} is empty"]
    elif isinstance(old, dict) and isinstance(new, dict):
        for name, inner in old.items():
            inner_path = f"{path}.{name}".removeprefix(".")
            yield from losses(inner, new[name], inner_path) if name in new else [f"{inner_path} is missing"]
