//! Decides which messages are read, during a walk through a conversation from its newest message back. All functions block.
//!
//! The private messages in a room are one conversation, in which each occupant's messages are read separately.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use hearth_base::jid::Jid;
use hearth_state::messages::{Purpose, Reference};

use super::summariser::{Rank, Summariser};
use crate::chat::archive::Stored;

/// Whose messages a marker or an answer covers.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    Conversation,
    /// An occupant JID, for a message whose occupant id is unknown.
    Nickname(String),
    OccupantId(String),
}

pub(super) struct ReadProgress<'a> {
    summariser: &'a Summariser<'a>,
    /// The imported messages that have not been delivered.
    waiting: Option<BTreeSet<u64>>,
    /// The chat markers (XEP-0333) whose message the walk has not reached.
    markers: BTreeSet<(Scope, Reference)>,
    /// The addresses whose synchronised marker (XEP-0490) has been looked up.
    synced: BTreeSet<String>,
    /// The newest message that is read.
    read: BTreeMap<Scope, Rank>,
}

impl<'a> ReadProgress<'a> {
    pub(super) fn new(summariser: &'a Summariser<'a>) -> Self {
        Self {
            summariser,
            waiting: None,
            markers: BTreeSet::new(),
            synced: BTreeSet::new(),
            read: BTreeMap::new(),
        }
    }

    /// The scopes that a message is in, from the widest to the narrowest.
    fn scopes(&self, one: &Stored) -> io::Result<Vec<Scope>> {
        let (contact, mut scopes) = (self.summariser.contact(one), vec![Scope::Conversation]);
        if contact.resource.is_some() {
            scopes.push(Scope::Nickname(contact.to_string()));
            scopes.extend(
                self.summariser
                    .resolver
                    .other_occupant(one)?
                    .map(Scope::OccupantId),
            );
        }
        Ok(scopes)
    }

    fn narrowest_scope(&self, one: &Stored) -> io::Result<Scope> {
        Ok(self.scopes(one)?.pop().unwrap_or(Scope::Conversation))
    }

    fn advance(&mut self, scope: Scope, id: u64) {
        let rank = self.summariser.rank(id);
        let read = self.read.entry(scope).or_insert(rank);
        *read = rank.max(*read);
    }

    fn covers(&self, scope: &Scope, id: u64) -> bool {
        self.read
            .get(scope)
            .is_some_and(|read| self.summariser.rank(id) <= *read)
    }

    /// Marks the message with this number as read, and the earlier ones that were exchanged with the same party.
    fn advance_with(&mut self, contact: &Jid, id: u64) -> io::Result<()> {
        let scope = match contact.resource {
            None => Scope::Conversation,
            Some(_) => match self.summariser.resolver.get(id)? {
                Some(named) => self.narrowest_scope(&named)?,
                None => Scope::Nickname(contact.to_string()),
            },
        };
        self.advance(scope, id);
        Ok(())
    }

    /// Takes note of a record without content, which may be a marker of the user.
    pub(super) fn note_signal(&mut self, one: &Stored) -> io::Result<()> {
        let summariser = self.summariser;
        let Some(name) = summariser
            .is_own(one)
            .then(|| one.content().displayed())
            .flatten()
        else {
            return Ok(());
        };
        let reference = one.content().archive_references().next();
        match reference.and_then(|id| summariser.resolver.ids.number(id)) {
            Some(id) if one.content().marks_all_occupants() => {
                self.advance(Scope::Conversation, id)
            }
            Some(id) => self.advance_with(&summariser.contact(one), id)?,
            None => {
                let scope = self.narrowest_scope(one)?;
                self.markers.insert((scope, Reference::of(name)));
            }
        }
        Ok(())
    }

    /// Takes note of a version of a message, and returns whether it is read.
    pub(super) fn note_message(&mut self, one: &Stored) -> io::Result<bool> {
        let (summariser, scopes) = (self.summariser, self.scopes(one)?);
        let contact = summariser.contact(one);
        if self.synced.insert(contact.to_string())
            && let Some(id) = summariser.synced_marker(&contact)?
        {
            self.advance_with(&contact, id)?;
        }
        if self.is_imported_history(one.id()) {
            self.advance(Scope::Conversation, one.id());
        }
        let is_answer = one.purpose() == Purpose::Text && summariser.is_own(one);
        if (self.take_marker(one, &scopes) || is_answer)
            && let Some(scope) = scopes.last()
        {
            self.advance(scope.clone(), one.id());
        }
        Ok(scopes.iter().any(|scope| self.covers(scope, one.id())))
    }

    /// Whether this message and all earlier ones are read.
    pub(super) fn is_complete_at(&self, id: u64) -> bool {
        self.covers(&Scope::Conversation, id)
    }

    /// Other servers archive no markers, so whatever they had delivered counts as read.
    fn is_imported_history(&mut self, id: u64) -> bool {
        let Summariser { resolver, user, .. } = self.summariser;
        let messages = &resolver.archive.state.messages;
        let waiting = || messages.imported_offline(user).collect();
        messages.backfill.is_imported(id) && !self.waiting.get_or_insert_with(waiting).contains(&id)
    }

    /// Client ids are not unique, so a marker applies only to the newest message that it names.
    fn take_marker(&mut self, one: &Stored, scopes: &[Scope]) -> bool {
        !self.markers.is_empty()
            && self.summariser.resolver.names(one).iter().any(|name| {
                let mut markers = scopes
                    .iter()
                    .map(|scope| (scope.clone(), Reference::of(name)));
                markers.any(|marker| self.markers.remove(&marker))
            })
    }
}
