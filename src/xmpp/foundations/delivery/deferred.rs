//! The replaceable stanzas that a client has missed and that the state cannot reproduce: chat states, directed presence,
//! and presence and PEP events from other domains. Only the newest with each key is sent.

use std::collections::HashSet;

use hearth_xml::StanzaClass;

use super::coalescing;
use super::outbox::Outgoing;

#[derive(Default)]
pub(super) struct Deferred {
    /// Oldest first.
    stanzas: Vec<Outgoing>,
    cost: usize,
    /// The cost when replaced stanzas were last removed. That is repeated whenever it has doubled.
    compacted_cost: usize,
}

impl Deferred {
    pub(super) fn is_empty(&self) -> bool {
        self.stanzas.is_empty()
    }

    /// Includes the stanzas that were replaced since [`Self::compact`].
    pub(super) fn len(&self) -> usize {
        self.stanzas.len()
    }

    pub(super) fn cost(&self) -> usize {
        self.cost
    }

    pub(super) fn push(&mut self, one: Outgoing) {
        self.cost += coalescing::cost(&one.stanza);
        self.stanzas.push(one);
        if self.cost > 2 * self.compacted_cost {
            self.compact();
        }
    }

    /// Keeps only the newest stanza with each key.
    pub(super) fn compact(&mut self) {
        let mut later = HashSet::new();
        let keys = self
            .stanzas
            .iter()
            .rev()
            .map(|one| one.stanza.class().key());
        let mut is_newest = Vec::from_iter(keys.map(|key| key.is_none_or(|key| later.insert(key))));

        // The flags run from newest to oldest, so popping them follows the order of the stanzas.
        self.stanzas.retain(|_| is_newest.pop().unwrap_or(true));
        self.recount();
    }

    pub(super) fn take(&mut self, limit: usize) -> Vec<Outgoing> {
        if self.cost > self.compacted_cost {
            self.compact();
        }
        let rest = self.stanzas.split_off(limit.min(self.len()));
        let taken = std::mem::replace(&mut self.stanzas, rest);
        self.recount();
        taken
    }

    /// Takes the presence from the account or the room of this JID.
    pub(super) fn take_presence_from(&mut self, jid: &str) -> Vec<Outgoing> {
        let is_related = |one: &mut Outgoing| match one.stanza.class() {
            StanzaClass::Availability { from, .. } => {
                from.split('/').next() == jid.split('/').next()
            }
            _ => false,
        };

        self.compact();
        let taken = self.stanzas.extract_if(.., is_related).collect();
        self.recount();
        taken
    }

    fn recount(&mut self) {
        self.cost = self
            .stanzas
            .iter()
            .map(|one| coalescing::cost(&one.stanza))
            .sum();
        self.compacted_cost = self.cost;
    }
}
