//! Expires archived messages, files, audit entries and change feed entries, and stores the archive's limits.
//!
//! Every limit is in the replicated state, so the result does not depend on the node that runs an expiry. The leader
//! runs it hourly, when a limit changes or a hold ends, and while a disk is short of space. A compaction begins with one too.
//!
//! While there is a record, the state holds the old limits when shorter ones are set. This module releases them.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::{self, Timestamp};
use hearth_base::telemetry::health::Check;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_cluster::Overview;
pub use hearth_cluster::RetentionPlan;
pub use hearth_state::messages::RetentionHold;
use hearth_state::messages::{Command as Messages, MAX_CLOCK_JUMP_MS};
use hearth_state::nodes::{
    ArchiveLimits, Command as Nodes, DeletionHold, Retention, RetentionChange, TimeCheckpoint,
};
use hearth_state::{Command, State};
use tokio::time::{Instant, sleep};

use crate::archive::{ArchiveManager, requested_limits};
use crate::audit::AuditManager;
use crate::backend::Request;
use crate::feed::Feed;
use crate::files::FileManager;
use crate::properties::{AUDIT_DAYS, FEED_DAYS, FEED_ENTRIES, UPLOAD_DAYS};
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
    Archive(Option<u32>, ArchiveLimits, Option<RetentionHold>),
    Files(u32, Option<u32>, Option<RetentionHold>),
    Days(u32),
    Changes(i64, i64),
}

