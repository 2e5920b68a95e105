//! The XML and JSON entities of the REST API, byte-compatible with Openfire.
//!
//! ```text
//! definitions   the entities, one module per resource
//! codec         derives their XML, JSON and OpenAPI schemas from the definitions
//! ```

use serde_json::Value;

mod codec;
mod definitions;
#[cfg(test)]
mod tests;

pub use codec::date::Date;
pub(crate) use codec::encoding::Charset;
pub use codec::encoding::format_of;
pub(crate) use codec::encoding::json as json_text;
pub use codec::entity::{Entity, Readable, encode};
pub use codec::format::Format;
pub use codec::list::Item;
pub use codec::partial::PartialEntity;
pub use codec::read::{BadBody, Limits};
pub(crate) use codec::row::{Layout, Row, RowEncoder};
pub use codec::schema::reference;
pub use codec::secret::Secret;
pub use codec::streaming::List;
pub(crate) use codec::streaming::ListWriter;
pub(crate) use codec::strict::check_fields;
pub use definitions::affiliations::{Admins, AffiliationList, Members, Outcasts, Owners};
pub use definitions::audit::{AuditEntry, AuditLog};
pub use definitions::error::ErrorBody;
pub use definitions::files::{UploadedFile, UploadedFiles};
pub use definitions::groups::{Group, Groups, SharedGroup, SharedGroups};
pub use definitions::invitations::{Invitation, Invitations};
pub use definitions::messages::{Message, UnreadMessages};
pub use definitions::nodes::{ClusterNode, ClusterNodes, Clustering};
pub use definitions::occupants::{
    Occupant, Occupants, Participant, Participants, RoomMessage, RoomMessages,
};
pub use definitions::properties::{Properties, Property, UserProperties};
pub use definitions::pubsub::{PubSubItem, PubSubItems, PubSubNode, PubSubNodes};
pub use definitions::quotas::{QuotaUsage, QuotaUsages};
pub use definitions::rooms::{ChatRoom, ChatRooms, RoomResult, RoomResults};
pub use definitions::rosters::{Roster, RosterItem};
pub use definitions::services::{ChatService, ChatServices};
pub use definitions::sessions::{Session, Sessions, SessionsCount};
pub use definitions::users::{NewUsers, People, Person, User, UserGroups, Users};
pub use definitions::vcard;

/// Reads a request body of the entity with this name, in XML or JSON. `None` for one that the command line sends unchanged.
pub fn read_partial(name: &str, body: &[u8]) -> Option<Result<PartialEntity, BadBody>> {
    use codec::partial::read;

    let read = match name {
        ChatRoom::NAME => read::<ChatRoom>,
        ChatRooms::NAME => read::<ChatRooms>,
        ChatService::NAME => read::<ChatService>,
        Invitations::NAME => read::<Invitations>,
        Message::NAME => read::<Message>,
        RosterItem::NAME => read::<RosterItem>,
        SharedGroup::NAME => read::<SharedGroup>,
        User::NAME => read::<User>,
        UserGroups::NAME => read::<UserGroups>,
        _ => return None,
    };
    Some(read(body, format_of(body)))
}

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
        Properties,
        Property,
        PubSubItem,
        PubSubItems,
        PubSubNode,
        PubSubNodes,
        QuotaUsage,
        QuotaUsages,
        Session,
        Sessions,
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
