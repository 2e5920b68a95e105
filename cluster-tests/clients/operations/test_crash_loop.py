"""Follows docs/operations/crash-loop.md.

`released/2/crash-loop` holds the data directories of three nodes that release 9f64f86 left unstartable: one stanza with 3,000
invitations became an entry that needs more than 1 GiB. To write them again:

HEARTH_BIN=<that binary> PYTHONPATH=cluster-tests/clients python -m operations.test_crash_loop
"""

import fcntl
import os
import pathlib
import re
import tempfile

import pytest

from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.contents.run import pack, unpack
from harness.node import DOMAIN, Node
from harness.offline import assert_identical, create_group, groups, log_entries, read, rejoin_empty, start_all, stored_bytes, succeeds
from harness.paths import RELEASED
from harness.process import crash, exits
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import Raw
from harness.xmpp.stanzas import ask_with_results, finish

STORES = RELEASED / "2" / "crash-loop"
# The stores name these addresses as those of the members.
ADDRESSES = [f"127.0.35.{host}:5275" for host in (1, 2, 3)]
REPORT = re.compile(r"ended while applying log entry (\d+) \((\S+) by ([^,]+),")


@pytest.fixture
def nodes():
    """The nodes of a test, which are killed at its end."""
    started = []
    yield started
    for node in started:
        if hasattr(node, "process"):
            node.kill()


