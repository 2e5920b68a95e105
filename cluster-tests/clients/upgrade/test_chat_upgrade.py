"""The chat API after an upgrade."""

import subprocess
from types import SimpleNamespace

import pytest

from harness.chat_api import (
    account,
    archived,
    bodies,
    conversations,
    create_key,
    edit,
    events,
    fetch,
    get,
    mark_read,
    ready,
    retract,
    send,
    succeeds,
)
from harness.cli import cli_environment
from harness.node import OLD, jid
from harness.samples import open_sample
from harness.waiting import TIMEOUT


def check_history(node, talk, ids, start):
    found = archived(node, talk.archive, updates="true")
    assert [(one["id"], one["body"]) for one in found] == list(zip(ids, ["first, corrected", "second", None, "last"], strict=True))
    assert found == [fetch(node, talk.archive, id) for id in ids]
    assert found[1]["reactions"] == [{"emoji": "👍", "count": 1, "from": [jid(talk.bob)]}]
    assert (found[3]["replyTo"], found[3]["thread"]) == (ids[0], "t1")
    assert conversations(node, talk.bob) == [(talk.to_ann, "last", 2)]
    changes = [(event["type"].removeprefix("messages."), event["data"]["id"]) for event in events(node, start, updates="true")]
    assert [(kind, ids.index(id)) for kind, id in changes if id in ids] == [
        *(("created", number) for number in (0, 1, 3)),
        ("updated", 0),
        ("deleted", 2),
        ("updated", 1),
    ]


def test_the_messages_of_format_3_have_a_state(cleanup):
    sample = open_sample(cleanup, "3/chat")
    nodes, facts = sample.nodes, sample.facts
    sample.start()

    assert [(one["body"], one["metadata"]) for one in archived(nodes[0], facts["mixed"], updates="true")] == [("mixed, edited", {"a": 1})]
    assert fetch(nodes[0], *facts["distant"])["body"] == "the 250th message after it"
    for talk in (SimpleNamespace(**dialogue) for dialogue in facts["dialogues"]):
        ids = talk.ids
        # The third node already had the next release.
        for node in (nodes[0], nodes[2]):
            check_history(node, talk, ids, facts["position"])

        _, key = create_key(nodes[1], "chat:write", "archive:read", account=talk.ann)
        succeeds(edit(nodes[1], talk.archive, ids[3], "last, edited", key=key))
        succeeds(retract(nodes[1], talk.archive, ids[0], key=key))
        send(nodes[1], talk.to_bob, "new", key=key, replyTo=ids[1])
        assert bodies(archived(nodes[2], talk.archive, updates="true")) == [None, "second", None, "last, edited", "new"]
        assert archived(nodes[2], talk.archive, text="first") == []
        assert conversations(nodes[2], talk.bob) == [(talk.to_ann, "new", 3)]
        succeeds(mark_read(nodes[1], talk.bob, talk.to_ann, ids[3]))
        assert get(nodes[2], f"/users/{talk.bob}/conversations")["unread"] == 1


@pytest.mark.needs("release")
def test_the_command_line_of_the_last_release_lists_conversations(node):
    ann, bob = account(node), account(node)
    send(ready([node])[0], ann, "unread text", bob)
    command = [OLD, "message", "conversations", ann]
    done = subprocess.run(command, env=cli_environment(node), capture_output=True, text=True, timeout=TIMEOUT, check=False)
    assert done.returncode == 0 and jid(bob) in done.stdout and "unread text" in done.stdout, done.stdout + done.stderr
