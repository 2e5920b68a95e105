"""Submits jobs and reads their results."""

import json

from harness.waiting import eventually


def api_key(node, name, scopes, **more):
    secret = node.api("POST", "/keys", own=True, json={"name": name, "scopes": scopes, "expires": None, **more}).json()["key"]
    return {"Authorization": f"Bearer {secret}"}


def submit(node, lines, query="", **more):
    return node.api("POST", f"/jobs?onError=continue&{query}", own=True, data="\n".join(map(json.dumps, lines)), **more)


def failures(node, answer):
    """Waits for the end of a job, and returns its failures by line number."""
    assert answer.status_code == 202, answer.text
    path = f"/jobs/{answer.json()['id']}"
    eventually(lambda: node.api("GET", path, own=True).json()["state"] == "done", "the end of the job")
    return {one.pop("line"): one for one in node.api("GET", f"{path}/failures", own=True).json()["failures"]}


def new_groups(count):
    return [{"method": "POST", "path": "groups", "body": {"name": f"g{number}"}} for number in range(count)]
