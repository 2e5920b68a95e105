//! Applies changes to rosters and emits the events for roster pushes.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Localpart};
use imbl::OrdMap;

use super::account_end::is_foreign;
use super::exchange::Party;
use super::index::RosterNumber;
use super::{
    CONTACTS_MAX, Command, Contact, ContactContext, ImportedRoster, REQUESTS_MAX, Roster, Rosters,
    Subscription, SubscriptionStanza,
};
use crate::cleanups::Slice;
use crate::undeletions::{Digest, Tombstone};
use crate::{Context, Event, Exceeded, Output, Refusal, Reply, State};

/// See [`super::Command::Update`].
pub(super) struct Change {
    pub(super) nickname: Option<Box<str>>,
    pub(super) groups: Option<Vec<Box<str>>>,
    pub(super) subscription: Subscription,
    pub(super) replace: bool,
}

impl Rosters {
    pub(super) fn add(
        &mut self,
        owner: Localpart,
        contact: BareJid,
        mut entry: Contact,
        context: &ContactContext,
    ) -> Result<Output, Refusal> {
        if !context.shared_groups.is_empty() || self.contact(&owner, &contact).is_some() {
            return Err(Refusal::ContactExists(contact));
        }
        if let Some(group) = context.clashing.first() {
            return Err(Refusal::SharedGroup(group.clone()));
        }
        self.check_size(&owner)?;
        entry.nickname = entry
            .nickname
            .map(|nickname| resolve_nickname(nickname, entry.subscription, context));
        self.put(&owner, &contact, entry);
        Ok(roster_changed(owner, contact, Subscription::None))
    }

    /// Applies a client's roster set, which cannot change the subscription.
    pub(super) fn set(
        &mut self,
        owner: Localpart,
        contact: BareJid,
        nickname: Option<Box<str>>,
        groups: Vec<Box<str>>,
        context: &ContactContext,
    ) -> Result<Output, Refusal> {
        let stored = self.contact(&owner, &contact);
        if stored.is_none() {
            self.check_size(&owner)?;
        }
        let entry = Contact {
            nickname,
            groups: own_groups(groups, context),
            ..stored
                .map(|entry| Contact::clone(entry))
                .unwrap_or_default()
        };
        let old_subscription = entry.subscription;
        self.put(&owner, &contact, entry);
        Ok(roster_changed(owner, contact, old_subscription))
    }

    pub(super) fn update(
        &mut self,
        owner: Localpart,
        contact: BareJid,
        change: Change,
        context: &ContactContext,
    ) -> Result<Output, Refusal> {
        let stored = self
            .contact(&owner, &contact)
            .map(|entry| Contact::clone(entry));
        if stored.is_none() && context.shared_groups.is_empty() {
            return Err(Refusal::ContactNotFound(contact));
        }
        let Change {
            nickname,
            groups,
            subscription,
            replace,
        } = change;
        let groups = groups.or_else(|| replace.then(Vec::new));
        if let Some(groups) = &groups
            && let Some(dropped) = context
                .shared_groups
                .iter()
                .find(|shared| !groups.iter().any(|group| **group == ***shared))
        {
            return Err(Refusal::SharedGroup(dropped.clone()));
        }
        if stored.is_none() {
            self.check_size(&owner)?;
        }
        let old = stored.unwrap_or_default();
        let nickname = nickname.map(|nickname| resolve_nickname(nickname, subscription, context));
        let old_subscription = old.subscription;
        let entry = Contact {
            nickname: nickname.or(if replace { None } else { old.nickname }),
            groups: groups.map_or(old.groups, |groups| own_groups(groups, context)),
            subscription,
            ..old
        };
        self.put(&owner, &contact, entry);
        Ok(roster_changed(owner, contact, old_subscription))
    }

    pub(super) fn remove(
        &mut self,
        owner_jid: &BareJid,
        owner: Localpart,
        contact: BareJid,
        context: &ContactContext,
    ) -> Result<Output, Refusal> {
        if let Some(group) = context.shared_groups.first() {
            return Err(Refusal::SharedGroup(group.clone()));
        }
        // A pending request from the contact is kept.
        let removed = self.edit(&owner, &contact, |roster| roster.contacts.remove(&contact));
        let Some(entry) = removed else {
            return Err(Refusal::ContactNotFound(contact));
        };
        let mut output = Output::default();
        let unsubscribe = (entry.subscription.has_to() || entry.pending_out)
            .then_some(SubscriptionStanza::Unsubscribe);
        let unsubscribed = entry.subscription.has_from();
        let unsubscribed = unsubscribed.then_some(SubscriptionStanza::Unsubscribed);
        for stanza in unsubscribe.into_iter().chain(unsubscribed) {
            let jid = &contact;
            match &context.user {
                Some(name) => {
                    output.append(self.deliver(owner_jid, Party { name, jid }, stanza, None))
                }
                None => output.append(super::exchange::outbound(owner_jid, jid, stanza, None)),
            }
        }
        output.append(roster_changed(owner, contact, entry.subscription));
        Ok(output)
    }