@pytest.fixture
def fixed_addresses():
    """Waits until no other test run on this machine uses `ADDRESSES`."""
    with open(pathlib.Path(tempfile.gettempdir()) / f"hearth-crash-loop-{os.getuid()}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def small_nodes():
    """Three nodes with 1 GiB of memory each, not started."""
    common = ["--cluster-seeds", ",".join(ADDRESSES), "--cluster-bootstrap-expect", "3"]
    nodes = [Node(options=["--cluster-listen", address, *common], start=False) for address in ADDRESSES]
    for node in nodes:
        node.command = ["prlimit", "--core=0", f"--data={1 << 30}", *node.command]
    return nodes


def index_of(node, command, nth=-1):
    return [entry["index"] for entry in log_entries(node, "--limit", 1000) if entry["command"] == command][nth]


def chat(node, text):
    ann = Raw(node).start_tls().login("ann")
    ann.send(f"<message type='chat' to='bob@{DOMAIN}'><body>{text}</body></message>")
    finish(ann)


def archive(node):
    bob = Raw(node).start_tls().login("bob")
    results = ask_with_results(bob, "<query xmlns='urn:xmpp:mam:2'/>", kind="set")
    finish(bob)
    return [body for result in results for body in re.findall("<body>(.*?)</body>", str(result))]


@pytest.mark.needs("prlimit")
def test_a_cluster_that_runs_out_of_memory_at_one_entry_reports_it_and_starts_after_skipping_it(fixed_addresses, nodes):
    nodes += small_nodes()
    for number, node in enumerate(nodes, 1):
        unpack(STORES / f"{number}.tar.xz", node.folder.name)

    # Every node knows that the entry is committed, so one crashes without the others. A debug build fills memory slowly: give it less.
    first = nodes[0]
    usual, first.command = first.command, [*first.command[:2], f"--data={256 << 20}", *first.command[3:]]
    for _ in range(2):  # the stores are from a release that records nothing, so the first crash is in a batch of entries
        first._start()
        assert first.process.wait(5 * TIMEOUT) != 0
        first.follower.join()
    assert "memory allocation" in "".join(first.log)
    first._start()
    index, command, author = eventually(lambda: REPORT.search("".join(first.log)), "the report").groups()
    first.process.wait(5 * TIMEOUT)
    first.follower.join()
    first.command = usual
    assert (command, author) == ("rooms.Invite", f"ann@{DOMAIN}/raw")
    assert f"--skip-entry {index}" in "".join(nodes[0].log)

    [entry] = log_entries(nodes[0], "--from", index, "--limit", 1)
    assert (entry["status"], entry["command"], entry["author"], entry["format"]) == ("crashed", command, author, 2)
    preview = succeeds(nodes[0], "recover", "--skip-entry", index)
    assert f"entry {index} ({command} by {author}" in preview and "nothing was changed" in preview
    assert log_entries(nodes[0], "--from", index, "--limit", 1) == [entry]

    outputs = [succeeds(node, "recover", "--skip-entry", index, "--yes") for node in [*nodes, nodes[0]]]
    assert len({re.search(r"the cluster id is now (\S+);", output)[1] for output in outputs}) == 1
    assert "already skipped" in outputs[-1]

    for node in nodes:
        node.log = []
    start_all(nodes)
    create_group(nodes[1], "after")
    chat(nodes[2], "after")
    for node in nodes:
        assert groups(node) == {"before", "after"}
        assert archive(node) == ["before", "after"]
        assert not REPORT.search("".join(node.log))
    assert len(nodes[0].voters()) == 3
    assert_identical(nodes)


@pytest.mark.smoke
def test_nodes_are_identical_after_a_skip_whether_they_had_applied_the_entry_or_never_received_it(nodes):
    nodes += start_cluster()
    for name in ("ann", "bob"):
        create_user(nodes[0], name)
    chat(nodes[0], "first")
    assert archive(nodes[2]) == ["first"]
    nodes[2].halt()
    create_group(nodes[0], "skipped")
    chat(nodes[0], "skipped")
    create_group(nodes[0], "kept")
    chat(nodes[0], "kept")
    assert groups(nodes[1]) == {"skipped", "kept"}
    for node in nodes[:2]:
        crash(node)

    for index in (index_of(nodes[0], "groups.Create", -2), index_of(nodes[0], "messages.Send", -2)):
        outputs = [succeeds(node, "recover", "--skip-entry", index, "--yes") for node in nodes]
        assert ["has not received" in output for output in outputs] == [False, False, True]
    start_all(nodes)
    for node in nodes:
        assert groups(node) == {"kept"}
        assert archive(node) == ["first", "kept"]
        assert "skipped" not in str(read(node, "/logs/security?limit=1000"))
    assert_identical(nodes)
    for node in nodes:
        node.halt()
        assert "hash chain intact" in succeeds(node, "state")


def test_a_node_that_has_not_skipped_the_entry_is_refused(nodes):
    nodes += start_cluster()
    create_group(nodes[0], "skipped")
    for node in nodes:
        assert groups(node) == {"skipped"}
    for node in nodes:
        crash(node)
    *repaired, forgotten = nodes
    index = index_of(nodes[0], "groups.Create")
    for node in repaired:
        succeeds(node, "recover", "--skip-entry", index, "--yes")
    start_all(repaired)
    forgotten._start()
    eventually(lambda: "that cluster is the successor" in "".join(forgotten.log), "the conflict in the log")
    assert forgotten.serving().api("GET", "/system/readiness").status_code == 503
    crash(forgotten)
    rejoin_empty(forgotten)
    assert groups(forgotten) == set()


def test_the_log_shows_commands_and_authors_but_no_secrets_or_texts(nodes):
    nodes.append(node := Node().serving())
    for name in ("ann", "bob"):
        create_user(node, name)
    assert node.api("POST", "/system/properties", json={"key": "some.token", "value": "confidential"}).status_code == 201
    chat(node, "confidential")
    assert "in use" in run_cli(node, "log", via="data-dir").stderr
    node.halt()
    entries = log_entries(node, "--limit", 1000)
    shown = {(entry["command"], entry["author"]) for entry in entries}
    assert {("membership", None), ("nodes.Up", None), ("users.Create", "REST API"), ("messages.Send", f"ann@{DOMAIN}/raw")} <= shown
    assert {entry["status"] for entry in entries} == {"committed"}
    assert "confidential" not in str(entries) + succeeds(node, "log", "--limit", 1000)
    assert log_entries(node, "--limit", 2) == entries[-2:]
    assert log_entries(node, "--from", entries[3]["index"], "--limit", 2) == entries[3:5]
    assert "is not in the log" in run_cli(node, "log", "--from", 9999, via="data-dir").stderr


def test_an_entry_is_not_skipped_if_that_would_damage_the_node(nodes):
    nodes.append(node := Node("[store]\nsnapshot_log_entries = 100\n").serving())
    for name in ("ann", "bob"):
        create_user(node, name)
    chat(node, "erased later")
    for number in range(110):
        create_group(node, f"group{number}")
    eventually(lambda: list(node.data.glob("snapshots/*.snapshot")), "a snapshot")
    assert b"erased later" in stored_bytes(node.data / "tables")
    assert node.api("POST", "/users/ann/erasure?messages=true", own=True).status_code == 200
    node.restart()  # each start deletes erased messages from the disk
    eventually(lambda: b"erased later" not in stored_bytes(node.data / "tables"), "the deletion")
    create_group(node, "last")
    node.halt()
    before = log_entries(node, "--limit", 1000)
    for index, reason in [
        (index_of(node, "users.Create"), "part of this node's snapshot"),
        (index_of(node, "messages.Erase"), "deleted records"),
        (9999, "the log ends before it"),
    ]:
        refused = run_cli(node, "recover", "--skip-entry", index, "--yes", via="data-dir")
        assert refused.returncode == 1 and reason in refused.stderr, refused
    assert log_entries(node, "--limit", 1000) == before
    # The erasure is after this entry, so the records that it has deleted are not needed.
    succeeds(node, "recover", "--skip-entry", index_of(node, "groups.Create", -2), "--yes")
    node.resume()
    assert "group109" not in groups(node) and {"group108", "last"} <= groups(node)


def test_an_interrupted_skip_is_completed_by_running_it_again(nodes):
    nodes += start_cluster()
    create_group(node := nodes[0], "skipped")
    for one in nodes:
        crash(one)
    assert "not a command" in run_cli(node, "recover", "--skip-entry", index_of(node, "membership"), "--yes", via="data-dir").stderr
    index, identity = index_of(node, "groups.Create"), node.data / "node.json"
    old = identity.read_text()
    succeeds(node, "recover", "--skip-entry", index, "--yes")
    new = identity.read_text()
    identity.write_text(old)  # as if the power had failed before the last step
    node._start()
    assert exits(node) == 1 and "hearth recover" in node.log[-1]
    assert f"--skip-entry {index}" in run_cli(node, "recover", "--yes", via="data-dir").stderr
    succeeds(node, "recover", "--skip-entry", index, "--yes")
    assert identity.read_text() == new != old


def write_stores():
    nodes = small_nodes()
    try:
        start_all(nodes)
        eventually(lambda: len(nodes[0].voters()) == 3, "the vote of every node")
        for name in ("ann", "bob"):
            create_user(nodes[0], name)
        create_group(nodes[0], "before")
        chat(nodes[0], "before")
        ann, room = Raw(nodes[0]).start_tls().login("ann"), f"tea@conference.{DOMAIN}"
        ann.send(f"<presence/><presence to='{room}/ann'><x xmlns='http://jabber.org/protocol/muc'/></presence>").until(f"{room}/ann")
        invitations = f"<invite to='ann@{DOMAIN}'><reason>{'>' * 140_000}</reason></invite>"
        invitations += "".join(f"<invite to='ann@{DOMAIN}/{number}'/>" for number in range(2999))
        ann.send(f"<message to='{room}'><x xmlns='http://jabber.org/protocol/muc#user'>{invitations}</x></message>")
        STORES.mkdir(exist_ok=True)
        for number, node in enumerate(nodes, 1):
            exits(node)
            assert "memory allocation" in "".join(node.log)
            pack(node.data, STORES / f"{number}.tar.xz")
    finally:
        for node in nodes:
            node.kill()


if __name__ == "__main__":
    write_stores()
