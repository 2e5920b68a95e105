//! The topics that a change of shared groups affects, for each client.
//!
//! One change can affect millions of pairs of users. So groups are compared as bit sets, once for all clients whose users
//! are in the same groups.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::rc::Rc;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain};
use hearth_service::rosters::contact;
use hearth_service::rosters::visibility::lists_allow_presence;
use hearth_state::groups::{AffectedContacts, Group, SharedGroupChange, Viewer};
use hearth_state::sessions::Session;
use hearth_state::{Event, State};

use super::Topic;
use super::journal::{Entry, EntrySet, Journal};
use super::position::Changes;
use crate::foundations::routing::router::Router;

/// Records in the positions of this node's clients how a batch of events has changed the shared groups. `states` are those
/// before and after the batch.
pub(crate) fn record_group_changes(router: &Router, states: [&State; 2], events: &[(u64, Event)]) {
    let changes = Vec::from_iter(events.iter().filter_map(|(_, event)| match event {
        Event::Regrouped(change) => Some(&**change),
        _ => None,
    }));
    if changes.is_empty() {
        return;
    }
    let mut regrouping = Regrouping::new(&router.journal, router.service.domain(), states, changes);
    // Includes the sessions that are moving here, because their last node may have had other batches.
    for client in router.clients.all() {
        let session = client
            .session
            .get()
            .and_then(|(jid, _)| states[1].sessions.get(jid));
        if let Some(changes) = session.and_then(|session| regrouping.changes_for(session)) {
            client.outbox.miss_all(&changes, states[1].index);
        }
    }
}

/// What decides whom a user sees: their groups before and after, and whether they are a guest.
type Memberships<'s> = ([Vec<&'s Arc<str>>; 2], bool);

