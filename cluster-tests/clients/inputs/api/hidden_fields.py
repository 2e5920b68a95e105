"""Finds the fields of a list that an administrator sees and a key with only the list's own scope does not."""

import urllib.parse
from collections.abc import Iterator

from inputs.api.document import Operation
from inputs.api.lists import items_of
from inputs.api.samples import path_value
from inputs.experiment import Result, Verdict
from inputs.world import OPENFIRE, World


def unguarded_fields(world: World, base: str, operation: Operation) -> Iterator[Result]:
    """The result of a filter and of a sort order on each hidden field."""
    if operation.scope is None:
        return

    name = operation.scope.replace(":", "-")
    if name not in world.ids:
        world.ids[name] = world.api("POST /keys", {"name": name, "scopes": [operation.scope], "expires": None})["key"]
    narrow = {"Authorization": f"Bearer {world.ids[name]}"}

    values = {parameter: world.fill(path_value(operation, parameter)) for parameter in operation.path_parameters}
    path = base + operation.path.removeprefix("/restapi/v1" if base == OPENFIRE else "").format(**values)
    before, limited, after = (world.send("GET", path, headers=headers) for headers in (None, narrow, None))
    assert before.status == 200, (path, before.content)

    # The key may not read this list at all, or sees only its own items.
    if len(items_of(limited.body)) != len(items_of(before.body)):
        return

    for field in dict.fromkeys(field for item in items_of(before.body) for field in item):
        first, seen, control = ([item.get(field) for item in items_of(response.body)] for response in (before, limited, after))
        if first != control or first == seen:
            continue

        for parameter, value in (("filter", f'{field}=""'), ("sort", field)):
            target = f"{path}?{urllib.parse.urlencode({parameter: value})}"
            status = world.send("GET", target, headers=narrow).status
            verdict = Verdict.REFUSED if status == 403 else Verdict.NOT_FORBIDDEN
            yield Result(f"GET {path}", f"?{parameter} on {field}", "", verdict, f"GET {target} with only {operation.scope} -> {status}")
