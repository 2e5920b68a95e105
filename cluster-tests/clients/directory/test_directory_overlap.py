"""Syncs that overlap on different nodes apply and audit each change once."""

from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from directory.groups import group
from directory.identity import delete, user
from harness.cluster import start_cluster
from harness.directory import company, renew, use
from harness.servers import slapd as directory
from harness.servers.slapd import OPEN

GROUPS = [f"Team{number}" for number in range(20)]


@pytest.fixture
def slapd():
    server = directory.start()
    users = [user(f"user{number}") for number in range(10)]
    server.modify(OPEN, "\n".join([company(OPEN), *users, *(group(name, "user0") for name in GROUPS)]))
    yield server
    server.stop()


@pytest.fixture
def nodes(slapd):
    nodes = start_cluster(config=f'[directory]\nca = "{slapd.certificate}"')
    yield nodes
    for node in nodes:
        node.kill()


def sync_everywhere(nodes):
    """How often each change from the directory has been audited so far."""
    with ThreadPoolExecutor(len(nodes)) as pool:
        list(pool.map(renew, nodes))
    entries = nodes[0].api("GET", "/logs/security?limit=1000").json()["logs"]
    return Counter(entry["summary"] for entry in entries if "the directory" in entry["summary"])


@pytest.mark.needs("slapd")
def test_each_change_is_audited_once(slapd, nodes):
    use(nodes[0], slapd.settings(OPEN))
    expected = {f"the group {name} has changed in the directory": 1 for name in GROUPS}
    expected["10 people came from the directory, and 0 changed"] = 1
    assert sync_everywhere(nodes) == expected

    slapd.modify(OPEN, "\n".join([delete("user9"), delete("Team0")]))
    expected["1 people have left the directory, and are locked"] = 1
    expected["groups have left the directory, and are empty"] = 1
    assert sync_everywhere(nodes) == expected
