//! Pulls the log of a cluster into an archive.
//!
//! The follower keeps nothing but the archive: after a kill, the names of the files say where to continue. It only adds
//! files, and every copy of an entry is the same, so a second follower on the same target does no harm.
//!
//! Base backups are taken in a [thread of their own](upkeep), because a large one lasts longer than a node keeps its log.

mod expiry;
mod resume;
mod upkeep;

use std::io::Read;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use hearth_raft::backup::LogBatch;
use hearth_service::backup::followers::REPORT_INTERVAL;
use hearth_state::files::FileHash;
use hearth_state::nodes::FollowerReport;
use uuid::Uuid;

use self::upkeep::Upkeep;
use crate::archive::ArchiveWriter;
use crate::encryption::Recipient;
use crate::names::{Base, Segment, SegmentKind, UploadedFile};
use crate::{BoxError, Target};

/// How long bookkeeping entries wait for a write to be stored with. A node keeps its log for twice as long.
const IDLE_FLUSH_INTERVAL: Duration = Duration::from_secs(300);
const UPKEEP_INTERVAL: Duration = Duration::from_secs(3600);
/// The delay after a failed upkeep doubles up to the maximum, since each attempt makes a node read all its data.
const UPKEEP_RETRY_MIN: Duration = Duration::from_secs(2);
const UPKEEP_RETRY_MAX: Duration = Duration::from_secs(900);
const RESUME_RETRY_MAX: Duration = Duration::from_secs(10);

/// The cluster that is followed.
pub trait Cluster: Send + Sync {
    /// The entries after a position. Without one, an empty batch at the end of the log. `None` if no node has them.
    fn read_log(&self, after: Option<(Uuid, u64)>) -> Result<Option<LogBatch>, BoxError>;

    /// `None` if the cluster no longer has the file.
    fn read_file(&self, hash: FileHash) -> Result<Option<Box<dyn Read>>, BoxError>;

    fn read_backup(&self) -> Result<Box<dyn Read>, BoxError>;

    /// Says whether the archive has a complete base of the current data.
    fn record_backup(&self, is_complete: bool) -> Result<(), BoxError>;

    fn report(&self, cluster: Uuid, report: &FollowerReport) -> Result<(), BoxError>;

    /// Tells the operator.
    fn say(&self, text: &str);
}

pub struct FollowerOptions {
    pub target: Target,
    /// How the cluster shows the target to its operators.
    pub label: String,
    pub recipients: Vec<Recipient>,
    /// For how long every point stays restorable. `None` keeps everything.
    pub keep: Option<Duration>,
}

pub struct Follower {
    cluster: Arc<dyn Cluster>,
    writer: ArchiveWriter,
    label: String,
    keep: Option<Duration>,
    /// `None` until the target and the cluster have been read.
    position: Option<Position>,
    upkeep: Option<JoinHandle<Result<Base, BoxError>>>,
    upkeep_retry: Duration,
    /// The last error that was reported, of the log and of the upkeep.
    last_error: Option<String>,
    last_upkeep_error: Option<String>,
}

/// How far the log of one cluster has been followed.
struct Position {
    archive_id: String,
    /// The entries that are fetched but not stored. It is empty if there are none.
    pending: LogBatch,
    /// The base whose chain leads up to `pending`.
    base: Option<Base>,
    /// Whether the running upkeep began at this position, so that its result holds for it.
    owns_upkeep: bool,
    upkeep_due: Instant,
    flush_due: Instant,
    report_due: Instant,
    /// When to check again that the target still has the archive.
    probe_due: Instant,
}

/// Whether a position is still valid after an attempt to advance it.
enum Advance {
    Continued,
    /// The log or the archive does not continue there, so the next step has to [resume](Follower::resume).
    PositionLost,
}

impl Follower {
    pub fn new(cluster: Arc<dyn Cluster>, options: FollowerOptions) -> Self {
        let FollowerOptions {
            target,
            label,
            recipients,
            keep,
        } = options;
        Self {
            cluster,
            writer: ArchiveWriter { target, recipients },
            label,
            keep,
            position: None,
            upkeep: None,
            upkeep_retry: UPKEEP_RETRY_MIN,
            last_error: None,
            last_upkeep_error: None,
        }
    }

