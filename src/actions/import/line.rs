//! What another server had, a line of JSON for each thing.
//!
//! Names and addresses are texts here: whoever takes a line in has to check them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::base::clock::Timestamp;
use crate::base::secrets::Credential;
use crate::state::affiliations::Affiliation;
use crate::state::groups::Sharing;
use crate::state::pubsub::{self, Setting};
use crate::state::rooms::Settings;
use crate::state::rosters::Subscription;

/// One thing. Those that others need come first: the directory, services, accounts, nodes, all else that belongs to
/// accounts, groups, rooms, messages by time, properties.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Line {
    /// The first line of an import.
    Begin(Beginning),
    Service(ChatService),
    User(Account),
    Vcard(Document),
    /// An element of private storage (XEP-0049).
    Private(Document),
    Blocks(Blocks),
    /// A node of publish-subscribe. One with many items comes in several lines.
    Node(Box<Node>),
    Roster(Roster),
    Group(Group),
    Room(Box<Room>),
    /// The name of a room that nobody can use again.
    Retired(RoomName),
    Message(Message),
    Property(Property),
    /// The last line. It has the counts of what was done.
    End(Ending),
    /// How the company's directory is reached. Its people come at once, for the rest belongs to them.
    Directory(Directory),
    /// It comes after its room.
    RoomVcard(RoomVcard),
    Seen(Seen),
    AccountExtras(AccountExtras),
    GroupSharing(GroupSharing),
}

/// What the other server stored about an account that it did not own, such as an LDAP user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AccountExtras {
    pub username: String,
    pub properties: Vec<(String, String)>,
    pub locked: bool,
}

/// The shared roster settings of a group that the other server did not own, such as an LDAP group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct GroupSharing {
    pub name: String,
    pub shared: bool,
    pub sharing: Sharing,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Directory {
    /// The properties `ldap.*`.
    pub settings: Vec<Property>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Beginning {
    /// What is imported, such as the name of a file.
    pub source: String,
    /// The XMPP domain of the other server.
    pub domain: String,
    /// How many messages there will be.
    pub messages: u64,
    /// What there will be, for the audit log.
    pub about: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Ending {
    /// What has come over, for the audit log.
    pub about: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ChatService {
    /// The labels before the domain.
    pub name: String,
    pub description: Option<String>,
    pub hidden: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Account {
    pub username: String,
    /// For each SCRAM mechanism that the account can use. Without any, nobody can log in.
    pub credentials: Vec<Credential>,
    pub name: Option<String>,
    pub email: Option<String>,
    /// `None`: now.
    pub created: Option<Timestamp>,
    pub modified: Option<Timestamp>,
    pub properties: Vec<(String, String)>,
    pub locked: bool,
}

/// XML that belongs to an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Document {
    pub username: String,
    pub xml: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Node {
    /// The user whose node it is. The others are those of the whole server.
    pub username: Option<String>,
    pub name: String,
    /// `None`: now.
    pub created: Option<Timestamp>,
    /// What is other than by default.
    pub settings: Vec<Setting>,
    /// Besides that user.
    pub affiliations: Vec<(String, pubsub::Affiliation)>,
    pub subscriptions: Vec<(String, pubsub::Subscription)>,
    pub items: Vec<Item>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Item {
    pub id: String,
    /// An element, or nothing.
    pub payload: String,
    /// `None`: now.
    pub at: Option<Timestamp>,
    pub publisher: Option<String>,
}

/// When a user was online last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Seen {
    pub username: String,
    pub at: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Blocks {
    pub username: String,
    /// The blocklist. It is used if `lists` is missing.
    pub jids: Vec<String>,
    /// All privacy lists, as the `<query/>` of XEP-0227.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lists: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Roster {
    pub username: String,
    pub contacts: Vec<Contact>,
    /// Who has asked to see the user, and what is in the stanza, as XML.
    pub requests: Vec<(String, String)>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Contact {
    pub jid: String,
    pub nickname: Option<String>,
    pub groups: Vec<String>,
    pub subscription: Subscription,
    /// Whether the user waits for the consent of the contact.
    pub asked: bool,
    /// Whether the contact may see the user as soon as he asks.
    #[serde(default)]
    pub approved: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Group {
    pub name: String,
    pub description: Option<String>,
    pub shared: bool,
    /// Who else sees its people, and under which name.
    #[serde(default)]
    pub sharing: Sharing,
    /// Users by JID or name.
    pub admins: Vec<String>,
    pub members: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RoomName {
    /// The labels before the domain.
    pub service: String,
    pub room: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Room {
    #[serde(flatten)]
    pub name: RoomName,
    pub settings: Settings,
    pub subject: Option<Subject>,
    pub created: Option<Timestamp>,
    pub modified: Option<Timestamp>,
    pub affiliations: Vec<Affiliated>,
}

/// The vCard of a room, mostly for its picture.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RoomVcard {
    pub room: RoomName,
    pub xml: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Subject {
    pub text: String,
    pub at: Option<Timestamp>,
    /// A nickname.
    pub by: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Affiliated {
    /// The JID of a user or of a group.
    pub jid: String,
    pub affiliation: Affiliation,
    /// The nickname that is reserved for the user.
    pub nickname: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Message {
    pub at: Timestamp,
    /// In a room: the occupant, or the sender's real address if he has gone without a nickname.
    pub from: String,
    pub to: String,
    pub stanza: String,
    /// Whether the recipient has not got it yet.
    pub waits: bool,
    /// If it was said to everybody in a room: by whom, by the real JID.
    pub said_by: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Property {
    pub key: String,
    pub value: String,
    /// Whether it takes the place of another value in any case.
    pub replaces: bool,
}

impl Line {
    /// The name of a group.
    pub fn group(&self) -> Option<String> {
        match self {
            Self::Group(group) => Some(group.name.clone()),
            _ => None,
        }
    }
}
