//! The kinds of items in a manifest.

use hearth_base::scopes::{Area, Scope};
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
    pub const ALL: [Self; 7] = [
        Self::Groups,
        Self::Services,
        Self::Rooms,
        Self::Bookmarks,
        Self::Federation,
        Self::Rules,
        Self::Properties,
    ];

    pub const NAMES: [&str; 7] = [
        "groups",
        "services",
        "rooms",
        "bookmarks",
        "federation",
        "rules",
        "properties",
    ];

    pub const fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }

    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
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
