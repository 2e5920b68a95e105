"""The lines of a job pass the same pipeline as HTTP requests: dry run, scopes, rate limit and error mapping."""

import time

import pytest

from api.jobs import api_key, failures, new_groups, submit
from harness.node import Node
from harness.rest import create_user
from harness.waiting import eventually


@pytest.fixture
def node():
    node = Node().serving()
    create_user(node, "ann")
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.mark.smoke
def test_a_dry_run_line_changes_nothing_and_sees_the_lines_before_it(node):
    paths = ["users/ann?dryRun=true", "users/ann?dry_run=true", "groups/g0?dryRun=TRUE", "groups/g1?dryRun=true"]
    failed = failures(node, submit(node, new_groups(1) + [{"method": "DELETE", "path": path} for path in paths]))
    assert {line: one["status"] for line, one in failed.items()} == {3: 400, 5: 404}
    assert [node.api("GET", path).status_code for path in ("/users/ann", "/groups/g0")] == [200, 200]


@pytest.mark.smoke
def test_a_failed_line_has_the_error_of_its_endpoint(node):
    requests = [
        ("DELETE", "/users/nobody", None),
        ("POST", "/users", {"username": "ann", "password": "secret"}),
        ("PUT", "/users/nobody", {"username": "other"}),
        ("POST", "/lockouts/nobody", None),
        ("DELETE", "/groups/none", None),
        ("PUT", "/groups/none", {"name": "none"}),
        ("DELETE", "/users/ann/roster/bob@example.org", None),
        ("DELETE", "/chatrooms/none", None),
        ("POST", "/chatrooms/none/members/ann", None),
        ("PUT", "/system/properties/none", {"key": "none", "value": "1"}),
        ("DELETE", "/system/properties/none", None),
    ]
    failed = failures(node, submit(node, [{"method": method, "path": path, "body": body} for method, path, body in requests]))
    for line, (method, path, body) in enumerate(requests, 1):
        alone = node.api(method, path, json=body)
        assert failed[line] == {"status": alone.status_code, "resource": None, **alone.json()}, (method, path)


def test_lines_wait_for_the_rate_limit(node):
    key = api_key(node, "paced", ["groups:write"], rate={"requests": 3, "seconds": 1})
    began = time.monotonic()
    assert failures(node, submit(node, new_groups(9), headers=key)) == {}
    assert time.monotonic() - began > 2.5, "ten requests need four windows"


def test_a_key_at_its_rate_limit_can_watch_and_stop_its_job(node):
    key = api_key(node, "slow", ["groups:write"], rate={"requests": 3, "seconds": 3600})
    path = f"/jobs/{submit(node, new_groups(100), headers=key).json()['id']}"
    eventually(lambda: node.api("GET", path, own=True, headers=key).json()["done"] == 2, "the first lines")
    assert node.api("GET", "/groups", headers=key).status_code == 429
    assert node.api("DELETE", path, own=True, headers=key).status_code == 200
    assert len(node.api("GET", "/groups").json()["groups"]) == 2


def test_a_dry_run_job_counts_against_the_rate_limit(node):
    key = api_key(node, "slow", ["groups:write"], rate={"requests": 3, "seconds": 3600})
    assert submit(node, new_groups(100), "dryRun=true", headers=key).status_code == 429


@pytest.mark.parametrize(("scope", "table"), [("cluster:read", "username,email\nann,\n"), ("users:write", "username,groups\nann,Staff\n")])
def test_a_csv_list_reveals_nothing_beyond_the_scopes(node, scope, table):
    headers = api_key(node, "weak", [scope]) | {"Content-Type": "text/csv"}
    for path in ("/jobs", "/users"):
        assert node.api("POST", f"{path}?dryRun=true", own=True, data=table, headers=headers).status_code == 403


def test_stored_errors_are_bounded(node):
    failed = failures(node, submit(node, [{"method": "POST", "path": "x" * 5000}] * 3000))
    assert 1000 < len(failed) < 3000 and all(len(one["resource"]) <= 1001 for one in failed.values())


def test_api_keys_cannot_take_the_job_slots_of_administrators(node):
    keys = [api_key(node, f"slow{number}", ["groups:write"], rate={"requests": 1, "seconds": 3600}) for number in range(17)]
    assert [submit(node, new_groups(1), headers=key).status_code for key in keys] == [202] * 16 + [409]
    assert failures(node, submit(node, [{"method": "POST", "path": "lockouts/ann"}])) == {}


def test_a_new_key_does_not_inherit_the_jobs_of_a_deleted_key_with_its_name(node):
    job = submit(node, new_groups(1), headers=api_key(node, "portal", ["groups:write"]))
    assert failures(node, job) == {}
    path = f"/jobs/{job.json()['id']}"
    assert node.api("DELETE", "/keys/portal", own=True).ok
    successor = api_key(node, "portal", ["groups:write"])
    assert node.api("GET", "/jobs", own=True, headers=successor).json()["jobs"] == []
    assert node.api("GET", path, own=True, headers=successor).status_code == 404
    assert node.api("GET", path, own=True).json()["by"] == "API key portal (deleted)"


def test_the_jobs_of_an_account_follow_a_rename_and_end_with_it(node):
    def entrust(name):
        assert node.api("PUT", f"/users/{name}/rights", own=True, json={"scopes": ["groups:write"]}).ok

    def jobs_of(name):
        answer = node.api("GET", "/jobs", own=True, auth=(name, "pass phrase"))
        return [job["by"] for job in answer.json()["jobs"]]

    assert node.api("POST", "/users", json={"username": "kim", "password": "pass phrase"}).ok
    entrust("kim")
    assert failures(node, submit(node, new_groups(1), auth=("kim", "pass phrase"))) == {}
    assert node.api("PUT", "/users/kim", json={"username": "lee"}).ok
    assert jobs_of("lee") == ["lee"]
    assert node.api("DELETE", "/users/lee").ok
    assert node.api("POST", "/users", json={"username": "lee", "password": "pass phrase"}).ok
    entrust("lee")
    assert jobs_of("lee") == []


def test_the_reference_lists_the_values_of_on_error(node):
    parameters = node.api("GET", "/openapi.json", own=True).json()["paths"]["/jobs"]["post"]["parameters"]
    assert [one["schema"]["enum"] for one in parameters if one.get("name") == "onError"] == [["stop", "continue"]]
