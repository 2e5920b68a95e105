"""Request ids, the slow request log, and the export of traces."""

import contextlib
import json
import re
import secrets
import subprocess
import time

import pytest
import requests

from harness import metrics
from harness.cluster import leader_and_follower, start_cluster
from harness.console import Console
from harness.node import SECRET, Node
from harness.openfire import DATA
from harness.ports import free_ports
from harness.servers.otlp import OtlpReceiver
from harness.waiting import TIMEOUT, eventually

PARENT = "00f067aa0ba902b7"
TOKEN = "Bearer collector-token-0123"


def export_to(url: str, ratio: float = 1.0) -> str:
    return f'[telemetry]\notlp_endpoint = "{url}"\nsample_ratio = {ratio}\notlp_headers = {{ authorization = "{TOKEN}" }}\n'


def new_trace(flags: str = "01") -> tuple[str, dict[str, str]]:
    trace = secrets.token_hex(16)
    return trace, {"traceparent": f"00-{trace}-{PARENT}-{flags}"}


def logged(node: Node, message: str, request_id: str) -> dict | None:
    lines = (json.loads(line) for line in node.log if line.startswith("{"))
    return next((line for line in lines if line.get("message") == message and line.get("request_id") == request_id), None)


def span_metric(node: Node, series: str) -> float:
    return metrics.metric(node, f"hearth_trace_spans_{series}")


def failed(node: Node) -> float:
    return span_metric(node, 'dropped_total{reason="export_failed"}')


def new_user(node: Node, headers: dict[str, str]) -> requests.Response:
    account = {"username": f"private-name-{secrets.token_hex(4)}", "password": "private-password"}
    return node.api("POST", "/users?note=private-query", json=account, headers=headers)


@contextlib.contextmanager
def running(config: str):
    node = Node(config).serving()
    try:
        yield node
    finally:
        assert node.stop() == 0, "".join(node.log)
        node.follower.join()


@pytest.fixture(scope="module")
def receiver():
    with contextlib.closing(OtlpReceiver()) as receiver:
        yield receiver


@pytest.fixture(scope="module")
def traced(receiver):
    """A cluster that exports every request, and finds nearly all of them slow."""
    nodes = start_cluster(config="[log]\nslow_request_ms = 1\n" + export_to(receiver.url))
    yield nodes
    for node in nodes:
        assert node.stop() == 0, "".join(node.log)


@pytest.mark.parametrize(
    "path", ["/plugins/restapi/v1/system/liveness", "/plugins/restapi/v1/users", "/none", "/plugins/userService/userservice", "/console/login"]
)
def test_only_a_caller_who_sent_an_id_gets_one_back(node, path):
    def returned(headers: dict[str, str]) -> str | None:
        return requests.get(node.url + path, headers=headers, timeout=TIMEOUT).headers.get("X-Request-Id")

    trace, headers = new_trace()
    assert returned({}) is None
    assert returned(headers) == trace
    assert returned({**headers, "X-Request-Id": "order-7"}) == "order-7"


def test_invalid_ids_are_replaced(node):
    trace, headers = new_trace()
    for invalid in ("x" * 129, 'a"b', "a b"):
        assert node.api("GET", "/users", headers={**headers, "X-Request-Id": invalid}).headers["X-Request-Id"] == trace
    response = node.api("GET", "/users", headers={"traceparent": f"00-{trace}-{'0' * 16}-01"})
    assert response.status_code == 200
    assert re.fullmatch("[0-9a-f]{32}", response.headers["X-Request-Id"])
    assert response.headers["X-Request-Id"] != trace


def test_a_browser_may_send_and_read_the_ids(node):
    preflight = node.api("OPTIONS", "/users", headers={"Access-Control-Request-Headers": "authorization,traceparent"})
    assert "traceparent" in preflight.headers["Access-Control-Allow-Headers"]
    assert "traceparent" not in node.api("OPTIONS", "/users").headers["Access-Control-Allow-Headers"]
    assert "x-request-id" in node.api("GET", "/users", headers={"X-Request-Id": "a"}).headers["Access-Control-Expose-Headers"]


def followed_up(node: Node, message: str, field: str, start: dict) -> dict:
    """Waits for a later line of the background work that `start` announced."""

    def find() -> dict | None:
        lines = (json.loads(line) for line in node.log if line.startswith("{"))
        return next((line for line in lines if line.get("message") == message and line.get(field) == start[field]), None)

    return eventually(find, message)


