"""Zones from the configuration file to the status, across the loss of a node and a restart of all others."""

import time
from concurrent.futures import ThreadPoolExecutor

from harness.cli import run_cli
from harness.cluster import leader, start_cluster
from harness.health import expect, node_name, overview
from harness.metrics import is_leader, metric
from harness.network import Network
from harness.node import Node
from harness.waiting import eventually

ZONES = "aaabbc"


def test_voters_and_the_leader_follow_the_zones():
    nodes = start_cluster(6, config=lambda at: f'[cluster]\nzone = "{ZONES[at]}"\nswap_after_s = 2\ntransfer_after_ms = 500\n')
    try:
        first, *_, lone = nodes
        ids = [overview(node)["nodeId"] for node in nodes]
        eventually(lambda: overview(first)["toleratesZoneFailure"], "voters in every zone")
        assert "zones      Tolerates the loss of any one zone.\n" in run_cli(first, "cluster", "status", via="url").stdout

        def transfer(to):
            return first.api("POST", "/cluster/transfer", own=True, params={"to": ids[to]})

        def set_leader_zone(zone):
            return run_cli(first, "property", "set", "cluster.leaderZone", zone, via="url").returncode

        chosen = 4 if leader(nodes) is nodes[3] else 3
        eventually(lambda: transfer(chosen).ok, "the transfer")
        time.sleep(2)  # the senior member would have taken over again
        assert is_leader(nodes[chosen])

        def has_recorded(series):
            [own] = first.api("GET", "/cluster/history", own=True, params={"series": series, "node": ids[0]}).json()["nodes"]
            return any(own["series"][0]["max"])

        eventually(lambda: has_recorded("leader_changes") and has_recorded("round_trip"), "the history of the transfer")

        assert set_leader_zone("not a zone") != 0
        assert set_leader_zone("d") == 0
        expect(first, "zones", "warning", "no node is in zone d")
        assert set_leader_zone("c") == 0
        eventually(lambda: is_leader(lone), "a leader in zone c")
        assert "not in cluster.leaderZone" in eventually(lambda: (answer := transfer(3)).status_code == 400 and answer.text, "a refusal")

        for node in nodes:
            node.process.kill()
            node.process.wait()
        with ThreadPoolExecutor(len(nodes)) as pool:
            list(pool.map(Node.resume, nodes[:-1]))
        eventually(lambda: overview(first)["learners"] == [ids[-1]], "the swap")
        status = overview(first)
        assert {node["id"]: node["zone"] for node in status["nodes"]} == dict(zip(ids, ZONES, strict=True))
        assert status["toleratesZoneFailure"] is False

        lone.resume()
        eventually(lambda: is_leader(lone), "the return of its seat and of leadership")
        eventually(lambda: metric(first, 'hearth_cluster_zone_failure_tolerated{zone="a"}') == 1, "the metric")
    finally:
        for node in nodes:
            node.kill()


def incidents(node):
    return node.api("GET", "/cluster/incidents", own=True).json()["incidents"]


def test_a_zone_that_is_cut_off_is_one_incident_and_its_removal_a_finding_until_it_is_accepted(cleanup):
    network = Network()
    nodes = start_cluster(5, network, lambda at: f'[cluster]\nzone = "{"aabbc"[at]}"\n')
    for node in nodes:
        cleanup.callback(node.kill)
    first, lost = nodes[0], nodes[2:4]
    eventually(lambda: overview(first)["toleratesZoneFailure"], "voters in every zone")
    names = sorted(node_name(first, overview(node)["nodeId"]) for node in lost)
    ids = [overview(node)["nodeId"] for node in lost]

    links = [network.link(*pair) for one in (2, 3) for other in (0, 1, 4) for pair in ((one, other), (other, one))]
    for link in links:
        link.clear()
    message = f"zone b is unreachable ({', '.join(names)})"
    eventually(lambda: message in [one["message"] for one in incidents(first)], "the incident")
    eventually(lambda: any(one["check"] == "quorum" for one in incidents(lost[0])), "the view of the other side")
    assert "unreachable from here" in overview(lost[0])["health"]["summary"]

    for link in links:
        link.set()

    def outages(node):
        return [(one["message"], len(one["subjects"]), bool(one["endDate"])) for one in incidents(node) if one["check"] in ("members", "quorum")]

    eventually(lambda: outages(first) == outages(lost[0]) == [(message, 2, True)], "one incident on both sides")

    for node, member in zip(lost, ids, strict=True):
        node.halt()
        eventually(lambda member=member: first.api("DELETE", f"/cluster/nodes/{member}", own=True).ok, "the removal")
    expect(first, "redundancy", "warning", "no longer tolerates the loss of any one zone")
    run_cli(first, "cluster", "accept-tolerance", check=True)
    expect(first, "redundancy", None)
