//! Entity tags and conditional requests (RFC 9110 §13).
//!
//! A tag is a keyed digest of an item's content. It is computed on demand, so nothing is stored for
//! it.

use hearth_base::formats::{self, Since};
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_base::secrets::ScramHash;
use serde::{Deserialize, Serialize};

use crate::rooms::Address;
use crate::{CollectionId, State};

/// A resource that has an entity tag.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Item {
    User(Localpart),
    Group(String),
    /// A user's stored roster.
    Roster(Localpart),
    Vcard(Localpart),
    /// The settings and affiliations of a room, without its occupants and history.
    Room(Address),
    Property(String),
    Key(String),
    /// The names of the groups that a user is in.
    #[serde(serialize_with = "Since::<5>::variant")]
    Memberships(BareJid),
    /// Several properties that are edited together.
    #[serde(serialize_with = "Since::<5>::variant")]
    Properties(Vec<String>),
    /// The shared bookmark of a room.
    #[serde(serialize_with = "Since::<5>::variant")]
    Bookmark(BareJid),
    /// The whole list, because the effect of a rule depends on those before it.
    #[serde(serialize_with = "Since::<5>::unit")]
    CommunicationRules,
    /// A webhook, without its delivery status.
    #[serde(serialize_with = "Since::<5>::variant")]
    Webhook(u64),
    /// The registration of a component, without its connection and queue.
    #[serde(serialize_with = "Since::<5>::variant")]
    Component(Domain),
    #[serde(serialize_with = "Since::<5>::variant")]
    FederationRule(Domain),
    #[serde(serialize_with = "Since::<5>::unit")]
    Certificate,
    /// A user with their lockout and administrator role, which other collections store.
    #[serde(serialize_with = "Since::<5>::variant")]
    Account((Localpart, Domain)),
}

impl Item {
    pub fn account(name: &Localpart, domain: &Domain) -> Self {
        Self::Account((name.clone(), domain.clone()))
    }

    /// What the tag covers of other collections, in addition to the content.
    fn flags(&self, state: &State) -> Vec<bool> {
        match self {
            Self::Account((name, domain)) => vec![
                state.lockouts.contains(name),
                state.properties.is_admin(name, domain),
            ],
            _ => Vec::new(),
        }
    }

    pub fn collection(&self) -> CollectionId {
        match self {
            Self::User(_) | Self::Account(_) => CollectionId::Users,
            Self::Group(_) | Self::Memberships(_) => CollectionId::Groups,
            Self::Roster(_) => CollectionId::Rosters,
            Self::Vcard(_) => CollectionId::Vcards,
            Self::Room(_) => CollectionId::Rooms,
            Self::Property(_) | Self::Properties(_) => CollectionId::Properties,
            Self::Key(_) => CollectionId::Keys,
            Self::Bookmark(_) => CollectionId::SharedBookmarks,
            Self::CommunicationRules => CollectionId::CommunicationRules,
            Self::Webhook(_) => CollectionId::Webhooks,
            Self::Component(_) => CollectionId::Components,
            Self::FederationRule(_) => CollectionId::Federation,
            Self::Certificate => CollectionId::Certificates,
        }
    }
}

/// An entity tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tag(pub [u8; 12]);

/// The HMAC key for entity tags. Without a key, a tag would allow offline password guessing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TagKey(Vec<u8>);

impl TagKey {
    /// `secret` is the cluster key.
    pub fn new(secret: &str) -> Self {
        Self(ScramHash::Sha256.hmac(secret.as_bytes(), b"entity tags"))
    }

    /// The tag of an item with this content.
    pub fn tag(&self, content: &[u8]) -> Tag {
        let digest = ScramHash::Sha256.hmac(&self.0, content);
        Tag(std::array::from_fn(|at| digest[at]))
    }
}

/// The tags of a conditional header.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tags {
    /// `*`: matches any existing item.
    Any,
    These(Vec<Tag>),
}

impl Tags {
    fn has(&self, current: Option<Tag>) -> bool {
        match (self, current) {
            (_, None) => false,
            (Self::Any, Some(_)) => true,
            (Self::These(tags), Some(tag)) => tags.contains(&tag),
        }
    }
}

/// What must be true of an item when a command is executed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Precondition {
    /// `None`: the request names something that cannot exist.
    pub item: Option<Item>,
    pub key: TagKey,
    /// `If-Match`
    pub if_match: Option<Tags>,
    /// `If-None-Match`
    pub if_none_match: Option<Tags>,
}

impl Precondition {
    /// Holds while the item has this tag or, with `None`, does not exist.
    pub fn unchanged(key: TagKey, item: Item, tag: Option<Tag>) -> Self {
        Self {
            item: Some(item),
            key,
            if_match: tag.map(|tag| Tags::These(vec![tag])),
            if_none_match: tag.is_none().then_some(Tags::Any),
        }
    }

    /// Whether it holds in this state.
    pub fn holds_in(&self, state: &State) -> bool {
        self.holds(state, state.nodes.format())
    }

    /// Whether it holds for an entry of this format, which can be older than the cluster's.
    pub(crate) fn holds(&self, state: &State, format: u8) -> bool {
        let tag = |item| state.tag_in(format, &self.key, item);
        let current = self.item.as_ref().and_then(tag);

        let is_matched = |tags: &Tags| tags.has(current);
        self.if_match.as_ref().is_none_or(is_matched)
            && !self.if_none_match.as_ref().is_some_and(is_matched)
    }
}

impl State {
    /// The entity tag of an item, if it exists.
    pub fn tag(&self, key: &TagKey, item: &Item) -> Option<Tag> {
        self.tag_in(self.nodes.format(), key, item)
    }

    fn tag_in(&self, format: u8, key: &TagKey, item: &Item) -> Option<Tag> {
        let mut content = formats::with_format(format, || self.content(item))?;
        content.extend(item.flags(self).into_iter().map(u8::from));
        Some(key.tag(&content))
    }
}