    /// See [`Command::Replace`].
    pub(super) fn replace(&mut self, command: Command, state: &State) -> Output {
        let Command::Replace(lists) = command else {
            return Output::default();
        };
        let mut output = Output::default();
        let mut put = |list: ImportedRoster| {
            let refusal = refusal(&list, state);
            if refusal.is_none() {
                output.append(self.replace_roster(list));
            }
            refusal
        };
        let each = lists.into_iter().map(&mut put).collect();
        output.reply = Some(Reply::Each(each));
        output
    }

    fn replace_roster(&mut self, list: ImportedRoster) -> Output {
        let ImportedRoster {
            owner,
            contacts,
            requests,
        } = list;
        let mut output = Output::default();
        let mut before = OrdMap::new();
        for jid in self.referenced_jids(&owner) {
            if let Some(old) = self.take(&owner, &jid) {
                before.insert(jid, old);
            }
        }
        for (jid, entry) in contacts {
            self.put(&owner, &jid, entry);
            let old = before.remove(&jid);
            if old.as_ref() != self.contact(&owner, &jid) {
                let old_subscription = old.map(|old| old.subscription).unwrap_or_default();
                output.append(roster_changed(owner.clone(), jid, old_subscription));
            }
        }
        for (jid, request) in requests {
            let entry = self.contact(&owner, &jid);
            if !entry.is_some_and(|entry| entry.subscription.has_from()) {
                self.set_request(&owner, &jid, Some(request));
            }
        }
        for (jid, old) in before {
            output.append(roster_changed(owner.clone(), jid, old.subscription));
        }
        output
    }

    /// Deletes a user's roster and removes the user from all other rosters, one slice at a time.
    pub(super) fn remove_account(
        &mut self,
        cx: &Context,
        name: &Localpart,
        jid: &BareJid,
    ) -> Output {
        let (mut output, mut slice) = (Output::default(), Slice::new(cx));
        let mut ended = Tombstone::default();

        let stanzas = |contact: &BareJid| 2 * usize::from(is_foreign(cx, contact));
        for contact in slice.take(self.referenced_jids(name), stanzas) {
            output.append(self.cancellations(cx, name, &contact));
            let Some(entry) = self.take(name, &contact) else {
                continue;
            };
            ended.access.facts.push(entry.digest(jid, &contact));
            if entry.subscription.has_from() {
                output.append(roster_changed(name.clone(), contact, entry.subscription));
            }
        }

        let owners = self.index.owners_with(jid, slice.lookahead());
        for owner in slice.take(owners, |_| 0) {
            if let Some(entry) = self.take(&owner, jid) {
                ended
                    .access
                    .facts
                    .push(entry.digest(&BareJid::new(Some(&owner), &cx.domain), jid));
                output.append(roster_changed(owner, jid.clone(), entry.subscription));
            }
        }

        output
            .effects
            .extend(ended.into_effect(cx, Digest::user(jid)));
        slice.finish(name, output)
    }

    /// Moves a renamed user's roster, and renames the user in all other rosters.
    pub(super) fn rename(
        &mut self,
        cx: &Context,
        (from, from_jid): (&Localpart, &BareJid),
        (to, to_jid): (&Localpart, &BareJid),
    ) -> Output {
        let mut output = Output::default();
        for jid in self.referenced_jids(from) {
            output.append(self.cancellations(cx, from, &jid));
            self.transfer((from, &jid), (to, &jid));
            if is_foreign(cx, &jid) {
                output.append(self.resubscribe(to, to_jid, &jid));
            }
        }
        for owner in self.index.owners_with(from_jid, usize::MAX) {
            if let Some(old_subscription) = self.transfer((&owner, from_jid), (&owner, to_jid)) {
                output.append(roster_changed(
                    owner.clone(),
                    from_jid.clone(),
                    old_subscription,
                ));
                output.append(roster_changed(owner, to_jid.clone(), Subscription::None));
            }
        }
        output
    }

    /// Moves an entry and its pending request to another owner or contact JID. Returns the
    /// subscription, if there was an entry.
    fn transfer(
        &mut self,
        (owner, contact): (&Localpart, &BareJid),
        (to_owner, to_contact): (&Localpart, &BareJid),
    ) -> Option<Subscription> {
        let request = self.request(owner, contact).cloned();
        let entry = self.take(owner, contact);
        if request.is_some() {
            self.set_request(to_owner, to_contact, request);
        }
        let entry = Contact::clone(&*entry?);
        let subscription = entry.subscription;
        self.put(to_owner, to_contact, entry);
        Some(subscription)
    }

