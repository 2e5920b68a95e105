"""The Prometheus rules, evaluated against scrapes of a rolling upgrade as the manual describes it."""

import os
import time

import pytest

from harness.alerts import fired, scrape
from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.health import overview
from harness.node import OLD
from harness.waiting import eventually

# The health metrics are refreshed this often, in seconds.
REFRESH = 5


@pytest.mark.needs("promtool", "release")
def test_a_rolling_upgrade_raises_no_critical_alert(cleanup):
    nodes, scrapes = start_cluster(binary=OLD), []
    for node in nodes:
        cleanup.callback(node.kill)

    def hold():
        """Three minutes of the current state."""
        time.sleep(REFRESH + 1)
        scrapes.extend([scrape(nodes)] * 6)

    hold()
    for node in nodes:
        run_cli(node, "cluster", "drain", check=True)
        hold()
        node.halt()
        hold()
        node.resume(os.environ["HEARTH_BIN"])
        eventually(lambda: all(one["up"] for one in overview(node)["nodes"]), "the upgraded node")  # noqa: B023
        hold()
    alerts = fired(scrapes)
    assert [one for one in alerts if one["severity"] == "critical"] == []
    assert "HearthNodeUnreachable" not in {one["alertname"] for one in alerts}

    # The same scrapes do raise that alert for a node that stops without a drain.
    assert run_cli(nodes[0], "cluster", "undrain").returncode == 0
    nodes[0].halt()
    hold()
    assert "HearthNodeUnreachable" in {one["alertname"] for one in fired(scrapes)}
