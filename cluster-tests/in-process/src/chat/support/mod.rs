//! What the chat tests share. Each of their files imports all of it.

mod api;
mod audit;
mod dialogue;
mod fixtures;
mod html;
mod stanzas;
mod streaming;
mod values;
mod webhooks;

use std::fmt::Debug;

pub(super) use serde_json::{Value, json};

pub(crate) use self::html::visible_text;
pub(crate) use self::webhooks::Receiver;
pub(super) use self::{
    api::*, audit::*, dialogue::*, fixtures::*, html::*, stanzas::*, streaming::*, values::*,
    webhooks::*,
};
pub(super) use crate::harness::user::{contents, correction, pubsub};
pub(super) use crate::harness::{
    Checked, DOMAIN, Element, Json, TestNode, User, body, eventually, jid, localpart, message,
    presence,
};

/// Prints the case of a loop, so that the output of a failed test ends with it.
pub(super) fn case(case: &dyn Debug) {
    let text = format!("{case:?}");
    println!("case: {text:.200}");
}
