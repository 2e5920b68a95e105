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


def _scrape(node: Node) -> dict[str, float]:
    page = requests.get(f"{node.url}/metrics", timeout=TIMEOUT).text
    return {series: float(value) for series, value in re.findall(r"^([^#].*) (\S+)$", page, re.MULTILINE)}


def firing(nodes: list[Node], meanwhile: Callable[[], object] = lambda: None) -> list[dict[str, str]]:
    """The labels of the alerts that fire if the nodes stay as they are for 20 minutes, and their counters keep growing as in `meanwhile`."""
    require("promtool")
    first = [_scrape(node) for node in nodes]
    meanwhile()
    series = []
    for number, (before, node) in enumerate(zip(first, nodes, strict=True)):
        for key, value in _scrape(node).items():
            name, _, labels = key.rstrip("}").partition("{")
            growth = value - before.get(key, 0) if name.endswith(("_total", "_bucket")) else 0
            series.append({"series": f'{name}{{job="hearth",instance="n{number}",{labels}}}', "values": f"{value:f}+{growth:f}x{STEPS}"})
    # promtool prints the samples that a test does not expect.
    query = {"expr": 'ALERTS{alertstate="firing"}', "eval_time": f"{STEPS * 30}s", "exp_samples": []}
    tests = [{"interval": "30s", "input_series": series, "promql_expr_test": [query]}]
    with tempfile.TemporaryDirectory() as folder:
        file = pathlib.Path(folder) / "test.yml"
        file.write_text(json.dumps({"rule_files": [str(ROOT / "deploy/alerts.yml")], "evaluation_interval": "30s", "tests": tests}))
        done = subprocess.run(["promtool", "test", "rules", file], capture_output=True, text=True, check=False)
    output = done.stdout + done.stderr
    alerts = [dict(re.findall(r'(\w+)=\\?"([^"\\]*)', labels)) for labels in re.findall(r"\{([^{}]*alertname[^{}]*)\}", output)]
    assert (done.returncode == 0) == (not alerts), output
    return alerts
