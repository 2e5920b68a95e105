"""Sets quotas and reads their usage."""

from harness.node import Node


def set_limit(node: Node, quota: str, value: object) -> None:
    answer = node.api("POST", "/system/properties", json={"key": f"xmpp.quota.{quota}", "value": str(value)})
    assert answer.status_code == 201, answer.text


def usages(node: Node, path: str) -> list[dict]:
    answer = node.api("GET", path, own=True)
    assert answer.status_code == 200, answer.text
    return answer.json()["usages"]


def usage(node: Node, user: str) -> dict[str, int]:
    """The quotas that the user has consumed any of."""
    return {one["quota"]: one["used"] for one in usages(node, f"/users/{user}/quotas") if one["used"]}
