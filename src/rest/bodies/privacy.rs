//! JSON bodies of `/hearth/v1/users/{username}/erasure`.

use schemars::JsonSchema;
use serde::Serialize;

/// How much personal data a user has, or how much was erased.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PersonalDataCounts {
    /// Roster items.
    pub contacts: u64,
    /// Group memberships.
    pub groups: u64,
    /// Rooms in which the user has an affiliation.
    pub rooms: u64,
    /// Elements in private XML storage (XEP-0049).
    pub private_elements: u64,
    /// PubSub items in the nodes of others. They are erased with the messages.
    pub published_items: u64,
    /// Blocked addresses.
    pub blocked: u64,
    /// Uploaded files.
    pub files: u64,
    /// Archived messages that nobody else has.
    pub own_messages: u64,
    /// Messages by the user that other users or rooms also have.
    pub written_messages: u64,
}
