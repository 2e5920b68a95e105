//! Lookups: how a command reads other collections.
//!
//! A collection cannot see any other. So each command first declares its [`Lookup`]s, and is
//! executed with their results as a [`ReadSet`]. Results are keyed by their lookup, so one cannot be
//! mistaken for another.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Jid, Localpart, Resource};
use uuid::Uuid;

use crate::blocks::{self, Lists};
use crate::communication_rules::CommunicationRules;
use crate::components::Component;
use crate::devices::PresentedToken;
use crate::federation::{Capacity, LinkId};
use crate::groups::{Group, Groups, SharedGroupLinks};
use crate::issuer::{KeyId, Provenance};
use crate::keys::Key;
use crate::quotas::{DailyUsage, QuotaLimits};
use crate::rooms::{Address, Room};
use crate::rosters::Contact;
use crate::sessions::Session;
use crate::users::User;
use crate::{CollectionId, Item, Refusal, messages};

/// A read from another collection.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lookup {
    /// The account of this name.
    User(Localpart),
    /// Whether this account is locked.
    IsLocked(Localpart),
    /// The group of this name.
    Group(String),
    /// All groups in which this JID is.
    GroupsOf(BareJid),
    /// How shared groups connect a local user with another JID.
    Shared { user: BareJid, other: BareJid },
    /// Whether a shared group appears in rosters under this display name.
    HasTitle(String),
    /// The room at this address.
    Room(Address),
    /// A room, and whatever is needed to deliver a private message to the occupant with this nickname.
    Occupant(Address, Resource),
    /// Whether there is a chat service on this domain.
    HasService(Domain),
    /// Whether the limit on chat services has been reached.
    ServicesFull,
    /// The session of this full JID.
    Session(Jid),
    /// All sessions of this user.
    SessionsOf(Localpart),
    /// Whether this incarnation of a node is up.
    IsUp(Uuid, u64),
    /// The privacy lists of a user, and whatever else is needed to apply them to `peer`.
    Privacy { owner: BareJid, peer: BareJid },
    /// An item of a user's stored roster.
    Contact { owner: BareJid, contact: BareJid },
    /// Whether this user of the server is an administrator.
    IsAdmin(BareJid),
    /// The shared secret of the API.
    SharedSecret,
    /// Whether it is still the secret that the upgrade to format 8 has hashed.
    HasMigratedSecret,
    /// The API key of this name.
    Key(String),
    /// The API key of this name, and the accounts of its holders.
    KeyWithHolder(String),
    /// The API key of this name, and all keys that it has issued.
    KeyWithIssued(String),
    /// Whether this token of a user's device is still valid.
    IsTokenValid(Localpart, Uuid, PresentedToken),
    /// The input for an item's entity tag.
    Content(Item),
    /// Whether users come from an LDAP directory.
    HasDirectory,
    /// Whether this collection has a retention for messages that an administrator has chosen.
    HasRetention(CollectionId),
    /// Whether the members of this group are administrators.
    IsAdminGroup(String),
    /// The welcome message for new accounts.
    Welcome,
    /// The message bytes that this user has sent.
    DailyUsage(Localpart),
    /// The deleted accounts that still have data.
    PendingCleanups,
    /// The API keys that issued this login token of a user, unless it has been revoked.
    LoginToken(Localpart, u64),
    /// A group, and whatever is needed to deliver a message to its members.
    GroupRecipients { group: String, from: BareJid },
    /// The external component of this domain.
    Component(Domain),
    /// Whether a sender can queue a stanza for another server.
    Capacity { link: LinkId, sender: BareJid },
    /// The communication rules, and if there are any, the groups that they need.
    CommunicationRules,
    /// The whole collection, which is cheap to copy.
    AllGroups,
    /// The list of those who administer the chat services or the PubSub service.
    ServiceAdmins,
}

impl Lookup {
    /// `conversation.maxAge`, `xmpp.archive_days` and the record.
    pub(crate) const RETENTIONS: [Self; 3] = [
        Self::HasRetention(CollectionId::Properties),
        Self::HasRetention(CollectionId::Nodes),
        Self::HasRetention(CollectionId::Messages),
    ];

