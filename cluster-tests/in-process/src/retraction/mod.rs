//! Message retraction (XEP-0424) and moderation (XEP-0425).

mod chats;
mod permissions;
mod rooms;

use serde_json::{Value, json};

use crate::harness::user::RETRACT;
use crate::harness::{Element, TestNode, User};

const RETRACT_0: &str = "urn:xmpp:message-retract:0";
const MODERATE: &str = "urn:xmpp:message-moderate:1";
const MODERATE_0: &str = "urn:xmpp:message-moderate:0";
const FASTEN: &str = "urn:xmpp:fasten:0";

/// The two versions of both protocols. The older one uses message fastening (XEP-0422).
#[derive(Clone, Copy, Debug)]
enum Version {
    Current,
    Fastened,
}

impl Version {
    const ALL: [Self; 2] = [Self::Current, Self::Fastened];

    fn retraction(self, id: &str) -> String {
        match self {
            Self::Current => format!("<retract xmlns='{RETRACT}' id='{id}'/>"),
            Self::Fastened => format!(
                "<apply-to xmlns='{FASTEN}' id='{id}'><retract xmlns='{RETRACT_0}'/></apply-to>"
            ),
        }
    }

    fn moderation(self, id: &str, reason: &str) -> String {
        match self {
            Self::Current => format!(
                "<moderate xmlns='{MODERATE}' id='{id}'>\
                 <retract xmlns='{RETRACT}'/><reason>{reason}</reason></moderate>"
            ),
            Self::Fastened => format!(
                "<apply-to xmlns='{FASTEN}' id='{id}'><moderate xmlns='{MODERATE_0}'>\
                 <retract xmlns='{RETRACT_0}'/><reason>{reason}</reason></moderate></apply-to>"
            ),
        }
    }
}

fn moderation(stanza_id: &str) -> String {
    Version::Current.moderation(stanza_id, "spam")
}

/// A room, its owner and a participant, who have joined as `Owner` and `Author`.
fn meet(node: &TestNode) -> (String, User, User) {
    meet_with(node, json!({}))
}

fn meet_with(node: &TestNode, settings: Value) -> (String, User, User) {
    let (owner, author) = (node.user(), node.user());
    let room = node.create_room_with(&owner.jid, settings);
    owner.join(&room, "Owner");
    author.join(&room, "Author");
    (room, owner, author)
}

/// Like [`contents`](crate::harness::user::contents), for the messages among received stanzas.
fn delivered(stanzas: &[Element]) -> Vec<&str> {
    let messages = stanzas.iter().filter(|one| one.name == "message");
    messages.map(Element::content).collect()
}
