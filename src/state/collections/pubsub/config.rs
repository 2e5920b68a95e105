//! Node configuration (XEP-0060 §8.2, §16.4.4) and its defaults.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Address, Host};

/// The bookmarks of a user (XEP-0402).
pub const BOOKMARKS: &str = "urn:xmpp:bookmarks:1";
/// A user's avatar and its metadata (XEP-0084).
pub const AVATAR_DATA: &str = "urn:xmpp:avatar:data";
pub const AVATAR_METADATA: &str = "urn:xmpp:avatar:metadata";

/// The profile of a user (XEP-0292). Its access model also applies to the user's vcard-temp.
pub const PROFILE: &str = "urn:xmpp:vcard4";

/// The vCard of a chat room (XEP-0486).
pub const ROOM_VCARD: &str = "vcard-temp";

/// Prefixes of the nodes that only the account itself may read.
const PRIVATE_PREFIXES: [&str; 3] = [BOOKMARKS, "urn:xmpp:mds:displayed:", "storage:"];
/// Prefixes of the OMEMO key nodes (XEP-0384), which anyone who writes to the account must be able
/// to read.
const OMEMO_PREFIXES: [&str; 2] = ["urn:xmpp:omemo:", "eu.siacs.conversations.axolotl."];
/// Since OMEMO 2, the key bundles of all devices are in one node.
const OMEMO_BUNDLES: &str = "urn:xmpp:omemo:2:bundles";

/// As many items as the server allows.
pub const UNLIMITED: u32 = u32::MAX;

/// Who may subscribe to a node and read its items.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AccessModel {
    Open,
    /// Entities that are subscribed to the owner's presence.
    Presence,
    /// Entities in one of the allowed groups of the owner's roster.
    Roster,
    /// Subscribers that an owner has approved.
    Authorize,
    /// Entities with an affiliation.
    Whitelist,
}

impl AccessModel {
    /// Whether it depends on the roster of the owner.
    pub fn depends_on_roster(self) -> bool {
        matches!(self, Self::Presence | Self::Roster)
    }
}

/// Who may publish.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum PublishModel {
    Publishers,
    Subscribers,
    Open,
}

/// When the last published item is sent to a subscriber automatically.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SendLast {
    Never,
    /// On subscription.
    OnSubscription,
    /// On subscription, and whenever one of the subscriber's clients comes online.
    OnPresence,
}

/// String settings that few nodes use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Texts {
    pub title: Box<str>,
    pub description: Box<str>,
    /// The payload type, usually its namespace.
    pub payload_type: Box<str>,
    /// See [`AccessModel::Roster`].
    pub groups: Vec<Box<str>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    pub texts: Option<Box<Texts>>,
    /// At least one. The oldest items are evicted first.
    pub max_items: u32,
    /// In bytes.
    pub max_payload: u32,
    pub access: AccessModel,
    pub publish: PublishModel,
    pub send_last: SendLast,
    /// Whether items are stored.
    pub persists: bool,
    /// Whether subscribers get event notifications.
    pub notifies: bool,
    /// Whether notifications include payloads.
    pub includes_payloads: bool,
    /// Whether subscribers are notified of configuration changes.
    pub notifies_config: bool,
    /// Whether subscribers are notified when the node is deleted.
    pub notifies_delete: bool,
    /// Whether subscribers are notified when items are retracted.
    pub notifies_retract: bool,
    /// Whether notifications have the message type `headline` instead of `normal`.
    pub is_headline: bool,
    /// Whether subscriptions are allowed.
    pub has_subscribers: bool,
    /// Whether items name their publisher.
    pub names_publisher: bool,
}

/// One configuration option of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Setting {
    Title(Box<str>),
    Description(Box<str>),
    PayloadType(Box<str>),
    Groups(Vec<Box<str>>),
    MaxItems(u32),
    MaxPayload(u32),
    Access(AccessModel),
    Publish(PublishModel),
    SendLast(SendLast),
    Persists(bool),
    Notifies(bool),
    IncludesPayloads(bool),
    NotifiesConfig(bool),
    NotifiesDelete(bool),
    NotifiesRetract(bool),
    IsHeadline(bool),
    HasSubscribers(bool),
    NamesPublisher(bool),
}

