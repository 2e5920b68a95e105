"""Reduces a response of the REST API to the form that the recording has.

Lists are sorted, times are masked, and the entries of other sequences are dropped.
"""

import json
from xml.etree import ElementTree

from openfire.recording import PLACEHOLDER, Json

TIMES = {"creationDate", "modificationDate", "lastActionDate", "delayStamp", "delay_stamp"}
# The top-level lists that can have entries of other sequences, or of the server itself.
SHARED_LISTS = {"users", "groups", "chatRooms", "chatService", "chatServices", "sessions", "result", "property"}
ERROR_FIELDS = ("exception", "message", "resource")
# How much the recording has of a body that is neither JSON nor XML.
TEXT_LENGTH = 60


def summarize(status: int, content_type: str, text: str) -> Json:
    media_type = content_type.partition(";")[0]
    body = _parse(media_type, text)

    if status >= 400:
        return {"status": status, **_error_entity(body)}
    if not text:
        return {"status": status}
    return {"status": status, "type": media_type, "body": body}


def _parse(media_type: str, text: str) -> object:
    try:
        if "json" in media_type:
            return _from_json(json.loads(text))
        if "xml" in media_type:
            root = ElementTree.fromstring(text)
            return {_name(root): _from_xml(root, is_root=True)}
    except (ValueError, ElementTree.ParseError):
        pass
    return text[:TEXT_LENGTH]


def _error_entity(body: object) -> Json:
    """The same fields for XML and JSON, because Openfire does not always send an error in the requested format."""
    entity = body.get("error", body) if isinstance(body, dict) else {}
    if "exception" not in entity:
        return {}

    fields = {key: entity[key] for key in ERROR_FIELDS if key in entity}
    return {key: value[0] if isinstance(value, list) else value for key, value in fields.items()}


def _from_json(document: object) -> object:
    masked = _masked(document)
    if isinstance(masked, dict):
        for key in SHARED_LISTS & masked.keys():
            if isinstance(masked[key], list):
                masked[key] = [entry for entry in masked[key] if PLACEHOLDER in json.dumps(entry)]
    return masked


def _masked(value: object) -> object:
    """Sorts the lists, and replaces each time with the name of its type."""
    if isinstance(value, dict):
        return {key: type(field).__name__ if key in TIMES else _masked(field) for key, field in value.items()}
    if isinstance(value, list):
        return sorted(map(_masked, value), key=json.dumps)
    return value


def _from_xml(element: ElementTree.Element, is_root: bool = False) -> object:
    """The text of a leaf. Otherwise the attributes, and a sorted list of the children for each name."""
    children = list(element)
    if is_root and _name(element) in SHARED_LISTS:
        children = [child for child in children if PLACEHOLDER in ElementTree.tostring(child, encoding="unicode")]

    if not children and not element.attrib:
        text = element.text or ""
        return text.strip() if is_root else text

    by_name: dict[str, list[object]] = {}
    for child in children:
        by_name.setdefault(_name(child), []).append("time" if _name(child) in TIMES else _from_xml(child))

    attributes = {f"@{name}": value for name, value in element.attrib.items()}
    return attributes | {name: sorted(values, key=json.dumps) for name, values in by_name.items()}


def _name(element: ElementTree.Element) -> str:
    return element.tag.rpartition("}")[2]
