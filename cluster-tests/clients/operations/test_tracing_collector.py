"""The OpenTelemetry Collector accepts Hearth's traces."""

import contextlib
import re
import subprocess

import pytest

from harness.cluster import leader_and_follower, start_cluster
from harness.needs import find_collector
from harness.node import is_listening
from harness.ports import free_ports
from harness.waiting import TIMEOUT, eventually

COLLECTOR = find_collector()
TRACE, PARENT = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
SPAN_NAME = rf"Trace ID +: {TRACE}\n.*\n.*\n +Name +: (.*)"
CONFIG = """
receivers: {otlp: {protocols: {http: {endpoint: "127.0.0.1:%d"}}}}
exporters: {debug: {verbosity: detailed}}
service:
  telemetry: {metrics: {level: none}}
  pipelines: {traces: {receivers: [otlp], exporters: [debug]}}
"""


@pytest.mark.slow
@pytest.mark.needs("otelcol")
def test_the_collector_prints_a_forwarded_write_as_one_trace_of_two_nodes(tmp_path):
    [port], config, output = free_ports(1), tmp_path / "collector.yaml", tmp_path / "collector.log"
    config.write_text(CONFIG % port)
    with contextlib.ExitStack() as stack:
        collector = subprocess.Popen([COLLECTOR, "--config", config], stdout=stack.enter_context(output.open("w")), stderr=subprocess.STDOUT)
        stack.callback(collector.wait, TIMEOUT)
        stack.callback(collector.kill)
        eventually(lambda: is_listening("127.0.0.1", port), "the collector")
        nodes = start_cluster(config=f'[telemetry]\notlp_endpoint = "http://127.0.0.1:{port}"\nsample_ratio = 1\n')
        for node in nodes:
            stack.callback(node.stop)
        _, follower = leader_and_follower(nodes)
        account = {"username": "private-name", "password": "private-password"}
        assert follower.api("POST", "/users", json=account, headers={"traceparent": f"00-{TRACE}-{PARENT}-01"}).status_code == 201
        expected = [TRACE, PARENT, "service.name: Str(hearth)", "http.response.status_code: Int(201)", "POST /plugins/restapi/v1/users"]
        names = {"authentication", "hashing", "forward", "hearth.cluster.v1.Cluster/Propose", "commit", "apply"}
        eventually(lambda: names <= set(re.findall(SPAN_NAME, output.read_text())), "the spans in the collector's output")
    assert all(text in output.read_text() for text in expected)
    assert "private-" not in output.read_text()
