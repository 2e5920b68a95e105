"""Evaluates the shipped Prometheus rules against real scrapes."""

import json
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Callable

import requests

from harness.needs import require
from harness.node import Node
from harness.paths import ROOT
from harness.waiting import TIMEOUT

# Of 30 seconds each.
STEPS = 40


def _scrape(node: Node, instance: int) -> dict[str, float]:
    page = requests.get(f"{node.url}/metrics", timeout=TIMEOUT).text
    samples = re.findall(r"^(\w+)(?:\{(.*)\})? (\S+)$", page, re.MULTILINE)
    return {f'{name}{{job="hearth",instance="n{instance}",{labels}}}': float(value) for name, labels, value in samples}


def scrape(nodes: list[Node]) -> dict[str, float]:
    """The samples of the nodes that are running."""
    return {key: value for at, node in enumerate(nodes) if node.process.poll() is None for key, value in _scrape(node, at).items()}


def firing(nodes: list[Node], meanwhile: Callable[[], object] = lambda: None) -> list[dict[str, str]]:
    """The labels of the alerts that fire if the nodes stay as they are for 20 minutes, and their counters keep growing as in `meanwhile`."""
    before, series = scrape(nodes), {}
    meanwhile()
    for key, value in scrape(nodes).items():
        growth = value - before.get(key, 0) if key.partition("{")[0].endswith(("_total", "_bucket")) else 0
        series[key] = f"{value:f}+{growth:f}x{STEPS}"
    return _alerts(series, 'ALERTS{alertstate="firing"}', STEPS)


def fired(scrapes: list[dict[str, float]]) -> list[dict[str, str]]:
    """The labels of the alerts that fire at any time during these scrapes, which are 30 seconds apart."""
    series = {key: " ".join(f"{one[key]:f}" if key in one else "stale" for one in scrapes) for key in set().union(*scrapes)}
    return _alerts(series, 'max_over_time(ALERTS{alertstate="firing"}[1d])', len(scrapes) - 1)


def _alerts(values: dict[str, str], expression: str, steps: int) -> list[dict[str, str]]:
    require("promtool")
    series = [{"series": key, "values": value} for key, value in values.items()]
    # promtool prints the samples that a test does not expect.
    query = {"expr": expression, "eval_time": f"{steps * 30}s", "exp_samples": []}
    tests = [{"interval": "30s", "input_series": series, "promql_expr_test": [query]}]
    with tempfile.TemporaryDirectory() as folder:
        file = pathlib.Path(folder) / "test.yml"
        file.write_text(json.dumps({"rule_files": [str(ROOT / "deploy/alerts.yml")], "evaluation_interval": "30s", "tests": tests}))
        done = subprocess.run(["promtool", "test", "rules", file], capture_output=True, text=True, check=False)
    output = done.stdout + done.stderr
    alerts = [dict(re.findall(r'(\w+)=\\?"([^"\\]*)', labels)) for labels in re.findall(r"\{([^{}]*alertname[^{}]*)\}", output)]
    assert (done.returncode == 0) == (not alerts), output
    return alerts
