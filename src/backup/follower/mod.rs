//! Pulls the log of a cluster into an archive, and reports how far a restore from it would get.
//!
//! The follower keeps nothing but the archive: after a kill, the names of the files say where to continue. It only adds
//! files, and every copy of an entry is the same, so a second follower on the same target does no harm.
//!
//! ```text
//! resume    finds where the archive and the cluster agree
//! cursor    fetches and stores the log from there
//! base      takes base backups
//! uploads   asks again for the uploaded files that the cluster did not supply
//! check     asks the restore's own code whether the stored log can be restored
//! expiry    deletes old chains
//! status    what the operator and the cluster are told
//! job       runs slow work beside the log, which a node keeps only for minutes
//! ```

mod base;
mod check;
mod cursor;
mod expiry;
mod job;
mod resume;
mod status;
mod uploads;

use std::io::Read;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use hearth_base::clock::Timestamp;
use hearth_raft::backup::LogBatch;
use hearth_state::files::FileHash;
use hearth_state::nodes::FollowerReport;
use uuid::Uuid;

use self::base::BaseBackups;
use self::check::Checks;
use self::cursor::Cursor;
use self::job::Job;
use self::status::{Activity, Status};
use crate::encryption::Recipient;
use crate::names::History;
use crate::writer::ArchiveWriter;
use crate::{BoxError, Catalog, Target};

const RESUME_RETRY_MAX: Duration = Duration::from_secs(10);

/// The cluster that is followed.
pub trait Cluster: Send + Sync {
    /// The entries after a position. Without one, an empty batch at the end of the log. `None` if no node has them.
    fn read_log(&self, after: Option<(Uuid, u64)>) -> Result<Option<LogBatch>, BoxError>;

    /// `None` if the cluster has deleted the file.
    fn read_file(&self, hash: FileHash) -> Result<Option<Box<dyn Read>>, BoxError>;

    fn read_backup(&self) -> Result<Box<dyn Read + Send>, BoxError>;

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
    keep: Option<Duration>,
    /// The clusters that the followed one was restored or recovered from.
    predecessors: Vec<Uuid>,
    status: Status,
    /// `None` until the target and the cluster have been compared.
    cursor: Option<Cursor>,
    bases: BaseBackups,
    checks: Checks,
    expiry: Job<()>,
}

