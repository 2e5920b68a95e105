//! Partial updates with JSON Merge Patch (RFC 7396), for the API, the console and the command line.
//!
//! The patch of a group, a room, a bookmark or the properties becomes a command that names only what it changes. That of
//! a user, a key or a webhook is merged into the item's [`Document`], and stored with the item's ordinary command.
//!
//! ```text
//! merge, schema   the merge and the differences of documents; the check of a patch
//! document        the types of documents and patches
//! change, split   executes commands as an atomic change; divides one that is too large
//! user, group, room, bookmark, properties, key, webhook   one kind of item each
//! ```

mod bookmark;
pub(crate) mod change;
mod document;
mod group;
mod key;
mod merge;
mod properties;
mod room;
mod schema;
mod split;
mod user;
mod webhook;

use std::sync::Arc;

pub use bookmark::BookmarkDocument;
pub use document::{Document, Patch, parse_user_key, user_key};
pub use group::GroupDocument;
use hearth_base::jid::{BareJid, Domain};
use hearth_state::State;
pub use key::{DEFAULT_WINDOW_SECONDS, KeyDocument};
pub use merge::{Difference, differences, merge, patch_of};
pub use room::RoomDocument;
pub use schema::{json_type, member_schema, patch_schema};
pub use user::UserDocument;
pub use webhook::WebhookDocument;

use crate::accounts::api_keys::ApiKeyManager;
use crate::accounts::users::UserManager;
use crate::automation::webhooks::WebhookManager;
use crate::common::conflicts::Retrier;
use crate::common::property_manager::PropertyManager;
use crate::{Backend, Caller, Invalid, ServiceError};

/// Applies patches to items of any kind.
pub struct PatchManager {
    backend: Arc<Backend>,
    api_keys: Arc<ApiKeyManager>,
    properties: Arc<PropertyManager>,
    users: Arc<UserManager>,
    webhooks: Arc<WebhookManager>,
    retrier: Arc<Retrier>,
}

impl PatchManager {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        api_keys: &Arc<ApiKeyManager>,
        properties: &Arc<PropertyManager>,
        users: &Arc<UserManager>,
        webhooks: &Arc<WebhookManager>,
        retrier: &Arc<Retrier>,
    ) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            api_keys: Arc::clone(api_keys),
            properties: Arc::clone(properties),
            users: Arc::clone(users),
            webhooks: Arc::clone(webhooks),
            retrier: Arc::clone(retrier),
        })
    }

    /// The patch with a removal for each stored entry of an object that it sets to `null`. Only then is the item read.
    async fn with_removals<D: Document>(
        &self,
        caller: &Caller,
        patch: &Patch<D>,
        stored: impl FnOnce(&State) -> Option<D>,
    ) -> Result<Patch<D>, ServiceError> {
        if !patch.clears_entries() {
            return Ok(patch.clone());
        }

        let state = self.backend.read_for(caller).await?;
        Ok(patch
            .clone()
            .with_cleared_entries(&stored(&state).unwrap_or_default()))
    }
}

/// A patch creates its item if the caller requires that there is none.
fn creates(caller: &Caller) -> bool {
    caller
        .condition
        .as_ref()
        .is_some_and(|condition| condition.requires_absence())
}

fn jid_of(key: &str, own: &Domain) -> Result<BareJid, Invalid> {
    parse_user_key(key, own).map_err(|_| Invalid::Jid(key.to_owned()))
}
