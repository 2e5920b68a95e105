//! The log without the payloads of its proposals, so that openraft can list entries without reading the disk.

use std::collections::BTreeMap;
use std::ops::Range;

use openraft::EntryPayload;

use crate::types::{Entry, LogId, Payload};

/// Holds the first entry of each term, and every entry that is not a proposal. All others follow from these.
#[derive(Debug, Default)]
pub(super) struct Outline(BTreeMap<u64, Entry>);

impl Outline {
    /// Adds the next entry.
    pub(super) fn push(&mut self, entry: &Entry) {
        let id = entry.log_id;
        let leader = self
            .0
            .last_key_value()
            .map(|(_, last)| last.log_id.leader_id);
        let kept = match entry.payload {
            EntryPayload::Normal(_) if leader == Some(id.leader_id) => return,
            EntryPayload::Normal(_) => proposal(id),
            EntryPayload::Blank | EntryPayload::Membership(_) => entry.clone(),
        };
        self.0.insert(id.index, kept);
    }

    /// Removes the entries from `from` on.
    pub(super) fn truncate(&mut self, from: u64) {
        self.0.split_off(&from);
    }

    /// Removes what only the entries before `first` need.
    pub(super) fn remove_before(&mut self, first: u64) {
        if let Some((&needed, _)) = self.0.range(..=first).next_back() {
            self.0 = self.0.split_off(&needed);
        }
    }

    /// The entries in `range`, which must be in the log. Proposals have an empty payload.
    pub(super) fn get(&self, range: Range<u64>) -> Vec<Entry> {
        let entry = |index| {
            let (&at, kept) = self.0.range(..=index).next_back()?;
            Some(if at == index {
                kept.clone()
            } else {
                proposal(LogId {
                    index,
                    ..kept.log_id
                })
            })
        };
        range.filter_map(entry).collect()
    }
}

fn proposal(log_id: LogId) -> Entry {
    Entry {
        log_id,
        payload: EntryPayload::Normal(Payload::default()),
    }
}
