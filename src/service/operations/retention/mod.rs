//! Expires archived messages, files, audit entries and change feed entries, and stores the archive's limits.
//!
//! Every limit is in the replicated state, so the result does not depend on the node that runs an expiry. The leader
//! runs it hourly, when a limit changes or a hold ends, and while a disk is short of space. A compaction begins with one too.
//!
//! When shorter limits are set for messages, files or audit entries, the state holds the old ones. This module releases them
//! after the delay, or on a confirmation.

mod shortening;

use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::{self, Timestamp};
use hearth_base::telemetry::health::Check;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_cluster::Overview;
pub use hearth_cluster::RetentionPlan;
pub use hearth_state::messages::RetentionHold;
use hearth_state::messages::{Command as Messages, MAX_CLOCK_JUMP_MS};
pub use hearth_state::nodes::RetentionLimits;
use hearth_state::nodes::{
    ArchiveLimits, Command as Nodes, DeletionHold, Retention, RetentionChange, TimeCheckpoint,
};
use hearth_state::{Command, State};
use tokio::time::{Instant, sleep};

pub use self::shortening::{Deletions, Shortening, period};
use crate::automation::feed::Feed;
use crate::chat::archive::ArchiveManager;
use crate::chat::audit::AuditManager;
use crate::chat::files::FileManager;
use crate::common::backend::Request;
use crate::common::properties::{FEED_DAYS, FEED_ENTRIES};
use crate::common::retention_limits::{effective_limits, limits_in_force, requested_limits};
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
    /// The requested limits of the kinds that share a hold.
    Delayed(RetentionLimits, Option<RetentionHold>),
    Changes(i64, i64),
}

