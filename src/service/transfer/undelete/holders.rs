//! Follows accounts, groups and rooms through renames, deletions and undeletions.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap, HashSet};

use hearth_base::clock::Timestamp;
use hearth_base::jid::Domain;
use hearth_base::single_line::one_line;
use hearth_state::undeletions::{Digest, Name, Tombstone};

/// Orders the changes since the backup.
pub(super) type Position = usize;

/// The position before all changes.
pub(super) const AT_BACKUP: Position = 0;

/// How much is known of what held at a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Evidence {
    Complete,
    /// The tombstone of format 5 has only memberships, affiliations, blocks and the settings of a room.
    Partial,
    /// There is no tombstone: the deletion precedes format 5, or its tombstone was dropped or replaced by a later one.
    None,
}

#[derive(Clone, Debug)]
pub(super) struct Deletion {
    pub position: Position,
    /// The position of its undeletion.
    pub returned: Option<Position>,
    /// The number of its audit entry.
    pub entry: u64,
    pub at: Timestamp,
    pub by: Option<String>,
    pub evidence: Evidence,
    /// Without `access.facts`, which are kept in the set `facts`. Ask [`Self::has`] for them.
    pub tombstone: Tombstone,
    facts: HashSet<Digest>,
}

impl Deletion {
    pub(super) fn new(position: Position, entry: u64, at: Timestamp, evidence: Evidence) -> Self {
        Self {
            position,
            returned: None,
            entry,
            at,
            by: None,
            evidence,
            tombstone: Tombstone::default(),
            facts: HashSet::new(),
        }
    }

    pub(super) fn has(&self, fact: Digest) -> bool {
        self.facts.contains(&fact)
    }

    /// Whether this position is between the deletion and its undeletion, if there is one.
    pub(super) fn covers(&self, position: Position) -> bool {
        (self.position..self.returned.unwrap_or(Position::MAX)).contains(&position)
    }

    pub(super) fn extend(&mut self, part: &Tombstone) {
        self.facts.extend(&part.access.facts);

        let own = &mut self.tombstone;
        own.access.barriers.extend(&part.access.barriers);
        own.rules.extend(&part.rules);
        own.entry = own.entry.or(part.entry);
        own.locked = own.locked.or(part.locked);
        own.archive = own.archive.or(part.archive);
        own.is_erasure |= part.is_erasure;
    }
}

/// One account, group or room, whatever its name. A name has a new holder when something else is created under it or renamed
/// to it.
#[derive(Clone, Debug)]
pub(super) struct Holder {
    /// Its last name.
    pub name: Name,
    /// Its earlier names, each with the position until which it had it.
    former_names: Vec<(Name, Position)>,
    pub deletions: Vec<Deletion>,
    /// Also true for an erasure that has only begun.
    pub is_erased: bool,
    /// Whether the audit log records a change of its password. Used for a deletion without a complete tombstone.
    pub has_new_password: bool,
    /// Likewise, whether the audit log records the removal of its single sign-on binding.
    pub is_unbound: bool,
}

impl Holder {
    fn new(name: Name) -> Self {
        Self {
            name,
            former_names: Vec::new(),
            deletions: Vec::new(),
            is_erased: false,
            has_new_password: false,
            is_unbound: false,
        }
    }

    /// Its last deletion, unless that has been undone.
    pub(super) fn deletion(&self) -> Option<&Deletion> {
        self.deletions.last().filter(|last| last.returned.is_none())
    }

    pub(super) fn name_at(&self, position: Position) -> &Name {
        let former = self
            .former_names
            .iter()
            .find(|(_, until)| position < *until);
        former.map_or(&self.name, |(name, _)| name)
    }

    fn rename(&mut self, to: Name, position: Position) {
        let old = std::mem::replace(&mut self.name, to);
        self.former_names.push((old, position));
    }
}

/// The holders that have changed since the backup. Any other name is taken to have the holder that it had then.
#[derive(Debug, Default)]
pub(super) struct Holders {
    all: Vec<Holder>,
    /// The first holder of each name that has been mentioned. That is the one in the backup, if it has the name.
    first: BTreeMap<Name, usize>,
    /// The holder of each name that has been mentioned. `None` while the name is free.
    current: BTreeMap<Name, Option<usize>>,
    /// The holder whose deletion each audit entry records.
    by_entry: HashMap<u64, usize>,
    /// The holder that was last deleted under each name, by the name's digest.
    last_deleted: HashMap<Digest, usize>,
    /// A measure of its memory, in holders.
    size: usize,
}

