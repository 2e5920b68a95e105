//! Lists what a restore to an earlier point undoes, and an operator may have to do again: erasures, lockouts and revocations.
//!
//! It compares two states instead of reading the entries between them, so it also sees across a gap in the log.
//!
//! ```text
//! comparison   the restrictions that the later state has
//! fates        which accounts of the two states are the same
//! ```

mod comparison;
mod fates;

use std::collections::HashSet;

use hearth_state::State;

pub(crate) use self::comparison::compare;
use crate::replay::{Replay, descends_from};
use crate::timeline::{Chain, Timeline};
use crate::{Archive, ArchiveError, Goal, Restoration};

/// One line for each restriction that the restored state lacks, and that any history of the archive has imposed later.
///
/// # Errors
/// A later state cannot be read.
pub fn undone_by(
    archive: &Archive,
    restoration: &Restoration,
) -> Result<Vec<String>, ArchiveError> {
    let mut undone = Vec::new();
    for timeline in archive.catalog.timelines_by_age().into_iter().rev() {
        undone.extend(undone_in(archive, timeline, &restoration.replay)?);
    }

    let mut seen = HashSet::new();
    undone.retain(|line| seen.insert(line.clone()));
    Ok(undone)
}

fn undone_in(
    archive: &Archive,
    timeline: &Timeline,
    restored: &Replay,
) -> Result<Vec<String>, ArchiveError> {
    let Replay {
        history,
        state,
        domain,
        point,
        ..
    } = restored;
    let is_own = timeline.history == *history;
    let is_later = match archive.catalog.order(timeline.history, *history) {
        Some(order) => order.is_ge(),
        None => timeline.end_time > point.time,
    };
    let Some(chain) = timeline.newest_chain().filter(|_| is_later) else {
        return Ok(Vec::new());
    };

    let mut undone = Vec::new();
    let end = chain.end().index;
    if !is_own || end > point.index {
        let latest = latest_state(archive, timeline, &chain)?;

        // The numbers of audit entries repeat after a return to disk snapshots, so they say nothing then.
        let is_rollback = !is_own && timeline.history.cluster == history.cluster;
        if !is_rollback && descends_from(&latest, state) {
            undone = compare(state, &latest, domain);
        } else if let Some(oldest) = timeline.bases.first() {
            // It has branched off earlier, so what it has never had would look deleted.
            let first = Replay::state_at(
                archive,
                &timeline.chain(oldest),
                Goal::Index(oldest.point.index),
            )?;
            undone = compare(&first.state, &latest, domain);
        }
    }

    if timeline.tip().is_some_and(|tip| tip.index > end) {
        undone.push(format!(
            "whatever happened in {} after log index {end}, which cannot be listed",
            timeline.history
        ));
    }
    Ok(undone)
}

/// If the base of the newest chain is damaged, an older one may do.
fn latest_state(
    archive: &Archive,
    timeline: &Timeline,
    newest: &Chain,
) -> Result<State, ArchiveError> {
    let replay =
        |chain: &Chain| Replay::state_at(archive, chain, Goal::Latest).map(|replay| replay.state);

    replay(newest).or_else(
        |error| match (&error, timeline.furthest(&timeline.bases).get(1)) {
            (ArchiveError::File { .. }, Some(older)) => {
                replay(&timeline.chain(older)).map_err(|_| error)
            }
            _ => Err(error),
        },
    )
}
