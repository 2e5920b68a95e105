//! What a compliance search cannot learn from the archive's records: when messages were not archived, and the last name
//! of a renamed account. Both are forgotten when the messages of that time are purged.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::BareJid;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::Messages;
use crate::Context;

/// Further rooms share [`GapSource::OtherRooms`].
const MAX_SOURCES: usize = 1_000;
/// Beyond this, the two oldest gaps of a source are merged.
const MAX_GAPS_PER_SOURCE: usize = 16;
/// Unarchived messages that are at most this many milliseconds apart belong to one gap.
const MERGE_MS: i64 = 24 * 3600 * 1000;
/// Beyond this, the rename of the oldest archive is forgotten.
const MAX_RENAMES: usize = 100_000;

/// Where archiving was off.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum GapSource {
    Chats,
    OtherRooms,
    Room(BareJid),
}

/// A period from one unarchived message to another, both inclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    pub start: Timestamp,
    pub end: Timestamp,
    last_message: u64,
}

impl Gap {
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        Self {
            start: self.start.min(other.start),
            end: self.end.max(other.end),
            last_message: self.last_message.max(other.last_message),
        }
    }
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Rename {
    /// A digest of the new name, because it outlives an erasure of the account.
    name: [u8; 32],
    /// Later messages have the new name in their addresses.
    last_message: u64,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Record {
    Start(u64, Timestamp),
    Gaps(GapSource, Vec<Gap>),
    Rename(u64, Rename),
}

#[derive(Clone, Debug, Default)]
pub struct Coverage {
    start: Option<(u64, Timestamp)>,
    gaps: OrdMap<GapSource, Arc<Vec<Gap>>>,
    /// By archive number.
    renames: OrdMap<u64, Rename>,
}

impl Coverage {
    /// The number and the time of the message from which gaps are tracked.
    pub fn start(&self) -> Option<(u64, Timestamp)> {
        self.start
    }

    pub fn gaps(&self) -> impl Iterator<Item = (&GapSource, &[Gap])> {
        self.gaps
            .iter()
            .map(|(source, gaps)| (source, gaps.as_slice()))
    }

    /// The archive numbers of the accounts, also deleted ones, whose last rename gave them this name.
    pub fn renamed_to(&self, name: &str) -> Vec<u64> {
        let name: [u8; 32] = Sha256::digest(name).into();
        let matching = self.renames.iter().filter(|(_, one)| one.name == name);
        matching.map(|(archive, _)| *archive).collect()
    }

    pub(super) fn on_message(&mut self, cx: &Context, message: u64) {
        if cx.rules().tracks_search_coverage() {
            self.start.get_or_insert((message, cx.at));
        }
    }

    /// Notes that archiving was off for a message that [`Self::on_message`] has seen.
    fn on_unarchived(&mut self, mut source: GapSource, message: u64, at: Timestamp) {
        if self.start.is_none() {
            return;
        }
        if source != GapSource::Chats
            && self.gaps.len() >= MAX_SOURCES
            && !self.gaps.contains_key(&source)
        {
            source = GapSource::OtherRooms;
        }
        let new = Gap {
            start: at,
            end: at,
            last_message: message,
        };
        let gaps = Arc::make_mut(self.gaps.entry(source).or_default());
        match gaps.last_mut() {
            Some(last) if at.0.saturating_sub(last.end.0) <= MERGE_MS => *last = last.merge(new),
            _ => gaps.push(new),
        }
        if gaps.len() > MAX_GAPS_PER_SOURCE {
            let oldest = gaps.remove(0);
            gaps[0] = gaps[0].merge(oldest);
        }
    }

    pub(super) fn on_rename(
        &mut self,
        cx: &Context,
        archive: Option<u64>,
        to: &str,
        last_message: u64,
    ) {
        if let Some(archive) = archive.filter(|_| cx.rules().tracks_search_coverage()) {
            if self.renames.len() >= MAX_RENAMES {
                self.renames = self.renames.without_min().1;
            }
            let name = Sha256::digest(to).into();
            self.renames.insert(archive, Rename { name, last_message });
        }
    }

    pub(super) fn forget_before(&mut self, message: u64) {
        for (source, mut gaps) in std::mem::take(&mut self.gaps) {
            Arc::make_mut(&mut gaps).retain(|gap| gap.last_message >= message);
            if !gaps.is_empty() {
                self.gaps.insert(source, gaps);
            }
        }
        for (archive, rename) in &self.renames.clone() {
            if rename.last_message < message {
                self.renames.remove(archive);
            }
        }
    }

    pub(super) fn records(&self) -> impl Iterator<Item = Record> {
        let start = self.start.map(|(message, at)| Record::Start(message, at));
        let gaps = self
            .gaps()
            .map(|(source, gaps)| Record::Gaps(source.clone(), gaps.to_vec()));
        let renames = self
            .renames
            .iter()
            .map(|(archive, one)| Record::Rename(*archive, *one));
        start.into_iter().chain(gaps).chain(renames)
    }

    pub(super) fn restore(&mut self, record: Record) {
        match record {
            Record::Start(message, at) => self.start = Some((message, at)),
            Record::Gaps(source, gaps) => drop(self.gaps.insert(source, Arc::new(gaps))),
            Record::Rename(archive, rename) => drop(self.renames.insert(archive, rename)),
        }
    }
}

impl Messages {
    /// Notes that archiving was off for the newest message, unless it is recorded.
    pub(super) fn note_gap(&mut self, source: GapSource) {
        if !self.records_all() {
            self.coverage
                .on_unarchived(source, self.last, self.times.last);
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn gaps_are_bounded_and_cover_every_unarchived_message_until_it_is_purged() {
        let mut coverage = Coverage::default();
        coverage.restore(Record::Start(1, Timestamp(0)));
        let times = (0..40).map(|step| Timestamp(step * 2 * MERGE_MS));
        for at in times.clone() {
            coverage.on_unarchived(GapSource::Chats, 1, at);
        }
        let gaps = &coverage.gaps[&GapSource::Chats];
        assert_eq!(gaps.len(), MAX_GAPS_PER_SOURCE);
        for at in times {
            assert!(gaps.iter().any(|gap| gap.start <= at && at <= gap.end));
        }
        for number in 0..2 * MAX_SOURCES {
            let room = BareJid::parse(&format!("{number}@rooms.example")).unwrap();
            coverage.on_unarchived(GapSource::Room(room), 2, Timestamp(0));
        }
        coverage.forget_before(2);
        assert_eq!(coverage.gaps().count(), MAX_SOURCES);
        assert_eq!(coverage.gaps().next().unwrap().0, &GapSource::OtherRooms);
    }
}
