"""Leadership is only transferred to a node that is alive, because writes pause during a transfer."""

import pytest

from harness.cluster import start_cluster
from harness.config import LONG_TIMERS
from harness.health import node_name
from harness.waiting import eventually


def status(node):
    return node.api("GET", "/cluster", own=True).json()


@pytest.mark.parametrize("victim", [0, 1])
@pytest.mark.timing(**LONG_TIMERS)
def test_a_transfer_to_a_dead_node_is_refused_and_the_leader_stays(victim):
    nodes = start_cluster()
    try:
        by_id = {status(node)["nodeId"]: node for node in nodes}
        before = status(nodes[0])
        leader = by_id.pop(before["leader"])
        dead = sorted(by_id)[victim]
        name = node_name(leader, dead)
        by_id.pop(dead).kill()
        ((alive, follower),) = by_id.items()
        # The first request comes while the last heartbeat is still recent.
        for asked in (leader, follower):
            answer = asked.api("POST", f"/cluster/transfer?to={dead}", own=True)
            assert answer.status_code == 503 and f"{name}: it is not responding" in answer.text, answer.text
        assert (status(leader)["leader"], status(leader)["term"]) == (before["leader"], before["term"])
        answer = eventually(lambda: leader.api("POST", "/cluster/transfer", own=True), "a transfer to the remaining voter")
        assert answer.json() == {"leader": alive, "name": node_name(follower)}
    finally:
        for node in nodes:
            node.kill()
