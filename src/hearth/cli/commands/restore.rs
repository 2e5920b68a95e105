//! `hearth restore`: creates a new cluster from a backup, or from a point of an archive.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use hearth_backup::{Archive, Choice, Goal, Restoration, RestoreOptions};
use hearth_base::clock::Timestamp;
use hearth_raft::Damage;
use hearth_raft::backup::{BackupError, Record, RestorePoint, check_destination};
use hearth_service::backup::{RestoreError, is_queued_stanza, restore};
use hearth_state::jobs::{self, Job};
use uuid::Uuid;

use super::backup::{Source, lacking};
use crate::cli::failure::warn;
use crate::cli::output::sanitize;
use crate::cli::progress::Ticker;
use crate::cli::{Failure, print_stdout, time};

/// Create the data directory of a new single-node cluster from a backup.
///
/// Start the node afterwards. Other nodes join it with empty data directories. The cluster gets a
/// new id, so nodes of the old one are rejected. A backup does not contain hearth.toml,
/// certificates or the cluster secret.
///
/// From the archive of `hearth backup follow`, it restores the latest state or an earlier one. If
/// a base backup is damaged, it starts from an older one.
///
/// Bulk jobs that were running are stopped, and listed.
#[derive(Args, Debug)]
pub(crate) struct Restore {
    #[command(flatten)]
    source: Source,
    /// An empty directory. The restored files get the same owner.
    #[arg(long, value_name = "DIR")]
    data_dir: PathBuf,
    /// Restore the state of an archive at this time (RFC 3339).
    #[arg(long, value_name = "TIME", value_parser = time::timestamp)]
    to: Option<Timestamp>,
    /// Restore the state of an archive after the log entry with this index.
    #[arg(long, value_name = "INDEX", conflicts_with = "to")]
    to_index: Option<u64>,
    /// The cluster id to restore, if an archive has several that fit.
    #[arg(long, value_name = "ID")]
    cluster: Option<Uuid>,
    /// The history to restore, if the cluster's disks have returned to a snapshot [default: the last that fits].
    #[arg(long, value_name = "NUMBER")]
    history: Option<u16>,
    /// Go on without uploaded files that are missing or corrupt in an archive, and list them.
    #[arg(long)]
    skip_damaged_uploads: bool,
    /// Send the stanzas that were waiting for other servers when the backup was taken. Most have arrived since.
    #[arg(long)]
    resend_queued: bool,
}

/// A data directory that has been written.
struct Restored {
    cluster: Uuid,
    /// How many stanzas for other servers were left out.
    unsent: u64,
    /// The jobs that the node stops at its first start, by number.
    jobs: Vec<(u64, Arc<Job>)>,
}

impl Restore {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let archive_options = [
            ("--to", self.to.is_some()),
            ("--to-index", self.to_index.is_some()),
            ("--cluster", self.cluster.is_some()),
            ("--history", self.history.is_some()),
            ("--skip-damaged-uploads", self.skip_damaged_uploads),
        ];

