//! Yields the records that a backup at a point of an archive would have had, from whichever base still gives them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use hearth_base::clock::Timestamp;
use hearth_raft::Damage;
use hearth_raft::backup::{BackupError, Record, RestorePoint, TABLES};
use hearth_state::State;
use hearth_state::files::FileHash;
use hearth_state::tables::RequiredKeys;
use hearth_store::Keyspace;
use hearth_store::tables::keyspace_of;

use crate::replay::{Replay, table_record};
use crate::spool::Spool;
use crate::timeline::Chain;
use crate::{Archive, ArchiveError, Choice, Goal, History};

pub type Records<'r> = &'r mut dyn Iterator<Item = Result<Record, BackupError>>;

pub struct RestoreOptions<'a> {
    pub goal: Goal,
    pub choice: Choice,
    /// Whether to go on without an uploaded file whose copy in the archive is missing or corrupt.
    pub skips_damaged_uploads: bool,
    /// Needs room for the messages and files that follow the base.
    pub temp_dir: &'a Path,
}

/// A point of an archive that has been restored.
pub struct Restoration {
    pub(crate) replay: Replay,
    /// What the records lack, because the cluster did not have it.
    pub missing_records: Vec<Damage>,
    pub missing_files: usize,
    /// One sentence for each base and each uploaded file that was left out.
    pub left_out: Vec<String>,
}

impl Restoration {
    /// Replays the log up to the goal, and hands all records to `consume`. They are in the order of a backup, except that tables
    /// and their keys are not sorted. If they end with an error, `consume` must undo its work, and may be called again.
    ///
    /// # Errors
    /// The archive does not reach the goal, or every way there has a file that is missing or corrupt.
    pub fn run<T>(
        archive: &Archive,
        options: &RestoreOptions,
        on_progress: &mut dyn FnMut(Timestamp),
        mut consume: impl FnMut(RestorePoint, Records) -> T,
    ) -> Result<(Self, T), ArchiveError> {
        let (timeline, mut bases) = archive.catalog.find(options.goal, options.choice)?;
        let newest = bases.first().copied();
        bases.sort_by_key(|base| !base.is_complete);

        let mut failures = Vec::new();
        let mut damaged_after = None;
        for base in bases {
            // The chain of an older base has the same log and uploads.
            if Some(base.point) <= damaged_after {
                continue;
            }

            let error = match Self::of_chain(
                archive,
                &timeline.chain(base),
                options,
                on_progress,
                &mut consume,
            ) {
                Ok((mut restoration, result)) => {
                    let time = timeline.time_of(base).to_stamp();
                    let incomplete = newest.filter(|newest| *newest != base && !newest.is_complete);
                    failures.extend(
                        incomplete.map(|newest| {
                            format!("{} is incomplete", newest.key(timeline.history))
                        }),
                    );

                    let notes = failures.iter().map(|failure| {
                        format!("has used the base backup of {time}, because {failure}")
                    });
                    restoration.left_out.splice(..0, notes);
                    return Ok((restoration, result));
                }
                Err(error) => error,
            };

            let ArchiveError::File { path, .. } = &error else {
                return Err(error);
            };
            if !path.ends_with(&base.key(timeline.history)) {
                damaged_after = Some(base.point);
            }
            failures.push(error.to_string());
        }

        Err(ArchiveError::Unreachable(failures.join("; ")))
    }

    pub fn point(&self) -> RestorePoint {
        self.replay.point
    }

    pub fn history(&self) -> History {
        self.replay.history
    }