    pub fn privacy(owner: &BareJid, peer: &BareJid) -> Self {
        Self::Privacy {
            owner: owner.clone(),
            peer: peer.clone(),
        }
    }

    pub(crate) fn capacity(from: &Jid, to: &Jid) -> Self {
        Self::Capacity {
            link: LinkId::between(from, to),
            sender: from.bare.clone(),
        }
    }

    /// Further lookups that depend on this one's result. Few accounts have privacy lists, so
    /// messages to the others do not pay for the data that those need.
    pub(crate) fn follow_up(&self, result: &LookupResult) -> Vec<Self> {
        match (self, result) {
            (Self::Privacy { owner, peer }, LookupResult::PrivacyLists(Some((name, lists)))) => {
                blocks::follow_up(name, owner, peer, lists)
            }
            (Self::GroupRecipients { from, .. }, LookupResult::Group(Some(group))) => {
                messages::group_lookups(group, from)
            }
            (Self::Occupant(_, nick), LookupResult::Room(Some(room))) => {
                messages::occupant_lookups(room, nick)
            }
            (Self::KeyWithHolder(_), LookupResult::Keys(keys)) => {
                let holders = keys.iter().flat_map(|key| key.holders()).cloned();
                holders.map(Self::User).collect()
            }
            (Self::CommunicationRules, LookupResult::CommunicationRules(Some(_))) => {
                vec![Self::AllGroups]
            }
            _ => Vec::new(),
        }
    }

    /// The collection that resolves this lookup.
    pub fn collection(&self) -> CollectionId {
        match self {
            Self::User(_) => CollectionId::Users,
            Self::IsLocked(_) => CollectionId::Lockouts,
            Self::Group(_)
            | Self::GroupRecipients { .. }
            | Self::AllGroups
            | Self::GroupsOf(_)
            | Self::Shared { .. }
            | Self::HasTitle(_) => CollectionId::Groups,
            Self::Room(_) | Self::Occupant(..) => CollectionId::Rooms,
            Self::HasService(_) | Self::ServicesFull => CollectionId::Services,
            Self::Session(_) | Self::SessionsOf(_) => CollectionId::Sessions,
            Self::IsUp(..) => CollectionId::Nodes,
            Self::Privacy { .. } => CollectionId::Blocks,
            Self::Contact { .. } => CollectionId::Rosters,
            Self::HasRetention(collection) => *collection,
            Self::IsAdmin(_)
            | Self::HasDirectory
            | Self::IsAdminGroup(_)
            | Self::Welcome
            | Self::ServiceAdmins
            | Self::HasMigratedSecret
            | Self::SharedSecret => CollectionId::Properties,
            Self::PendingCleanups => CollectionId::Cleanups,
            Self::DailyUsage(_) => CollectionId::Messages,
            Self::Component(_) => CollectionId::Components,
            Self::CommunicationRules => CollectionId::CommunicationRules,
            Self::Capacity { .. } => CollectionId::Federation,
            Self::Key(_) | Self::KeyWithHolder(_) | Self::KeyWithIssued(_) => CollectionId::Keys,
            Self::IsTokenValid(..) => CollectionId::Devices,
            Self::LoginToken(..) => CollectionId::LoginTokens,
            Self::Content(item) => item.collection(),
        }
    }
}

/// A group with its name.
pub(crate) type NamedGroup = (Arc<str>, Arc<Group>);

#[derive(Clone, Debug)]
pub enum LookupResult {
    Is(bool),
    User(Option<Arc<User>>),
    Group(Option<Arc<Group>>),
    Groups(Vec<NamedGroup>),
    AllGroups(Box<Groups>),
    CommunicationRules(Option<CommunicationRules>),
    Ties(SharedGroupLinks),
    Contact(Option<Arc<Contact>>),
    /// The lists, with the name of their owner.
    PrivacyLists(Option<(Localpart, Arc<Lists>)>),
    Room(Option<Arc<Room>>),
    Session(Option<Arc<Session>>),
    Sessions(Vec<Arc<Session>>),
    Keys(Vec<Arc<Key>>),
    LoginToken(Option<Arc<[KeyId]>>),
    Component(Option<Arc<Component>>),
    Capacity(Capacity),
    Content(Option<Vec<u8>>),
    Text(Option<String>),
    DailyUsage(DailyUsage),
    Names(imbl::OrdSet<Localpart>),
    /// The lookup was meant for another collection.
    Unknown,
}

