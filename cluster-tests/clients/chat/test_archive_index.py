"""A node rebuilds its archive index without new messages, and asks readers to retry in the meantime."""

import shutil

import pytest

from harness.chat_api import account, bot_account, call, create_group, get, ready, send
from harness.cli import run_cli
from harness.cluster import start_cluster
from harness.health import finding
from harness.metrics import metric
from harness.snapshots import COMPACTING
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.stanzas import ask_with_results
from harness.xmpp.user import User

# Together, enough messages to fill the index's write buffer, which then becomes a table file.
MEMBERS, MESSAGES = 200, 600
# An unoptimised node needs up to a minute to index them on a busy machine.
REBUILD_TIMEOUT = 3 * TIMEOUT


@pytest.fixture(scope="module")
def nodes():
    nodes = ready(start_cluster(config=COMPACTING))
    yield nodes
    for node in nodes:
        assert node.stop() == 0, "".join(node.log)


@pytest.fixture(scope="module")
def users(nodes):
    users = [bot_account(nodes[0]) for _ in range(MEMBERS)]
    group = create_group(nodes[0], *users)
    for number in range(MESSAGES):
        send(nodes[0], None, f"number {number}", group=group)
    return users


def assert_recovers(nodes, path):
    def answered():
        answer = call(nodes[2], "GET", path)
        assert answer.status_code in (200, 503), answer.text
        return answer.ok and answer.json()

    assert eventually(answered, "the index", REBUILD_TIMEOUT) == get(nodes[0], path)


@pytest.mark.parametrize("resource", ["messages", pytest.param("conversations", marks=pytest.mark.slow)])
def test_a_query_that_finds_corruption_can_be_retried(nodes, users, resource):
    node = nodes[2]
    # A rebuild fills the buffer at once, however slowly the messages have arrived.
    node.halt()
    shutil.rmtree(node.data / "index")
    node.resume()
    assert_recovers(nodes, f"/users/{users[0]}/{resource}")
    node.halt()
    table = max(node.data.glob("index/marks/keyspaces/1/tables/*"), key=lambda file: file.stat().st_size)
    quarter = table.stat().st_size // 4
    with table.open("r+b") as file:
        file.seek(quarter)
        file.write(bytes(quarter))
    node.log.clear()
    node.resume()
    for user in users:
        assert_recovers(nodes, f"/users/{user}/{resource}")
    eventually(lambda: "cannot read the archive index" in "".join(node.log), "the warning")


def test_queries_work_after_a_snapshot_without_new_messages(nodes, users):
    node = nodes[2]
    node.halt()
    last = metric(nodes[0], "hearth_raft_last_log_index")

    def is_purged():
        for _ in range(20):
            account(nodes[0])
        return all(metric(other, "hearth_raft_purged_index") > last + 10 for other in nodes[:2])

    eventually(is_purged, "log compaction")
    node.resume()
    assert_recovers(nodes, f"/users/{users[0]}/messages")


def test_a_missing_index_is_reported_until_it_is_rebuilt(nodes, users):
    node, path = nodes[2], f"/users/{users[0]}/messages"
    node.halt()
    index = node.data / "index"
    shutil.rmtree(index)
    # A file in place of the folder blocks the rebuild.
    index.touch()
    node.resume()
    answer = call(node, "GET", path)
    assert (answer.status_code, "Retry-After" in answer.headers) == (503, True) and "indexing" in answer.text
    (reply,) = ask_with_results(User(node), "<query xmlns='urn:xmpp:mam:2'/>", "", "set")
    assert reply.error == "resource-constraint" and "indexing" in reply.all("text")[0].text
    eventually(lambda: finding(nodes[0], "archive_index"), "the warning")
    eventually(lambda: "could not stand in" in run_cli(nodes[0], "cluster", "next").stderr, "the refusal to restart a node")

    index.unlink()
    assert_recovers(nodes, path)
    eventually(lambda: not finding(nodes[0], "archive_index"), "the end of the warning")
    eventually(lambda: run_cli(nodes[0], "cluster", "next").returncode == 0, "the next node to restart")
    eventually(lambda: "Cleared: [archive_index]" in "".join(node.log), "the log line")
