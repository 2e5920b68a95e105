"""Issues, lists and revokes login tokens."""

import requests

from harness.node import DOMAIN, Node
from harness.xmpp.client import Raw


def request_token(node: Node, user: str, body: dict | None = None, **more: object) -> requests.Response:
    return node.api("POST", f"/users/{user}/logins", own=True, json=body, **more)


def issue(node: Node, user: str, **body: object) -> dict:
    response = request_token(node, user, body)
    assert response.status_code == 201, response.text
    return response.json()


def listed(node: Node, user: str) -> list[dict]:
    return node.api("GET", f"/users/{user}/logins", own=True).json()["logins"]


def revoke(node: Node, user: str, token: dict | None = None, **more: object) -> requests.Response:
    return node.api("DELETE", f"/users/{user}/logins" + (f"/{token['id']}" if token else ""), own=True, **more)


def session(node: Node, user: str, password: str, resource: str) -> Raw:
    client = Raw(node, "tls")
    assert "<success" in client.plain(user, password)
    assert f"{user}@{DOMAIN}/{resource}" in client.bind(resource)
    return client
