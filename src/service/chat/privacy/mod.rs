//! Privacy lists (XEP-0016) and blocklists (XEP-0191), which users change with their clients.

pub mod xml;

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid, Localpart};
use hearth_state::blocks::{Change, Command as Blocks, List, Peer, Request};
use hearth_state::groups::Viewer;
use hearth_state::{Command, State};

use crate::common::backend;
use crate::{Backend, ServiceError};

/// A group in a new version of the list `name` that the owner's roster does not have. Groups that the
/// stored version names are accepted, so a list stays editable after one of its groups is gone.
pub fn unknown_group<'l>(
    state: &State,
    (username, owner): (&Localpart, &BareJid),
    name: &str,
    list: &'l List,
) -> Option<&'l str> {
    let mut unknown: BTreeSet<&str> = groups(list).collect();
    if unknown.is_empty() {
        return None;
    }
    let stored = state.blocks.lists(username).and_then(|all| all.get(name));
    let stored = stored.into_iter().flat_map(|list| groups(list));
    let own = state
        .rosters
        .of(username)
        .flat_map(|(_, contact)| contact.groups.iter());
    let shared = state.groups.seen_by(Viewer::user(owner)).into_iter();
    let shared = shared.map(|(name, group)| &**group.display_name(name));
    let known: BTreeSet<&str> = stored
        .chain(own.map(|name| &**name))
        .chain(shared)
        .collect();
    unknown.retain(|group| !known.contains(*group));
    unknown.first().copied()
}

fn groups(list: &List) -> impl Iterator<Item = &str> {
    list.items().iter().filter_map(|item| match &item.peer {
        Peer::Group(name) => Some(&**name),
        _ => None,
    })
}

/// Changes privacy lists and blocklists.
pub struct PrivacyManager {
    backend: Arc<Backend>,
}

impl PrivacyManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
        })
    }

    /// Changes a privacy list, or which one applies, on behalf of a session.
    ///
    /// # Errors
    /// The list does not exist, applies to another session or exceeds a limit, or the cluster is
    /// unavailable.
    pub async fn change_privacy(
        &self,
        jid: Jid,
        serial: u64,
        change: Change,
    ) -> Result<(), ServiceError> {
        let change = Blocks::Change(Request {
            jid,
            serial,
            change,
        });
        self.backend
            .execute(backend::Request::as_node(Command::Blocks(change)))
            .await
    }

    /// Adds JIDs to a user's blocklist. The change is not audited.
    ///
    /// # Errors
    /// The list is full, the account no longer exists, or the cluster is unavailable.
    pub async fn block(&self, username: Localpart, jids: Vec<Jid>) -> Result<(), ServiceError> {
        let block = Blocks::Block { username, jids };
        self.backend
            .execute(backend::Request::as_node(Command::Blocks(block)))
            .await
    }

    /// Removes JIDs from a user's blocklist. An empty `jids` clears the list.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn unblock(&self, username: Localpart, jids: Vec<Jid>) -> Result<(), ServiceError> {
        let unblock = match jids.is_empty() {
            true => Blocks::UnblockAll(username),
            false => Blocks::Unblock { username, jids },
        };
        self.backend
            .execute(backend::Request::as_node(Command::Blocks(unblock)))
            .await
    }
}
