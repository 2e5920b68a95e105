//! A node inside the test process, and clients for it.
//!
//! ```text
//! node        `TestNode`: starts a node, new or on the data of an earlier release, and runs its workers
//! clock       moves the clock
//! api         a JSON client for both REST APIs
//! json        shorthands for JSON values
//! fixtures    creates accounts, groups, rooms and API keys
//! element     parsed XML, and patterns for stanzas
//! stream      an XMPP connection
//! user        a logged-in XMPP client
//! component   an external component (XEP-0114)
//! directory   an LDAP server
//! ```

mod api;
mod clock;
pub(crate) mod component;
pub(crate) mod directory;
mod element;
mod fixtures;
mod json;
mod node;
mod stream;
mod tests;
pub(crate) mod user;

use std::time::Duration;

pub(crate) use api::{Api, Checked};
pub(crate) use clock::Clock;
pub(crate) use cluster_tests::node::DOMAIN;
pub(crate) use element::{Element, Pattern, iq, message, presence};
pub(crate) use fixtures::{jid, localpart};
pub(crate) use json::Json;
pub(crate) use node::{TestNode, released};
pub(crate) use stream::Stream;
pub(crate) use user::{User, body};

/// How long a test waits for anything before it fails.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// Waits until a condition holds. For the result of a worker, use [`TestNode::run_worker`].
#[track_caller]
pub(crate) fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    let probe = || condition().then_some(()).ok_or_else(|| "false".to_owned());
    cluster_tests::wait_for(what, TIMEOUT, probe);
}
