//! What a node must remember about the gaps in its tables, because a start does not read them. All functions block.

use std::io;
use std::path::Path;
use std::sync::Arc;

use hearth_actors::{FrozenState, Replica};
use hearth_state::Table;
use hearth_state::tables::{Loss, RequiredKeys};
use hearth_store::checked::CheckedTables;
use hearth_store::segments::Damage;
use hearth_store::tables::{Tables, keyspace_of};

use crate::data_dir::{OpenError, lock};
use crate::{RaftNode, small_file};

/// The damage that is not repaired yet. A restart must not end its finding.
const UNREPAIRED: &str = "unrepaired";
/// The losses that `hearth recover` has accepted. They count on this node at once, but writing them to the log needs a running
/// node and store format 5.
const ACCEPTED: &str = "accepted-losses";

fn write(dir: &Path, file: &str, damage: &[Damage]) -> io::Result<()> {
    match &Vec::from_iter(damage.iter().filter_map(Damage::as_loss))[..] {
        [] => small_file::remove(dir, file),
        losses => small_file::write(dir, file, &losses),
    }
}

fn read(dir: &Path, file: &str) -> io::Result<Vec<Loss>> {
    Ok(small_file::read(dir, file)?.unwrap_or_default())
}

pub(crate) fn accept(dir: &Path, damage: &[Damage]) -> io::Result<()> {
    write(dir, ACCEPTED, damage)
}

/// Has a restored node check these records when it starts, and the change feed, which no backup has. A read that
/// found only a part of that gap would take it for damage.
///
/// # Errors
/// The directory is in use, or the disk failed.
pub fn suspect_at_start(dir: &Path, damage: &[Damage]) -> Result<(), OpenError> {
    let _lock = lock(dir)?;

    let feed = Damage {
        space: keyspace_of(Table::Changes),
        keys: 0..u64::MAX,
    };
    write(dir, UNREPAIRED, &[damage, &[feed]].concat()).map_err(|error| OpenError::disk(dir, error))
}

/// The tables, checked against the replica's state.
pub(crate) fn checked_tables<R: Replica>(
    dir: &Path,
    tables: Tables,
    replica: &Arc<R>,
) -> io::Result<CheckedTables> {
    let losses = read(dir, ACCEPTED)?;
    let replica = Arc::downgrade(replica);
    let checked = CheckedTables::new(tables, move |table| {
        let required = replica
            .upgrade()
            .map(|replica| replica.freeze().required_keys(table));
        let mut required: RequiredKeys = required.unwrap_or_default();
        for loss in losses.iter().filter(|loss| loss.table == table) {
            required.lost.insert(loss.keys.clone());
        }
        required
    });

    for Loss { table, keys } in read(dir, UNREPAIRED)? {
        checked.suspect(keyspace_of(table), keys);
    }
    Ok(checked)
}

impl<R: Replica> RaftNode<R> {
    /// Replaces the list of records that the next start checks.
    ///
    /// # Errors
    /// The disk failed.
    pub fn remember_unrepaired(&self, damage: &[Damage]) -> io::Result<()> {
        write(&self.inner.dir, UNREPAIRED, damage)
    }

    /// The accepted losses that are not in the log yet.
    ///
    /// # Errors
    /// The disk failed.
    pub fn unrecorded_losses(&self) -> io::Result<Vec<Loss>> {
        read(&self.inner.dir, ACCEPTED)
    }

    /// Call once they are in the log.
    ///
    /// # Errors
    /// The disk failed.
    pub fn clear_unrecorded_losses(&self) -> io::Result<()> {
        accept(&self.inner.dir, &[])
    }
}
