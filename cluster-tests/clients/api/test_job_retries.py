"""A job upload can be retried with its Idempotency-Key, and only with the same lines."""

import json
import socket
import urllib.parse

import pytest

from api.jobs import failures, new_groups, submit
from harness.node import SECRET, Node
from harness.waiting import TIMEOUT, eventually

KEY = {"Idempotency-Key": "monday"}


@pytest.fixture
def node():
    node = Node().serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


def jobs(node):
    return node.api("GET", "/jobs", own=True).json()["jobs"]


def group_names(node):
    return {group["name"] for group in node.api("GET", "/groups").json()["groups"]}


def upload_partly(node, lines):
    """Sends all but the end of a job, and returns the open connection."""
    body, url = "\n".join(map(json.dumps, lines)).encode(), urllib.parse.urlsplit(node.url)
    connection = socket.create_connection((url.hostname, url.port), TIMEOUT)
    headers = f"Host: localhost\r\nAuthorization: {SECRET}\r\nIdempotency-Key: monday\r\nContent-Length: {len(body)}\r\n"
    connection.sendall(f"POST /hearth/v1/jobs?onError=continue& HTTP/1.1\r\n{headers}\r\n".encode() + body[:-9])
    return connection


def test_an_interrupted_upload_can_be_retried(node):
    lines = new_groups(2)
    for _ in range(2):
        with upload_partly(node, lines):
            eventually(lambda: jobs(node), "the job to arrive")
        eventually(lambda: not jobs(node), "the job to be discarded")
    first = submit(node, lines, headers=KEY)
    assert failures(node, first) == {}
    assert group_names(node) == {"g0", "g1"}
    assert submit(node, lines, headers=KEY).json()["id"] == first.json()["id"]


def test_an_upload_that_is_discarded_before_its_end_can_be_retried(node):
    lines = new_groups(2)
    with upload_partly(node, lines) as connection:
        [job] = eventually(lambda: jobs(node), "the job to arrive")
        for _ in ("stop", "remove"):
            assert node.api("DELETE", f"/jobs/{job['id']}", own=True).ok
        connection.sendall(json.dumps(lines[-1]).encode()[-9:])
        assert connection.recv(12) == b"HTTP/1.1 503"
    assert failures(node, submit(node, lines, headers=KEY)) == {}
    assert group_names(node) == {"g0", "g1"}


def test_an_upload_resumes_after_a_crash_only_with_the_same_lines(node):
    lines = [{**line, "body": {**line["body"], "description": "x" * 250}} for line in new_groups(5000)]
    with upload_partly(node, lines):
        eventually(lambda: any(job["total"] for job in jobs(node)), "the first lines to be stored")
        node.process.kill()
        node.process.wait()
    node.resume()
    [job] = jobs(node)
    for other in (lines[1:], lines[:3]):
        assert submit(node, other, headers=KEY).status_code == 422
    again = submit(node, lines, headers=KEY)
    assert failures(node, again) == {}
    assert (again.json()["id"], len(group_names(node))) == (job["id"], 5000)


def test_other_lines_under_a_used_key_are_refused(node):
    assert failures(node, submit(node, new_groups(2), headers=KEY)) == {}
    for other in (new_groups(1), new_groups(3), new_groups(2)[::-1]):
        assert submit(node, other, headers=KEY).status_code == 422
    assert group_names(node) == {"g0", "g1"}


def test_another_csv_file_under_a_used_key_is_refused(node):
    def send(name):
        return node.api("POST", "/jobs", own=True, data=f"user;password\n{name};secret\n", headers={**KEY, "Content-Type": "text/csv"})

    assert [send(name).status_code for name in ("ann", "bob", "ann")] == [202, 422, 202]


def test_a_job_does_not_run_again_after_its_result_was_deleted(node):
    first = submit(node, new_groups(1), headers=KEY)
    assert failures(node, first) == {}
    assert node.api("DELETE", f"/jobs/{first.json()['id']}", own=True).status_code == 200
    assert node.api("DELETE", "/groups/g0").status_code == 200
    assert submit(node, new_groups(1), headers=KEY).status_code == 404
    assert (jobs(node), group_names(node)) == ([], set())
