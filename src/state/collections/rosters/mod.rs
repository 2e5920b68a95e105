//! Rosters (RFC 6121 §2): each user's contacts, with their names, groups and presence
//! subscriptions.
//!
//! Contacts that come from shared groups are not stored here. See
//! [`crate::groups::Groups::seen_by`] for those.

mod account_end;
#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
mod change;
mod exchange;
mod index;
mod metering;
mod subscription;
#[cfg(test)]
mod tests;
mod undeletion;

use std::sync::Arc;

use exchange::Party;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Domain, Localpart};
use imbl::OrdMap;
use index::{ContactIndex, RosterNumber};
use serde::{Deserialize, Serialize};
pub use subscription::{Subscription, SubscriptionStanza};

use crate::changes::{
    AffectedRosters, ItemChange, Kind, NAMED_ROSTERS_MAX, TrackedMap, item_changes,
};
use crate::encoding::{self, DecodeError};
use crate::quotas::Tally;
use crate::{Collection, Context, Effect, Item, Output, Records, Refusal, State};

/// The maximum number of contacts in a roster.
pub(crate) const CONTACTS_MAX: usize = 10_000;
/// The maximum number of pending inbound subscription requests per user.
pub(crate) const REQUESTS_MAX: usize = 1000;
/// The maximum size of the content of a subscription request, in bytes.
pub const REQUEST_SIZE_MAX: usize = 2048;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contact {
    /// The user's name for the contact.
    pub nickname: Option<Box<str>>,
    /// The user's own groups, in the user's order.
    pub groups: Box<[Box<str>]>,
    pub subscription: Subscription,
    /// Whether the user's subscription request to the contact is pending ("pending out").
    pub pending_out: bool,
    /// Whether the user has pre-approved a subscription request from the contact (RFC 6121 §3.4).
    pub pre_approved: bool,
}

/// Roster commands. `owner` is the bare JID of a local user.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Adds a contact. An empty nickname is replaced with the contact's own name if the user is
    /// subscribed to the contact.
    Add {
        owner: BareJid,
        contact: BareJid,
        entry: Contact,
    },
    /// Changes a contact, even one that comes from a shared group.
    Update {
        owner: BareJid,
        contact: BareJid,
        /// As for [`Command::Add`].
        nickname: Option<Box<str>>,
        /// Names of shared groups are left out.
        groups: Option<Vec<Box<str>>>,
        subscription: Subscription,
        /// Whether `None` removes the old value, instead of leaving it.
        replace: bool,
    },
    /// Removes a contact, and ends the subscriptions on both sides.
    Remove { owner: BareJid, contact: BareJid },
    /// A client's roster set: adds or changes a contact without changing subscriptions (RFC 6121
    /// §2.3).
    Set {
        owner: BareJid,
        contact: BareJid,
        nickname: Option<Box<str>>,
        /// Names of shared groups are left out.
        groups: Vec<Box<str>>,
    },
    /// A client sends a subscription-related presence stanza.
    Send {
        owner: BareJid,
        contact: BareJid,
        stanza: SubscriptionStanza,
        /// The children of the stanza, as canonical XML. At most [`REQUEST_SIZE_MAX`] bytes.
        children: Option<Arc<str>>,
    },
    /// Replaces whole rosters with those from another server. Each may be refused individually.
    #[serde(serialize_with = "Since::<2>::variant")]
    Replace(Vec<ImportedRoster>),
    /// A contact at another domain sends a subscription-related presence stanza.
    #[serde(serialize_with = "Since::<3>::variant")]
    Receive(Box<InboundSubscription>),
}

/// The fields are those of [`Command::Send`], but the contact is the sender.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InboundSubscription {
    pub owner: BareJid,
    pub contact: BareJid,
    pub stanza: SubscriptionStanza,
    pub children: Option<Arc<str>>,
}

/// The complete roster of a user. It is stored as given, without updating the rosters of its
/// contacts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportedRoster {
    pub owner: Localpart,
    pub contacts: Vec<(BareJid, Contact)>,
    /// Pending inbound subscription requests, each with its sender and content.
    pub requests: Vec<(BareJid, Arc<str>)>,
}

impl Command {
    /// The roster's owner and the contact, for commands that concern a single contact.
    fn parties(&self) -> Option<(&BareJid, &BareJid)> {
        match self {
            Self::Add { owner, contact, .. }
            | Self::Update { owner, contact, .. }
            | Self::Remove { owner, contact }
            | Self::Set { owner, contact, .. }
            | Self::Send { owner, contact, .. } => Some((owner, contact)),
            Self::Receive(inbound) => Some((&inbound.owner, &inbound.contact)),
            Self::Replace(_) => None,
        }
    }

