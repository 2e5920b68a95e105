"""A cluster of any earlier release, which was killed during writes, serves once a majority has started with this one."""

import fcntl
import itertools
import os
import pathlib
import subprocess
import tempfile

import pytest
import requests

from harness.chat_api import archived
from harness.contents.run import unpack
from harness.formats import NEWEST_FORMAT, RELEASED_FORMAT
from harness.health import overview
from harness.offline import assert_identical, create_group, groups, start_all
from harness.waiting import TIMEOUT, eventually
from upgrade import killed_clusters as killed

COMPACTING = "[store]\nsnapshot_log_entries = 10\nkept_log_bytes = 0\n"
FORMATS = range(1, RELEASED_FORMAT + 1)
SOURCES = ("log", "snapshot")


def cases():
    """Every combination. Each format has one that is not slow, and together those have each role with each source."""
    for store_format, dead, source in itertools.product(FORMATS, killed.ROLES, SOURCES):
        is_regular = (dead, source) == (killed.ROLES[store_format % 3], SOURCES[store_format % 2])
        regular = pytest.mark.smoke if store_format == RELEASED_FORMAT - 1 else ()
        yield pytest.param(store_format, dead, source, marks=regular if is_regular else pytest.mark.slow)


def unpacked(cleanup, store_format):
    """The nodes by role, not started. Waits until no other test on this machine uses their addresses."""
    lock = pathlib.Path(tempfile.gettempdir()) / f"hearth-killed-{store_format}-{os.getuid()}.lock"
    fcntl.flock(cleanup.enter_context(lock.open("w")), fcntl.LOCK_EX)

    nodes = killed.members(store_format)
    for role, node in nodes.items():
        unpack(killed.store(store_format, role), node.folder.name)
        cleanup.callback(lambda node=node: node.follower and node.kill())
    return nodes


def snapshots(node):
    return set(node.data.glob("snapshots/*.snapshot"))


def purge_logs(nodes):
    """Writes until each node has replaced its snapshot twice, and so has purged all entries from before."""
    seen = [snapshots(node) for node in nodes]

    def are_purged():
        for _ in range(5):
            nodes[0].api("POST", "/system/properties", json={"key": "filler", "value": "x"})
        for node, own in zip(nodes, seen):
            own |= snapshots(node)
        return all(len(own) > 2 for own in seen)

    eventually(are_purged, "two snapshots")


def assert_complete(node):
    assert groups(node) - set(killed.UNCOMMITTED_GROUPS) == {*killed.EARLY_GROUPS, *killed.LATE_GROUPS, "upgraded"}
    assert sorted(message["body"] for message in archived(node, "bob")) == [killed.EARLY_MESSAGE, killed.LATE_MESSAGE]


@pytest.mark.parametrize(("store_format", "dead", "source"), list(cases()))
def test_a_majority_serves_every_acknowledged_write_and_the_dead_member_catches_up(cleanup, store_format, dead, source):
    nodes = unpacked(cleanup, store_format)
    third = nodes.pop(dead)
    majority = list(nodes.values())
    if source == "snapshot":
        for node in majority:
            node.data.with_name("hearth.toml").write_text(COMPACTING)

    start_all(majority)
    create_group(majority[0], "upgraded")
    for node in majority:
        assert_complete(node)
        assert overview(node)["format"] == RELEASED_FORMAT, "the dead member may return with the last release"
    if source == "snapshot":
        purge_logs(majority)

    old_snapshots = snapshots(third)
    start_all([third])
    eventually(lambda: overview(third).get("format") == NEWEST_FORMAT, "the newest format")
    assert_complete(third)
    assert (snapshots(third) != old_snapshots) == (source == "snapshot")
    assert_identical([third, *majority])
    assert groups(third) == groups(majority[0])
    assert dead != "leader" or groups(third).isdisjoint(killed.UNCOMMITTED_GROUPS)


def test_a_minority_is_live_but_serves_nothing_and_says_whom_it_waits_for(cleanup):
    node = unpacked(cleanup, RELEASED_FORMAT - 1)["leader"]
    node._start()

    line = eventually(lambda: next((line for line in node.log if "waiting for the upgrade" in line), None), "the reason")
    assert f"from store format {RELEASED_FORMAT - 1} to {RELEASED_FORMAT}" in line
    assert line.count("it does not answer") == 2

    url = f"http://{node.command[node.command.index('--rest-listen') + 1]}/plugins/restapi/v1"
    paths = ("/system/liveness", "/system/readiness", "/groups?consistency=local")
    assert [requests.get(url + path, timeout=TIMEOUT).status_code for path in paths] == [200, 503, 503]
    node.halt()


def test_a_member_with_the_wrong_domain_exits_before_it_can_raise_the_format(cleanup):
    node = unpacked(cleanup, RELEASED_FORMAT - 1)["leader"]
    node.command[node.command.index("--domain") + 1] = "unrelated.example"

    started = subprocess.run(node.command, env=node.environment, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    assert started.returncode != 0 and "belongs to the domain" in started.stderr