struct Regrouping<'s> {
    journal: &'s Journal,
    domain: &'s Domain,
    states: [&'s State; 2],
    changes: Vec<&'s SharedGroupChange>,
    joined_or_left: BTreeSet<&'s BareJid>,
    /// All topics of each user that has been looked at.
    users: HashMap<&'s BareJid, EntrySet>,
    /// The roster items among them.
    items: EntrySet,
    /// The topics to send when their user disappears, and when they appear.
    shown: [EntrySet; 2],
    /// The available sessions in each state, of users without and with privacy lists.
    sessions: [[Vec<(Entry, &'s Session)>; 2]; 2],
    /// All topics of the members of a version of a group.
    groups: HashMap<(*const Group, Scope), EntrySet>,
    results: HashMap<Memberships<'s>, Option<Rc<(Scope, Changes)>>>,
}

/// The contacts that are compared.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Scope {
    JoinedOrLeft,
    Everybody,
}

/// What shared groups contribute to one user's roster.
#[derive(Default)]
struct View<'s> {
    listed: EntrySet,
    by_title: BTreeMap<&'s Arc<str>, EntrySet>,
    /// Those of the listed contacts who see the user too.
    mutual: EntrySet,
}

impl<'s> Regrouping<'s> {
    fn new(
        journal: &'s Journal,
        domain: &'s Domain,
        states: [&'s State; 2],
        changes: Vec<&'s SharedGroupChange>,
    ) -> Self {
        Self {
            journal,
            domain,
            states,
            joined_or_left: changes
                .iter()
                .flat_map(|one| one.joined_or_left())
                .collect(),
            changes,
            users: HashMap::new(),
            items: EntrySet::default(),
            shown: Default::default(),
            sessions: Default::default(),
            groups: HashMap::new(),
            results: HashMap::new(),
        }
    }

    fn changes_for(&mut self, session: &'s Session) -> Option<Changes> {
        let user = &session.jid.bare;
        let key = (
            self.states.map(|state| state.groups.of(user).collect()),
            user.is_guest(),
        );
        let result = self.results.get(&key).cloned().unwrap_or_else(|| {
            let result = self
                .scope(user)
                .map(|scope| Rc::new((scope, self.compare(user, scope))));
            self.results.insert(key, result.clone());
            result
        });
        let (scope, mut changes) = Rc::unwrap_or_clone(result?);
        if let Some(own) = self.users.get(user) {
            for set in [&mut changes.all, &mut changes.added, &mut changes.removed] {
                set.remove_all(own);
            }
        }
        self.compare_stored_contacts(session, scope, &mut changes);
        self.omit_hidden_sessions(session, &mut changes);
        (!changes.all.is_empty()).then_some(changes)
    }

    fn scope(&self, user: &BareJid) -> Option<Scope> {
        let affected = self
            .changes
            .iter()
            .filter_map(|one| one.affected_contacts(user));
        let scopes = affected.map(|contacts| match contacts {
            AffectedContacts::Only(_) => Scope::JoinedOrLeft,
            AffectedContacts::WholeRoster => Scope::Everybody,
        });
        scopes.max()
    }

    fn compare(&mut self, user: &'s BareJid, scope: Scope) -> Changes {
        let [old, new] = self.states.map(|state| self.view(state, user, scope));
        let mut changed = old.mutual.symmetric_difference(&new.mutual);
        for (one, other) in [(&old, &new), (&new, &old)] {
            for (title, members) in &one.by_title {
                let none = EntrySet::default();
                changed.insert_all(&members.difference(other.by_title.get(title).unwrap_or(&none)));
            }
        }
        let (lost, gained) = (
            old.listed.difference(&new.listed),
            new.listed.difference(&old.listed),
        );
        let mut all = changed.intersection(&self.items);
        all.insert_all(&lost.intersection(&self.shown[0]));
        all.insert_all(&gained.intersection(&self.shown[1]));
        Changes {
            all,
            // Not presence, which a subscription may grant too.
            added: gained.intersection(&self.items),
            removed: lost.intersection(&self.items),
        }
    }

    fn view(&mut self, state: &'s State, user: &'s BareJid, scope: Scope) -> View<'s> {
        let mut view = View::default();
        for (name, group) in state.groups.seen_by(Viewer::user(user)) {
            let members = self.members(group, scope);
            view.listed.insert_all(members);
            view.by_title
                .entry(group.display_name(name))
                .or_default()
                .insert_all(members);
        }
        for (_, own) in state.groups.shared_of(user) {
            if own.sharing.with_everybody {
                view.mutual.insert_all(&view.listed);
            }
            let others = own
                .sharing
                .with_groups
                .iter()
                .filter_map(|name| state.groups.get(name));
            for group in others.chain([own]) {
                view.mutual
                    .insert_all(&self.members(group, scope).intersection(&view.listed));
            }
        }
        view
    }

    fn members(&mut self, group: &'s Group, scope: Scope) -> &EntrySet {
        let (key, mut all) = ((std::ptr::from_ref(group), scope), EntrySet::default());
        if !self.groups.contains_key(&key) {
            for member in self.within(scope, group.members(), |jid| group.role(jid).is_some()) {
                if !self.users.contains_key(member) {
                    self.add_user(member);
                }
                all.insert_all(&self.users[member]);
            }
        }
        self.groups.entry(key).or_insert(all)
    }

    /// The JIDs of a list that are in scope. It goes through the shorter of the two.
    fn within(
        &self,
        scope: Scope,
        list: impl Iterator<Item = &'s BareJid>,
        contains: impl Fn(&BareJid) -> bool,
    ) -> Vec<&'s BareJid> {
        if scope == Scope::Everybody {
            return list.collect();
        }
        let mut jids = Vec::from_iter(list.take(self.joined_or_left.len() + 1));
        if jids.len() > self.joined_or_left.len() {
            return self
                .joined_or_left
                .iter()
                .copied()
                .filter(|jid| contains(jid))
                .collect();
        }
        jids.retain(|jid| self.joined_or_left.contains(jid));
        jids
    }

    fn add_user(&mut self, user: &'s BareJid) {
        let all = self.users.entry(user).or_default();
        let mut add = |topic, kind: &mut EntrySet| {
            let entry = self.journal.entry(topic);
            all.insert(&entry);
            kind.insert(&entry);
            entry
        };
        let name = user.local_name(self.domain);
        if name.is_none_or(|name| self.states.iter().any(|state| state.users.contains(name))) {
            add(Topic::RosterItem(user.clone()), &mut self.items);
        }
        if crate::protocols::pubsub::notifications::publishes(self.states[1], self.domain, user) {
            add(Topic::LastItems(user.clone()), &mut self.shown[1]);
        }
        for (at, state) in self.states.into_iter().enumerate() {
            for session in state
                .sessions
                .of_jid(user)
                .filter(|one| one.presence.available)
            {
                let entry = add(Topic::Presence(session.jid.clone()), &mut self.shown[at]);
                self.sessions[at][usize::from(has_lists(state, session))].push((entry, session));
            }
        }
    }

    /// A contact that the user has stored is in the roster whatever the groups say.
    fn compare_stored_contacts(&self, session: &'s Session, scope: Scope, changes: &mut Changes) {
        let (name, owner) = (session.username(), &session.jid.bare);
        let stored = BTreeSet::from_iter(self.states.iter().flat_map(|state| {
            let list = state.rosters.of(name).map(|(jid, _)| jid);
            self.within(scope, list, |jid| {
                state.rosters.contact(name, jid).is_some()
            })
        }));
        for jid in stored {
            let entry = self.journal.entry(Topic::RosterItem(jid.clone()));
            changes.added.remove(&entry);
            changes.removed.remove(&entry);
            let [old, new] = self
                .states
                .map(|state| contact(state, self.domain, owner, jid));
            if old != new {
                changes.all.insert(&entry);
            }
        }
    }

    /// Even unavailable presence would reveal a session that a privacy list hides.
    fn omit_hidden_sessions(&self, watcher: &Session, changes: &mut Changes) {
        for (state, [others, with_lists]) in self.states.iter().zip(&self.sessions) {
            let others = if has_lists(state, watcher) {
                &others[..]
            } else {
                &[]
            };
            for (entry, session) in with_lists.iter().chain(others) {
                let is_shown = |state: &&State| {
                    let session = state.sessions.get(&session.jid);
                    session.is_some_and(|one| lists_allow_presence(state, watcher, one))
                };
                if changes.all.contains(entry) && !self.states.iter().any(is_shown) {
                    changes.all.remove(entry);
                }
            }
        }
    }
}

fn has_lists(state: &State, session: &Session) -> bool {
    state.blocks.lists(session.username()).is_some()
}
