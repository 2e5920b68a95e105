//! What has happened since a backup, according to the journal. For the time before the journal begins, the texts of the
//! audit log are read instead.
//!
//! The log's hash chain proves that the backup is from this cluster's past. The cluster id cannot: a
//! restore or a recovery changes it, and may abandon the history in which the backup was taken.

use std::collections::{HashMap, HashSet};

use hearth_base::clock::Timestamp;
use hearth_base::jid::Domain;
use hearth_state::State;
use hearth_state::audit::{Audit, Entry, Link};
use hearth_state::undeletions::{
    Change, Digest, JournalEntry, LastDeletion, Name, RoomId, Tombstone,
};

use super::holders::{Deletion, Evidence, Holders, Position};
use crate::chat::audit::{Deleted, Recorded, recorded_by};

/// How many names, files and rules are tracked. They take about 100 MiB then.
const TRACKED_MAX: usize = 500_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Unusable {
    #[error(
        "the backup is not from this cluster's history: it is from another cluster, or newer than the state that this one was restored or recovered from"
    )]
    Foreign,
    #[error(
        "the audit log no longer reaches back to the backup, so renames and erasures are unknown; use a newer backup"
    )]
    Expired,
    #[error(
        "audit entry {0} is missing or damaged, so renames and erasures since the backup are unknown; use a newer backup"
    )]
    Gap(u64),
    #[error("too many accounts, groups and files have changed since the backup; use a newer one")]
    TooOld,
}

#[derive(Debug, Default)]
pub(super) struct History {
    /// The newest audit entry of the backup.
    pub anchor: Link,
    /// The newest audit entry that has been read.
    pub last: Link,
    problem: Option<Unusable>,
    pub holders: Holders,
    /// The time of each change. Its position is twice its number, so that a room of format 5 fits between two.
    times: Vec<Timestamp>,
    /// The number of the next entry of the journal.
    next_change: u64,
    pub edited_rules: HashSet<u64>,
    /// The files that somebody has removed, by the digests of their ids.
    pub removed_files: HashSet<Digest>,
    /// The files that were removed before the journal begins, under all numbers that they have had.
    pub removed_numbers: HashSet<u64>,
    /// The number that each undeleted file had before.
    former_numbers: HashMap<u64, u64>,
}

impl History {
    pub(super) fn since(anchor: Link) -> Self {
        Self {
            anchor,
            last: anchor,
            ..Self::default()
        }
    }

    /// Checks that the entries that were read lead from the backup to the head of this log.
    pub(super) fn check(&self, audit: &Audit) -> Result<(), Unusable> {
        match self.problem {
            _ if self.anchor.id == 0 || self.anchor.id > audit.last() => Err(Unusable::Foreign),
            // A rewind has left the backup's last entry out.
            _ if audit.skipped().locate(self.anchor.id).is_ok() => Err(Unusable::Foreign),
            _ if self.anchor.id < audit.expired().id => Err(Unusable::Expired),
            Some(problem) => Err(problem),
            None if self.last.id < audit.last() => Err(Unusable::Gap(self.last.id + 1)),
            None if self.last.hash != *audit.head() => Err(Unusable::Foreign),
            None => Ok(()),
        }
    }

    /// Reads the next audit entry, and the changes that precede it in the journal of `state`.
    pub(super) fn record(&mut self, state: &State, domain: &Domain, entry: &Entry) {
        self.problem = self.problem.or_else(|| self.problem_with(entry));
        if self.problem.is_some() {
            return;
        }

        if entry.id > state.audit.journal().starts_after() {
            self.read_journal(state, domain, Some(entry));
        } else if let Some(recorded) = recorded_by(entry) {
            self.apply_recorded(state, domain, entry, recorded);
        }
        self.last = Link {
            id: entry.id,
            hash: entry.hash,
        };
    }

    /// Applies the changes that follow the last audit entry that was read. `next` is the entry after that.
    pub(super) fn read_journal(&mut self, state: &State, domain: &Domain, next: Option<&Entry>) {
        let last = self.last.id;
        let unread = state.audit.journal().entries_from(self.next_change);

        for (number, entry) in unread.take_while(|(_, entry)| entry.follows <= last) {
            self.next_change = number + 1;

            // An older change precedes the backup, or has been read from the texts of the audit log.
            if entry.follows == last {
                let audited = next.filter(|next| next.at == entry.at);
                self.apply_change(domain, entry, audited);
            }
        }
    }

    /// The deletion of a room that the journal does not cover. The audit log's texts cannot identify a room, so all that can be
    /// known is its tombstone of format 5. Without one, the deletion counts as the latest change.
    pub(super) fn earlier_deletion(&self, state: &State, room: &RoomId) -> Deletion {
        let found = state.undeletions.format_5.get(Digest::room(room));
        let Some(found) = found.filter(|one| one.returned.is_none()) else {
            return Deletion::new(Position::MAX - 1, 0, Timestamp::now(), Evidence::None);
        };

        let position = 2 * self.times.iter().take_while(|at| **at <= found.at).count() + 1;
        let mut deletion = Deletion::new(position, 0, found.at, Evidence::Partial);
        deletion.extend(&tombstone_of(Some(found)));
        deletion
    }

