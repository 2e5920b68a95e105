//! Partial updates with JSON Merge Patch (RFC 7396), for the API, the console and the command line.
//!
//! A patch is merged into the [`Document`] of an item, and the result is stored with the item's ordinary command.
//!
//! ```text
//! merge, schema   the merge and the differences of documents; the check of a patch
//! document        the types of documents and patches
//! conflicts       repeats the merge if another write came first
//! user, group, room, bookmark, key, webhook   one kind of item each
//! ```

mod bookmark;
mod conflicts;
mod document;
mod group;
mod key;
mod merge;
mod room;
mod schema;
mod user;
mod webhook;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use bookmark::BookmarkDocument;
pub use document::{Document, Patch, parse_user_key, user_key};
pub use group::GroupDocument;
use hearth_base::jid::{BareJid, Domain};
use hearth_state::Refusal;
pub use key::{DEFAULT_WINDOW_SECONDS, KeyDocument};
pub use merge::{Difference, differences, merge, patch_of};
pub use room::RoomDocument;
pub use schema::{json_type, member_schema, patch_schema};
use serde::Serialize;
use serde_json::json;
pub use user::UserDocument;
pub use webhook::WebhookDocument;

use crate::api_keys::ApiKeyManager;
use crate::groups::truncated_list;
use crate::shared_bookmarks::SharedBookmarkManager;
use crate::users::UserManager;
use crate::webhooks::WebhookManager;
use crate::{Backend, Caller, Invalid};

/// Applies patches to items of any kind.
pub struct PatchManager {
    backend: Arc<Backend>,
    api_keys: Arc<ApiKeyManager>,
    bookmarks: Arc<SharedBookmarkManager>,
    users: Arc<UserManager>,
    webhooks: Arc<WebhookManager>,
    queues: conflicts::Queues,
}

impl PatchManager {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        api_keys: &Arc<ApiKeyManager>,
        bookmarks: &Arc<SharedBookmarkManager>,
        users: &Arc<UserManager>,
        webhooks: &Arc<WebhookManager>,
    ) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            api_keys: Arc::clone(api_keys),
            bookmarks: Arc::clone(bookmarks),
            users: Arc::clone(users),
            webhooks: Arc::clone(webhooks),
            queues: conflicts::Queues::default(),
        })
    }
}

/// A patch creates its item if the caller requires that there is none.
fn creates(caller: &Caller) -> bool {
    caller
        .condition
        .as_ref()
        .is_some_and(|condition| condition.requires_absence())
}

/// The document to patch: the stored one, or that of a new item.
fn stored_or_new<D: Document>(
    caller: &Caller,
    stored: Option<D>,
    missing: impl FnOnce() -> Refusal,
) -> Result<D, Refusal> {
    stored
        .or_else(|| creates(caller).then(D::default))
        .ok_or_else(missing)
}

/// Refuses a group that is not `known`, also where the patch removes it: a misspelt removal would leave its access.
fn check_groups<D: Document>(
    patch: &Patch<D>,
    is_known: impl Fn(&str) -> bool,
) -> Result<(), Refusal> {
    match patch.entries(D::GROUPS).find(|name| !is_known(name)) {
        Some(name) => Err(Refusal::GroupNotFound(name.to_owned())),
        None => Ok(()),
    }
}

fn jid_of(key: &str, own: &Domain) -> Result<BareJid, Invalid> {
    parse_user_key(key, own).map_err(|_| Invalid::Jid(key.to_owned()))
}

/// A line for the audit log, which names the changed entries of a list. The list itself may be too long for that.
fn changed_entries<V: Serialize>(
    label: &str,
    old: &BTreeMap<String, V>,
    new: &BTreeMap<String, V>,
) -> Option<String> {
    let changed = differences(&json!(old), &json!(new));
    let texts = Vec::from_iter(changed.iter().map(|entry| {
        let value = entry.new.as_str().unwrap_or("none");
        format!("{} = {value}", entry.path.concat())
    }));

    (!texts.is_empty()).then(|| format!("changed {label}: {}", truncated_list(&texts)))
}
