//! `hearth message`: announcements and offline message counts.

use super::Resource;
use crate::cli::verb::{ConfirmPolicy, Verb, get, post, verb};

pub(crate) static MESSAGES: Resource = Resource {
    name: "message",
    aliases: &[],
    about: "Send announcements, and count offline messages",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "announce",
        "Send a message to all connected users",
        post("/messages/users"),
    )
    .named(&["body"])
    .care(ConfirmPolicy::Ask),
    verb(
        "unread",
        "Count the offline messages of a user, given by JID",
        get("/archive/messages/unread/{jid}"),
    ),
];
