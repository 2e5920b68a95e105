"""Sending and webhooks while a node fails or restarts. Each test starts its own nodes."""

import concurrent.futures
import contextlib
import json
import signal

import pytest
import requests

from harness.chat_api import account, bot_account, call, create_group, delivered, post, ready, send, stanza_id
from harness.cluster import leader, start_cluster
from harness.node import Node
from harness.servers.webhooks import Receiver, allowing
from harness.waiting import eventually
from harness.xmpp.client import Raw


@pytest.mark.parametrize(
    "fault",
    [
        pytest.param("the leader is killed", marks=pytest.mark.smoke),
        pytest.param("the leader is frozen", marks=pytest.mark.timing),
        "the serving follower is killed",
    ],
)
def test_retries_with_an_idempotency_key_deliver_once_when_a_node_fails(fault):
    texts = [f"number {number}" for number in range(80)]
    with contextlib.ExitStack() as cleanup:
        nodes = start_cluster()
        pool = cleanup.enter_context(concurrent.futures.ThreadPoolExecutor(len(texts)))
        for node in nodes:
            cleanup.callback(node.kill)
        name = account(ready(nodes)[0])
        first_leader = leader(nodes)
        victim = first_leader if "leader" in fault else next(node for node in nodes if node is not first_leader)
        survivors = [node for node in nodes if node is not victim]

        def attempt(node, text):
            """The archive id, or None if the outcome is unknown."""
            with contextlib.suppress(requests.RequestException):
                answer = post(node, name, text, headers={"Idempotency-Key": text})
                # The timeout for a request's headers also runs while a node is frozen.
                if answer.status_code == 408 and node is victim and "frozen" in fault:
                    return None
                assert answer.status_code in (201, 503), answer.text
                return answer.json().get("id")

        # The node fails while requests are in flight, both on it and on a node that forwards them.
        attempts = []
        for number, text in enumerate(texts):
            attempts.append(pool.submit(attempt, (victim, survivors[0])[number % 2], text))
            if number == len(texts) // 2:
                attempts[number // 2].result()
                victim.process.send_signal(signal.SIGSTOP if "frozen" in fault else signal.SIGKILL)
        ids = [eventually(lambda text=text: attempt(survivors[1], text), f"the retry of {text}") for text in texts]
        victim.process.send_signal(signal.SIGCONT)
        for first, id in zip(attempts, ids):
            assert first.result() in (None, id)
        send(survivors[0], name, "end")
        client = Raw(survivors[0]).start_tls().login(name).send("<presence/>")
        delivered = [client.expect("message") for _ in range(len(texts) + 1)]
        assert delivered.pop().body == "end"
        assert {one.body: stanza_id(one) for one in delivered} == dict(zip(texts, ids))


def test_a_webhook_gets_the_rest_of_a_batch_that_has_partly_expired(tmp_path):
    receiver = Receiver(tmp_path)
    receiver.answers = [500] * 100
    node = Node(allowing(receiver) + "[xmpp]\narchive_messages = 2\n").serving()
    try:
        group = create_group(node, *(bot_account(node) for _ in range(5)))
        assert call(node, "POST", "/webhooks", json={"url": receiver.url, "messages": {}}).status_code == 201
        send(node, None, "hello", group=group)
        batch = eventually(lambda: delivered(receiver), "the first attempt")
        node.restart()
        eventually(lambda: any(event["type"] == "changes.lost" for event in delivered(receiver)), "the report of the gap")
        receiver.answers = []
        eventually(lambda: json.loads(receiver.deliveries[-1][1])["events"] == batch[3:], "the retained messages")
        assert "webhook events expired before delivery" in "".join(node.log)
    finally:
        node.kill()
        receiver.server.shutdown()