        match self.source.archive(&archive_options)? {
            Some(archive) => self.restore_archive(&archive),
            None => self.restore_file(),
        }
    }

    fn restore_file(&self) -> Result<(), Failure> {
        let mut records = self.source.open("restoring")?;
        let point = records.head().point();
        let restored = self
            .write(point, &mut records)
            .map_err(|error| match error {
                RestoreError::Backup(error) => self.source.named(&error),
                error => error.into(),
            })?;

        let missing_records = records.missing_records();
        let missing_files = records.missing_files();
        drop(records); // clears the progress line

        let what = format!("the backup of {}", point.time.to_stamp());
        self.finish(&what, &restored, &missing_records, missing_files)
    }

    fn restore_archive(&self, archive: &Archive) -> Result<(), Failure> {
        check_destination(&self.data_dir)?;
        let goal = self
            .to
            .map(Goal::Time)
            .or(self.to_index.map(Goal::Index))
            .unwrap_or(Goal::Latest);

        // The disk that will hold the data has room for it, and is as private.
        let data_dir = std::path::absolute(&self.data_dir)?;
        let temp_dir = data_dir
            .ancestors()
            .find(|dir| dir.is_dir())
            .unwrap_or(Path::new("/"));

        let options = RestoreOptions {
            goal,
            choice: Choice {
                cluster: self.cluster,
                history: self.history,
            },
            skips_damaged_uploads: self.skip_damaged_uploads,
            temp_dir,
        };

        let mut ticker = Ticker::new();
        let mut on_progress =
            |time: Timestamp| drop(ticker.show(|| format!("replaying: {}", time.to_stamp())));
        let done = Restoration::run(archive, &options, &mut on_progress, |point, records| {
            self.write(point, records)
        });
        drop(ticker);

        let (restoration, restored) = done.map_err(Source::archive_failure)?;
        let restored = restored?;
        Source::warn_if_unused(&archive.keys);
        for note in &restoration.left_out {
            warn(&format!("the restore {}", sanitize(note)));
        }

        let RestorePoint { index, time, .. } = restoration.point();
        let what = format!(
            "the state of {} (log index {index} of {})",
            time.to_stamp(),
            restoration.history()
        );
        self.finish(
            &what,
            &restored,
            &restoration.missing_records,
            restoration.missing_files,
        )?;

        list_undone(archive, &restoration, goal)
    }

    fn write(
        &self,
        point: RestorePoint,
        records: impl Iterator<Item = Result<Record, BackupError>>,
    ) -> Result<Restored, RestoreError> {
        let mut unsent = 0;
        let mut jobs = Vec::new();
        let kept = records.filter(|record| {
            if let Ok(Record::State { collection, bytes }) = record {
                jobs.extend(jobs::unfinished_in(*collection, bytes));
            }

            let is_left_out = !self.resend_queued && record.as_ref().is_ok_and(is_queued_stanza);
            unsent += u64::from(is_left_out);
            !is_left_out
        });

        let cluster = restore(&self.data_dir, point, kept)?;
        Ok(Restored {
            cluster,
            unsent,
            jobs,
        })
    }

    fn finish(
        &self,
        what: &str,
        restored: &Restored,
        missing_records: &[Damage],
        missing_files: usize,
    ) -> Result<(), Failure> {
        // A start does not read the tables, so the node might not notice these gaps at once.
        hearth_raft::suspect_at_start(&self.data_dir, missing_records)?;

        let Restored {
            cluster,
            unsent,
            jobs,
        } = restored;
        if *unsent > 0 {
            eprintln!(
                "hearth: {unsent} stanzas for other servers were left out; restore with --resend-queued to send them"
            );
        }
        if let Some(failure) = lacking(missing_records, missing_files) {
            eprintln!("hearth: warning: {failure}");
        }

        print_stdout(&format!(
            "restored {what} to {}, as the only member of the new cluster {cluster}. Start this node, wait until it is ready, then start the other nodes with empty data directories\n",
            self.data_dir.display()
        ))?;

        jobs.iter().try_for_each(|(number, job)| {
            let Job { done, total, .. } = **job;
            let issuer = sanitize(&job.issuer.name);
            print_stdout(&format!(
                "stopped job {number} of {issuer}, after {done} of its {total} lines\n"
            ))
        })
    }
}

/// A failure is only a warning: the restore is complete, and damage later in the archive may be the reason for it.
fn list_undone(archive: &Archive, restoration: &Restoration, goal: Goal) -> Result<(), Failure> {
    let undone = match hearth_backup::undone_by(archive, restoration) {
        Ok(undone) => undone,
        Err(error) => {
            warn(&format!(
                "cannot list the later erasures, lockouts and revocations that this undoes: {error}"
            ));
            return Ok(());
        }
    };

    let lines: String = undone
        .iter()
        .map(|one| format!("    {}\n", sanitize(one)))
        .collect();
    match (lines.is_empty(), goal) {
        (true, Goal::Latest) => Ok(()),
        (true, _) => print_stdout(
            "found no later erasure, lockout or revocation; other settings, profiles and PubSub items are not compared\n",
        ),
        (false, _) => print_stdout(&format!("this undoes:\n{lines}")),
    }
}
