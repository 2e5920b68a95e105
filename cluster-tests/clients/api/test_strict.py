"""`/hearth/v1` refuses the options that it would ignore."""

import pytest

from harness.rest import create_user

pytestmark = pytest.mark.smoke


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


@pytest.mark.parametrize("query", ["serch=a", "Search=a", "withoutSha256=1", "search=a&search=b", "consistency=locl", "limit="])
def test_a_mistyped_parameter_of_a_read_is_refused(node, query):
    assert call(node, "GET", f"/users?{query}").status_code == 400


def test_unknown_fields_of_an_entity_are_refused(node):
    for media_type, body in [
        ("application/json", '{"name": "A", "colour": "red"}'),
        ("application/xml", "<group><name>A</name><colour/></group>"),
        ("application/xml", "<group colour='red'><name>A</name></group>"),
        ("application/xml", "<group><name>A</name><members><user>admin</user></members></group>"),
    ]:
        assert call(node, "POST", "/groups", data=body, headers={"Content-Type": media_type}).status_code == 400, body