def test_a_request_id_leads_to_the_lines_of_its_job(traced):
    leader, follower = leader_and_follower(traced)
    lines = [{"method": "POST", "path": "groups", "body": {"name": "Traced"}}, {"method": "DELETE", "path": "users/nobody"}]
    headers = {"X-Request-Id": "bulk", "Content-Type": "application/x-ndjson"}
    job = follower.api("POST", "/jobs?onError=continue", own=True, data="\n".join(map(json.dumps, lines)), headers=headers).json()["id"]
    start = eventually(lambda: logged(follower, "receiving a job", "bulk"), "the line of the request")
    assert start["job"] == int(job)
    end = followed_up(leader, "a job has ended", "job", start)
    assert (end["lines"], end["done"], end["failed"]) == (2, 2, 1)


def test_a_request_id_leads_to_the_lines_of_its_import():
    with running("") as node:
        console = Console(node)
        console.session.headers["X-Request-Id"] = "move"
        preview = console.post("user-list", "send", files={"list": ("users.csv", b"username,password\njoe,secret-1\n")})
        console.post("user-list", "import", upload=re.search('name="upload" value="([^"]+)"', preview.text)[1])
        start = eventually(lambda: logged(node, "starting a CSV import", "move"), "the line of the request")
        assert followed_up(node, "a CSV import has ended", "import", start)["succeeded"] is True

        console.post("import", "upload", files={"dump": ("openfire.sql.gz", (DATA / "openfire-5.2-pg_dump.sql.gz").read_bytes())})
        console.post("import", "import")
        start = eventually(lambda: logged(node, "starting an import", "move"), "the line of the request")
        assert followed_up(node, "an import has ended", "import", start)["succeeded"] is True


def test_a_slow_write_is_logged_by_the_follower_and_the_leader(traced):
    def lines():
        leader, follower = leader_and_follower(traced)
        new_user(follower, {"X-Request-Id": "slow-write"})
        own, forwarded = logged(follower, "slow request", "slow-write"), logged(leader, "slow forwarded request", "slow-write")
        return own and forwarded and (own, forwarded)

    # Each node logs only one slow request per second, so the write is repeated.
    own, forwarded = eventually(lines, "both log lines")
    assert own["operation"] == "POST /plugins/restapi/v1/users"
    assert {"status", "duration_ms", "authentication_ms", "hashing_ms", "trace_id"} <= own.keys()
    assert "commit_ms" in forwarded
    assert "private" not in json.dumps([own, forwarded])


@pytest.mark.smoke
def test_a_forwarded_write_is_one_trace_across_nodes(traced, receiver):
    def forwarded_trace():
        trace, headers = new_trace(flags="00")
        if new_user(leader_and_follower(traced)[1], headers).status_code != 201:
            return None
        eventually(lambda: any(span.parent == PARENT for span in receiver.trace(trace)), "the request's span")
        return any(span.name == "forward" for span in receiver.trace(trace)) and trace

    trace = eventually(forwarded_trace, "a write through a follower")

    def child(parent: str, name: str):
        return eventually(lambda: next((span for span in receiver.trace(trace) if (span.parent, span.name) == (parent, name)), None), name)

    request = child(PARENT, "POST /plugins/restapi/v1/users")
    assert request.attributes == {
        "http.request.method": "POST",
        "http.route": "/plugins/restapi/v1/users",
        "http.response.status_code": 201,
    }
    assert abs(request.start / 1e9 - time.time()) < 3600
    for name in ("authentication", "hashing", "forward"):
        phase = child(request.id, name)
        assert request.start <= phase.start <= phase.end <= request.end
    # A write that is retried has several spans, of which the last has succeeded.
    forward = max((span for span in receiver.trace(trace) if span.name == "forward"), key=lambda span: span.end)
    proposal = child(forward.id, "hearth.cluster.v1.Cluster/Propose")
    assert child(proposal.id, "commit").end == child(proposal.id, "apply").start
    assert proposal.resource["service.name"] == "hearth"
    assert proposal.resource["service.instance.id"] != request.resource["service.instance.id"]