    /// Follows for ever, with one step in each `interval` once it has caught up.
    pub fn run(mut self, interval: Duration) -> ! {
        let mut retry_delay = interval;
        loop {
            let started = Instant::now();
            let delay = match self.step() {
                Ok(has_more) => {
                    if self.last_error.take().is_some() {
                        self.cluster.say("following again");
                    }
                    retry_delay = interval;
                    if has_more { Duration::ZERO } else { interval }
                }
                Err(error) => {
                    say_once(
                        &*self.cluster,
                        &mut self.last_error,
                        format!("{error}; trying again"),
                    );

                    // Without a position, each attempt may list the whole target.
                    if self.position.is_none() {
                        retry_delay = (retry_delay + interval).min(RESUME_RETRY_MAX).max(interval);
                    }
                    retry_delay
                }
            };

            thread::sleep(delay.saturating_sub(started.elapsed()));
        }
    }

    /// Fetches and stores the next entries, and returns whether more are waiting. It can be repeated after an error.
    pub(crate) fn step(&mut self) -> Result<bool, BoxError> {
        let mut position = match self.position.take() {
            Some(position) => position,
            None => self.resume()?,
        };

        // First, because expiring old chains may be what frees a full target.
        self.run_upkeep(&mut position);

        let advanced = self.advance(&mut position);
        if matches!(advanced, Ok(Advance::PositionLost)) {
            return Ok(false);
        }

        // The position is kept after an error too, with the entries that are not stored yet.
        let has_more = position.pending.has_more;
        self.position = Some(position);
        advanced.map(|_| has_more)
    }

    fn advance(&self, position: &mut Position) -> Result<Advance, BoxError> {
        if position.probe_due <= Instant::now() {
            if !self.is_intact(position)? {
                return Ok(Advance::PositionLost);
            }
            position.probe_due = Instant::now() + REPORT_INTERVAL;
        }

        // Entries that could not be stored come first, which also bounds the memory.
        self.flush_if_due(position)?;

        let after = (position.pending.cluster, position.pending.last);
        let Some(batch) = self.cluster.read_log(Some(after))? else {
            self.flush(position)?;
            return Ok(Advance::PositionLost);
        };
        if (batch.cluster, batch.after) != after {
            return Err(
                "the node has sent other log entries than those that were asked for".into(),
            );
        }

        position.pending.append(batch);
        self.flush_if_due(position)?;
        self.report_if_due(position)?;
        Ok(Advance::Continued)
    }

    fn flush_if_due(&self, position: &mut Position) -> Result<(), BoxError> {
        let pending = &position.pending;
        let has_writes = pending.first_write.is_some();
        if has_writes || pending.has_more || position.flush_due <= Instant::now() {
            self.flush(position)?;
        }
        Ok(())
    }

    /// Stores the pending entries as a segment. Bookkeeping entries after the last write stay pending.
    fn flush(&self, position: &mut Position) -> Result<(), BoxError> {
        if position.pending.last == position.pending.after {
            return Ok(());
        }

        // A segment of writes ends with one, so that its name shows whether a base has them all.
        let mut batch = position.pending.clone();
        let bookkeeping = batch.split_off_bookkeeping();

        // Before the segment, so that no stored entry names a file that is not stored.
        self.store_uploads(&batch)?;

        let segment = Segment {
            first: batch.after + 1,
            last: batch.last,
            time: batch.time,
            kind: batch
                .first_write
                .map_or(SegmentKind::Idle, |_| SegmentKind::Writes),
            size: 0,
        };
        self.writer.write_segment(&segment, &batch)?;

        position.pending = bookkeeping;
        position.flush_due = Instant::now() + IDLE_FLUSH_INTERVAL;
        position.report_due = Instant::now();
        Ok(())
    }

