//! Checks that imported messages are really in the archives of their owners.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_state::messages::Message;
use hearth_state::{IndexKey, State};
use hearth_store::TableReader;

use super::ArchiveManager;
use super::timeline::Timeline;
use super::{Archive, ArchiveError, QUERIES};
use crate::ServiceError;
use crate::common::blocking;

/// A message that should be in the archive.
pub(crate) struct ExpectedMessage {
    pub at: Timestamp,
    pub message: Message,
    /// An index key for each archive that should list it. `None` only requires that it is stored.
    pub index_keys: Vec<Option<IndexKey>>,
}

impl ArchiveManager {
    /// Returns for each message whether it is stored with all its index keys. This reads everything
    /// between the oldest and the newest of them, so they should be adjacent in the import.
    ///
    /// # Errors
    /// The archive cannot be read.
    pub(crate) async fn verify_archived(
        &self,
        state: Arc<State>,
        mut expected: Vec<ExpectedMessage>,
    ) -> Result<Vec<bool>, ServiceError> {
        if expected.is_empty() {
            return Ok(Vec::new());
        }
        let archive = self.open(state).await?;
        let table = Arc::clone(&self.backend.tables);
        let permit = QUERIES.acquire().await.map_err(ServiceError::internal)?;
        let verify = move || -> Result<Vec<bool>, ArchiveError> {
            remove_found(&archive, &*table, &mut expected)?;
            Ok(expected
                .iter()
                .map(|item| item.index_keys.is_empty())
                .collect())
        };
        Ok(blocking::run(permit, verify).await??)
    }
}

/// Removes the index keys that are found. A stored message satisfies only one of several identical
/// expectations.
fn remove_found(
    archive: &Archive,
    table: &dyn TableReader,
    expected: &mut [ExpectedMessage],
) -> io::Result<()> {
    let mut by_time = BTreeMap::<Timestamp, Vec<&mut ExpectedMessage>>::new();
    for item in expected {
        by_time.entry(item.at).or_default().push(item);
    }
    let start = by_time.keys().next().copied();
    let end = by_time.keys().next_back().copied();
    let messages = &archive.state.messages;
    let timeline = Timeline {
        table,
        times: &messages.times,
        backfill: &messages.backfill,
    };
    for segment in messages.backfill.segments(messages.archived()) {
        let mut rest = timeline.between(&segment, start, end)?;
        while !by_time.is_empty()
            && let Some((id, stored)) = timeline.pop_first(&mut rest)?
        {
            let Some(candidates) = by_time.get_mut(&stored.at) else {
                continue;
            };
            let Some(found) = archive.get(id)? else {
                continue;
            };
            let mut unused: Vec<_> = found
                .index_keys
                .into_iter()
                .map(Some)
                .chain([None])
                .collect();
            for item in candidates.iter_mut() {
                if item.message == stored.message {
                    item.index_keys.retain(|index_key| {
                        let position = unused.iter().position(|other| other == index_key);
                        position.map(|at| unused.swap_remove(at)).is_none()
                    });
                }
            }
            candidates.retain(|item| !item.index_keys.is_empty());
            if candidates.is_empty() {
                by_time.remove(&stored.at);
            }
        }
    }
    Ok(())
}
