//! Entities of broadcast messages and unread message counts.

use crate::entities::codec::describe::entity;
use crate::entities::codec::entity::{Readable, read_document, read_root, read_top, read_value};
use crate::entities::codec::json::{Json, Node};
use crate::entities::codec::read::{BadBody, FieldError, Limits};

/// Fields that name a recipient. Ignoring one would send a private message to everyone.
const RECIPIENT_FIELDS: [&str; 5] = ["to", "jid", "username", "group", "room"];

entity! {
    /// A message to all users who are connected.
    pub struct Message("message") {
        /// The text of the message, sent verbatim.
        body: Option<String> => element("body"),
    }
}

impl Readable for Message {
    fn from_xml(bytes: &[u8], limits: &Limits) -> Result<Self, BadBody> {
        read_document(bytes, limits, |root| {
            for (name, _) in &root.attributes {
                reject_recipient(name, root.at)?;
            }
            for child in &root.children {
                reject_recipient(&child.name, child.at)?;
            }
            read_root(root)
        })
    }

    fn from_json(bytes: &[u8], limits: &Limits) -> Result<Option<Self>, BadBody> {
        read_value(bytes, limits, |node| {
            reject_json_recipients(node)?;
            read_top(node)
        })
    }
}

/// Also looks inside the optional `{"message": …}` wrapper.
fn reject_json_recipients(node: &Node) -> Result<(), FieldError> {
    let Json::Object(members) = &node.value else {
        return Ok(());
    };
    members
        .iter()
        .try_for_each(|(name, member)| match member.value {
            Json::Null => Ok(()),
            _ if name.eq_ignore_ascii_case("message") => reject_json_recipients(member),
            _ => reject_recipient(name, member.at),
        })
}

fn reject_recipient(name: &str, at: usize) -> Result<(), FieldError> {
    if !RECIPIENT_FIELDS
        .iter()
        .any(|field| field.eq_ignore_ascii_case(name))
    {
        return Ok(());
    }
    let message = format!(
        "\"{name}\" is not supported, because this endpoint broadcasts to all connected users"
    );
    Err(FieldError::new(message, at))
}

entity! {
    /// The number of a user's unread offline messages.
    pub struct UnreadMessages("archive") {
        /// The JID from the request.
        jid: Option<String> => element("jid"),
        /// The number of unread messages.
        count: i32 => element("count"),
    }
}
