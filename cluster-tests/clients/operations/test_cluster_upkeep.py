"""The cluster secret is rotated without an outage, and seeds that are gone or foreign are reported."""

import pytest

from harness.cluster import start_cluster
from harness.health import expect, finding, overview
from harness.node import CLUSTER_SECRET
from harness.offline import create_group, groups, rejoin_empty
from harness.ports import free_ports
from harness.waiting import eventually

NEW_SECRET = "another-cluster-secret-4567"


@pytest.fixture
def nodes():
    nodes = start_cluster()
    yield nodes
    assert [node.stop() for node in nodes] == [0] * 3


def test_three_rolling_restarts_rotate_the_secret(nodes):
    for own, accepted in ((CLUSTER_SECRET, NEW_SECRET), (NEW_SECRET, CLUSTER_SECRET), (NEW_SECRET, None)):
        for node in nodes:
            node.environment.pop("HEARTH_CLUSTER_ACCEPTED_SECRET", None)
            node.environment |= {"HEARTH_CLUSTER_SECRET": own} | ({"HEARTH_CLUSTER_ACCEPTED_SECRET": accepted} if accepted else {})
            node.restart()
            eventually(lambda node=node: all(one["reachable"] and one["up"] for one in overview(node)["nodes"]), "all nodes")
    create_group(nodes[0], "After")
    assert groups(nodes[2]) == {"After"}
    nodes[2].environment["HEARTH_CLUSTER_SECRET"] = CLUSTER_SECRET
    nodes[2].restart()
    # A status that the node sent before its restart counts for ten seconds.
    eventually(lambda: sum(one["reachable"] for one in overview(nodes[0])["nodes"]) == 2, "that the old secret is refused")


def test_a_replacement_that_founds_its_own_cluster_is_reported_and_stops_no_member(nodes):
    one, two, replaced = nodes
    create_group(one, "Before")
    replaced.halt()
    right = list(replaced.command)
    replaced.command[right.index("--cluster-seeds") + 1] = right[right.index("--cluster-listen") + 1]
    replaced.command[right.index("--cluster-bootstrap-expect") + 1] = "1"
    rejoin_empty(replaced)
    two.restart()
    assert groups(two) == {"Before"}
    for node in (two, replaced):
        eventually(lambda node=node: node.api("GET", "/system/readiness").ok, "that the restarted node is ready")
        expect(node, "foreign_cluster", "critical", "founded separately")
    replaced.halt()
    replaced.command = right
    rejoin_empty(replaced)
    assert groups(replaced) == {"Before"}
    eventually(lambda: not finding(one, "foreign_cluster"), "the end of the conflict")


def test_a_node_whose_seeds_are_all_gone_says_so(nodes):
    seeds = nodes[1].command.index("--cluster-seeds") + 1
    nodes[1].command[seeds] = ",".join(f"127.0.0.1:{port}" for port in free_ports(3))
    nodes[1].restart()
    expect(nodes[0], "seeds", "warning", "update cluster.seeds")