    fn groups(&self) -> &[Box<str>] {
        match self {
            Self::Add { entry, .. } => &entry.groups,
            Self::Update { groups, .. } => groups.as_deref().unwrap_or_default(),
            Self::Set { groups, .. } => groups,
            Self::Remove { .. } | Self::Send { .. } | Self::Replace(_) | Self::Receive(_) => &[],
        }
    }
}

/// The data from other collections that a command needs.
struct ContactContext {
    /// The display names of the shared groups through which the owner sees the contact.
    shared_groups: Vec<String>,
    /// Whether the contact sees the owner through a shared group.
    is_seen: bool,
    /// The groups in the command that have the name of a shared group.
    clashing: Vec<String>,
    /// The display name or username of a local user, or the JID of anyone else.
    contact_name: Box<str>,
    /// The contact's username, if it is a local account.
    user: Option<Localpart>,
    /// Whether the contact blocks the owner.
    is_blocked: bool,
}

impl ContactContext {
    fn of(
        cx: &Context,
        command: &Command,
        (owner, contact): (&BareJid, &BareJid),
        rosters: &Rosters,
        state: &State,
    ) -> Self {
        let local = contact.local_user(&owner.to_domain());
        let user = local.as_ref().and_then(|name| state.users.get(name));
        let has_account = user.is_some();
        let name = user.and_then(|user| user.name.as_deref());

        // Group members without an account are not listed, so they are not contacts.
        let links = (local.is_none() || has_account).then(|| state.groups.links(owner, contact));
        let shared_groups = links.iter().flat_map(|links| &links.group_names);
        let names = command.groups().iter().map(|name| &**name);
        let clashing = names.filter(|name| state.groups.has_display_name(name));

        Self {
            shared_groups: shared_groups.map(ToString::to_string).collect(),
            is_seen: links.is_some_and(|links| links.is_seen),
            clashing: clashing.map(str::to_owned).collect(),
            contact_name: name.or(local.as_deref()).unwrap_or(contact).into(),
            is_blocked: has_account
                && state.rejects_requests(cx, rosters, contact, &owner.clone().into()),
            user: local.filter(|_| has_account),
        }
    }
}

/// The roster of one user.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Roster {
    contacts: OrdMap<BareJid, Arc<Contact>>,
    /// Pending inbound subscription requests, by sender, with their content.
    requests: OrdMap<BareJid, Arc<str>>,
    number: RosterNumber,
    /// The quota usage of `contacts`.
    bytes: u64,
}

#[derive(Clone, Debug, Default)]
pub struct Rosters {
    by_owner: TrackedMap<Localpart, Roster>,
    /// Derived from `by_owner`.
    index: ContactIndex,
    /// The quota usage of pending requests, by the JID of their sender. Derived from `by_owner`.
    request_bytes: Tally,
}

impl Rosters {
    /// The stored contacts of a user, sorted by JID.
    pub fn of(&self, owner: &str) -> impl Iterator<Item = (&BareJid, &Arc<Contact>)> {
        let roster = self.by_owner.get(owner);
        roster.into_iter().flat_map(|roster| &roster.contacts)
    }

    /// The stored contacts of a JID. Only users of `domain` have any.
    pub fn of_jid<'r>(
        &'r self,
        domain: &Domain,
        owner: &BareJid,
    ) -> impl Iterator<Item = (&'r BareJid, &'r Arc<Contact>)> + use<'r> {
        let roster = owner
            .local_user(domain)
            .and_then(|name| self.by_owner.get(&name));
        roster.into_iter().flat_map(|roster| &roster.contacts)
    }

    pub fn contact(&self, owner: &str, contact: &BareJid) -> Option<&Arc<Contact>> {
        self.by_owner.get(owner)?.contacts.get(contact)
    }

    /// The user's pending inbound subscription requests, each with its sender and content.
    pub fn requests(&self, owner: &str) -> impl Iterator<Item = (&BareJid, &Arc<str>)> {
        let roster = self.by_owner.get(owner);
        roster.into_iter().flat_map(|roster| &roster.requests)
    }

    /// The pending requests that a JID has sent to local users.
    pub fn requests_from<'r>(
        &'r self,
        sender: &'r BareJid,
    ) -> impl Iterator<Item = (Localpart, &'r Arc<str>)> {
        let owners = self.index.owners_with(sender, usize::MAX).into_iter();
        owners.filter_map(move |owner| {
            self.request(&owner, sender)
                .map(|children| (owner, children))
        })
    }

    /// The users who have a contact for this JID, or a request from it.
    pub fn owners_with(&self, jid: &BareJid) -> Vec<Localpart> {
        self.index.owners_with(jid, usize::MAX)
    }

    pub fn request(&self, owner: &str, contact: &BareJid) -> Option<&Arc<str>> {
        self.by_owner.get(owner)?.requests.get(contact)
    }
}

