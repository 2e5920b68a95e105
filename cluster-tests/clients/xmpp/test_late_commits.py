"""A write of a session may be committed after it has timed out."""

import time

from harness.cluster import leader, start_cluster
from harness.faults.disk import Disk, Operation
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import Raw

PROPOSE_TIMEOUT = 20


def test_a_session_that_opens_after_its_login_has_timed_out_is_closed():
    nodes = start_cluster(faults=lambda _: [Disk()])
    try:
        first = leader(nodes)
        create_user(first, "ann")
        client = Raw(first).start_tls()
        assert "<success" in client.plain("ann")
        # The followers have the entry, so it is committed even if one of them becomes the leader.
        one, other = (node.faults[0] for node in nodes if node is not first)
        with one.stall(Operation.SYNC, path="log/"), other.stall(Operation.SYNC, path="log/"):
            assert "<jid>" not in client.bind("ghost")
        client.socket.close()
        eventually(lambda: listed(first) == 1, "the late session")
        eventually(lambda: listed(first) == 0, "its end")
    finally:
        for node in nodes:
            node.kill()


def test_an_initial_presence_that_takes_long_brings_the_presence_of_others():
    nodes = start_cluster(faults=lambda _: [Disk()])
    try:
        first = leader(nodes)
        create_user(first, "ann")
        desktop, phone = (Raw(first).start_tls().login("ann", resource) for resource in ("desktop", "phone"))
        desktop.send("<presence/>").expect("presence")
        one, other = (node.faults[0] for node in nodes if node is not first)
        with one.stall(Operation.SYNC, path="log/"), other.stall(Operation.SYNC, path="log/"):
            phone.send("<presence/>")
            time.sleep(PROPOSE_TIMEOUT + 2)
        assert "type='error'" not in phone.until("ann@example.org/desktop")
    finally:
        for node in nodes:
            node.kill()


def listed(node):
    answer = node.api("GET", "/sessions")
    return len(answer.json()["sessions"]) if answer.ok else None