/// The lookup results of one command.
#[derive(Debug, Default)]
pub struct ReadSet {
    /// In descending order, in which a transaction resolves all but the follow-up lookups.
    results: Vec<(Lookup, LookupResult)>,
    /// The limits that the command's log entry carries.
    pub(crate) quotas: QuotaLimits,
    /// What a new API key or login token records. `None` for other commands, and before format 4.
    pub(crate) provenance: Option<Provenance>,
}

impl From<QuotaLimits> for ReadSet {
    fn from(quotas: QuotaLimits) -> Self {
        let results = Vec::new();
        Self {
            results,
            quotas,
            provenance: None,
        }
    }
}

impl ReadSet {
    /// Adds results, and reserves room for `remaining` more.
    pub(crate) fn add(&mut self, results: Vec<(Lookup, LookupResult)>, remaining: usize) {
        let last = self.results.len().saturating_sub(1);
        self.results.reserve(results.len() + remaining);
        self.results.extend(results.into_iter().rev());
        if !self.results[last..].is_sorted_by(|(one, _), (next, _)| one >= next) {
            self.results
                .sort_unstable_by(|(one, _), (other, _)| other.cmp(one));
        }
    }

    pub(crate) fn get(&self, lookup: &Lookup) -> &LookupResult {
        let found = self.results.binary_search_by(|(key, _)| lookup.cmp(key));
        debug_assert!(found.is_ok(), "{lookup:?} is used but was not declared");
        found.map_or(&LookupResult::Unknown, |at| &self.results[at].1)
    }

    pub(crate) fn is(&self, lookup: &Lookup) -> bool {
        matches!(self.get(lookup), LookupResult::Is(true))
    }

    /// Whether a retention guards the uploaded files. Needs [`Lookup::RETENTIONS`].
    pub(crate) fn has_retention(&self) -> bool {
        Lookup::RETENTIONS.iter().any(|one| self.is(one))
    }

    pub fn user(&self, name: &Localpart) -> Option<&Arc<User>> {
        match self.get(&Lookup::User(name.clone())) {
            LookupResult::User(user) => user.as_ref(),
            _ => None,
        }
    }

    /// Refuses unless all accounts and groups among these lookups exist.
    pub(crate) fn require_existing(&self, lookups: Vec<Lookup>) -> Result<(), Refusal> {
        lookups.into_iter().try_for_each(|lookup| match lookup {
            Lookup::User(name) if self.user(&name).is_none() => {
                Err(Refusal::UserNotFound(name.to_string()))
            }
            Lookup::Group(name) if self.group(&name).is_none() => Err(Refusal::GroupNotFound(name)),
            _ => Ok(()),
        })
    }

    pub(crate) fn component(&self, domain: &Domain) -> Option<&Arc<Component>> {
        match self.get(&Lookup::Component(domain.clone())) {
            LookupResult::Component(component) => component.as_ref(),
            _ => None,
        }
    }

    /// `None` if the cluster does not federate.
    pub(crate) fn capacity(&self, from: &Jid, to: &Jid) -> Option<Capacity> {
        match self.get(&Lookup::capacity(from, to)) {
            LookupResult::Capacity(capacity) => Some(*capacity),
            _ => None,
        }
    }

    pub fn is_locked(&self, name: &Localpart) -> bool {
        self.is(&Lookup::IsLocked(name.clone()))
    }

    pub fn group(&self, name: &str) -> Option<&Arc<Group>> {
        match self.get(&Lookup::Group(name.to_owned())) {
            LookupResult::Group(group) => group.as_ref(),
            _ => None,
        }
    }