    fn of_chain<T>(
        archive: &Archive,
        chain: &Chain,
        options: &RestoreOptions,
        on_progress: &mut dyn FnMut(Timestamp),
        consume: impl FnOnce(RestorePoint, Records) -> T,
    ) -> Result<(Self, T), ArchiveError> {
        let new_spool = || Spool::new(options.temp_dir).map_err(ArchiveError::Temporary);

        let mut written = new_spool()?;
        let replay = Replay::run(archive, chain, options.goal, |state, index, entry| {
            on_progress(entry.proposal.at);
            let puts = state.apply(index, entry).table.into_iter();
            let mut kept = puts.filter(|put| TABLES.contains(&put.table));
            kept.try_for_each(|put| written.push(&table_record(put)))
        })?;

        // The files that were uploaded after the base are stored beside the log. The others have to be in the base.
        let mut lacking = replay.state.files.hashes();
        let mut uploaded = new_spool()?;
        let mut damaged = BTreeMap::new();
        replay.spool_uploads(archive, &mut lacking, &mut uploaded, |hash, error| {
            match (options.skips_damaged_uploads, error) {
                (false, ArchiveError::File { path, reason }) => {
                    let advice = "--skip-damaged-uploads restores everything else";
                    Err(ArchiveError::file(path, format_args!("{reason}; {advice}")))
                }
                (_, error) => {
                    damaged.insert(hash, error);
                    Ok(())
                }
            }
        })?;

        let spools = [written, uploaded];
        let (result, missing_records) =
            merge(archive, chain, &replay, spools, &mut lacking, consume)?;

        // The base, or another upload, may have had the same content.
        damaged.retain(|hash, _| lacking.remove(hash));
        let files = replay.state.files.iter();
        let left_out = files.filter_map(|(number, file)| {
            let error = damaged.get(&file.hash)?;
            Some(format!(
                "has left out the uploaded file {number} of {}, because {error}",
                file.owner.name()
            ))
        });

        let restoration = Self {
            missing_records,
            missing_files: lacking.len(),
            left_out: left_out.collect(),
            replay,
        };
        Ok((restoration, result))
    }
}

/// Hands the replayed state to `consume`, with the table records and the files of the base and of the spools. Removes the files
/// that the base has from `lacking`, and returns the records that it lacks.
fn merge<T>(
    archive: &Archive,
    chain: &Chain,
    replay: &Replay,
    [mut written, mut uploaded]: [Spool; 2],
    lacking: &mut BTreeSet<FileHash>,
    consume: impl FnOnce(RestorePoint, Records) -> T,
) -> Result<(T, Vec<Damage>), ArchiveError> {
    let required = Required::of(&replay.state);

    // The base is opened again: a connection to S3 would not have lasted through the replay.
    let mut base = archive.open_base(chain.history, &chain.base)?;
    let mut failure = None;
    let note_failure = |record: Result<Record, BackupError>| {
        record.inspect_err(|error| {
            failure
                .get_or_insert_with(|| archive.read_error(&chain.base.key(chain.history), error));
        })
    };

    // The base is read once, in two parts, because the replay's table records go between its tables and its files.
    let base_records = RefCell::new(base.by_ref().map(note_failure).peekable());
    let base_tables = std::iter::from_fn(|| {
        base_records
            .borrow_mut()
            .next_if(|next| !matches!(next, Ok(Record::File { .. })))
    });
    let base_files = std::iter::from_fn(|| base_records.borrow_mut().next());

    let unspool = |spool: &mut Spool| {
        let records = spool.read().map_err(ArchiveError::Temporary)?;
        Ok(records.map(|record: io::Result<Record>| record.map_err(BackupError::from)))
    };

    // This also drops the state records of the base, which the replayed state replaces.
    let tables = base_tables
        .chain(unspool(&mut written)?)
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

    let state = replay.state.records();
    let state = state.map(|(collection, bytes)| Ok(Record::State { collection, bytes }));
    let result = consume(
        replay.point,
        &mut state
            .chain(tables)
            .chain(base_files)
            .chain(unspool(&mut uploaded)?),
    );
    drop(base_records);
    if let Some(failure) = failure {
        return Err(failure);
    }

    lacking.retain(|hash| !found.contains(hash));
    let still_required = base
        .missing_records()
        .into_iter()
        .filter_map(|Damage { space, keys }| {
            let keys = required.in_table(space)?.within(&keys)?;
            Some(Damage { space, keys })
        });
    Ok((result, still_required.collect()))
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