def test_traces_have_routes_but_no_names_or_secrets(traced, receiver):
    for path, name in [
        ("/plugins/restapi/v1/users/private-name?private=1", "GET /plugins/restapi/v1/users/{username}"),
        (f"/plugins/userService/userservice?secret={SECRET}&username=private-name", "GET /plugins/userService/userservice"),
        ("/console/login?private=1", "GET /console/login"),
        ("/private-path", "GET"),
    ]:
        trace, headers = new_trace()
        requests.get(traced[0].url + path, headers={**headers, "Authorization": SECRET}, timeout=TIMEOUT)
        names = eventually(lambda trace=trace: {span.name for span in receiver.trace(trace)}, name)
        assert name in names
        assert "{username}" not in name or "read_barrier" in names
    for path, headers, body in list(receiver.requests):
        assert (path, headers["Authorization"], headers["Content-Type"]) == ("/v1/traces", TOKEN, "application/x-protobuf")
        assert b"private" not in body
        assert SECRET.encode() not in body
    assert not any(TOKEN in line for node in traced for line in node.log)


def test_the_leader_logs_a_forwarded_operation_with_the_callers_id(traced):
    def transferred():
        return leader_and_follower(traced)[1].api("POST", "/cluster/transfer", own=True, headers={"X-Request-Id": "hand-over"}).ok

    eventually(transferred, "a transfer of leadership")
    eventually(lambda: any(logged(node, "transferred leadership", "hand-over") for node in traced), "the leader's log line")


def test_a_caller_cannot_force_sampling_and_a_long_poll_is_not_slow():
    with contextlib.closing(OtlpReceiver()) as receiver:
        with running("[log]\nslow_request_ms = 1\n" + export_to(receiver.url, ratio=0.0)) as node:
            assert node.api("GET", "/changes?wait=1", own=True, headers={**new_trace()[1], "X-Request-Id": "poll"}).status_code == 200
        assert not receiver.requests
        assert not logged(node, "slow request", "poll")


@pytest.mark.parametrize("tracing", [True, False])
def test_tracing_can_be_turned_off(tracing):
    with running(f"[log]\nslow_request_ms = 1\n[telemetry]\ntracing = {str(tracing).lower()}\n") as node:
        response = new_user(node, {"X-Request-Id": "order-7"})
        assert response.status_code == 201
    assert response.headers.get("X-Request-Id") == ("order-7" if tracing else None)
    if not tracing:
        assert not any("slow request" in line or "order-7" in line for line in node.log)


def test_probes_and_scrapes_are_neither_exported_nor_slow(traced, receiver):
    node, (probe, headers), (request, later) = traced[0], new_trace(), new_trace()
    for path in ("/plugins/restapi/v1/system/readiness", "/plugins/restapi/v1/system/liveness", "/metrics"):
        requests.get(node.url + path, headers=headers, timeout=TIMEOUT)
    node.api("GET", "/users", headers=later)
    eventually(lambda: receiver.trace(request), "the trace of a later request")
    assert not receiver.trace(probe) and not logged(node, "slow request", probe)


@pytest.mark.smoke
def test_a_dead_collector_costs_only_spans():
    with running(export_to(f"http://127.0.0.1:{free_ports(1)[0]}")) as node:
        assert new_user(node, {}).status_code == 201
        eventually(lambda: failed(node), "dropped spans")
        eventually(lambda: any("cannot export traces" in line for line in node.log), "a warning")
        assert span_metric(node, "exported_total") == 0


def test_export_resumes_after_errors_and_a_hanging_collector_blocks_nothing():
    with contextlib.closing(OtlpReceiver()) as receiver:
        receiver.status = 503
        with running(export_to(receiver.url)) as node:
            node.api("GET", "/users")
            eventually(lambda: failed(node), "dropped spans")
            receiver.status = 200
            eventually(lambda: node.api("GET", "/users").ok and span_metric(node, "exported_total"), "exported spans")

            receiver.responds.clear()
            before = len(receiver.requests)
            eventually(lambda: node.api("GET", "/users").ok and len(receiver.requests) > before, "a request that hangs")
            assert new_user(node, {}).status_code == 201


def test_an_unreadable_ca_file_stops_the_start():
    node = Node('[telemetry]\notlp_endpoint = "https://127.0.0.1:1"\notlp_ca = "/nonexistent/ca.pem"\n', start=False)
    with node.folder:
        result = subprocess.run(node.command, env=node.environment, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    assert result.returncode != 0
    assert "telemetry.otlp_ca: /nonexistent/ca.pem" in result.stderr
