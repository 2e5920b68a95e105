//! Expires archived messages, files, audit entries and change feed entries, and stores the archive's limits.
//!
//! Every limit is in the replicated state, so the result does not depend on the node that runs an expiry. The leader
//! runs it hourly, when a limit changes, and while a disk is short of space. A compaction begins with one too.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::{self, Timestamp};
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_cluster::Overview;
pub use hearth_cluster::RetentionPlan;
use hearth_state::messages::MAX_CLOCK_JUMP_MS;
use hearth_state::nodes::{ArchiveLimits, Command as Nodes, Retention, RetentionChange};
use hearth_state::{Command, State};
use tokio::time::{Instant, sleep};

use crate::archive::ArchiveManager;
use crate::audit::AuditManager;
use crate::backend::Request;
use crate::feed::Feed;
use crate::files::FileManager;
use crate::properties::{ARCHIVE_MAX_AGE, AUDIT_DAYS, FEED_DAYS, FEED_ENTRIES, UPLOAD_DAYS};
use crate::{AuditText, Backend, Caller, ServiceError};

const RETENTION_INTERVAL: Duration = Duration::from_secs(3600);
/// The interval while a member is below its disk reserve.
const SHORT_OF_SPACE_INTERVAL: Duration = Duration::from_secs(10);
/// How often a worker looks for a reason to run early.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How far the clock may be ahead of the newest messages and still be trusted.
const MAX_CLOCK_SKEW: Duration = Duration::from_millis(MAX_CLOCK_JUMP_MS.unsigned_abs());

/// A kind of data that expires.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Archive,
    Files,
    Audit,
    Changes,
}

const WORKERS: [(&str, Kind); 4] = [
    ("archive-retention", Kind::Archive),
    ("file-retention", Kind::Files),
    ("audit-retention", Kind::Audit),
    ("changes-retention", Kind::Changes),
];

/// The limits of one kind, to notice a change.
#[derive(PartialEq, Eq)]
enum Limits {
    Archive(Option<u32>, ArchiveLimits),
    Files(u32, Option<u32>),
    Days(u32),
    Changes(i64, i64),
}

/// Deletes the data that is beyond its limits.
pub struct RetentionManager {
    backend: Arc<Backend>,
    archive: Arc<ArchiveManager>,
    files: Arc<FileManager>,
    audit: Arc<AuditManager>,
    feed: Arc<Feed>,
    /// On the monotonic clock.
    started_at: i64,
}

impl RetentionManager {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        archive: &Arc<ArchiveManager>,
        files: &Arc<FileManager>,
        audit: &Arc<AuditManager>,
        feed: &Arc<Feed>,
    ) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            archive: Arc::clone(archive),
            files: Arc::clone(files),
            audit: Arc::clone(audit),
            feed: Arc::clone(feed),
            started_at: clock::monotonic(),
        })
    }

    pub(crate) fn start_workers(self: &Arc<Self>) {
        for (name, kind) in WORKERS {
            let expiry = Expiry {
                manager: Arc::clone(self),
                kind,
                applied: None,
            };
            let worker = Worker::leader_only(name).every(RETENTION_INTERVAL);
            self.backend.workers().spawn(worker, expiry);
        }
    }

    /// The limits of the archive, and those that await a confirmation.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn plan(&self) -> Result<RetentionPlan, ServiceError> {
        Ok(self.overview().await?.retention_plan())
    }

    /// Lets the members' configurations shorten the limits again after a restore or a recovery.
    ///
    /// # Errors
    /// The caller is no administrator. [`ServiceError::Temporary`] if a member's limits are unknown, or the cluster
    /// writes an older format.
    pub async fn confirm(&self, caller: &Caller) -> Result<RetentionPlan, ServiceError> {
        let mut overview = self.overview().await?;
        if let Some(reasons) = overview.unknown_archive_limits() {
            return Err(ServiceError::Temporary(format!(
                "the retention can be confirmed only when all members state their limits: {reasons}"
            )));
        }
        let limits = overview.retention_plan().requested;
        let new = Retention {
            limits,
            cluster: overview.cluster,
        };
        let text = AuditText::new(format!(
            "confirmed archive_days = {} and archive_messages = {}",
            limits.days, limits.messages
        ));
        let command = replace(overview.retention.replace(new), new);
        self.backend
            .execute(Request::audited(caller, text, command))
            .await?;
        Ok(overview.retention_plan())
    }

    /// Expires all kinds now. One that fails holds up no other.
    pub(crate) async fn expire_all(&self) -> Result<(), ServiceError> {
        let mut result = Ok(());
        for (_, kind) in WORKERS {
            // The first attempt may have raced with the worker.
            if self.expire(kind).await.is_err() {
                result = result.and(self.expire(kind).await.map(drop));
            }
        }
        result
    }

    /// The members' statuses, with the current membership and limits.
    async fn overview(&self) -> Result<Overview, ServiceError> {
        self.backend.read().await?;
        Ok(self.backend.cluster.overview(false).await)
    }

    /// Stores the limits that follow from the members' configurations, if it can, and returns them.
    async fn update_archive_limits(&self) -> Result<ArchiveLimits, ServiceError> {
        let is_forming = self.backend.cluster.lacks_founding_members();
        let overview = self.overview().await?;
        let (old, plan) = (overview.retention, overview.retention_plan());
        if let Some(new) = pending_change(old, plan, is_forming) {
            self.backend
                .execute(Request::as_node(replace(old, new)))
                .await?;
            let ArchiveLimits { days, messages } = new.limits;
            tracing::info!(days, messages, "stored the limits of the archive");
        }
        Ok(plan.effective)
    }

    /// Returns the limits that it has applied.
    async fn expire(&self, kind: Kind) -> Result<Limits, ServiceError> {
        let agreed = match kind {
            Kind::Archive => self.update_archive_limits().await?,
            _ => ArchiveLimits::default(),
        };
        // A new leader may not have applied the current limits yet, and asking the members takes time.
        let state = self.backend.read().await?;
        let archive = state
            .nodes
            .retention()
            .map_or(agreed, |stored| stored.limits);
        let uptime = Duration::from_millis(clock::monotonic().abs_diff(self.started_at));
        let now = capped_now(&state, uptime);
        match kind {
            Kind::Archive => self.archive.purge(&state, archive, now).await?,
            Kind::Files => self.files.expire_files(now).await?,
            Kind::Audit => self.audit.expire(now).await?,
            Kind::Changes => self.feed.expire_changes(now).await?,
        }
        Ok(kind.limits(&state, archive))
    }
}

