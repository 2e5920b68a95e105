//! What a client gets again after its session has ended, if an offline message was erased before its turn.

use super::support::*;
use crate::harness::Pattern;

/// A client with stream management (XEP-0198) that acknowledges only when it is told to.
struct Recipient {
    client: User,
    received: usize,
}

impl Recipient {
    /// Reads up to the message with this id, and returns the count that acknowledges it.
    fn read_until(&mut self, id: &str) -> usize {
        let is_stanza = |one: &&Element| ["message", "presence", "iq"].contains(&&*one.name);
        let elements = self.client.collect(message().id(id));
        self.received += elements.iter().filter(is_stanza).count();
        self.received
    }

    fn acknowledge(&self, count: usize) {
        self.client
            .send(&format!("<a xmlns='urn:xmpp:sm:3' h='{count}'/>"));
    }

    /// Ends the session, and returns the ids of the messages that the next one gets.
    fn redelivered(self, node: &TestNode) -> Vec<String> {
        let name = &self.client.name;
        self.client.close();
        eventually("the end of the session", || {
            node.openfire().get(&format!("/sessions/{name}")).ok()["sessions"][0].is_null()
        });

        let stanzas = node.log_in(name, "next").send("<presence/>").settle();
        let messages = stanzas.iter().filter(|one| one.name == "message");
        messages.map(|one| one.attr("id").to_owned()).collect()
    }
}

/// A client that has read the offline messages `first` and `second`, with the counts that acknowledge them.
/// An erased message and `last` wait in its backlog.
fn recipient_of_erased_message(node: &TestNode) -> (Recipient, [usize; 2]) {
    let (ann, cyd) = (node.user(), node.user());
    let bob = node.account();

    // Two of these fill the window for unacknowledged offline messages.
    let large = body(&"x".repeat(70 << 10));
    ann.message_with_id(&jid(&bob), "first", &large);
    ann.message_with_id(&jid(&bob), "second", &large).settle();
    cyd.message(&jid(&bob), &body("erased")).settle();
    ann.message_with_id(&jid(&bob), "last", &body("last"))
        .settle();

    let client = node.log_in(&bob, "r");
    client
        .send("<enable xmlns='urn:xmpp:sm:3'/><presence/>")
        .expect(Pattern::named("enabled"));
    let mut recipient = Recipient {
        client,
        received: 0,
    };
    let counts = ["first", "second"].map(|id| recipient.read_until(id));

    let erasure = format!("/users/{}/erasure?messages=true", cyd.name);
    node.api().post(&erasure, Value::Null).ok();
    (recipient, counts)
}

#[test]
fn an_acknowledged_message_behind_an_erased_one_is_not_redelivered() {
    // The erased message is skipped while `second` is unacknowledged, or while nothing is.
    for acknowledged in [0, 1] {
        case(&acknowledged);
        let node = TestNode::start();
        let (mut bob, counts) = recipient_of_erased_message(&node);

        bob.acknowledge(counts[acknowledged]);
        let all = bob.read_until("last");
        bob.acknowledge(all);

        assert_eq!(bob.redelivered(&node), [""; 0]);
    }
}

#[test]
fn unacknowledged_messages_around_an_erased_one_are_redelivered() {
    let node = TestNode::start();
    let (mut bob, [first, _]) = recipient_of_erased_message(&node);

    bob.acknowledge(first);
    bob.read_until("last");

    assert_eq!(bob.redelivered(&node), ["second", "last"]);
}
