"""A node sizes its caches from the available memory, and shows what holds its memory. Both belong to the process."""

import re

import pytest

from harness.chat_api import account, call, conversations, get, online
from harness.console import Console, text
from harness.metrics import memory_parts, metric, metrics_page
from harness.node import Node, jid
from harness.process import exits
from harness.rest import node_id
from harness.waiting import eventually
from harness.xmpp.client import Raw
from harness.xmpp.user import body

MIB = 1 << 20
AVAILABLE = "HEARTH_AVAILABLE_MEMORY_BYTES"
ROSTER = "<iq type='get' id='roster'><query xmlns='jabber:iq:roster'/></iq>"


@pytest.fixture(scope="module")
def node():
    config = f"[xmpp]\nbytes_per_s = {100 * MIB}\nsessions_per_user = 40\n[store]\ncache_bytes = {9 * MIB}\n"
    node = Node(config, environment={AVAILABLE: str(256 * MIB)}).serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


def parts(node: Node) -> dict[str, float]:
    return memory_parts(metrics_page(node))


def test_caches_fill_up_to_their_derived_or_configured_size_and_the_parts_add_up(node):
    ann, bob = online(node), account(node)
    for _ in range(300):  # enough for the indexer to start
        ann.message(jid(bob), body("short"))
    for _ in range(45):
        ann.message(jid(bob), body("x" * 230_000)).settle()
    eventually(lambda: parts(node)["archive_index"] > 0, "indexed messages")
    conversations(node, bob)
    get(node, "/users", sort="-name", limit=1)
    page = metrics_page(node)
    found = memory_parts(page)
    assert 7 * MIB < found["log_entries"] < 9 * MIB and found["log_pages"] == 9 * MIB
    for part in ("memtables", "segments", "conversations", "sorted_lists", "program", "unexplained"):
        assert found[part] > 0, part
    assert f"process_resident_memory_bytes {sum(found.values()):.0f}" in page.splitlines()


def test_large_rosters_wait_for_memory_while_others_are_unread_and_small_ones_do_not(node):
    name = account(node)
    members = [name, *(f"{'x' * 80}{number}@example.net" for number in range(5000))]
    created = call(node, "POST", "/groups", json={"name": "Large", "shared": True, "members": members})
    assert created.status_code == 201, created.text
    waiting, *stalled = [Raw(node, "tls").login(name, str(number)) for number in range(30)]
    for client in stalled:
        client.send(ROSTER * 20)  # more than the kernel buffers
    eventually(lambda: parts(node)["outgoing"] > 14 * MIB, "unwritten rosters")
    eventually(lambda: metric(node, 'hearth_bound_hits_total{bound="memory"}') > 0, "a full share")
    assert online(node).send(ROSTER).expect("iq", id="roster").get("type") == "result"
    timeout = waiting.socket.gettimeout()
    waiting.socket.settimeout(0.5)
    with pytest.raises(TimeoutError):
        for _ in range(50):  # until the last of the others has stalled
            waiting.send(ROSTER).until("</query>")
    assert parts(node)["outgoing"] < 17 * MIB
    for client in stalled:
        client.socket.close()
    waiting.socket.settimeout(timeout)
    assert waiting.until("</query>").count("<item ") == 5000
    eventually(lambda: parts(node)["outgoing"] == 0, "the release of the memory")


def test_available_memory_with_a_unit_is_rejected():
    node = Node(environment={AVAILABLE: "1Gi"})
    assert exits(node) == 1 and re.search(f"{AVAILABLE}.*number of bytes", "".join(node.log))


def test_the_console_shows_the_parts_of_another_node(cluster):
    console, other = Console(cluster[0]), node_id(cluster[1])

    def shown() -> set[str]:
        return set(re.findall(r"(\w+) \d", text(console.get("node", id=other)).partition("Memory by part")[2]))

    eventually(lambda: shown() >= {"unexplained", *parts(cluster[1])}, "every part with its size")
