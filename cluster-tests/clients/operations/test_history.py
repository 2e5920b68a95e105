"""The metrics history: what it records, and that it survives restarts, crashes, damage and the loss of the quorum."""

import json
import os
import subprocess

import pytest

from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.node import Node
from harness.process import crash
from harness.rest import create_user, node_id
from harness.waiting import eventually


def get(node, /, **parameters):
    return node.api("GET", "/cluster/history", own=True, params=parameters)


def own(node, **parameters):
    """The history of the node that is asked."""
    (history,) = get(node, node=node_id(node), **parameters).json()["nodes"]
    return history


def samples(node, name, /, **parameters):
    """The recorded means of one of the node's own series, by time."""
    answer = get(node, node=node_id(node), series=name, **parameters).json()
    (series,) = answer["nodes"][0]["series"]
    return {answer["startDate"] + at * answer["stepSeconds"] * 1000: mean for at, mean in enumerate(series["mean"]) if mean is not None}


def events(node, kind):
    return [event["text"] for event in own(node)["events"] if event["kind"] == kind]


def saved_samples(node):
    """Samples of the memory that are in the file: a sample is saved before the next one is taken."""
    eventually(lambda: len(samples(node, "memory")) >= 2, "two samples")
    return dict(list(samples(node, "memory").items())[:-1])


def run_history(node, *arguments):
    return run_cli(node, "cluster", "history", *arguments, via="url", check=True)


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster()
    yield nodes
    for node in nodes:
        node.kill()


def test_any_node_returns_thirty_days_of_all_nodes(nodes):
    def complete():
        answer = get(nodes[1], range="30d", series="memory").json()
        return all(node["series"] and any(node["series"][0]["mean"]) for node in answer["nodes"])

    eventually(complete, "a sample of every node")
    answer = get(nodes[1], range="30d").json()
    points = (answer["endDate"] - answer["startDate"]) // 1_800_000
    assert answer["stepSeconds"] == 1800 and points in (1440, 1441)
    assert [node["id"] for node in answer["nodes"]] == sorted(map(node_id, nodes))
    for node in answer["nodes"]:
        assert node["error"] is None and len(node["series"]) == 18
        assert all(len(series["mean"]) == len(series["max"]) == points and series["mean"][0] is None for series in node["series"])
        assert next(series["unit"] for series in node["series"] if series["name"] == "memory") == "bytes"


def test_requests_and_writes_are_recorded(nodes):
    def recorded():
        nodes[0].api("POST", "/system/properties", json={"key": "test.history", "value": os.urandom(4).hex()})
        latencies = ("request_latency", "request_latency_p99", "fsync_time", "fsync_time_p99")
        return all(any(samples(nodes[0], name).values()) for name in ("requests", "writes", "cpu", "disk_free", *latencies))

    eventually(recorded, "a value in every series")


@pytest.mark.parametrize(
    ("parameters", "status", "message"),
    [
        ({"range": "yesterday"}, 400, "positive number"),
        ({"range": "31d"}, 400, "at most 30 days"),
        ({"range": "7d", "step": "1m"}, 400, "multiple of 1800 seconds"),
        ({"range": "1h", "startTime": 1}, 400, "not both"),
        ({"startTime": 2, "endTime": 1}, 400, "before the end"),
        ({"endTime": 2**63 - 1}, 400, "9999"),
        ({"endTime": "now"}, 400, "endTime must be a whole number"),
        ({"series": "memory,colour"}, 400, "Unknown series"),
        ({"since": "1h"}, 400, "Unknown parameter"),
        ({"startTime": 2**35}, 400, "in the future"),
        ({"node": 999_999}, 404, "no such node"),
    ],
)
def test_a_bad_query_is_refused(nodes, parameters, status, message):
    answer = get(nodes[0], **parameters)
    assert answer.status_code == status and message in answer.json()["message"]


def test_the_command_prints_summaries_events_and_points(nodes):
    eventually(lambda: samples(nodes[0], "memory"), "a sample")
    assert "MiB" in run_history(nodes[0], "--series", "memory").stdout
    assert run_history(nodes[0], "--series", "memory", "-q").stdout == "memory\n"
    assert "Started version" in run_history(nodes[0], "--events", "--since", "30d").stdout
    assert json.loads(run_history(nodes[0], "--range", "24h", "--json").stdout)["stepSeconds"] == 60


def test_the_history_survives_a_shutdown_a_crash_and_damage():
    node = Node().serving()
    try:
        before = saved_samples(node)
        crash(node)
        node.resume()
        node.restart()
        assert events(node, "restart")[1:] == ["Restarted after a crash or power loss", "Restarted after a clean shutdown"]
        node.halt()
        with open(node.data / "metrics-history-2", "r+b") as file:
            file.seek(20_000)  # among the unused slots for events
            file.write(b"garbage")
        node.resume()
        assert len(events(node, "damage")) == 1 and any("history file was damaged" in line for line in node.log)
        assert before.items() <= samples(node, "memory").items()
    finally:
        node.kill()


def test_the_history_can_be_turned_off():
    nodes = start_cluster(config="[telemetry]\nhistory = false\n")
    try:
        assert [node["error"].count("turned off") for node in get(nodes[0]).json()["nodes"]] == [1, 1, 1]
        eventually((nodes[0].data / "metrics-history-2").exists, "the record of the start")
        assert b"Started version" in (nodes[0].data / "metrics-history-2").read_bytes()
    finally:
        for node in nodes:
            node.kill()


@pytest.mark.timing
def test_elections_are_recorded_and_the_history_works_without_a_quorum(nodes):
    """It comes last, because it kills nodes."""
    create_user(nodes[0], "ann")
    leader = eventually(lambda: next((node for node in nodes if node.api("GET", "/cluster", own=True).json()["state"] == "leader"), None), "a leader")
    survivor, other = (node for node in nodes if node is not leader)
    before, elections = saved_samples(survivor), len(events(survivor, "election"))
    lost = {node_id(leader), node_id(other)}
    crash(leader)
    eventually(lambda: len(events(survivor, "election")) > elections, "the election")
    crash(other)
    eventually(lambda: events(survivor, "quorum")[-1:] == ["Lost contact with a majority"], "the loss of the quorum")
    crash(survivor)
    survivor.resume()
    assert events(survivor, "restart")[-1] == "Restarted after a crash or power loss"
    restarted = max(event["eventDate"] for event in own(survivor)["events"])
    eventually(lambda: max(samples(survivor, "memory")) > restarted, "a new sample")
    assert before.items() <= samples(survivor, "memory").items()
    errors = {node["id"]: node["error"] for node in get(survivor).json()["nodes"] if node["error"]}
    assert set(errors) == lost and all("is unreachable" in error for error in errors.values())
    assert "is unreachable" in run_history(survivor).stderr
    with pytest.raises(subprocess.CalledProcessError) as failed:
        run_history(survivor, "--node", str(min(lost)))
    assert failed.value.returncode == 5
    eventually(lambda: events(survivor, "quorum")[-1] == "Lost contact with a majority", "the missing quorum")
    other.resume()
    eventually(lambda: events(survivor, "quorum")[-1] == "Regained contact with a majority", "the return of the quorum")
