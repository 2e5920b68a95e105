"""Values for the parameters that all lists share, derived from the items of each."""

import json
import re
import urllib.parse
from collections.abc import Callable

from inputs.experiment import Call
from inputs.world import Response


def items_of(body: object) -> list[dict]:
    lists = (value for value in (body.values() if isinstance(body, dict) else ()) if isinstance(value, list))
    return [item for item in next(lists, []) if isinstance(item, dict)]


def list_samples(read: Callable[[Call], Response]) -> dict[str, list]:
    """A list that is too short for a real value gets an invalid one, which shows at least that the parameter is read."""
    items = items_of(read({}).body)
    fields = [field for field, value in items[0].items() if isinstance(value, str | int) and not isinstance(value, bool)] if items else []

    # Only a field in which the items differ can change their order.
    distinct = [field for field in fields if len({str(item.get(field)) for item in items}) > 1]
    return {
        "?after": [_cursor(read({"?limit": 1})) or "no cursor"],
        "?fields": fields[:1] or ["noSuchField"],
        "?filter": [f"{field}!={json.dumps(items[0][field])}" for field in (distinct or fields)[:2]] or ["noSuchField"],
        "?limit": [1 if len(items) > 1 else -1],
        "?sort": [order + field for field in distinct[:2] for order in ("-", "")] or ["noSuchField"],
    }


def _cursor(page: Response) -> str | None:
    if link := re.search(r"[?&]after=([^&>]+)", page.headers.get("Link", "")):
        return urllib.parse.unquote(link[1])
    return page.body.get("next") if isinstance(page.body, dict) else None
