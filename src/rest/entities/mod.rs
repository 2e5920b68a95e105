//! The XML and JSON entities of the REST API, byte-compatible with Openfire.
//!
//! Each kind of entity has a file, and is described once (see `describe.rs`).

use serde_json::Value;

mod date;
mod describe;
mod encoding;
mod entity;
mod escape;
mod field;
mod field_spec;
mod json;
mod list;
mod read;
mod row;
mod schema;
mod secret;
mod shape;
mod streaming;
mod xml;

mod affiliations;
mod audit;
mod error;
mod files;
mod groups;
mod invitations;
mod messages;
mod nodes;
mod occupants;
mod properties;
mod pubsub;
mod quotas;
mod rooms;
mod rosters;
mod services;
mod sessions;
mod users;
pub mod vcard;

#[cfg(test)]
mod tests;

pub use affiliations::{Admins, AffiliationList, Members, Outcasts, Owners};
pub use audit::{AuditEntry, AuditLog};
pub use date::Date;
pub use encoding::{format_of, json as json_text};
pub use entity::{Entity, Format, Readable, encode};
pub use error::ErrorBody;
pub use files::{UploadedFile, UploadedFiles};
pub use groups::{Group, Groups, SharedGroup, SharedGroups};
pub use invitations::{Invitation, Invitations};
pub use list::Item;
pub use messages::{Message, UnreadMessages};
pub use nodes::{ClusterNode, ClusterNodes, Clustering};
pub use occupants::{Occupant, Occupants, Participant, Participants, RoomMessage, RoomMessages};
pub use properties::{Properties, Property};
pub use pubsub::{PubSubItem, PubSubItems, PubSubNode, PubSubNodes};
pub use quotas::{QuotaUsage, QuotaUsages};
pub use read::{BadBody, Limits};
pub use rooms::{ChatRoom, ChatRooms, RoomResult, RoomResults};
pub use rosters::{Roster, RosterItem};
pub use row::{Layout, Row, RowEncoder};
pub use schema::reference;
pub use secret::Secret;
pub use services::{ChatService, ChatServices};
pub use sessions::{Session, Sessions, SessionsCount};
pub use streaming::{List, ListWriter};
pub use users::{NewUsers, People, Person, User, UserGroups, Users};

/// Schemas by name.
type Schemas = Vec<(&'static str, Value)>;

macro_rules! schemas_of {
    ($($entity:ty),+ $(,)?) => { vec![$((<$entity>::NAME, <$entity>::schema())),+] };
}

/// The entities of Hearth's own API, with the entities that they contain.
pub fn own_schemas() -> Schemas {
    schemas_of![
        ErrorBody,
        People,
        Person,
        Property,
        PubSubItem,
        PubSubItems,
        PubSubNode,
        PubSubNodes,
        QuotaUsage,
        QuotaUsages,
        SharedGroup,
        SharedGroups,
        UploadedFile,
        UploadedFiles
    ]
}

/// The entities of Openfire's API, for its OpenAPI document.
pub fn schemas() -> Schemas {
    schemas_of![
        Admins,
        AuditEntry,
        AuditLog,
        ChatRoom,
        ChatRooms,
        ChatService,
        ChatServices,
        ClusterNode,
        ClusterNodes,
        Clustering,
        ErrorBody,
        Group,
        Groups,
        Invitation,
        Invitations,
        Members,
        Message,
        Occupant,
        Occupants,
        Outcasts,
        Owners,
        Participant,
        Participants,
        Properties,
        Property,
        RoomMessage,
        RoomMessages,
        RoomResult,
        RoomResults,
        Roster,
        RosterItem,
        Session,
        Sessions,
        SessionsCount,
        UnreadMessages,
        User,
        UserGroups,
        Users,
    ]
}