impl Config {
    /// The default configuration of a new node. It depends on the node's name, so that private data
    /// stays private even if the client does not request that.
    pub fn default_for(address: &Address) -> Self {
        let name = &*address.node;
        let is_one_of = |names: &[&str]| names.iter().any(|one| name.starts_with(one));
        let (access, send_last, max_items) = match address.host {
            Host::Service => (AccessModel::Open, SendLast::OnSubscription, UNLIMITED),
            Host::Account(_) if is_one_of(&PRIVATE_PREFIXES) => {
                (AccessModel::Whitelist, SendLast::Never, UNLIMITED)
            }
            Host::Account(_) if name == OMEMO_BUNDLES => {
                (AccessModel::Open, SendLast::Never, UNLIMITED)
            }
            Host::Account(_) if is_one_of(&OMEMO_PREFIXES) => {
                (AccessModel::Open, SendLast::OnPresence, 1)
            }
            Host::Account(_) => (AccessModel::Presence, SendLast::OnPresence, 1),
            Host::Room(_) => (AccessModel::Open, SendLast::Never, 1),
        };
        // Occupants learn of a room's vCard by other means.
        let notifies = !matches!(address.host, Host::Room(_));
        Self {
            texts: None,
            max_items,
            max_payload: UNLIMITED,
            access,
            publish: PublishModel::Publishers,
            send_last,
            persists: true,
            notifies,
            includes_payloads: true,
            notifies_config: false,
            notifies_delete: notifies,
            notifies_retract: true,
            is_headline: true,
            has_subscribers: true,
            names_publisher: false,
        }
    }

    pub fn texts(&self) -> Texts {
        self.texts.as_deref().cloned().unwrap_or_default()
    }

    fn change_texts(&mut self, change: impl FnOnce(&mut Texts)) {
        let mut texts = self.texts();
        change(&mut texts);
        self.texts = (texts != Texts::default()).then(|| Box::new(texts));
    }

    pub fn set(&mut self, setting: &Setting) {
        match setting.clone() {
            Setting::Title(text) => self.change_texts(|texts| texts.title = text),
            Setting::Description(text) => self.change_texts(|texts| texts.description = text),
            Setting::PayloadType(text) => self.change_texts(|texts| texts.payload_type = text),
            Setting::Groups(groups) => self.change_texts(|texts| texts.groups = groups),
            Setting::MaxItems(max) => self.max_items = max.max(1),
            Setting::MaxPayload(max) => self.max_payload = max,
            Setting::Access(model) => self.access = model,
            Setting::Publish(model) => self.publish = model,
            Setting::SendLast(when) => self.send_last = when,
            Setting::Persists(value) => self.persists = value,
            Setting::Notifies(value) => self.notifies = value,
            Setting::IncludesPayloads(value) => self.includes_payloads = value,
            Setting::NotifiesConfig(value) => self.notifies_config = value,
            Setting::NotifiesDelete(value) => self.notifies_delete = value,
            Setting::NotifiesRetract(value) => self.notifies_retract = value,
            Setting::IsHeadline(value) => self.is_headline = value,
            Setting::HasSubscribers(value) => self.has_subscribers = value,
            Setting::NamesPublisher(value) => self.names_publisher = value,
        }
    }

    /// The configuration as a list of settings.
    pub fn settings(&self) -> Vec<Setting> {
        let texts = self.texts();
        vec![
            Setting::Title(texts.title),
            Setting::Description(texts.description),
            Setting::PayloadType(texts.payload_type),
            Setting::Groups(texts.groups),
            Setting::MaxItems(self.max_items),
            Setting::MaxPayload(self.max_payload),
            Setting::Access(self.access),
            Setting::Publish(self.publish),
            Setting::SendLast(self.send_last),
            Setting::Persists(self.persists),
            Setting::Notifies(self.notifies),
            Setting::IncludesPayloads(self.includes_payloads),
            Setting::NotifiesConfig(self.notifies_config),
            Setting::NotifiesDelete(self.notifies_delete),
            Setting::NotifiesRetract(self.notifies_retract),
            Setting::IsHeadline(self.is_headline),
            Setting::HasSubscribers(self.has_subscribers),
            Setting::NamesPublisher(self.names_publisher),
        ]
    }

    #[must_use]
    pub fn with(mut self, settings: &[Setting]) -> Self {
        settings.iter().for_each(|setting| self.set(setting));
        self
    }

    /// Whether the configuration satisfies these publish-option preconditions (XEP-0060 §7.1.5).
    pub fn meets(&self, settings: &[Setting]) -> bool {
        self.clone().with(settings) == *self
    }
}
