"""`hearth manifest` of both releases works during a rolling upgrade."""

import pytest

from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.node import OLD


def team(name):
    return f"groups: {{{name}: {{members: {{admin: member}}}}}}\nrooms: {{lobby: {{groupAffiliations: {{{name}: member}}}}}}\nproperties: {{team: {name}}}\n"


@pytest.mark.needs("release")
def test_both_commands_work_in_a_mixed_cluster(cleanup, monkeypatch):
    nodes = start_cluster(founder=OLD)
    for node in nodes:
        cleanup.callback(node.kill)
    old = next(node for node in nodes if node.command[0] == OLD)
    new = next(node for node in nodes if node.command[0] != OLD)

    run_cli(old, "manifest", "apply", "-", stdin=team("One"), check=True)
    run_cli(new, "manifest", "apply", "-", stdin=team("Two"), check=True)

    monkeypatch.setenv("HEARTH_BIN", OLD)
    run_cli(old, "manifest", "apply", "-", stdin=team("Three"), check=True)
    run_cli(new, "manifest", "apply", "-", stdin=team("Four"), check=True)
    assert list(old.api("GET", "/rooms/lobby", own=True).json()["groupAffiliations"]) == ["Four", "One", "Three", "Two"]
