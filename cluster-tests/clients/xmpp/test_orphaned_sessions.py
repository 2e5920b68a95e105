"""A node closes a session for which it has no connection."""

from harness.cluster import leader, start_cluster
from harness.process import frozen
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import Raw

CALM = "[cluster]\nfence_after_ms = 60000\ndown_after_ms = 120000\n"


def test_a_session_that_opens_after_its_login_has_timed_out_is_closed():
    nodes = start_cluster(config=CALM)
    try:
        first = leader(nodes)
        create_user(first, "ann")
        client = Raw(first).start_tls()
        assert "<success" in client.plain("ann")
        with frozen(*(node for node in nodes if node is not first)):
            assert "<jid>" not in client.bind("ghost")
        client.socket.close()
        eventually(lambda: listed(first) == 1, "the late session")
        eventually(lambda: listed(first) == 0, "its end")
    finally:
        for node in nodes:
            node.kill()


def listed(node):
    answer = node.api("GET", "/sessions")
    return len(answer.json()["sessions"]) if answer.ok else None