/// Whether the cursor is still valid.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Advance {
    Continued,
    /// The log or the archive does not continue there, so the next step has to [resume](Follower::resume).
    Lost,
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
            status: Status::new(Arc::clone(&cluster), label),
            cluster,
            writer: ArchiveWriter { target, recipients },
            keep,
            predecessors: Vec::new(),
            cursor: None,
            bases: BaseBackups::default(),
            checks: Checks::default(),
            expiry: Job::default(),
        }
    }

    /// Follows for ever, with one step in each `interval` once it has caught up.
    pub fn run(mut self, interval: Duration) -> ! {
        let mut delay = interval;
        loop {
            let started = Instant::now();
            let had_cursor = self.cursor.is_some();
            let has_more = self.step();

            // Each attempt to resume lists the whole target.
            delay = match had_cursor || self.cursor.is_some() {
                true => interval,
                false => (delay + interval).min(RESUME_RETRY_MAX).max(interval),
            };
            if !has_more {
                thread::sleep(delay.saturating_sub(started.elapsed()));
            }
        }
    }

    /// Fetches and stores the next entries, does whatever else is due, and returns whether more entries are waiting.
    pub(crate) fn step(&mut self) -> bool {
        self.collect_jobs();

        let followed = self.follow();
        self.status.record(Activity::Log, &followed);

        // If the log has just ended, the index may be one of another history, until the next step has compared them.
        if !matches!(followed, Ok(Advance::Lost)) || self.status.is_failing(Activity::Check) {
            self.status.report_if_due();
        }
        followed.is_ok() && self.cursor.as_ref().is_some_and(Cursor::has_more)
    }

    fn follow(&mut self) -> Result<Advance, BoxError> {
        let cursor = match self.cursor.take() {
            Some(cursor) => Some(cursor),
            None => self.resume()?,
        };
        let Some(mut cursor) = cursor else {
            return Ok(Advance::Continued);
        };

        // The cursor is kept after an error too, with the entries that are not stored yet.
        let advanced = self.advance(&mut cursor);
        if !matches!(advanced, Ok(Advance::Lost)) {
            self.cursor = Some(cursor);
        }
        advanced
    }

    fn advance(&mut self, cursor: &mut Cursor) -> Result<Advance, BoxError> {
        let stored = cursor.stored;

        // The rest runs although this fails, because expiring old chains may be what frees a full target.
        let advanced = cursor.advance();
        if matches!(advanced, Ok(Advance::Lost)) || self.check_if_due(cursor) == Advance::Lost {
            return Ok(Advance::Lost);
        }

        if advanced.is_ok() {
            self.begin_base_if_due(cursor);
        }
        if let Some(fetched) = cursor.fetch_uploads_if_due() {
            self.status.record(Activity::Uploads, &fetched);
        }

        if cursor.stored != stored {
            self.status.make_due();
        }

        // After a failed check, the follower's own writes are not believed until one has passed.
        if self.checks.has_chain() && !self.status.is_failing(Activity::Check) {
            self.status.set_archived(Some(cursor.archived()));
        }
        advanced
    }

    fn collect_jobs(&mut self) {
        self.collect_base();

        if let Some(expired) = self.expiry.result() {
            self.status.record_expiry(&expired);
            if expired.is_err() {
                self.checks.list_soon();
            }
        }
    }

    /// Deletes what has expired in this listing. `now` is the cluster's time.
    fn start_expiry(&mut self, catalog: Arc<Catalog>, followed: History, now: Timestamp) {
        // A wrong clock on one side must not expire everything.
        let now = now.min(Timestamp::now());
        let cutoff = self.keep.map(|keep| now.earlier(keep));
        let clusters = expiry::expirable_clusters(&catalog, followed, &self.predecessors, now);
        let cluster = Arc::clone(&self.cluster);
        let target = self.writer.target.clone();

        if cutoff.is_some() {
            self.status.await_first_expiry();
        }
        self.expiry.start("expiry", move || {
            let expired = cutoff
                .map(|cutoff| expiry::expired_files(&catalog, followed.cluster, &clusters, cutoff));
            expiry::delete(&target, &expired.unwrap_or_default(), &*cluster)
        });
    }
}

/// Each step here waits for the jobs that it starts, so that a test is deterministic.
#[cfg(test)]
impl Follower {
    pub(crate) fn step_with_upkeep(&mut self) -> bool {
        let has_more = self.step();
        self.bases.wait();
        self.checks.wait();
        self.expiry.wait();
        has_more
    }

    /// As if a minute had passed.
    pub(crate) fn force_check(&mut self) {
        while self.step_with_upkeep() {}

        self.checks.make_check_due();
        self.bases.make_due();
        self.cursor.iter_mut().for_each(Cursor::make_uploads_due);
        self.status.make_due();
        let had_cursor = self.cursor.is_some();
        self.step_with_upkeep();

        // A step that resumes does not check what it stores.
        if !had_cursor && self.cursor.is_some() {
            self.force_check();
        }
    }

    /// As if an hour had passed. One step starts the listing, and the next acts on it.
    pub(crate) fn force_upkeep(&mut self) {
        self.force_check();
        self.checks.make_listing_due();
        self.step_with_upkeep();
        self.step_with_upkeep();
    }

    /// The first round may find a fault, and the second then checks the repair.
    pub(crate) fn catch_up(&mut self) {
        self.force_upkeep();
        self.force_upkeep();
        self.force_check();
    }
}
