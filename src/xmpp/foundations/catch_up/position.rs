//! How far a client has seen the state.

use hearth_base::jid::BareJid;
use serde::{Deserialize, Serialize};

use super::journal::{Entry, EntrySet, Journal};
use super::{Change, Topic, Update};
use crate::protocols::pubsub::notifications::ContactIter;

#[derive(Default)]
pub(crate) struct Position {
    /// The client has been sent nothing from a newer state than the one with this index.
    index: u64,
    /// The topics whose current value it may lack.
    unseen: EntrySet,
    /// Those of them that it has never heard of. If one is removed again, there is nothing to send.
    unknown: EntrySet,
    /// The lowest payload number of the unseen PEP items.
    first_item: Option<u64>,
    /// The contacts whose presence it is still due after its initial presence, by JID.
    pub contacts: Option<ContactIter>,
}

/// Changes to many topics, for one client.
#[derive(Clone, Default)]
pub(crate) struct Changes {
    pub all: EntrySet,
    /// Subsets of `all`; see [`Change`].
    pub added: EntrySet,
    pub removed: EntrySet,
}

/// The part of a position that is being sent.
pub(crate) struct Unseen {
    /// Each with whether the client may have an earlier value.
    pub entries: Vec<(Entry, bool)>,
    pub first_item: u64,
    pub contacts: Option<ContactIter>,
}

/// A position in a handover. It names its topics, because a node that has just started has an empty journal.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct PositionRecord {
    index: u64,
    /// See [`Unseen::entries`].
    pub topics: Vec<(Topic, bool)>,
    first_item: Option<u64>,
    pub next_contact: Option<BareJid>,
}

impl Position {
    pub(crate) fn is_current(&self) -> bool {
        self.unseen.is_empty() && self.contacts.is_none()
    }

    /// The number of unseen topics.
    pub(crate) fn len(&self) -> usize {
        self.unseen.len()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.unseen.bytes() + self.unknown.bytes()
    }

    /// Whether a change of this topic must wait for what is unseen. A roster push waits for all earlier ones, because
    /// its version stands for the whole roster.
    pub(crate) fn holds_back(&self, entry: &Entry) -> bool {
        let is_roster = |one: &Entry| matches!(one.topic(), Some(Topic::RosterItem(_)));
        self.unseen.contains(entry)
            || is_roster(entry) && self.unseen.first().as_ref().is_some_and(is_roster)
    }

    pub(crate) fn may_know(&self, entry: &Entry) -> bool {
        !self.unknown.contains(entry)
    }

    /// Records a change that the client is not sent.
    pub(crate) fn miss(&mut self, update: &Update) {
        let entry = &update.entry;
        match update.change {
            Change::Added if update.index > self.index && !self.unseen.contains(entry) => {
                self.unknown.insert(entry);
            }
            Change::Removed if !self.may_know(entry) => return self.see(entry, 0),
            Change::Lasting => self.unknown.remove(entry),
            Change::Published(number) => self.miss_item(number),
            _ => {}
        }
        self.unseen.insert(entry);
    }

    /// Like [`Self::miss`], for the changes that led to the state with this index.
    pub(crate) fn miss_all(&mut self, changes: &Changes, index: u64) {
        if index > self.index {
            self.unknown
                .insert_all(&changes.added.difference(&self.unseen));
        }
        self.unseen.insert_all(&changes.all);
        self.unseen
            .remove_all(&changes.removed.intersection(&self.unknown));
        self.unknown.remove_all(&changes.removed);
    }

    fn miss_item(&mut self, number: u64) {
        self.first_item = Some(self.first_item.map_or(number, |first| first.min(number)));
    }

    /// Records that the client is sent one topic, from the state with this index.
    pub(crate) fn see(&mut self, entry: &Entry, index: u64) {
        self.index = self.index.max(index);
        self.unseen.remove(entry);
        self.unknown.remove(entry);
    }

    /// Records that the client may be sent any topic from the state with this index.
    pub(crate) fn read(&mut self, index: u64) {
        self.index = self.index.max(index);
        self.unknown = EntrySet::default();
    }

