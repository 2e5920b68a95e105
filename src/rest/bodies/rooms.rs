//! JSON bodies of `/hearth/v1/rooms`.

use schemars::JsonSchema;
use serde::Serialize;

/// The rooms of a chat service, sorted by name.
#[derive(Serialize, JsonSchema)]
pub(crate) struct RoomSummaries {
    pub rooms: Vec<RoomSummary>,
}

/// A room without its affiliations and most of its settings.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RoomSummary {
    /// The localpart of its JID.
    pub name: String,
    /// The display name.
    pub natural_name: Option<String>,
    /// Whether the room outlives its last occupant.
    pub persistent: bool,
    /// Whether the room is listed.
    pub public_room: bool,
    /// Whether only members may enter.
    pub members_only: bool,
    /// How many occupants it has.
    pub occupants: usize,
}
