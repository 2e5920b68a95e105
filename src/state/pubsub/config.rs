//! How a node is configured (XEP-0060 §8.2, §16.4.4), and what it has by default.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Address, Host};

/// The bookmarks of a user (XEP-0402).
pub const BOOKMARKS: &str = "urn:xmpp:bookmarks:1";
/// The picture of a user, and what it is (XEP-0084).
pub const AVATAR_DATA: &str = "urn:xmpp:avatar:data";
pub const AVATAR_METADATA: &str = "urn:xmpp:avatar:metadata";

/// The vCard of a chat room (XEP-0486).
pub const ROOM_VCARD: &str = "vcard-temp";

/// What only the account may see. The names end here, or go on.
const PRIVATE: [&str; 3] = [BOOKMARKS, "urn:xmpp:mds:displayed:", "storage:"];
/// Keys of OMEMO (XEP-0384): whoever writes to the account needs them.
const KEYS: [&str; 2] = ["urn:xmpp:omemo:", "eu.siacs.conversations.axolotl."];
/// The keys of all devices are in one node since that version.
const BUNDLES: &str = "urn:xmpp:omemo:2:bundles";

/// As many items as the server allows.
pub const UNLIMITED: u32 = u32::MAX;

/// Who may subscribe to a node and read its items.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AccessModel {
    Open,
    /// Who may see the presence of the owner.
    Presence,
    /// Who is in one of these groups of the owner's roster.
    Roster,
    /// Who has subscribed with the consent of an owner.
    Authorize,
    /// Who has an affiliation.
    Whitelist,
}

impl AccessModel {
    /// Whether it depends on the roster of the owner.
    pub fn is_about_contacts(self) -> bool {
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

/// When a subscriber gets the newest item without asking.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SendLast {
    Never,
    /// Once he has subscribed.
    OnSubscription,
    /// Also whenever one of his clients comes online.
    OnPresence,
}

/// Texts that few nodes have.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Texts {
    pub title: Box<str>,
    pub description: Box<str>,
    /// The kind of payload, mostly its namespace.
    pub payload_type: Box<str>,
    /// See [`AccessModel::Roster`].
    pub groups: Vec<Box<str>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    pub texts: Option<Box<Texts>>,
    /// At least one. Older items make room for newer ones.
    pub max_items: u32,
    /// In bytes.
    pub max_payload: u32,
    pub access: AccessModel,
    pub publish: PublishModel,
    pub send_last: SendLast,
    /// Whether items are kept.
    pub persists: bool,
    /// Whether subscribers are told anything,
    pub notifies: bool,
    /// with the payloads,
    pub includes_payloads: bool,
    /// also of a new configuration,
    pub notifies_config: bool,
    /// of the end of the node,
    pub notifies_delete: bool,
    /// and of items that are removed.
    pub notifies_retract: bool,
    /// Whether notifications are headlines, and else normal messages.
    pub is_headline: bool,
    /// Whether anybody can subscribe.
    pub has_subscribers: bool,
    /// Whether items name their publisher.
    pub names_publisher: bool,
}

/// One thing that an owner can set.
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
    /// What a new node has, unless its creator wants something else. It goes by the name of the
    /// node, so that nothing private is shown by a client that does not ask for privacy.
    pub fn of(address: &Address) -> Self {
        let name = &*address.node;
        let is_one_of = |names: &[&str]| names.iter().any(|one| name.starts_with(one));
        let (access, send_last, max_items) = match address.host {
            Host::Service => (AccessModel::Open, SendLast::OnSubscription, UNLIMITED),
            Host::Account(_) if is_one_of(&PRIVATE) => {
                (AccessModel::Whitelist, SendLast::Never, UNLIMITED)
            }
            Host::Account(_) if name == BUNDLES => (AccessModel::Open, SendLast::Never, UNLIMITED),
            Host::Account(_) if is_one_of(&KEYS) => (AccessModel::Open, SendLast::OnPresence, 1),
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
            Setting::MaxItems(most) => self.max_items = most.max(1),
            Setting::MaxPayload(most) => self.max_payload = most,
            Setting::Access(model) => self.access = model,
            Setting::Publish(model) => self.publish = model,
            Setting::SendLast(when) => self.send_last = when,
            Setting::Persists(yes) => self.persists = yes,
            Setting::Notifies(yes) => self.notifies = yes,
            Setting::IncludesPayloads(yes) => self.includes_payloads = yes,
            Setting::NotifiesConfig(yes) => self.notifies_config = yes,
            Setting::NotifiesDelete(yes) => self.notifies_delete = yes,
            Setting::NotifiesRetract(yes) => self.notifies_retract = yes,
            Setting::IsHeadline(yes) => self.is_headline = yes,
            Setting::HasSubscribers(yes) => self.has_subscribers = yes,
            Setting::NamesPublisher(yes) => self.names_publisher = yes,
        }
    }

    /// All of this as one would set it.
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

    /// Whether all of this is so already (XEP-0060 §7.1.5).
    pub fn meets(&self, settings: &[Setting]) -> bool {
        self.clone().with(settings) == *self
    }
}