    /// See [`Lookup::GroupRecipients`].
    pub(crate) fn group_recipients(&self, name: &str, from: &BareJid) -> Option<&Arc<Group>> {
        let lookup = Lookup::GroupRecipients {
            group: name.to_owned(),
            from: from.clone(),
        };
        match self.get(&lookup) {
            LookupResult::Group(group) => group.as_ref(),
            _ => None,
        }
    }

    pub(crate) fn groups_of(&self, jid: &BareJid) -> &[NamedGroup] {
        match self.get(&Lookup::GroupsOf(jid.clone())) {
            LookupResult::Groups(groups) => groups,
            _ => &[],
        }
    }

    /// See [`Lookup::Shared`].
    pub(crate) fn ties(&self, user: &BareJid, other: &BareJid) -> Option<&SharedGroupLinks> {
        let lookup = Lookup::Shared {
            user: user.clone(),
            other: other.clone(),
        };
        match self.get(&lookup) {
            LookupResult::Ties(ties) => Some(ties),
            _ => None,
        }
    }

    pub(crate) fn has_title(&self, title: &str) -> bool {
        self.is(&Lookup::HasTitle(title.to_owned()))
    }

    pub fn room(&self, address: &Address) -> Option<&Arc<Room>> {
        match self.get(&Lookup::Room(address.clone())) {
            LookupResult::Room(room) => room.as_ref(),
            _ => None,
        }
    }

    pub(crate) fn has_service(&self, domain: &Domain) -> bool {
        self.is(&Lookup::HasService(domain.clone()))
    }

    pub(crate) fn services_full(&self) -> bool {
        self.is(&Lookup::ServicesFull)
    }

    pub fn session(&self, jid: &Jid) -> Option<&Arc<Session>> {
        match self.get(&Lookup::Session(jid.clone())) {
            LookupResult::Session(session) => session.as_ref(),
            _ => None,
        }
    }

    pub(crate) fn sessions_of(&self, user: &Localpart) -> &[Arc<Session>] {
        match self.get(&Lookup::SessionsOf(user.clone())) {
            LookupResult::Sessions(sessions) => sessions,
            _ => &[],
        }
    }

    pub fn key(&self, name: &str) -> Option<&Arc<Key>> {
        self.keys(&Lookup::Key(name.to_owned())).first()
    }

    pub(crate) fn keys(&self, lookup: &Lookup) -> &[Arc<Key>] {
        match self.get(lookup) {
            LookupResult::Keys(keys) => keys,
            _ => &[],
        }
    }

    /// See [`Lookup::LoginToken`].
    pub(crate) fn login_token(&self, user: &Localpart, id: u64) -> Option<&Arc<[KeyId]>> {
        match self.get(&Lookup::LoginToken(user.clone(), id)) {
            LookupResult::LoginToken(keys) => keys.as_ref(),
            _ => None,
        }
    }

    pub fn content(&self, item: &Item) -> Option<&[u8]> {
        match self.get(&Lookup::Content(item.clone())) {
            LookupResult::Content(content) => content.as_deref(),
            _ => None,
        }
    }

    /// See [`Lookup::Welcome`].
    pub(crate) fn welcome(&self) -> Option<&str> {
        self.text(&Lookup::Welcome)
    }

    pub(crate) fn text(&self, lookup: &Lookup) -> Option<&str> {
        match self.get(lookup) {
            LookupResult::Text(text) => text.as_deref(),
            _ => None,
        }
    }

    pub(crate) fn is_cleanup_pending(&self, account: &Localpart) -> bool {
        matches!(self.get(&Lookup::PendingCleanups), LookupResult::Names(all) if all.contains(account))
    }

    pub(crate) fn daily_usage(&self, user: &Localpart) -> DailyUsage {
        match self.get(&Lookup::DailyUsage(user.clone())) {
            LookupResult::DailyUsage(usage) => *usage,
            _ => DailyUsage::default(),
        }
    }

    pub fn is_up(&self, node: Uuid, incarnation: u64) -> bool {
        self.is(&Lookup::IsUp(node, incarnation))
    }
}