impl Kind {
    fn limits(self, state: &State, archive: ArchiveLimits) -> Limits {
        match self {
            Self::Archive => Limits::Archive(ARCHIVE_MAX_AGE.get(state), archive),
            Self::Files => Limits::Files(UPLOAD_DAYS.get(state), ARCHIVE_MAX_AGE.get(state)),
            Self::Audit => Limits::Days(AUDIT_DAYS.get(state)),
            Self::Changes => Limits::Changes(FEED_DAYS.get(state), FEED_ENTRIES.get(state)),
        }
    }
}

/// What has to be stored. The first limits of a new cluster wait until its members have joined.
fn pending_change(
    old: Option<Retention>,
    plan: RetentionPlan,
    is_forming: bool,
) -> Option<Retention> {
    plan.to_store
        .filter(|new| old.map_or(!is_forming, |old| old != *new))
}

fn replace(old: Option<Retention>, new: Retention) -> Command {
    Command::Nodes(Nodes::SetRetention(RetentionChange { old, new }))
}

/// The worker of one kind.
struct Expiry {
    manager: Arc<RetentionManager>,
    kind: Kind,
    /// The limits of the last run.
    applied: Option<Limits>,
}

impl Expiry {
    fn has_new_limits(&self) -> bool {
        let (cluster, state) = (&self.manager.backend.cluster, self.manager.backend.local());
        let (plan, is_forming) = (
            cluster.last_retention_plan(),
            cluster.lacks_founding_members(),
        );
        let must_store = pending_change(state.nodes.retention(), plan, is_forming).is_some();
        (self.kind == Kind::Archive && must_store)
            || self.applied != Some(self.kind.limits(&state, cluster.archive_limits(&state)))
    }
}

impl Task for Expiry {
    async fn run(&mut self) -> RunResult {
        self.applied = Some(self.manager.expire(self.kind).await?);
        Ok(Next::Idle)
    }

    async fn woken(&mut self) {
        let (cluster, since) = (&self.manager.backend.cluster, Instant::now());
        loop {
            sleep(POLL_INTERVAL).await;
            let needs_space =
                cluster.is_short_of_space() && since.elapsed() >= SHORT_OF_SPACE_INTERVAL;
            if needs_space || self.has_new_limits() {
                return;
            }
        }
    }
}

/// The time against which ages are measured.
///
/// The clock may be ahead, so the result is capped by the time of the newest messages plus this
/// node's uptime.
fn capped_now(state: &State, uptime: Duration) -> Timestamp {
    match state.messages.times.trusted() {
        Timestamp(0) => Timestamp::now(), // there was no message yet
        trusted => Timestamp::now().min(trusted.later(MAX_CLOCK_SKEW + uptime)),
    }
}
