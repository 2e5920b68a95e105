//! What can be undeleted, with the data that belongs to it alone.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::Localpart;
use serde::{Deserialize, Serialize};

use super::RoomId;
use crate::files::File;
use crate::groups::{self, Sharing};
use crate::identities::Binding;
use crate::pubsub::{Config, Host, ImportedItem};
use crate::rooms::{GroupchatMessage, Settings, Subject};
use crate::shared_bookmarks::Bookmark;
use crate::users::{EntryId, User};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Object {
    Account(Box<Account>),
    Group(Box<DeletedGroup>),
    Room(Box<DeletedRoom>),
    /// A file of an account that has returned. A quorum has its content.
    File(Arc<File>),
}

impl Object {
    /// The host of its PubSub nodes.
    pub fn host(&self) -> Option<Host> {
        match self {
            Self::Account(account) => Some(Host::Account(account.name.clone())),
            Self::Room(room) => Some(Host::Room(room.id.address.clone())),
            Self::Group(_) | Self::File(_) => None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    pub name: Localpart,
    /// Its delegated permissions are ignored.
    pub user: Arc<User>,
    /// The number of the audit entry of its deletion.
    pub deletion: u64,
    /// The number of its message archive.
    pub archive: Option<u64>,
    /// Since when an administrator has locked it.
    pub locked: Option<Timestamp>,
    pub last_seen: Option<Timestamp>,
    pub vcard: Option<Arc<str>>,
    /// The elements of its private XML storage, with their keys.
    pub private: Vec<(Arc<str>, Arc<str>)>,
    pub binding: Option<Binding>,
    pub is_excluded_from_sso: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedGroup {
    pub name: Arc<str>,
    pub description: Option<Box<str>>,
    pub shared: bool,
    /// The groups that it is shared with are links.
    pub sharing: Sharing,
    pub entry: Option<groups::Entry>,
    /// The communication rules that named it when it was deleted.
    pub rules: Vec<u64>,
    /// The number of the audit entry of its deletion.
    #[serde(with = "Since::<6>")]
    pub deletion: u64,
}

impl DeletedGroup {
    pub fn entry_id(&self) -> Option<EntryId> {
        self.entry.as_ref()?.id
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedRoom {
    pub id: RoomId,
    pub settings: Arc<Settings>,
    pub subject: Option<Arc<Subject>>,
    pub created: Timestamp,
    pub modified: Timestamp,
    /// Oldest first.
    pub history: Vec<Arc<GroupchatMessage>>,
    /// Its users and groups are links.
    pub bookmark: Option<Arc<Bookmark>>,
}

/// A PubSub node. Its affiliations and subscriptions are links.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostedNode {
    pub name: Arc<str>,
    pub config: Config,
    pub created: Timestamp,
    /// Oldest first.
    pub items: Vec<ImportedItem>,
}
