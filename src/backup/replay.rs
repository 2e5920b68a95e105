//! Applies the log of a chain to the state of its base.

use std::collections::BTreeSet;
use std::io;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Domain;
use hearth_raft::backup::{Record, RestorePoint};
use hearth_state::files::FileHash;
use hearth_state::{LogEntry, State, TablePut};
use hearth_store::tables::{keyspace_of, stored_value};

use crate::names::{History, Segment, UploadedFile};
use crate::spool::Spool;
use crate::timeline::{Chain, MAX_CLOCK_SKEW};
use crate::{Archive, ArchiveError, Goal};

/// The state at a point of a chain.
pub(crate) struct Replay {
    pub history: History,
    pub state: State,
    pub domain: Domain,
    pub point: RestorePoint,
    /// The files that entries after the base have uploaded, each with the index of its entry.
    pub uploads: Vec<(u64, FileHash)>,
}

impl Replay {
    /// Loads the state of the base, and hands each entry up to the goal to `apply`, which must apply it.
    pub(crate) fn run(
        archive: &Archive,
        chain: &Chain,
        goal: Goal,
        mut apply: impl FnMut(&mut State, u64, LogEntry) -> io::Result<()>,
    ) -> Result<Self, ArchiveError> {
        let mut replay = Self::load_base(archive, chain)?;

        // Nothing after the goal is read, so that damage there does not matter.
        let mut batches = archive
            .read_segments(chain.history, &chain.segments)
            .zip(&chain.segments);
        while !replay.has_reached(goal)
            && let Some((batch, segment)) = batches.next()
        {
            let batch = batch?;
            let start = replay.point.index;
            let mut has_passed_goal = false;

            for (index, payload) in batch.entries.iter().filter(|(index, _)| *index > start) {
                let entry = LogEntry::decode(payload).map_err(|error| {
                    let reason = format!(
                        "entry {index} cannot be read: {error}; a newer release may have written it"
                    );
                    archive.target.error(&segment.key(chain.history), reason)
                })?;
                if is_beyond(goal, *index, entry.proposal.at) {
                    check_order(chain, goal, *index, entry.proposal.at)?;
                    has_passed_goal = true;
                    break;
                }

                replay.advance(*index, entry.proposal.at);
                apply(&mut replay.state, *index, entry).map_err(ArchiveError::Temporary)?;
            }

            let end = replay.point.index;
            let uploads = batch
                .uploads
                .iter()
                .filter(|(index, _)| (start + 1..=end).contains(index));
            replay.uploads.extend(uploads);

            if has_passed_goal || matches!(goal, Goal::Index(index) if index < batch.last) {
                break;
            }
            replay.advance(batch.last, batch.time);
        }

        match goal {
            Goal::Latest => replay.point.time = chain.end_time(),
            Goal::Time(time) => replay.point.time = time,
            Goal::Index(index) => replay.point.index = index,
        }
        replay.state.index = replay.point.index;
        Ok(replay)
    }

    /// Only the state is wanted.
    pub(crate) fn state_at(
        archive: &Archive,
        chain: &Chain,
        goal: Goal,
    ) -> Result<Self, ArchiveError> {
        Self::run(archive, chain, goal, |state, index, entry| {
            state.apply(index, entry);
            Ok(())
        })
    }

    fn load_base(archive: &Archive, chain: &Chain) -> Result<Self, ArchiveError> {
        let key = chain.base.key(chain.history);
        let mut base = archive.open_base(chain.history, &chain.base)?;
        let point = base.head().point();

        let (state, domain) = base
            .read_state()
            .map_err(|error| archive.read_error(&key, error))?;
        Ok(Self {
            history: chain.history,
            state,
            domain,
            point,
            uploads: Vec::new(),
        })
    }

    fn advance(&mut self, index: u64, time: Timestamp) {
        self.point.index = index;
        self.point.time = time;
    }

    fn has_reached(&self, goal: Goal) -> bool {
        match goal {
            Goal::Index(index) => self.point.index >= index,
            // An entry can be committed well after it was proposed, so only a later entry ends the replay.
            Goal::Latest | Goal::Time(_) => false,
        }
    }

    /// Copies those of its uploads that are `wanted` to the spool, and removes them from that set. `on_damage` decides whether
    /// one that is missing or corrupt is an error.
    pub(crate) fn spool_uploads(
        &self,
        archive: &Archive,
        wanted: &mut BTreeSet<FileHash>,
        spool: &mut Spool,
        mut on_damage: impl FnMut(FileHash, ArchiveError) -> Result<(), ArchiveError>,
    ) -> Result<(), ArchiveError> {
        for file in self.uploads.iter().copied().map(UploadedFile::content) {
            if !wanted.contains(&file.hash) {
                continue;
            }

            let start = spool.position().map_err(ArchiveError::Temporary)?;
            let mut spooled = Ok(());
            let copied = archive.copy_file(self.history, &file, |chunk| {
                let hash = file.hash;
                let chunk = chunk.to_vec().into();
                spooled = spool.push(&Record::File { hash, chunk });
                spooled
                    .as_ref()
                    .copied()
                    .map_err(|error| error.kind().into())
            });
            spooled.map_err(ArchiveError::Temporary)?;

            match copied {
                Ok(true) => drop(wanted.remove(&file.hash)),
                Ok(false) => {}
                Err(damage @ ArchiveError::File { .. }) => {
                    spool.truncate(start).map_err(ArchiveError::Temporary)?;
                    on_damage(file.hash, damage)?;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

fn is_beyond(goal: Goal, index: u64, proposed: Timestamp) -> bool {
    match goal {
        Goal::Latest => false,
        Goal::Time(time) => proposed > time,
        Goal::Index(last) => index > last,
    }
}

/// Refuses to guess if the entry at which a replay would stop is followed by much older ones.
fn check_order(
    chain: &Chain,
    goal: Goal,
    index: u64,
    proposed: Timestamp,
) -> Result<(), ArchiveError> {
    let Goal::Time(time) = goal else {
        return Ok(());
    };

    let is_older = |segment: &&Segment| {
        segment.last() >= index
            && segment.time <= time
            && segment.time.later(MAX_CLOCK_SKEW) < proposed
    };
    match chain.segments.iter().rfind(is_older) {
        None => Ok(()),
        Some(older) => Err(ArchiveError::Unreachable(format!(
            "a clock was wrong: entry {index} has the time {}, but the entries up to {} were archived at {}. \
             Restore with `--to-index {}` to include them, or with `--to-index {}` to stop before",
            proposed.to_stamp(),
            older.last(),
            older.time.to_stamp(),
            older.last(),
            index - 1
        ))),
    }
}

pub(crate) fn table_record(put: TablePut) -> Record {
    Record::Table {
        space: keyspace_of(put.table),
        key: put.key,
        value: stored_value(put).into(),
    }
}

/// Whether the history of `later` includes `earlier`, and no rewind has lost it.
pub(crate) fn descends_from(later: &State, earlier: &State) -> bool {
    let entry = earlier.audit.last();
    entry <= later.audit.last() && later.audit.skipped().locate(entry).is_err()
}
