//! JSON bodies of `/hearth/v1/bookmarks`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The shared bookmarks, sorted by room.
#[derive(Serialize, JsonSchema)]
pub(crate) struct SharedBookmarks {
    pub bookmarks: Vec<SharedBookmark>,
}

/// A room that appears among the bookmarks of some users.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct SharedBookmark {
    /// The JID of the room.
    pub room: String,
    /// The name that clients show; null for the room's own.
    pub name: Option<String>,
    /// Whether clients join the room at login.
    pub autojoin: bool,
    /// Whether all accounts have the bookmark.
    pub everyone: bool,
    /// The groups whose members have it.
    pub groups: Vec<String>,
    /// Further users who have it.
    pub users: Vec<String>,
    /// Why some of them cannot join the room; null if no reason is known.
    pub warning: Option<String>,
}

/// The new shared bookmark of a room.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SharedBookmarkRequest {
    /// The name that clients show, of up to 255 characters. The default is the room's own.
    pub name: Option<String>,
    /// Whether clients join the room at login. The default is true.
    pub autojoin: Option<bool>,
    /// Whether all accounts have the bookmark. The default is false.
    #[serde(default)]
    pub everyone: bool,
    /// The groups whose members have it.
    #[serde(default)]
    pub groups: Vec<String>,
    /// Further users who have it, by name or by JID.
    #[serde(default)]
    pub users: Vec<String>,
}