    /// A file that the cluster cannot supply is marked as gone, so that a restore does not take it for damage to the archive.
    fn store_uploads(&self, batch: &LogBatch) -> Result<(), BoxError> {
        for &(index, hash) in &batch.uploads {
            let content = self.cluster.read_file(hash)?;
            let file = UploadedFile {
                index,
                hash,
                is_gone: content.is_none(),
            };
            match content {
                Some(content) => self.writer.write_file(batch.cluster, &file, content)?,
                None => self.writer.write_empty(&file.key(batch.cluster))?,
            }
        }
        Ok(())
    }

    fn report_if_due(&self, position: &mut Position) -> Result<(), BoxError> {
        if Instant::now() < position.report_due {
            return Ok(());
        }

        // The pending entries are only bookkeeping by now, so they count as archived.
        let report = FollowerReport {
            id: position.archive_id.clone(),
            target: self.label.clone(),
            archived: position.base.map(|_| position.pending.last),
        };
        self.cluster.report(position.pending.cluster, &report)?;
        position.report_due = Instant::now() + REPORT_INTERVAL;
        Ok(())
    }

    /// Takes the result of the last upkeep, and starts the next when it is due.
    fn run_upkeep(&mut self, position: &mut Position) {
        if let Some(finished) = self.upkeep.take_if(|thread| thread.is_finished()) {
            let result = finished
                .join()
                .unwrap_or_else(|_| Err("internal error".into()));
            if std::mem::take(&mut position.owns_upkeep) {
                self.finish_upkeep(position, result);
            }
        }
        if self.upkeep.is_some() || Instant::now() < position.upkeep_due {
            return;
        }

        let upkeep = Upkeep {
            cluster: Arc::clone(&self.cluster),
            writer: self.writer.clone(),
            keep: self.keep,
            cluster_id: position.pending.cluster,
            stored: position.pending.after,
            now: position.pending.time,
        };
        match thread::Builder::new()
            .name("upkeep".into())
            .spawn(move || upkeep.run())
        {
            Ok(thread) => {
                self.upkeep = Some(thread);
                position.owns_upkeep = true;
            }
            Err(error) => self.finish_upkeep(position, Err(error.into())),
        }
    }

    fn finish_upkeep(&mut self, position: &mut Position, result: Result<Base, BoxError>) {
        let now = Instant::now();
        match result {
            Ok(base) => {
                position.base = Some(base);
                position.report_due = now;
                position.upkeep_due = now + UPKEEP_INTERVAL;
                self.upkeep_retry = UPKEEP_RETRY_MIN;
                self.last_upkeep_error = None;
            }
            Err(error) => {
                let text = format!("cannot take a base backup: {error}; trying again");
                say_once(&*self.cluster, &mut self.last_upkeep_error, text);
                position.upkeep_due = now + self.upkeep_retry;
                self.upkeep_retry = (2 * self.upkeep_retry).min(UPKEEP_RETRY_MAX);
            }
        }
    }
}

#[cfg(test)]
impl Follower {
    /// Waits for the upkeep that the step starts, so that a test is deterministic.
    pub(crate) fn step_with_upkeep(&mut self) {
        let _ = self.step(); // the tests make the target fail
        while self
            .upkeep
            .as_ref()
            .is_some_and(|thread| !thread.is_finished())
        {
            thread::sleep(Duration::from_millis(1));
        }
    }

    pub(crate) fn force_upkeep(&mut self) {
        self.step_with_upkeep();
        if let Some(position) = &mut self.position {
            self.upkeep = None;
            position.upkeep_due = Instant::now();
        }
        self.step_with_upkeep();
    }

    pub(crate) fn catch_up(&mut self) {
        while self
            .position
            .as_ref()
            .is_none_or(|position| position.pending.has_more)
        {
            self.step_with_upkeep();
        }
        self.force_upkeep();
        self.step_with_upkeep();
        if self
            .position
            .as_ref()
            .is_none_or(|position| position.pending.has_more)
        {
            self.catch_up();
        }
    }
}

fn say_once(cluster: &dyn Cluster, last: &mut Option<String>, text: String) {
    if last.as_ref() != Some(&text) {
        cluster.say(&text);
        *last = Some(text);
    }
}
