"""Job uploads in other encodings and forms, and what a CSV job reports."""

import json

import pytest

from api.jobs import failures
from harness.cli import run_cli
from harness.node import Node
from harness.rest import create_user

CSV = {"Content-Type": "text/csv"}
TABLE = "username,enabled,groups\nann,true,\nbob,true,Day\nleo,false,\n"


@pytest.fixture
def node():
    node = Node().serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.fixture
def with_locked_user(node):
    for name in ("ann", "bob"):
        create_user(node, name)
    assert node.api("POST", "/lockouts/ann").ok


def upload(node, body, **more):
    return node.api("POST", "/jobs?onError=continue", own=True, data=body, **more)


def line(name):
    return json.dumps({"method": "POST", "path": "groups", "body": {"name": name}}, ensure_ascii=False) + "\r\n"


def group_names(node):
    return {group["name"] for group in node.api("GET", "/groups").json()["groups"]}


def test_lines_can_be_in_any_unicode_encoding(node):
    for encoding in ("utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"):
        # In UTF-16, one byte of U+010A is a line feed.
        names = [f"\u010aensu 🔥 {encoding} {number}" for number in range(100)]
        body = ("".join(map(line, names)) + "\r\n" + line(names[0])).encode(encoding)
        chunks = (body[at : at + 1001] for at in range(0, len(body), 1001))
        assert {number: one["status"] for number, one in failures(node, upload(node, chunks)).items()} == {102: 409}
        assert group_names(node) >= set(names)


def test_an_unreadable_file_is_rejected_with_the_reason(node):
    for body, reason in [
        (line("Crew").encode("utf-16")[:-1], "not valid UTF-16"),
        ((line("Crew") + line("\ud83d")).encode("utf-16", "surrogatepass"), "not valid UTF-16"),
        (f"[\n{line('Crew')}]".encode(), "JSON array"),
        (f"[{line('Crew').strip()}]".encode("utf-16"), "JSON array"),
        (b"\n\n", "A line"),
    ]:
        answer = upload(node, body)
        assert answer.status_code == 400 and reason in answer.json()["message"], answer.text
    assert node.api("GET", "/jobs", own=True).json()["jobs"] == []
    assert "not valid UTF-8" in failures(node, upload(node, line("Café").encode("cp1252")))[1]["message"]
    assert group_names(node) == set()


@pytest.mark.usefixtures("with_locked_user")
def test_a_csv_job_reports_what_the_direct_import_reports(node):
    direct = node.api("POST", "/users?dryRun=true", own=True, data=TABLE, headers=CSV).json()
    assert (direct["locked"], direct["skipped"], direct["newGroups"]) == (["ann"], ["leo"], ["Day"])
    with_key = CSV | {"Idempotency-Key": "monday"}
    first = upload(node, TABLE, headers=with_key)
    for field in ("locked", "skipped", "newGroups", "columns", "ignored", "encoding", "separator", "warnings", "sample"):
        assert first.json()[field] == direct[field], field
    assert failures(node, first) == {}
    retry, unchanged = upload(node, TABLE, headers=with_key).json(), upload(node, TABLE, headers=CSV).json()
    assert (retry["id"], unchanged["state"], unchanged["total"]) == (first.json()["id"], "done", 0)
    for job in (retry, unchanged):
        assert (job["locked"], job["skipped"]) == (["ann"], ["leo"])


@pytest.mark.usefixtures("with_locked_user")
def test_the_command_line_shows_the_locked_and_skipped_users_of_a_job(node):
    def create(*options):
        return run_cli(node, "job", "create", "-", *options, stdin=TABLE, check=True)

    job = json.loads(create("--json").stdout)
    assert (job["state"], job["locked"], job["skipped"]) == ("done", ["ann"], ["leo"])
    assert "still locked ann 1 inactive, so not created leo" in " ".join(create().stderr.split())
