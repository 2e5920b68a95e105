"""Common calls of the REST API."""

from harness.node import Node
from harness.waiting import eventually


def create_user(node: Node, name: str) -> None:
    """Creates a user with the password `secret`. Retries, because a cluster that has just formed may not accept writes yet."""
    account = {"username": name, "password": "secret"}
    eventually(lambda: node.api("POST", "/users", json=account).status_code in (201, 409), f"the user {name}")


def node_id(node: Node) -> int:
    return node.api("GET", "/cluster", own=True).json()["nodeId"]
