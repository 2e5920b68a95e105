//! The kinds of items in a manifest.

use hearth_base::scopes::{Area, Scope};
use hearth_state::CollectionId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A kind of item.
// In the order in which they are written: an item can refer only to its own kind and to earlier ones. Properties come
// last, because they can restrict the other writes.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub enum Kind {
    Groups,
    Services,
    Rooms,
    Bookmarks,
    Federation,
    Rules,
    Properties,
}

impl Kind {
    pub const NAMES: [&str; 7] = [
        "groups",
        "services",
        "rooms",
        "bookmarks",
        "federation",
        "rules",
        "properties",
    ];

    pub fn all() -> impl Iterator<Item = Self> {
        CollectionId::parts(Self::of).into_iter()
    }

    fn of(collection: CollectionId) -> Option<Self> {
        use CollectionId::*;

        match collection {
            Groups => Some(Self::Groups),
            Services => Some(Self::Services),
            Rooms => Some(Self::Rooms),
            SharedBookmarks => Some(Self::Bookmarks),
            Federation => Some(Self::Federation),
            CommunicationRules => Some(Self::Rules),
            Properties => Some(Self::Properties),

            // Accounts, and what users create.
            Users | Lockouts | Rosters | Vcards | Private | Blocks | Identities | Messages
            | PubSub | Files => None,
            // Each has a secret that belongs to one cluster.
            Keys | Webhooks | Components | Certificates | LoginTokens | Devices | Logins => None,
            // Records of the cluster's operation.
            Sessions | Audit | Nodes | Changes | Jobs | Cleanups | KnownNetworks | Undeletions
            | Atomic => None,
        }
    }

    pub const fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }

    pub fn from_name(name: &str) -> Option<Self> {
        Self::all().find(|kind| kind.name() == name)
    }

    pub const fn noun(self) -> &'static str {
        match self {
            Self::Groups => "group",
            Self::Services => "service",
            Self::Rooms => "room",
            Self::Bookmarks => "bookmark",
            Self::Federation => "federation rule",
            Self::Rules => "rule",
            Self::Properties => "property",
        }
    }

    /// The field of an item that can be a secret.
    pub const fn secret_field(self) -> Option<&'static str> {
        match self {
            Self::Rooms => Some("password"),
            Self::Properties => Some("value"),
            _ => None,
        }
    }

    /// The scope that reads it.
    pub fn scope(self) -> Scope {
        let area = match self {
            Self::Groups | Self::Rules => Area::Groups,
            Self::Services | Self::Rooms | Self::Bookmarks => Area::Rooms,
            Self::Federation => Area::Federation,
            Self::Properties => Area::Properties,
        };
        area.read()
    }
}