    fn problem_with(&self, entry: &Entry) -> Option<Unusable> {
        if !entry.follows(&self.last.hash) {
            // If the entry right after the backup has another predecessor, the backup is from another history.
            let next = self.last.id.saturating_add(1);
            let is_first_after_backup = entry.id == next && self.last == self.anchor;
            return Some(match is_first_after_backup {
                true => Unusable::Foreign,
                false => Unusable::Gap(next),
            });
        }

        let numbers = self.times.len()
            + self.edited_rules.len()
            + self.removed_files.len()
            + self.removed_numbers.len()
            + self.former_numbers.len();
        (self.holders.size() + numbers / 8 > TRACKED_MAX).then_some(Unusable::TooOld)
    }

    fn next_position(&mut self, at: Timestamp) -> Position {
        self.times.push(at);
        2 * self.times.len()
    }

    /// Applies a change from the journal. `audited` is its audit entry, if it has one.
    fn apply_change(
        &mut self,
        domain: &Domain,
        entry: &JournalEntry,
        audited: Option<&Entry>,
    ) -> Option<()> {
        match &entry.change {
            Change::Renamed(from, to) => {
                let position = self.next_position(entry.at);
                self.holders.rename(from, to, position)?;
            }
            Change::Deleted(name) => {
                let position = self.next_position(entry.at);
                let audit_entry = entry.follows + 1;
                let mut deletion =
                    Deletion::new(position, audit_entry, entry.at, Evidence::Complete);
                deletion.by = audited.map(|audited| audited.text.username.clone());
                self.holders.delete(name, domain, deletion)?;
            }
            Change::Tombstone(item, part) => self.holders.extend_tombstone(*item, part)?,
            Change::Undeleted(name, deletion) => {
                let position = self.next_position(entry.at);
                self.holders.undelete(name, *deletion, position)?;
            }
            Change::RuleEdited(id) => self.edited_rules.extend([id]),
            Change::FileRemoved(file) => self.removed_files.extend([file]),
        }
        Some(())
    }

    /// Applies a change from before the journal begins, as the text of its audit entry records it.
    fn apply_recorded(
        &mut self,
        state: &State,
        domain: &Domain,
        entry: &Entry,
        recorded: Recorded,
    ) -> Option<()> {
        let position = self.next_position(entry.at);

        match recorded {
            Recorded::Renamed { from, to } => self.holders.rename(&from, &to, position)?,
            Recorded::Deleted(deleted) => {
                self.apply_deleted(state, domain, entry, deleted, position)?
            }
            Recorded::Undeleted(name, deletion) => {
                self.holders.undelete(&name, deletion, position)?
            }

            Recorded::ErasureBegun(name) => self.holders.current_mut(&name)?.is_erased = true,
            // An erasure begins with a lockout, so unlocking the account calls it off.
            Recorded::Unlocked(name) => self.holders.current_mut(&name)?.is_erased = false,
            Recorded::PasswordChanged(name) => {
                self.holders.current_mut(&name)?.has_new_password = true
            }
            Recorded::IdentityUnbound(name) => self.holders.current_mut(&name)?.is_unbound = true,

            Recorded::RuleEdited(id) => self.edited_rules.extend([id]),
            Recorded::FileUndeleted { old, new } => self.former_numbers.extend([(new, old)]),
            Recorded::FileRemoved(number) => {
                let numbers =
                    std::iter::successors(Some(number), |one| self.former_numbers.remove(one));
                self.removed_numbers.extend(numbers);
            }
        }
        Some(())
    }

    fn apply_deleted(
        &mut self,
        state: &State,
        domain: &Domain,
        entry: &Entry,
        deleted: Deleted,
        position: Position,
    ) -> Option<()> {
        let name: &Name = &deleted.name;

        // Format 5 keeps only the last tombstone of each name.
        let found = state.undeletions.format_5.get(name.digest(domain));
        let found = found.filter(|one| one.at == entry.at);
        let evidence = found.map_or(Evidence::None, |_| Evidence::Partial);

        let mut deletion = Deletion::new(position, entry.id, entry.at, evidence);
        deletion.by = Some(entry.text.username.clone());
        self.holders.delete(name, domain, deletion)?;

        let tombstone = Tombstone {
            rules: deleted.rules,
            archive: deleted.archive,
            is_erasure: deleted.is_erasure,
            ..tombstone_of(found)
        };
        self.holders
            .extend_tombstone(name.digest(domain), &tombstone)
    }
}

fn tombstone_of(format_5: Option<&LastDeletion>) -> Tombstone {
    Tombstone {
        access: format_5.map(|one| one.access.clone()).unwrap_or_default(),
        ..Tombstone::default()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_state::audit::{Command, NewEntry};
    use hearth_state::testing::{arbitrary, empty};

    use super::*;

    #[test]
    fn any_lost_entry_since_the_backup_is_a_gap() {
        let mut state = empty();
        let entries = [1, 2, 3, 4].map(|index| {
            let mut proposal = arbitrary::command(Command::WriteEntry.into());
            proposal.id = None;
            proposal.audit = Some(NewEntry {
                username: "root".into(),
                node: "n1".into(),
                summary: "logged in".into(),
                details: None,
                changes: None,
                personal: None,
                subjects: None,
            });
            Entry::decode(&state.apply(index, proposal.into()).table[0].value).unwrap()
        });
        for lost in 1..=4 {
            let mut history = History::since(Link {
                id: 1,
                hash: entries[0].hash,
            });
            let kept = entries[1..].iter().filter(|entry| entry.id != lost);
            kept.for_each(|entry| history.record(&state, &Domain::localhost(), entry));
            assert_eq!(
                history.check(&state.audit).err(),
                (lost > 1).then_some(Unusable::Gap(lost))
            );
        }
    }
}
