"""A webhook whose owner loses access stops delivering, and affects nothing else."""

import pytest

from harness.chat_api import account, call, create_key, get, send
from harness.node import Node
from harness.servers.webhooks import Receiver, allowing
from harness.waiting import eventually


@pytest.mark.smoke
def test_a_single_node_keeps_serving_when_the_owner_of_a_message_webhook_is_revoked(tmp_path):
    receiver = Receiver(tmp_path)
    node = Node(allowing(receiver)).serving()

    def was_delivered(text):
        return any(text.encode() in payload for _, payload in list(receiver.deliveries))

    try:
        ann = account(node)
        # Repeated, because a message has to arrive before the leader has ended the delivery task.
        for attempt in range(4):
            name, key = create_key(node, "archive:read")
            assert call(node, "POST", "/webhooks", key, json={"url": receiver.url, "messages": {}}).status_code == 201
            send(node, ann, f"before {attempt}")
            eventually(lambda attempt=attempt: was_delivered(f"before {attempt}"), "the first delivery")
            assert call(node, "DELETE", f"/keys/{name}").ok
            for _ in range(3):
                send(node, ann, "confidential")
        assert {webhook["state"] for webhook in get(node, "/webhooks")["webhooks"]} == {"resting"}
        node.halt()
        assert not was_delivered("confidential")
    finally:
        node.kill()
        receiver.server.shutdown()