    /// The JIDs of a user's contacts and of the senders of pending requests.
    fn referenced_jids(&self, owner: &str) -> Vec<BareJid> {
        let contacts = self.of(owner).map(|(jid, _)| jid);
        let requests = self.requests(owner).map(|(jid, _)| jid);
        contacts.chain(requests).cloned().collect()
    }

    pub(super) fn check_size(&self, owner: &Localpart) -> Result<(), Refusal> {
        let full = self
            .by_owner
            .get(owner)
            .is_some_and(|roster| roster.contacts.len() >= CONTACTS_MAX);
        if full {
            Err(Refusal::RosterFull(owner.clone()))
        } else {
            Ok(())
        }
    }

    /// Stores a contact, and clears the requests and pre-approval that its subscription makes
    /// obsolete.
    pub(super) fn put(&mut self, owner: &Localpart, contact: &BareJid, mut entry: Contact) {
        let is_seen = entry.subscription.has_from();
        entry.pending_out &= !entry.subscription.has_to();
        entry.pre_approved &= !is_seen;
        self.edit(owner, contact, |roster| {
            roster.contacts.insert(contact.clone(), Arc::new(entry));
            if is_seen {
                roster.requests.remove(contact);
            }
        });
    }

    /// Stores or removes a pending inbound subscription request.
    pub(super) fn set_request(
        &mut self,
        owner: &Localpart,
        contact: &BareJid,
        request: Option<Arc<str>>,
    ) {
        self.edit(owner, contact, |roster| match request {
            Some(request) => drop(roster.requests.insert(contact.clone(), request)),
            None => drop(roster.requests.remove(contact)),
        });
    }

    /// Removes a contact and its request.
    fn take(&mut self, owner: &Localpart, contact: &BareJid) -> Option<Arc<Contact>> {
        self.edit(owner, contact, |roster| {
            roster.requests.remove(contact);
            roster.contacts.remove(contact)
        })
    }

    /// Changes a roster's data about `contact`, and updates the index and the quota usage.
    fn edit<T>(
        &mut self,
        owner: &Localpart,
        contact: &BareJid,
        change: impl FnOnce(&mut Roster) -> T,
    ) -> T {
        let index = &mut self.index;
        let new = || Roster::new(index.add_roster(owner));
        let roster = self.by_owner.get_or_insert_with(owner.clone(), new);
        let was_referenced = roster.refers_to(contact);
        let (old_contact, old_request) = roster.costs(contact);
        let result = change(roster);
        let (new_contact, new_request) = roster.costs(contact);
        roster.bytes = roster.bytes + new_contact - old_contact;
        self.request_bytes.update(contact, old_request, new_request);
        match (was_referenced, roster.refers_to(contact)) {
            (false, true) => self.index.insert(contact, roster.number),
            (true, false) => self.index.remove(contact, roster.number),
            _ => {}
        }
        if roster.contacts.is_empty() && roster.requests.is_empty() {
            self.index.remove_roster(roster.number);
            self.by_owner.remove(owner);
        }
        result
    }
}

impl Roster {
    fn new(number: RosterNumber) -> Self {
        Self {
            contacts: OrdMap::new(),
            requests: OrdMap::new(),
            number,
            bytes: 0,
        }
    }

    fn refers_to(&self, contact: &BareJid) -> bool {
        self.contacts.contains_key(contact) || self.requests.contains_key(contact)
    }
}

/// Why an imported roster must be refused, if it must.
fn refusal(list: &ImportedRoster, state: &State) -> Option<Refusal> {
    if !state.users.contains(&list.owner) {
        return Some(Refusal::UserNotFound(list.owner.to_string()));
    }
    if list.contacts.len() > CONTACTS_MAX {
        return Some(Refusal::RosterFull(list.owner.clone()));
    }
    let has_too_many = list.requests.len() > REQUESTS_MAX;
    has_too_many.then_some(Refusal::TooMany(Exceeded::SubscriptionRequests))
}

pub(super) fn roster_changed(
    owner: Localpart,
    contact: BareJid,
    old_subscription: Subscription,
) -> Output {
    Output::with_event(Event::RosterChanged {
        owner,
        contact,
        previous: old_subscription,
    })
}

/// The groups of a contact without those that are shared.
fn own_groups(groups: Vec<Box<str>>, context: &ContactContext) -> Box<[Box<str>]> {
    let is_shared = |group: &str| context.clashing.iter().any(|shared| shared == group);
    let own = groups.into_iter().filter(|group| !is_shared(group));
    own.collect()
}

/// COMPAT(openfire): an empty nickname becomes the contact's own name if the user is subscribed to
/// the contact.
fn resolve_nickname(
    nickname: Box<str>,
    subscription: Subscription,
    context: &ContactContext,
) -> Box<str> {
    if nickname.is_empty() && subscription.has_to() {
        context.contact_name.clone()
    } else {
        nickname
    }
}
