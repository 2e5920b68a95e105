//! An item is the smallest part of an import that can be removed by itself, such as an account or one
//! member of a group.

use std::fmt;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{Domain, Localpart};
use hearth_state::State;
use hearth_state::rooms::Address;
use sha2::{Digest, Sha256};

/// The report key for affiliations. It counts only those that are left out or changed later.
pub(super) const AFFILIATIONS: &str = "room affiliations";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Account,
    AccountProperties,
    Lockout,
    LastSeen,
    Vcard,
    Avatar,
    PrivateElement,
    Block,
    PrivacyList,
    Roster,
    Contact,
    Subscription,
    Request,
    Group,
    Member,
    GroupAdmin,
    Sharing,
    /// Another group whose members see a shared group.
    Audience,
    Service,
    Room,
    RoomVcard,
    /// That somebody has an affiliation with a room, whichever it is.
    Affiliation,
    /// That they have one particular affiliation. A demotion or a ban removes it.
    Rank,
    RetiredName,
    Node,
    NodeItem,
    NodeAffiliation,
    NodeSubscription,
    Bookmark,
    BookmarkUser,
    BookmarkGroup,
    Component,
    FederationRule,
    Rule,
    Property,
    /// The value of a property that replaces the cluster's own, such as the API secret.
    Value,
    Permission,
}

impl Kind {
    /// Stored receipts depend on these texts, so they never change.
    fn name(self) -> &'static str {
        match self {
            Self::Account => "account",
            Self::AccountProperties => "properties of",
            Self::Lockout => "lockout of",
            Self::LastSeen => "last-seen time of",
            Self::Vcard => "vCard of",
            Self::Avatar => "avatar of",
            Self::PrivateElement => "private element",
            Self::Block => "blocked address",
            Self::PrivacyList => "privacy list",
            Self::Roster => "roster of",
            Self::Contact => "contact",
            Self::Subscription => "subscription",
            Self::Request => "subscription request",
            Self::Group => "group",
            Self::Member => "member",
            Self::GroupAdmin => "group admin",
            Self::Sharing => "sharing of",
            Self::Audience => "audience",
            Self::Service => "chat service",
            Self::Room => "room",
            Self::RoomVcard => "vCard of room",
            Self::Affiliation => "affiliation",
            Self::Rank => "rank",
            Self::RetiredName => "retired name",
            Self::Node => "node",
            Self::NodeItem => "item",
            Self::NodeAffiliation => "node affiliation",
            Self::NodeSubscription => "node subscription",
            Self::Bookmark => "bookmark",
            Self::BookmarkUser => "bookmark user",
            Self::BookmarkGroup => "bookmark group",
            Self::Component => "component",
            Self::FederationRule => "federation rule",
            Self::Rule => "rule",
            Self::Property => "property",
            Self::Value => "value of",
            Self::Permission => "entry",
        }
    }

    /// The report key, if it is not that of the item's line.
    pub(super) fn report_key(self) -> Option<&'static str> {
        Some(match self {
            Self::Lockout => "lockouts",
            Self::Avatar => "avatars",
            Self::Contact | Self::Subscription | Self::Request => "contacts",
            Self::Member | Self::GroupAdmin => "group members",
            Self::Audience => "group audiences",
            Self::Affiliation | Self::Rank => AFFILIATIONS,
            Self::NodeItem => "node items",
            Self::NodeAffiliation | Self::NodeSubscription => "node affiliations",
            Self::BookmarkUser => "users of bookmarks",
            Self::BookmarkGroup => "groups of bookmarks",
            Self::Permission => "rights",
            _ => return None,
        })
    }

    pub(super) fn named(self, name: &str) -> Id<'_> {
        self.within("", name)
    }

    pub(super) fn within<'a>(self, parent: &'a str, name: &'a str) -> Id<'a> {
        Id {
            kind: self,
            parent,
            name,
        }
    }
}

/// Identifies an item, whichever dump it comes from.
#[derive(Clone, Copy, Debug)]
pub(super) struct Id<'a> {
    pub kind: Kind,
    /// Empty if the name is enough.
    parent: &'a str,
    name: &'a str,
}

/// The digest of an [`Id`], by which the receipt and the history know an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Key(pub u64);

impl Id<'_> {
    pub(super) fn key(self) -> Key {
        let mut hasher = Sha256::new();
        for text in [self.kind.name(), self.parent, self.name] {
            hasher.update((text.len() as u64).to_be_bytes());
            hasher.update(text);
        }

        let hash: [u8; 32] = hasher.finalize().into();
        let start = hash.first_chunk().copied().unwrap_or_default();
        Key(u64::from_be_bytes(start))
    }
}

impl fmt::Display for Id<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind.name(), self.name)?;
        match self.parent {
            "" => Ok(()),
            parent => write!(f, " of {parent}"),
        }
    }
}

/// What an item belongs to or refers to.
#[derive(Clone, Debug)]
pub(super) enum Holder {
    User(Localpart),
    Group(String),
    Room(Address),
    Service(Domain),
}

impl Holder {
    pub(super) fn key(&self) -> Key {
        match self {
            Self::User(name) => Kind::Account.named(name).key(),
            Self::Group(name) => Kind::Group.named(name).key(),
            Self::Room(address) => Kind::Room.named(&address.jid()).key(),
            Self::Service(domain) => Kind::Service.named(domain).key(),
        }
    }

    pub(super) fn exists(&self, state: &State) -> bool {
        match self {
            Self::User(name) => state.users.contains(name),
            Self::Group(name) => state.groups.contains(name),
            Self::Room(address) => state.rooms.get(&address.service, &address.room).is_some(),
            Self::Service(domain) => state.services.get(domain).is_some(),
        }
    }
}

/// Whether the cluster has the object that an item is stored with, such as the group of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Container {
    /// The item is stored by itself.
    None,
    Absent,
    Present,
}

#[derive(Debug)]
pub(super) struct Item<'a> {
    pub id: Id<'a>,
    /// How the audit log refers to it, which can be less precise.
    pub logged_as: Id<'a>,
    /// Whether the cluster has it.
    pub is_present: bool,
    pub container: Container,
    /// It cannot be stored while one of these is missing.
    pub needs: Vec<Holder>,
    /// It can be stored without this one, but ends with it.
    pub mentions: Option<Holder>,
    /// When it was created on the other server.
    pub created: Option<Timestamp>,
}

impl<'a> Item<'a> {
    pub(super) fn new(id: Id<'a>, is_present: bool) -> Self {
        Self {
            id,
            logged_as: id,
            is_present,
            container: Container::None,
            needs: Vec::new(),
            mentions: None,
            created: None,
        }
    }

    pub(super) fn inside(mut self, has_container: bool) -> Self {
        self.container = match has_container {
            true => Container::Present,
            false => Container::Absent,
        };
        self
    }

    pub(super) fn needing(mut self, holders: impl IntoIterator<Item = Holder>) -> Self {
        self.needs.extend(holders);
        self
    }

    pub(super) fn mentioning(mut self, holder: Option<Holder>) -> Self {
        self.mentions = holder;
        self
    }

    pub(super) fn logged_as(mut self, id: Id<'a>) -> Self {
        self.logged_as = id;
        self
    }

    pub(super) fn created(mut self, at: Option<Timestamp>) -> Self {
        self.created = at;
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digests_of_stored_receipts_keep_their_meaning() {
        let member = Kind::Member.within("Sales", "ann@example.org");
        assert_eq!(member.key(), Key(0x6f8e_1f8d_80d4_f666));
    }
}
