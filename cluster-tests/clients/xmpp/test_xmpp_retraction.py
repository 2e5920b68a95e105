"""The limit on the work that one retraction (XEP-0424) can cause."""

from harness.node import Node
from harness.xmpp.user import User, body, contents


def test_the_search_by_client_id_ends_after_20000_messages_with_an_error():
    node = Node().serving()
    try:
        ann, bob = User(node), User(node)
        bob.send("<presence/>").settle()
        ann.message(bob.jid, body("too old"), "a")
        for _ in range(40):
            for _ in range(499):
                ann.message(bob.jid, body("filler"))
            ann.message(bob.jid, body("filler"), "last")
            bob.collect("message", id="last")
        ann.message(bob.jid, body("recent"), "c")
        assert ann.retract(bob.jid, "a").rejection() == "policy-violation"
        assert contents(ann.retract(bob.jid, "c").archive())[-2:] == ["retracted", "retract"]
    finally:
        node.stop()
