//! Applies the log of a chain to the state of its base, and yields the records that a backup at that point would have had.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Domain;
use hearth_raft::Damage;
use hearth_raft::backup::{BackupError, Record, RestorePoint, TABLES};
use hearth_state::files::FileHash;
use hearth_state::tables::RequiredKeys;
use hearth_state::{LogEntry, State, TablePut};
use hearth_store::Keyspace;
use hearth_store::tables::{keyspace_of, stored_value};
use uuid::Uuid;

use crate::catalog::{Chain, Goal};
use crate::names::{Segment, UploadedFile};
use crate::spool::Spool;
use crate::{Archive, ArchiveError};

/// The clocks of healthy nodes differ by less.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(5);

/// The state at a point of a chain.
pub(crate) struct Replay {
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
            .read_segments(chain.cluster, &chain.segments)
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
                    archive.target.error(&segment.key(chain.cluster), reason)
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
        let key = chain.base.key(chain.cluster);
        let mut base = archive.open_base(chain.cluster, &chain.base)?;
        let point = base.head().point();

        let (state, domain) = base
            .read_state()
            .map_err(|error| archive.target.error(&key, error))?;
        Ok(Self {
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

    /// The stored contents of those uploads that are wanted, one for each hash.
    pub(crate) fn stored_files(
        &self,
        archive: &Archive,
        mut wanted: BTreeSet<FileHash>,
    ) -> Result<Vec<UploadedFile>, ArchiveError> {
        let cluster = self.point.cluster;
        let mut files = Vec::new();

        for &(index, hash) in &self.uploads {
            if !wanted.contains(&hash) {
                continue;
            }

            match archive
                .catalog
                .timeline(cluster)
                .and_then(|timeline| timeline.file_of(index))
            {
                Some(file) if file.is_gone => {}
                Some(file) => {
                    wanted.remove(&hash);
                    files.push(*file);
                }
                None => return Err(missing_file(archive, cluster, index, hash)),
            }
        }
        Ok(files)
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
        segment.last >= index
            && segment.time <= time
            && segment.time.later(MAX_CLOCK_SKEW) < proposed
    };
    match chain.segments.iter().rfind(is_older) {
        None => Ok(()),
        Some(older) => Err(ArchiveError::Unreachable(format!(
            "a clock was wrong: entry {index} has the time {}, but the entries up to {} were archived at {}. \
             Restore with `--to-index {}` to include them, or with `--to-index {}` to stop before",
            proposed.to_stamp(),
            older.last,
            older.time.to_stamp(),
            older.last,
            index - 1
        ))),
    }
}

pub(crate) fn missing_file(
    archive: &Archive,
    cluster: Uuid,
    index: u64,
    hash: FileHash,
) -> ArchiveError {
    let file = UploadedFile {
        index,
        hash,
        is_gone: false,
    };
    archive
        .target
        .error(&file.key(cluster), "the file is missing")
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

/// Copies the content of a file to the spool.
pub(crate) fn spool_file(
    archive: &Archive,
    cluster: Uuid,
    file: &UploadedFile,
    spool: &mut Spool,
) -> Result<(), ArchiveError> {
    archive.copy_file(cluster, file, |chunk| {
        let chunk = chunk.to_vec().into();
        spool.push(&Record::File {
            hash: file.hash,
            chunk,
        })
    })
}

/// The records of each table that a state requires.
struct Required([(Keyspace, RequiredKeys); TABLES.len()]);

impl Required {
    fn of(state: &State) -> Self {
        Self(TABLES.map(|table| (keyspace_of(table), state.required_keys(table))))
    }

    fn in_table(&self, space: Keyspace) -> Option<&RequiredKeys> {
        self.0
            .iter()
            .find(|(own, _)| *own == space)
            .map(|(_, keys)| keys)
    }

    /// False for what has expired or was erased or retracted since, which must not reach the new disk.
    fn includes(&self, space: Keyspace, key: u64, value: &[u8]) -> bool {
        self.in_table(space).is_some_and(|required| {
            required.within(&(key..key.saturating_add(1))).is_some()
                && !required.is_outdated(key, value)
        })
    }
}

/// A point of an archive that is ready to be restored.
pub struct Restoration<'a> {
    archive: &'a Archive,
    chain: Chain,
    pub(crate) replay: Replay,
    /// The table records that the replay has written.
    written: Spool,
    temp_dir: &'a Path,
}

/// What the records of a restoration lack, because the cluster did not have it.
#[derive(Debug, Default)]
pub struct Shortfall {
    pub records: Vec<Damage>,
    pub files: usize,
}

impl<'a> Restoration<'a> {
    /// Replays the log up to the goal. `temp_dir` needs room for the messages and files that follow the base.
    ///
    /// # Errors
    /// The archive does not reach the goal, or one of the files on the way is missing or corrupt.
    pub fn new(
        archive: &'a Archive,
        goal: Goal,
        cluster: Option<Uuid>,
        temp_dir: &'a Path,
        on_progress: &mut dyn FnMut(Timestamp),
    ) -> Result<Self, ArchiveError> {
        let chain = archive.catalog.find(goal, cluster)?;
        let mut written = Spool::new(temp_dir).map_err(ArchiveError::Temporary)?;

        let replay = Replay::run(archive, &chain, goal, |state, index, entry| {
            on_progress(entry.proposal.at);
            let puts = state.apply(index, entry).table.into_iter();
            let mut kept = puts.filter(|put| TABLES.contains(&put.table));
            kept.try_for_each(|put| written.push(&table_record(put)))
        })?;

        Ok(Self {
            archive,
            chain,
            replay,
            written,
            temp_dir,
        })
    }

    pub fn point(&self) -> RestorePoint {
        self.replay.point
    }

    /// Hands all records to `consume`, in the order of a backup, except that tables and their keys are not sorted. An
    /// error among them names its file.
    ///
    /// # Errors
    /// A file is missing or cannot be opened.
    pub fn with_records<T>(
        &mut self,
        consume: impl FnOnce(&mut dyn Iterator<Item = Result<Record, BackupError>>) -> T,
    ) -> Result<(T, Shortfall), ArchiveError> {
        let archive = self.archive;
        let cluster = self.chain.cluster;
        let state = &self.replay.state;
        let required = Required::of(state);

        // The files that were uploaded after the base are stored beside the log. The others have to be in the base.
        let mut lacking = state.files.hashes();
        let mut uploaded = Spool::new(self.temp_dir).map_err(ArchiveError::Temporary)?;
        for file in self.replay.stored_files(archive, lacking.clone())? {
            spool_file(archive, cluster, &file, &mut uploaded)?;
            lacking.remove(&file.hash);
        }

        // The base is opened again: a connection to S3 would not have lasted through the replay.
        let mut base = archive.open_base(cluster, &self.chain.base)?;
        let base_key = self.chain.base.key(cluster);
        let named =
            |error| BackupError::from(io::Error::other(archive.target.error(&base_key, error)));

        // The base is read once, in two parts, because the replay's table records go between its tables and its files.
        let base_records =
            RefCell::new(base.by_ref().map(|record| record.map_err(named)).peekable());
        let base_tables = std::iter::from_fn(|| {
            base_records
                .borrow_mut()
                .next_if(|next| !matches!(next, Ok(Record::File { .. })))
        });
        let base_files = std::iter::from_fn(|| base_records.borrow_mut().next());

        let unspool = |spool: &mut Spool| {
            let records = spool.read().map_err(ArchiveError::Temporary)?;
            Ok(records.map(|record| record.map_err(BackupError::from)))
        };

        // This also drops the state records of the base, which the replayed state replaces.
        let tables = base_tables
            .chain(unspool(&mut self.written)?)
            .filter(|record| match record {
                Ok(Record::Table { space, key, value }) => required.includes(*space, *key, value),
                other => other.is_err(),
            });

        let mut found = BTreeSet::new();
        let base_files = base_files.filter(|record| match record {
            Ok(Record::File { hash, .. }) if lacking.contains(hash) => {
                found.insert(*hash);
                true
            }
            Ok(Record::File { .. }) => false,
            _ => true,
        });

        let state_records = state
            .records()
            .map(|(collection, bytes)| Ok(Record::State { collection, bytes }));
        let result = consume(
            &mut state_records
                .chain(tables)
                .chain(base_files)
                .chain(unspool(&mut uploaded)?),
        );
        drop(base_records);

        let still_required =
            base.missing_records()
                .into_iter()
                .filter_map(|Damage { space, keys }| {
                    let keys = required.in_table(space)?.within(&keys)?;
                    Some(Damage { space, keys })
                });
        let shortfall = Shortfall {
            records: still_required.collect(),
            files: lacking.len() - found.len(),
        };
        Ok((result, shortfall))
    }
}
