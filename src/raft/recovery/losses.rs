//! Finds the records that a stopped node lacks.

use std::io;
use std::sync::Arc;

use hearth_state::{State, Table};
use hearth_store::checked::{CheckedTables, OnGap};
use hearth_store::engine::TableReader;
use hearth_store::segments::{Damage, Segments};
use hearth_store::tables::{Tables, keyspace_of};

use super::rewind::{replay, snapshot_state};
use super::{StoppedNode, snapshot_end};
use crate::data_dir::OpenError;
use crate::known_gaps;
use crate::types::LogId;

impl StoppedNode {
    /// Reads all tables, and returns the records that the node lacks if all of its log is committed. Blocks.
    ///
    /// # Errors
    /// The disk failed.
    pub fn find_damage(&self) -> Result<Vec<Damage>, OpenError> {
        let log = &*self.data.reader;
        // The entry that crashes the node would crash this process too.
        let can_replay = self.last_crash().is_none_or(|crash| !crash.is_repeated());
        let Some(disk) = log.disk().filter(|disk| disk.is_segmented() && can_replay) else {
            return Ok(Vec::new());
        };

        snapshot_state(&self.data.snapshots)
            .and_then(|state| find_damage(disk.segments(), state, snapshot_end(&self.data), log))
            .map_err(|error| OpenError::disk(&self.dir, error))
    }

    /// Accepts the loss of these records, and closes the directory.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn accept_losses(self, damage: &[Damage]) -> Result<(), OpenError> {
        known_gaps::accept(&self.dir, damage).map_err(|error| OpenError::disk(&self.dir, error))?;
        self.close().await
    }
}

/// The damaged records that both the `snapshot` and the state at the end of the log require. The log writes all later ones again.
pub(super) fn find_damage(
    segments: &Arc<Segments>,
    snapshot: State,
    snapshot_end: Option<LogId>,
    log: &dyn TableReader,
) -> io::Result<Vec<Damage>> {
    let mut at_log_end = snapshot.clone();
    let first_index = snapshot_end.map_or(0, |id| id.index + 1);
    replay(log, &mut at_log_end, first_index..u64::MAX, &[])?;

    let checked = CheckedTables::new(Tables::new(Arc::clone(segments) as _), move |table| {
        snapshot.required_keys(table)
    });

    let mut damage = Vec::new();
    for table in Table::ALL {
        let space = keyspace_of(table);
        let mut gaps = checked
            .scan(space, 0..0, OnGap::Skip)
            .find_missing(0..u64::MAX)?;
        for unreadable in segments
            .confirm_damage()?
            .into_iter()
            .filter(|one| one.space == space)
        {
            gaps.insert(unreadable.keys);
        }

        let before = checked.required(space);
        let after = at_log_end.required_keys(table);
        damage.extend(
            gaps.iter()
                .filter_map(|keys| after.within(&before.within(&keys)?))
                .map(|keys| Damage { space, keys }),
        );
    }
    Ok(damage)
}
