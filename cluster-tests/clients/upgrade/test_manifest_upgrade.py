"""`hearth manifest` of both releases works during a rolling upgrade."""

import pytest

from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.node import OLD
from harness.servers.haproxy import balanced


def team(name):
    return f"groups: {{{name}: {{members: {{admin: member}}}}}}\nrooms: {{lobby: {{groupAffiliations: {{{name}: member}}}}}}\nproperties: {{team: {name}}}\n"


@pytest.mark.needs("release", "haproxy")
def test_both_commands_work_in_a_mixed_cluster(cleanup, monkeypatch):
    nodes = start_cluster(founder=OLD)
    for node in nodes:
        cleanup.callback(node.kill)
    old = next(node for node in nodes if node.command[0] == OLD)
    new = next(node for node in nodes if node.command[0] != OLD)

    refused = run_cli(old, "manifest", "apply", "-", stdin=team("Nobody"))
    assert refused.returncode == 1 and "nothing was changed; upgrade a node" in refused.stderr

    # Each node gets one of the first attempts.
    with balanced(nodes) as balancer:
        for name in ("One", "Two", "Three"):
            applied = run_cli(new, "manifest", "apply", "-", stdin=team(name), environment={"HEARTH_URL": balancer.url}, check=True)
            assert "not atomic" in applied.stderr

    monkeypatch.setenv("HEARTH_BIN", OLD)
    run_cli(new, "manifest", "apply", "-", stdin=team("Four"), check=True)
    assert list(old.api("GET", "/rooms/lobby", own=True).json()["groupAffiliations"]) == ["Four", "One", "Three", "Two"]
