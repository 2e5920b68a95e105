"""The OpenAPI documents keep everything that those of the last release promised."""

import itertools
import json
import re

import pytest

from harness.node import OLD, Node

# The names whose promises the upgrade notes withdraw.
WITHDRAWN = {"Prefer", "Preference-Applied", "PreferenceApplied", "encrypted", "encypted"}
# What only nodes before 0.7 caused: a response during an upgrade from 0.6, and a field that they did not send.
WITHDRAWN_PATHS = [
    ("paths", "/properties", "patch", "responses", "412"),
    ("components", "schemas", "CallerIdentity", "properties", "domain", "nullable"),
]


def promises(value, path=()):
    """Every value of a document with its path, except for prose."""
    if isinstance(value, dict):
        for key, inner in value.items():
            if key not in ("description", "summary", "example", "info") or path[-1:] == ("properties",):
                yield from promises(inner, (*path, key))
    elif isinstance(value, list):
        for inner in value:
            yield from promises(inner, (*path, inner.get("name", "") if isinstance(inner, dict) else ""))
    else:
        yield (*path, value)


def is_withdrawn(promise):
    if any(promise[: len(path)] == path for path in WITHDRAWN_PATHS):
        return True
    return any(kind in ("parameters", "headers") and name in WITHDRAWN for kind, name in itertools.pairwise(promise))


@pytest.mark.needs("release")
def test_every_released_route_parameter_field_and_error_remains(node, cleanup):
    released = Node(binary=OLD).serving()
    cleanup.callback(released.kill)
    for own in (False, True):
        old, new = (one.api("GET", "/openapi.json", own=own).json() for one in (released, node))
        lost = set(promises(old)) - set(promises(new))
        assert sorted(str(promise) for promise in lost if not is_withdrawn(promise)) == []
        old_errors, new_errors = (set(re.findall(r"`(\w+Exception)`", json.dumps(document))) for document in (old, new))
        assert old_errors <= new_errors
