"""Reads paginated lists of the REST API."""

import itertools
from collections.abc import Iterator

import pytest
import requests

from harness.node import SECRET, Node
from harness.waiting import TIMEOUT

BASES = ("/plugins/restapi/v1", "/hearth/v1")

API, OWN = BASES
NAMES = ["Albers", "Emile", "Émile", "Łukasz", "Özil", "van Aken", "Zander"]
PEOPLE = f"{API}/users?filter=username:person&sort=name"


def get(node: Node, path: str) -> requests.Response:
    answer = requests.get(node.url + path, headers={"Authorization": SECRET, "Accept": "application/json"}, timeout=TIMEOUT)
    assert answer.status_code == 200, (path, answer.text)
    return answer


def items(answer: requests.Response) -> list:
    document = answer.json()
    return document if isinstance(document, list) else next(iter(document.values()))


def walk(node: Node, path: str, most: int) -> list:
    found = []
    for _ in range(most + 2):
        answer = get(node, path)
        found += items(answer)
        if "next" not in answer.links:
            return found
        assert "link" in answer.headers["Access-Control-Expose-Headers"]
        path = answer.links["next"]["url"]
    pytest.fail(f"{path} does not end")


def post(node: Node, path: str, body: dict) -> None:
    answer = node.api("POST", path, json=body)
    assert answer.status_code == 201, answer.text


def pages(nodes: list[Node], path: str) -> Iterator[requests.Response]:
    """Reads each page from the next node."""
    for node in itertools.islice(itertools.cycle(nodes), 100):
        page = get(node, path)
        yield page
        if "next" not in page.links:
            return
        path = page.links["next"]["url"]
    pytest.fail(f"{path} does not end")


def column(nodes: list[Node], path: str, field: str) -> list:
    return [item[field] for page in pages(nodes, path) for item in items(page)]