/// The limits of the archive, and those that await a confirmation.
#[derive(Clone, Copy, Debug)]
pub struct RetentionStatus {
    pub plan: RetentionPlan,
    pub hold: Option<RetentionHold>,
    /// What a confirmation deletes.
    pub deletes: Deletions,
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
        let state = self.backend.local();
        Ok(RetentionStatus {
            plan,
            hold: state.messages.retention_hold(),
            deletes: self.count_unconfirmed(&state, plan).await?,
        })
    }

    async fn count_unconfirmed(
        &self,
        state: &Arc<State>,
        plan: RetentionPlan,
    ) -> Result<Deletions, ServiceError> {
        let limits = [
            limits_in_force(&self.backend, state),
            requested_limits(state, plan.requested),
        ];
        let shortening = self.shortening(state, limits, Timestamp::now()).await?;
        Ok(shortening.map(|one| one.deletes).unwrap_or_default())
    }

    fn requested(&self, state: &State) -> RetentionLimits {
        requested_limits(state, self.backend.cluster.archive_limits(state))
    }

    /// What a confirmation would delete in the `edited` state, if that has a shorter limit than `state`. It includes
    /// the limits that are delayed already, because one confirmation applies them all.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn preview(
        &self,
        state: &Arc<State>,
        edited: &State,
    ) -> Result<Option<Shortening>, ServiceError> {
        let new = self.requested(edited);
        if new.covers(self.requested(state)) {
            return Ok(None);
        }

        let limits = [limits_in_force(&self.backend, state), new];
        self.shortening(state, limits, Timestamp::now()).await
    }

    /// Ends the delay of the limits that [`Self::preview`] has shown. If others are set by now, they stay delayed.
    ///
    /// # Errors
    /// The caller is no administrator, or the cluster is unavailable.
    pub async fn confirm_previewed(
        &self,
        caller: &Caller,
        shown: &Shortening,
    ) -> Result<(), ServiceError> {
        let state = self.backend.read_for(caller).await?;
        match self.requested(&state) == shown.new {
            true => self.end_delay(caller, &state, shown.deletes).await,
            false => Ok(()),
        }
    }

    /// The command names the hold, so it is refused if a limit has been shortened again since `state`.
    async fn end_delay(
        &self,
        caller: &Caller,
        state: &State,
        deletes: Deletions,
    ) -> Result<(), ServiceError> {
        let Some(hold) = state.messages.retention_hold() else {
            return Ok(());
        };

        let text = AuditText::with_details(
            format!(
                "confirmed a retention of {}",
                describe(self.requested(state))
            ),
            format!("deletes {deletes}"),
        );
        self.backend
            .execute(Request::audited(&caller.nth(1), text, release(hold)))
            .await
    }

    /// Applies the shorter limits that are delayed, or held after a restore or a recovery.
    ///
    /// # Errors
    /// The caller is no administrator. [`ServiceError::Temporary`] if a member's limits are unknown.
    pub async fn confirm(&self, caller: &Caller) -> Result<RetentionStatus, ServiceError> {
        let mut overview = self.overview().await?;
        let state = self.backend.local();
        let is_delayed = state.messages.retention_hold().is_some();
        let deletes = self
            .count_unconfirmed(&state, overview.retention_plan())
            .await?;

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

        self.end_delay(caller, &self.backend.local_for(caller), deletes)
            .await?;
        Ok(RetentionStatus {
            plan: overview.retention_plan(),
            hold: None,
            deletes,
        })
    }

    async fn confirm_configured(
        &self,
        caller: &Caller,
        overview: &mut Overview,
    ) -> Result<(), ServiceError> {
        let limits = overview.retention_plan().requested;
        let new = overview.retention_to_store(limits, overview.cluster);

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

    /// Stores the limits that follow from the members' configurations, if it can, and returns them.
    async fn update_archive_limits(
        &self,
        overview: &Overview,
        is_forming: bool,
    ) -> Result<ArchiveLimits, ServiceError> {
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

    /// Releases the held limits if their time has come.
    async fn release_if_due(&self) -> Result<(), ServiceError> {
        let state = self.backend.local();
        let hold = state.messages.retention_hold();
        if let Some(hold) = hold.filter(|hold| hold.until <= self.now(&state)) {
            self.backend
                .execute(Request::as_node(release(hold)))
                .await?;
            tracing::warn!(limits = ?self.requested(&state), "the delay of a shorter retention has ended");
        }
        Ok(())
    }

    /// The warning about what the delayed limits will delete.
    async fn pending_warning(&self, may_shorten: bool) -> Result<Option<String>, ServiceError> {
        let state = self.backend.local();
        let Some(hold) = state.messages.retention_hold() else {
            return Ok(None);
        };

        let (at, when) = match may_shorten {
            true => (
                hold.until,
                format!("at {}, or earlier if you confirm it", hold.until.to_stamp()),
            ),
            false => (
                Timestamp::now(),
                "once you confirm it, because this cluster was restored or recovered".to_owned(),
            ),
        };

        let limits = [hold.limits, self.requested(&state)];
        let shortening = self.shortening(&state, limits, at).await?;
        Ok(shortening.filter(|one| !one.deletes.is_empty()).map(|one| {
            let changes = one.changes().join(", ");
            format!(
                "a shorter retention will delete {} {when}; it keeps {changes}",
                one.deletes
            )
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

        // A new leader may not have applied the current limits yet.
        self.backend.read().await?;
        let state = self.backend.local();
        let now = self.now(&state);
        match kind {
            Kind::Archive => return self.expire_archive().await,
            Kind::Files => self.files.expire_files(now).await?,
            Kind::Audit => self.audit.expire(now).await?,
            Kind::Changes => self.feed.expire_changes(now).await?,
        }
        Ok(kind.limits(&state, self.backend.cluster.archive_limits(&state)))
    }

    /// Also updates the limits and the hold for the other kinds, because that needs the members' statuses too.
    async fn expire_archive(&self) -> Result<Limits, ServiceError> {
        let is_forming = self.backend.cluster.lacks_founding_members();
        let overview = self.overview().await?;
        let agreed = self.update_archive_limits(&overview, is_forming).await?;

        // After a restore, the seven days may have passed in the backup, so only a confirmation ends them.
        if overview.may_shorten() {
            self.release_if_due().await?;
        }

        // Asking the members takes time, in which the limits may have changed.
        self.backend.read().await?;
        let state = self.backend.local();
        let configured = state
            .nodes
            .retention()
            .map_or(agreed, |stored| stored.limits);
        let limits = effective_limits(&state, configured);
        self.archive.purge(&state, limits, self.now(&state)).await?;

        let warning = self.pending_warning(overview.may_shorten()).await?;
        self.backend
            .findings()
            .set_warning(Check::PendingRetention, warning);
        Ok(Kind::Archive.limits(&state, configured))
    }
}

impl Kind {
    fn limits(self, state: &State, configured: ArchiveLimits) -> Limits {
        match self {
            Self::Archive | Self::Files | Self::Audit => Limits::Delayed(
                requested_limits(state, configured),
                state.messages.retention_hold(),
            ),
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
fn describe(limits: RetentionLimits) -> String {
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