/// The limits of the archive, and those that await a confirmation.
#[derive(Clone, Copy, Debug)]
pub struct RetentionStatus {
    pub plan: RetentionPlan,
    pub hold: Option<RetentionHold>,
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
                time_doubts: None,
            };
            let mut worker = Worker::leader_only(name).every(RETENTION_INTERVAL);
            if kind == Kind::Archive {
                worker = worker.checks(&[Check::PendingRetention]);
            }
            self.backend.workers().spawn(worker, expiry);
        }
    }

    /// # Errors
    /// The cluster is unavailable.
    pub async fn status(&self) -> Result<RetentionStatus, ServiceError> {
        let plan = self.overview().await?.retention_plan();
        let hold = self.backend.local().messages.retention_hold();
        Ok(RetentionStatus { plan, hold })
    }

    /// Applies the shorter limits that are delayed because of the record, or held after a restore or a recovery.
    ///
    /// # Errors
    /// The caller is no administrator. [`ServiceError::Temporary`] if a member's limits are unknown, or the cluster
    /// writes an older format.
    pub async fn confirm(&self, caller: &Caller) -> Result<RetentionStatus, ServiceError> {
        let mut overview = self.overview().await?;
        let is_delayed = self.backend.local().messages.retention_hold().is_some();

        match overview.unknown_archive_limits() {
            None => self.confirm_configured(caller, &mut overview).await?,
            // A delay does not depend on the members' configurations, and may have to end because a disk is full.
            Some(_) if is_delayed => {}
            Some(reasons) => {
                return Err(ServiceError::Temporary(format!(
                    "the retention can be confirmed only when all members state their limits: {reasons}"
                )));
            }
        }

        let state = self.backend.local_for(caller);
        if let Some(hold) = state.messages.retention_hold() {
            let limits = requested_limits(&state, self.backend.cluster.archive_limits(&state));
            let text = AuditText::new(format!("confirmed a retention of {}", describe(limits)));
            self.backend
                .execute(Request::audited(&caller.nth(1), text, release(hold)))
                .await?;
        }

        let plan = overview.retention_plan();
        Ok(RetentionStatus { plan, hold: None })
    }

    async fn confirm_configured(
        &self,
        caller: &Caller,
        overview: &mut Overview,
    ) -> Result<(), ServiceError> {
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
            .await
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

    /// Stores the limits that follow from the members' configurations, if it can, and returns them. Then reviews the delay
    /// of shorter limits, which that can have started.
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

        let warning = self.review_hold(overview.may_shorten()).await?;
        self.backend
            .findings()
            .set_warning(Check::PendingRetention, warning);
        Ok(plan.effective)
    }

    /// Releases the held limits if their time has come. Otherwise returns the warning about them. After a restore, the
    /// seven days may have passed in the backup, so only a confirmation releases them.
    async fn review_hold(&self, may_shorten: bool) -> Result<Option<String>, ServiceError> {
        let state = self.backend.local();
        let Some(hold) = state.messages.retention_hold() else {
            return Ok(None);
        };
        let limits = describe(requested_limits(
            &state,
            self.backend.cluster.archive_limits(&state),
        ));

        let now = self.now(&state);
        if may_shorten && hold.until <= now {
            self.backend
                .execute(Request::as_node(release(hold)))
                .await?;
            tracing::warn!("the delay of a shorter retention has ended: {limits}");
            return Ok(None);
        }

        let (at, when) = match may_shorten {
            true => (
                hold.until,
                format!("at {}, or earlier if you confirm it", hold.until.to_stamp()),
            ),
            false => (
                now,
                "once you confirm it, because this cluster was restored or recovered".to_owned(),
            ),
        };
        let count = self.archive.count_held(&state, at).await?;
        Ok((count > 0).then(|| {
            let held = describe(hold.limits);
            format!("the retention of {limits} will delete {count} messages of the record {when}; until then, {held} apply")
        }))
    }

    fn now(&self, state: &State) -> Timestamp {
        let uptime = Duration::from_millis(clock::monotonic().abs_diff(self.started_at));
        expiry_time(state, uptime)
    }

    /// Returns the limits that it has applied.
    async fn expire(&self, kind: Kind) -> Result<Limits, ServiceError> {
        // Until it is recorded, a day in which the leader could not do so looks like a jump.
        self.backend.read().await?;
        self.backend.cluster.record_time().await?;

        let agreed = match kind {
            Kind::Archive => self.update_archive_limits().await?,
            _ => ArchiveLimits::default(),
        };
        // A new leader may not have applied the current limits yet, and asking the members takes time.
        self.backend.read().await?;

        let state = self.backend.local();
        let archive = state
            .nodes
            .retention()
            .map_or(agreed, |stored| stored.limits);
        let now = self.now(&state);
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
        let max_age = state.properties.max_age();
        let hold = state.messages.retention_hold();

        match self {
            Self::Archive => Limits::Archive(max_age, archive, hold),
            Self::Files => Limits::Files(UPLOAD_DAYS.get(state), max_age, hold),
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

fn release(hold: RetentionHold) -> Command {
    Command::Messages(Messages::ReleaseRetention(hold))
}

/// Such as `30 days and 100000000 messages`.
fn describe(limits: ArchiveLimits) -> String {
    let limit = |value: u64| match value {
        0 => "unlimited".to_owned(),
        value => value.to_string(),
    };
    format!(
        "{} days and {} messages",
        limit(limits.days.into()),
        limit(limits.messages)
    )
}

/// The worker of one kind.
struct Expiry {
    manager: Arc<RetentionManager>,
    kind: Kind,
    /// The limits of the last run.
    applied: Option<Limits>,
    /// As they were before the last run.
    time_doubts: Option<(Option<DeletionHold>, Option<Timestamp>)>,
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
            || self.time_doubts != time_doubts(&state)
            || self.applied != Some(self.kind.limits(&state, cluster.archive_limits(&state)))
    }
}

impl Task for Expiry {
    async fn run(&mut self) -> RunResult {
        self.time_doubts = time_doubts(&self.manager.backend.local());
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
fn expiry_time(state: &State, uptime: Duration) -> Timestamp {
    let now = state.nodes.deletion_time(Timestamp::now());
    let newest_message = state.messages.times.trusted();
    if newest_message == Timestamp::default() {
        return now;
    }

    // The checkpoints cannot show a jump that came before the first of them. Until the messages have reached that one,
    // the time is capped by theirs, plus what this node has seen pass.
    let cap = newest_message.later(MAX_CLOCK_SKEW);
    let has_no_gap = |time: TimeCheckpoint| time.unverified_start.is_none_or(|start| start <= cap);
    match state.nodes.time_checkpoint().is_some_and(has_no_gap) {
        true => now,
        false => now.min(cap.later(uptime)),
    }
}

/// What changes when a hold on deletions ends, or the time is confirmed.
fn time_doubts(state: &State) -> Option<(Option<DeletionHold>, Option<Timestamp>)> {
    let checkpoint = state.nodes.time_checkpoint()?;
    Some((checkpoint.hold, checkpoint.unverified_start))
}