impl Rosters {
    fn dispatch(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        let Some((owner, contact)) = command.parties() else {
            return Ok(self.replace(command, state));
        };
        let exists = |name: &Localpart| state.users.contains(name);
        let Some(name) = cx.username(owner).filter(exists) else {
            let name = cx.username(owner);
            return Err(Refusal::UserNotFound(
                name.as_deref().unwrap_or(owner).to_owned(),
            ));
        };
        let context = ContactContext::of(cx, &command, (owner, contact), self, state);
        match command {
            Command::Add { contact, entry, .. } => self.add(name, contact, entry, &context),
            Command::Update {
                contact,
                nickname,
                groups,
                subscription,
                replace,
                ..
            } => {
                let change = change::Change {
                    nickname,
                    groups,
                    subscription,
                    replace,
                };
                self.update(name, contact, change, &context)
            }
            Command::Remove { owner, contact } => self.remove(&owner, name, contact, &context),
            Command::Set {
                contact,
                nickname,
                groups,
                ..
            } => self.set(name, contact, nickname, groups, &context),
            Command::Send {
                owner,
                contact,
                stanza,
                children,
            } => {
                let (name, jid) = (&name, &owner);
                self.exchange(Party { name, jid }, &contact, stanza, children, &context)
            }
            Command::Receive(inbound) => self.receive(&name, *inbound, &context),
            Command::Replace(_) => Ok(Output::default()),
        }
    }
}

impl Collection for Rosters {
    type Command = Command;

    fn content(&self, item: &Item) -> Option<Vec<u8>> {
        match item {
            Item::Roster(owner) => Some(encoding::tag_content(&self.of(owner).collect::<Vec<_>>())),
            _ => None,
        }
    }

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        self.execute_metered(cx, command, state)
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        let jid = |name| BareJid::new(Some(name), &cx.domain);
        match effect {
            Effect::Undeleted(new) => self.undelete(cx, &new),
            Effect::UserDeleted(name) | Effect::CleanupContinued(name) => {
                self.remove_account(cx, &name, &jid(&name))
            }
            Effect::FilterNeedsContact(filtering) => filtering.add_contact(cx, self),
            Effect::UserRenamed { from, to } => {
                self.rename(cx, (&from, &jid(&from)), (&to, &jid(&to)))
            }
            Effect::PublicGroupsSeen(users) => {
                let owners = users.iter().flat_map(|user| {
                    let contact = BareJid::new(Some(user), &cx.domain);
                    self.index.owners_with(&contact, NAMED_ROSTERS_MAX + 1)
                });
                let effect = AffectedRosters::of(owners).into_effect();
                effect.map(Output::with_effect).unwrap_or_default()
            }
            _ => Output::default(),
        }
    }

    /// The feed only reports changes to contacts, not to pending requests.
    fn track(&mut self) {
        self.by_owner.track();
    }

    fn touched(&mut self, _: &Context) -> Vec<ItemChange> {
        let before = self.by_owner.finish_tracking();
        let changed = self.by_owner.since(&before);
        let name = |owner: &Localpart, _: &_| owner.to_string();
        item_changes(Kind::Rosters, changed, name, |roster| {
            Some(&roster.contacts).filter(|all| !all.is_empty())
        })
    }

    fn records(&self) -> Records<'_> {
        type Record<'r> = (
            &'r Localpart,
            &'r BareJid,
            Option<&'r Contact>,
            Option<&'r str>,
        );
        Box::new(self.by_owner.iter().flat_map(|(owner, roster)| {
            let contact = move |(jid, entry): (&'_ BareJid, &'_ Arc<Contact>)| {
                let record: Record<'_> = (owner, jid, Some(entry), None);
                encoding::record(&record)
            };
            let request = move |(jid, text): (&'_ BareJid, &'_ Arc<str>)| {
                let record: Record<'_> = (owner, jid, None, Some(text));
                encoding::record(&record)
            };
            let contacts = roster.contacts.iter().map(contact);
            contacts.chain(roster.requests.iter().map(request))
        }))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        type Record = (Localpart, BareJid, Option<Contact>, Option<Arc<str>>);
        let (owner, jid, contact, request): Record = encoding::decode(record)?;
        if let Some(contact) = contact {
            self.put(&owner, &jid, contact);
        }
        if request.is_some() {
            self.set_request(&owner, &jid, request);
        }
        Ok(())
    }
}