impl Holders {
    /// The holder that had this name in the backup.
    pub(super) fn original(&self, name: &Name) -> Cow<'_, Holder> {
        // The texts of the audit log have a group's name with its control characters escaped.
        let escaped = || match name {
            Name::Group(name) => self
                .first
                .get(&Name::Group(one_line(name.to_string()).into())),
            _ => None,
        };
        self.get_or_new(self.first.get(name).or_else(escaped).copied(), name)
    }

    /// The holder that has this name now.
    pub(super) fn current(&self, name: &Name) -> Cow<'_, Holder> {
        self.get_or_new(self.current.get(name).copied().flatten(), name)
    }

    fn get_or_new(&self, index: Option<usize>, name: &Name) -> Cow<'_, Holder> {
        let found = index.and_then(|index| self.all.get(index));
        found.map_or_else(|| Cow::Owned(Holder::new(name.clone())), Cow::Borrowed)
    }

    /// The groups that have changed since the backup, including deleted ones and those that the backup lacks.
    pub(super) fn groups(&self) -> impl Iterator<Item = &Holder> {
        self.all
            .iter()
            .filter(|holder| matches!(holder.name, Name::Group(_)))
    }

    pub(super) fn size(&self) -> usize {
        self.size
    }

    /// The index of the holder that has this name now. It is added if this is its first change.
    fn mention(&mut self, name: &Name) -> usize {
        let known = self.current.get(name).copied();
        if let Some(Some(index)) = known {
            return index;
        }

        let index = self.all.len();
        self.all.push(Holder::new(name.clone()));
        self.current.insert(name.clone(), Some(index));
        if known.is_none() {
            self.first.insert(name.clone(), index);
        }
        self.size += 1;
        index
    }

    pub(super) fn current_mut(&mut self, name: &Name) -> Option<&mut Holder> {
        let index = self.mention(name);
        self.all.get_mut(index)
    }

    pub(super) fn rename(&mut self, from: &Name, to: &Name, position: Position) -> Option<()> {
        let index = self.mention(from);
        self.all.get_mut(index)?.rename(to.clone(), position);

        self.current.insert(from.clone(), None);
        self.current.insert(to.clone(), Some(index));
        self.size += 1;
        Some(())
    }

    pub(super) fn delete(
        &mut self,
        name: &Name,
        domain: &Domain,
        deletion: Deletion,
    ) -> Option<()> {
        let index = self.mention(name);
        self.last_deleted.insert(name.digest(domain), index);
        self.size += 1;

        // A room's name includes its first log entry, so it has no other holder.
        if !matches!(name, Name::Room(_)) {
            self.current.insert(name.clone(), None);
            self.by_entry.insert(deletion.entry, index);
        }
        self.all.get_mut(index)?.deletions.push(deletion);
        Some(())
    }

    /// Adds to the tombstone of the last deletion under the name with this digest.
    pub(super) fn extend_tombstone(&mut self, item: Digest, part: &Tombstone) -> Option<()> {
        let holder = self.all.get_mut(*self.last_deleted.get(&item)?)?;
        holder.deletions.last_mut()?.extend(part);
        holder.is_erased |= part.is_erasure;
        self.size += part.len() / 16;

        // The only way to erase a deleted account is to create and erase one of its name.
        if part.is_erasure {
            let first = *self.first.get(&holder.name)?;
            let first = self.all.get_mut(first)?;
            first.is_erased |= first.deletion().is_some();
        }
        Some(())
    }

    /// `entry` is the audit entry of the deletion. If that precedes the backup, the backup lacks the holder.
    pub(super) fn undelete(&mut self, name: &Name, entry: u64, position: Position) -> Option<()> {
        let index = match name {
            Name::Room(_) => *self.first.get(name)?,
            _ => *self.by_entry.get(&entry)?,
        };

        let holder = self.all.get_mut(index)?;
        holder.deletions.last_mut()?.returned = Some(position);
        if holder.name != *name {
            holder.rename(name.clone(), position);
        }
        self.current.insert(name.clone(), Some(index));
        Some(())
    }
}
