"""The router refuses options that it would ignore: always for irreversible requests, and otherwise with `Prefer`."""

import json
import re

import pytest

from harness.rest import create_user

pytestmark = pytest.mark.smoke
STRICT = {"Prefer": "handling=strict"}


def call(node, method, path, **more):
    return node.api(method, path, own=True, **more)


def test_a_mistyped_erasure_erases_nothing(node):
    create_user(node, "leaver")
    for query in ("messages=1", "messages=yes", "messages", "message=true", "messages=false&messages=true", "dryRun=false&" * 300 + "messages=true"):
        assert call(node, "POST", f"/users/leaver/erasure?{query}").status_code == 400, query
    for body in ({"json": {"messages": True}}, {"data": {"messages": "true"}}):
        assert "takes no body" in call(node, "POST", "/users/leaver/erasure", **body).json()["message"]
    # Python's clients spell booleans like this.
    assert call(node, "POST", "/users/leaver/erasure?messages=True", json={}).status_code == 200


def test_a_mistyped_revocation_keeps_the_key(node):
    assert call(node, "POST", "/keys", json={"name": "portal", "scopes": ["users:read"], "expires": None}).status_code == 201
    for mistake in ({"params": {"revokeissued": "true"}}, {"params": {"revokeIssued": "1"}}, {"json": {"revokeIssued": True}}):
        assert call(node, "DELETE", "/keys/portal", **mistake).status_code == 400, mistake
    assert call(node, "DELETE", "/keys/portal?revokeIssued=true").status_code == 200


def test_a_misplaced_read_marker_marks_nothing(node):
    create_user(node, "ann")
    first, _ = (call(node, "POST", "/messages", json={"to": "ann", "from": "admin", "body": text}).json()["id"] for text in ("One", "Two"))
    for mistake in ({"params": {"upTo": first}}, {"json": {"upto": first}}):
        assert call(node, "PUT", "/users/ann/conversations/admin/read", **mistake).status_code == 400, mistake
    assert call(node, "GET", "/users/ann/conversations").json()["conversations"][0]["unread"] == 2


def test_every_endpoint_refuses_an_unknown_parameter_on_request(node):
    for template, methods in call(node, "GET", "/openapi.json").json()["paths"].items():
        for method in methods:
            answer = call(node, method, re.sub(r"\{\w+\}", "1", template) + "?typo=1", headers=STRICT)
            assert (answer.status_code, answer.json()["resource"]) == (400, "typo"), (method, template)


@pytest.mark.parametrize("query", ["serch=a", "withoutSha256=1", "search=a&search=b", "consistency=locl", "limit="])
def test_other_requests_are_lenient_by_default(node, query):
    for prefer, status in [("", 200), ("handling=lenient, handling=strict", 200), ('wait=5, Handling = "strict"; x', 400)]:
        assert call(node, "GET", f"/users?{query}", headers={"Prefer": prefer}).status_code == status, prefer


def test_unknown_fields_of_an_entity_are_refused_on_request(node):
    for media_type, body in [
        ("application/json", '{"name": "A", "membres": []}'),
        ("application/xml", "<group><name>A</name><membres/></group>"),
        ("application/xml", "<group><name>A</name><members><user>admin</user></members></group>"),
    ]:
        for prefer, status in [(STRICT, 400), ({}, 201)]:
            assert call(node, "POST", "/groups?dryRun=true", data=body, headers={"Content-Type": media_type, **prefer}).status_code == status, body


def test_the_lines_of_a_job_are_as_strict_as_the_job(node):
    line = json.dumps({"method": "POST", "path": "/hearth/v1/groups?typo=1", "body": {"name": "A"}})
    for prefer, statuses in [(STRICT, [400]), ({}, [])]:
        job = call(node, "POST", "/jobs?dryRun=true", data=line, headers={"Content-Type": "application/x-ndjson", **prefer}).json()
        assert [failure["status"] for failure in job["failures"]] == statuses


def test_only_hearths_own_api_applies_the_preference(node):
    assert call(node, "GET", "/users", headers=STRICT).headers["Preference-Applied"] == "handling=strict"
    answer = node.api("GET", "/users?serch=a", headers=STRICT)
    assert answer.status_code == 200 and "Preference-Applied" not in answer.headers
