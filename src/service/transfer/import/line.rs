//! The import format: one line of JSON for each object of the source server.
//!
//! Names and JIDs are plain strings here, and must be validated by the receiver.

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain};
use hearth_base::secrets::Credential;
use hearth_state::affiliations::Affiliation;
use hearth_state::communication_rules::Rule;
use hearth_state::components::SharedSecret;
use hearth_state::groups::Sharing;
use hearth_state::pubsub::{self, Setting};
use hearth_state::rooms::Settings;
use hearth_state::rosters::Subscription;
use hearth_state::shared_bookmarks::Bookmark;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::chat::communication_rules::{action_name, party_name};

/// One object to import. Dependencies come first: the directory, services, accounts, nodes, other
/// account data, groups, rooms, shared bookmarks, components, federation and communication rules,
/// messages in chronological order, properties.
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
    /// A PubSub or PEP node. A node with many items spans several lines.
    Node(Box<Node>),
    Roster(Roster),
    Group(Group),
    Room(Box<Room>),
    /// The name of a retired room, which cannot be reused.
    Retired(RoomName),
    Message(Message),
    Property(Property),
    /// The last line, with the counts of what was imported.
    End(Ending),
    /// The LDAP settings. Users are synced immediately, because the remaining data belongs to them.
    Directory(Directory),
    /// A room's vCard. It must follow its room.
    RoomVcard(RoomVcard),
    Seen(Seen),
    AccountExtras(AccountExtras),
    GroupSharing(GroupSharing),
    Component(ExternalComponent),
    RemoteDomain(RemoteDomain),
    CommunicationRules(ImportedRules),
    SharedBookmark(ImportedBookmark),
}

/// All communication rules, in the order in which they are tried.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportedRules {
    pub rules: Vec<ImportedRule>,
}

/// A communication rule, in the notation of the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportedRule {
    /// `allow` or `deny`.
    pub action: String,
    pub from: String,
    pub to: String,
    pub enabled: bool,
    pub description: String,
}

impl ImportedRule {
    pub fn of(rule: &Rule, own: &Domain) -> Self {
        Self {
            action: action_name(rule.action).to_owned(),
            from: party_name(&rule.from, own),
            to: party_name(&rule.to, own),
            enabled: rule.is_enabled,
            description: rule.description.clone(),
        }
    }
}

/// The shared bookmark of a room.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportedBookmark {
    /// The JID of the room.
    pub room: String,
    pub name: Option<String>,
    pub autojoin: bool,
    pub everyone: bool,
    pub groups: Vec<String>,
    pub users: Vec<String>,
}

impl ImportedBookmark {
    pub fn of(room: &BareJid, bookmark: &Bookmark) -> Self {
        Self {
            room: room.to_string(),
            name: bookmark.name.clone(),
            autojoin: bookmark.autojoin,
            everyone: bookmark.is_for_everyone,
            groups: bookmark.groups.iter().map(ToString::to_string).collect(),
            users: bookmark.users.iter().map(ToString::to_string).collect(),
        }
    }
}

/// The federation rule for a domain and its subdomains.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RemoteDomain {
    pub domain: String,
    /// `allow`, `deny` or `push`.
    pub policy: String,
    /// Whether the peer is accepted without a valid certificate.
    #[serde(default)]
    pub dialback: bool,
}

/// An external component (XEP-0114).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ExternalComponent {
    /// The subdomain of the component.
    pub name: String,
    /// The secret of its handshake.
    #[schemars(with = "String")]
    pub secret: SharedSecret,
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
    /// The `ldap.*` properties.
    pub settings: Vec<Property>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Beginning {
    /// The source of the import, such as a file name.
    pub source: String,
    /// The XMPP domain of the source server.
    pub domain: String,
    /// The number of messages in the import.
    pub messages: u64,
    /// A summary of what will be imported, for the audit log.
    pub about: Vec<String>,
    /// The id under which an earlier release imported the same dump, if it sent other messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_id: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Ending {
    /// A summary of what was imported, for the audit log.
    pub about: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ChatService {
    /// The subdomain of the service.
    pub name: String,
    pub description: Option<String>,
    pub hidden: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Account {
    pub username: String,
    /// One credential for each SCRAM mechanism that the account supports. Without any, it cannot
    /// log in.
    pub credentials: Vec<Credential>,
    pub name: Option<String>,
    pub email: Option<String>,
    /// Defaults to the time of the import.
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
    /// The owner of a PEP node. Absent for a node of the server's PubSub service.
    pub username: Option<String>,
    pub name: String,
    /// Defaults to the time of the import.
    pub created: Option<Timestamp>,
    /// The settings that differ from the defaults.
    pub settings: Vec<Setting>,
    /// Affiliations other than that of the PEP node's owner.
    pub affiliations: Vec<(String, pubsub::Affiliation)>,
    pub subscriptions: Vec<(String, pubsub::Subscription)>,
    pub items: Vec<Item>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Item {
    pub id: String,
    /// An XML element, or an empty string.
    pub payload: String,
    /// Defaults to the time of the import.
    pub at: Option<Timestamp>,
    pub publisher: Option<String>,
}

/// When a user was last online.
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
    /// Pending subscription requests: the requester's JID and the stanza as XML.
    pub requests: Vec<(String, String)>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Contact {
    pub jid: String,
    pub nickname: Option<String>,
    pub groups: Vec<String>,
    pub subscription: Subscription,
    /// Whether the user's subscription request to the contact is pending.
    pub asked: bool,
    /// Whether a subscription request from the contact is pre-approved.
    #[serde(default)]
    pub approved: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Group {
    pub name: String,
    pub description: Option<String>,
    pub shared: bool,
    /// Who else sees the group in their roster, and under which name.
    #[serde(default)]
    pub sharing: Sharing,
    /// Users by JID or name.
    pub admins: Vec<String>,
    pub members: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RoomName {
    /// The subdomain of the chat service.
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

/// The vCard of a room, mainly used for its avatar.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RoomVcard {
    pub room: RoomName,
    pub xml: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Subject {
    pub text: String,
    pub at: Option<Timestamp>,
    /// The nickname of the occupant who set the subject.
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
    /// The sender. In a room, this is the occupant JID, or the real JID if the sender's nickname is
    /// unknown.
    pub from: String,
    pub to: String,
    pub stanza: String,
    /// Whether this is an offline message that has not been delivered yet.
    pub waits: bool,
    /// For a groupchat message, the sender's real JID.
    pub said_by: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Property {
    pub key: String,
    pub value: String,
    /// Whether it replaces an existing value even if the import does not replace other objects.
    pub replaces: bool,
}

impl Line {
    /// The group's name, if this line is a group.
    pub fn group(&self) -> Option<String> {
        match self {
            Self::Group(group) => Some(group.name.clone()),
            _ => None,
        }
    }
}