    /// Takes up to `limit` topics, to be sent from the state with this index.
    pub(crate) fn take(&mut self, limit: usize, index: u64) -> Unseen {
        let entries = std::iter::from_fn(|| self.unseen.pop_first()).take(limit);
        let entries = Vec::from_iter(entries.map(|one| {
            let may_know = !self.unknown.contains(&one);
            (one, may_know)
        }));
        let first_item = self.first_item.unwrap_or(u64::MAX);
        self.first_item.take_if(|_| self.unseen.is_empty());
        self.read(index);
        Unseen {
            contacts: self.contacts.take_if(|_| entries.len() < limit),
            entries,
            first_item,
        }
    }

    pub(crate) fn take_record(&mut self) -> PositionRecord {
        let (first_item, unseen) = (self.first_item, self.take(usize::MAX, 0));
        let topic = |(entry, may_know): (Entry, bool)| Some((entry.topic()?.clone(), may_know));
        PositionRecord {
            index: self.index,
            topics: unseen.entries.into_iter().filter_map(topic).collect(),
            first_item,
            next_contact: unseen.contacts.and_then(|mut rest| rest.next()),
        }
    }

    /// Until [`Self::restore`], it is not known what the client has been sent.
    pub(crate) fn expect_record(&mut self) {
        self.read(u64::MAX);
    }

    /// Adds what the client had not seen at its last node. `index` is that of this node's state.
    pub(crate) fn restore(&mut self, journal: &Journal, record: PositionRecord, index: u64) {
        self.index = record.index.max(index);
        record
            .first_item
            .into_iter()
            .for_each(|first| self.miss_item(first));
        for (topic, may_know) in record.topics {
            let entry = journal.entry(topic);
            self.unseen.insert(&entry);
            if !may_know {
                self.unknown.insert(&entry);
            }
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::foundations::catch_up::Change::{Added, Modified, Removed};
    use crate::foundations::catch_up::journal::tests::presence;

    #[derive(Default)]
    struct Sleeper(Journal, Position);

    impl Sleeper {
        fn miss(&mut self, index: u64, contact: usize, changes: &[Change]) {
            for &change in changes {
                let entry = self.0.entry(presence(contact));
                self.1.miss(&Update {
                    entry,
                    change,
                    index,
                    has_details: false,
                });
            }
        }
    }

    #[test]
    fn contacts_who_came_and_went_cost_nothing() {
        let mut sleeper = Sleeper::default();
        (0..1000).for_each(|n| sleeper.miss(1, n, &[Added, Modified]));
        assert!(sleeper.1.len() == 1000 && sleeper.1.bytes() <= 512);
        (0..1000).for_each(|n| sleeper.miss(2, n, &[Removed]));
        assert!(sleeper.1.is_current() && sleeper.1.bytes() == 0);
    }

    #[test]
    fn the_removal_of_what_the_client_may_know_is_kept() {
        let mut sleeper = Sleeper::default();
        sleeper.miss(1, 0, &[Removed, Added, Removed]);
        sleeper.miss(2, 1, &[Added]);
        // The state is ahead of the dispatcher.
        sleeper.1.read(5);
        sleeper.miss(5, 2, &[Added]);
        (1..3).for_each(|n| sleeper.miss(6, n, &[Removed]));
        assert_eq!(
            sleeper.1.take_record().topics,
            [0, 1, 2].map(|n| (presence(n), true))
        );
    }

    #[test]
    fn a_position_moves_to_a_node_with_another_journal() {
        let (mut old, mut new) = (Sleeper::default(), Sleeper::default());
        old.miss(1, 0, &[Removed]);
        (1..3).for_each(|n| old.miss(1, n, &[Added]));
        new.1.expect_record();
        new.miss(2, 0, &[Added, Removed]);
        let bytes = postcard::to_allocvec(&old.1.take_record()).unwrap();
        new.1
            .restore(&new.0, postcard::from_bytes(&bytes).unwrap(), 2);
        new.miss(3, 1, &[Removed]);
        assert_eq!(
            new.1.take_record().topics,
            [(presence(0), true), (presence(2), false)]
        );
    }
}
