"""The alert rules and the dashboard work on a real Prometheus that scrapes two releases as the Prometheus Operator would."""

import contextlib
import json
import re
import subprocess

import pytest
import requests
import yaml

from harness.needs import find_program, require
from harness.node import Node
from harness.paths import ROOT
from harness.ports import free_address
from harness.rest import create_user
from harness.servers.kubernetes import CHART, run
from harness.waiting import TIMEOUT, eventually

# Prometheus is in the same package as promtool.
pytestmark = pytest.mark.needs("helm", "promtool")

DASHBOARD = json.loads((ROOT / "deploy/grafana.json").read_text())
EXPRESSIONS = [(panel["title"], target["expr"]) for panel in DASHBOARD["panels"] for target in panel.get("targets", [])]


def scrape_config(namespace: str, node: Node) -> dict:
    """The operator sets its own target labels first, and then applies the relabelings of the ServiceMonitor."""
    options = ["--namespace", namespace, "--kube-version", "1.30.0", "--set", "domain=example.org,metrics.serviceMonitor.enabled=true"]
    monitor = run("helm", "template", "hearth", CHART, *options, "--show-only", "templates/servicemonitor.yaml")
    (endpoint,) = yaml.safe_load(monitor.stdout)["spec"]["endpoints"]

    labels = {"namespace": namespace, "service": "hearth-nodes", "job": "hearth-nodes", "pod": "hearth-0", "container": "hearth"}
    labels |= {"endpoint": endpoint["port"], "__meta_kubernetes_pod_name": "hearth-0"}
    rules = [{re.sub("([A-Z])", r"_\1", key).lower(): value for key, value in rule.items()} for rule in endpoint["relabelings"]]
    return {"job_name": namespace, "relabel_configs": rules, "static_configs": [{"targets": [node.url.removeprefix("http://")], "labels": labels}]}


@pytest.fixture(scope="module")
def query(tmp_path_factory):
    """Production is drained, and has one user. Staging has two."""
    require("helm", "promtool")
    folder, address = tmp_path_factory.mktemp("prometheus"), free_address()

    def query(expression: str) -> list[dict]:
        for name, value in {"$job": "production/hearth", "$instance": "hearth-0", "$__rate_interval": "1m"}.items():
            expression = expression.replace(name, value)
        return requests.get(f"http://{address}/api/v1/query", {"query": expression}, timeout=TIMEOUT).json()["data"]["result"]

    def has_scraped_traffic() -> bool:
        assert production.api("GET", "/system/readiness").status_code == 503
        assert production.api("GET", "/users").ok
        with contextlib.suppress(requests.RequestException):  # Prometheus is starting
            return len(query("hearth_build_info")) == 2 and bool(query('rate(hearth_rest_requests_total{status="503"}[1m]) > 0'))
        return False

    with contextlib.ExitStack() as stack:
        production, staging = Node(), Node()
        for node in (production, staging):
            stack.callback(node.kill)
        create_user(staging.serving(), "ann")
        assert production.serving().api("POST", "/cluster/drain", own=True).ok

        scrapes = [scrape_config("production", production), scrape_config("staging", staging)]
        (folder / "prometheus.yml").write_text(json.dumps({"global": {"scrape_interval": "1s"}, "scrape_configs": scrapes}))
        options = [f"--web.listen-address={address}", f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/data"]
        prometheus = stack.enter_context(subprocess.Popen([find_program("prometheus"), *options]))
        stack.callback(prometheus.kill)
        eventually(has_scraped_traffic, "two scrapes")
        yield query


def panel(query, title: str) -> list[dict]:
    return query(next(expression for name, expression in EXPRESSIONS if name == title))


def test_no_label_of_the_operator_displaces_one_of_hearth(query):
    assert not {label for series in query('{__name__=~"hearth_.+"}') for label in series["metric"] if label.startswith("exported_")}
    assert any(series["metric"]["endpoint"].endswith("/users") for series in panel(query, "Requests by endpoint"))


def test_the_failed_probes_of_a_drained_node_are_not_errors(query):
    groups = yaml.safe_load((ROOT / "deploy/alerts.yml").read_text())["groups"]
    (rule,) = (rule for group in groups for rule in group["rules"] if rule["alert"] == "HearthErrors")
    assert query(rule["expr"]) == []


def test_the_dashboard_shows_one_cluster(query):
    assert [variable["name"] for variable in DASHBOARD["templating"]["list"]] == ["datasource", "job", "instance"]
    assert [series["value"][1] for series in panel(query, "Users, groups, rooms")] == ["1"]
    for title, expression in EXPRESSIONS:
        assert expression.count('job=~"$job"') == expression.count("$instance") > 0, title
        assert all(series["metric"].get("job") != "staging/hearth" for series in query(expression)), title
