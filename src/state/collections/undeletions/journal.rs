//! The typed record of deletions, renames and undeletions, from which an undeletion learns what has happened since its
//! backup.
//!
//! It is a part of the audit log's state: each change is placed among the log's entries, and expires with them.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Localpart};
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use super::{Digest, Name, Object, Tombstone};
use crate::{Context, Effect};

/// The memory for all changes. Beyond it, the oldest are dropped.
const JOURNAL_BYTES_MAX: usize = 64 << 20;

/// The memory of a change without its digests.
const CHANGE_BYTES: usize = 160;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    Renamed(Name, Name),
    Deleted(Name),
    /// One collection's part of the tombstone of this item's last deletion.
    Tombstone(Digest, Box<Tombstone>),
    /// With the number of the audit entry of the deletion that it undoes, or 0 for a room.
    Undeleted(Name, u64),
    RuleEdited(u64),
    /// Somebody has removed this file on purpose.
    FileRemoved(Digest),
}

impl Change {
    /// `None` before format 6.
    pub(crate) fn into_effect(self, cx: &Context) -> Option<Effect> {
        cx.rules()
            .journals_deletions()
            .then_some(Effect::Journaled(self))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalEntry {
    /// The number of the audit entry that precedes it. If the change is audited, the next entry is its own.
    pub follows: u64,
    pub at: Timestamp,
    pub change: Change,
}

impl JournalEntry {
    fn bytes(&self) -> usize {
        match &self.change {
            Change::Tombstone(_, part) => CHANGE_BYTES + size_of::<Digest>() * part.len(),
            _ => CHANGE_BYTES,
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Header {
    starts_after: u64,
    /// How many entries there have ever been.
    count: u64,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Record {
    Header(Header),
    Erasing(Localpart),
    Entry(u64, Arc<JournalEntry>),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Journal {
    header: Header,
    entries: OrdMap<u64, Arc<JournalEntry>>,
    /// The accounts whose erasure has begun.
    erasing: OrdSet<Localpart>,
    bytes: usize,
}

impl Journal {
    /// The last audit entry that it does not cover, because that precedes format 6, or its changes were dropped.
    pub fn starts_after(&self) -> u64 {
        self.header.starts_after
    }

    /// The entries from this number on, with their numbers.
    pub fn entries_from(&self, number: u64) -> impl Iterator<Item = (u64, &JournalEntry)> {
        let entries = self.entries.range(number..);
        entries.map(|(number, entry)| (*number, &**entry))
    }

    pub fn is_erasing(&self, account: &str) -> bool {
        self.erasing.contains(account)
    }

    pub(crate) fn begin_erasure(&mut self, cx: &Context, account: &Localpart) {
        if cx.rules().journals_deletions() {
            self.erasing.insert(account.clone());
        }
    }

    /// Records what an effect has changed. `last` is the number of the newest audit entry.
    pub(crate) fn follow(&mut self, cx: &Context, last: u64, effect: &Effect) {
        if let Effect::FormatRaised { from, to } = effect
            && to.journals_deletions()
            && !from.journals_deletions()
        {
            self.header.starts_after = last;
        }
        if !cx.rules().journals_deletions() {
            return;
        }

        let changes = [change_of(effect), self.follow_erasure(cx, effect)];
        for change in changes.into_iter().flatten() {
            self.header.count += 1;
            let entry = JournalEntry {
                follows: last,
                at: cx.at,
                change,
            };
            self.insert(self.header.count, Arc::new(entry));
        }

        while self.bytes > JOURNAL_BYTES_MAX
            && let Some((_, oldest)) = self.entries.get_min()
        {
            self.header.starts_after = oldest.follows + 1;
            self.drop_before(self.header.starts_after);
        }
    }

    /// An erasure locks its account first, and deletes it last.
    fn follow_erasure(&mut self, cx: &Context, effect: &Effect) -> Option<Change> {
        match effect {
            Effect::UserUnlocked(name) => drop(self.erasing.remove(name)),
            Effect::UserRenamed { from, to } => {
                self.erasing.remove(from)?;
                self.erasing.insert(to.clone());
            }
            Effect::UserDeleted(name) => {
                self.erasing.remove(name)?;
                let account = Digest::user(&BareJid::new(Some(name), &cx.domain));
                let part = Tombstone {
                    is_erasure: true,
                    ..Tombstone::default()
                };
                return Some(Change::Tombstone(account, Box::new(part)));
            }
            _ => {}
        }
        None
    }

    /// Drops the changes that precede this audit entry.
    pub(crate) fn drop_before(&mut self, audit_entry: u64) {
        while let Some((number, oldest)) = self.entries.get_min().cloned()
            && oldest.follows < audit_entry
        {
            self.entries.remove(&number);
            self.bytes -= oldest.bytes();
        }
    }

    fn insert(&mut self, number: u64, entry: Arc<JournalEntry>) {
        self.bytes += entry.bytes();
        self.entries.insert(number, entry);
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = Record> {
        let header = Some(self.header.clone()).filter(|header| *header != Header::default());
        let erasing = self.erasing.iter().cloned().map(Record::Erasing);
        let entries = self.entries.iter();
        let entries = entries.map(|(number, entry)| Record::Entry(*number, Arc::clone(entry)));

        header
            .map(Record::Header)
            .into_iter()
            .chain(erasing)
            .chain(entries)
    }

    pub(crate) fn restore(&mut self, record: Record) {
        match record {
            Record::Header(header) => self.header = header,
            Record::Erasing(account) => drop(self.erasing.insert(account)),
            Record::Entry(number, entry) => self.insert(number, entry),
        }
    }
}

fn change_of(effect: &Effect) -> Option<Change> {
    Some(match effect {
        Effect::UserDeleted(name) => Change::Deleted(Name::User(name.clone())),
        Effect::GroupDeleted { name, .. } => Change::Deleted(Name::Group(Arc::clone(name))),
        Effect::UserRenamed { from, to } => {
            Change::Renamed(Name::User(from.clone()), Name::User(to.clone()))
        }
        Effect::GroupRenamed { from, to, .. } => {
            Change::Renamed(Name::Group(Arc::clone(from)), Name::Group(Arc::clone(to)))
        }
        Effect::AccessEnded(item, access) if !access.is_empty() => {
            let part = Tombstone {
                access: (**access).clone(),
                ..Tombstone::default()
            };
            Change::Tombstone(*item, Box::new(part))
        }
        Effect::Undeleted(new) => {
            let deletion = match &new.object {
                Object::Account(account) => account.deletion,
                Object::Group(group) => group.deletion,
                Object::Room(_) | Object::File(_) => 0,
            };
            Change::Undeleted(Name::of(&new.object)?, deletion)
        }
        Effect::Journaled(change) => change.clone(),
        _ => return None,
    })
}
