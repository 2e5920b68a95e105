//! How much the cluster would lose with all its nodes: the backup followers, and the writes that their archives lack.

use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_state::nodes::{BackupFollower, Command as Nodes, FollowerReport};
use hearth_state::{Command, Refusal, State};
use uuid::Uuid;

use super::BackupManager;
use crate::common::backend::Request;
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// A follower reports at least this often.
pub const REPORT_INTERVAL: Duration = Duration::from_secs(60);
/// A longer silence is a finding.
const MAX_SILENCE: Duration = REPORT_INTERVAL.saturating_mul(3);
/// So is a longer lag, and an error that lasts longer. Both leave time for the finding to appear within three minutes.
const MAX_LAG: Duration = Duration::from_secs(150);
const MAX_ERROR_DURATION: Duration = REPORT_INTERVAL;

const MAX_ID_CHARS: usize = 32;
pub const MAX_TARGET_CHARS: usize = 300;
pub const MAX_ERROR_CHARS: usize = 600;
/// How much of the log is searched for the oldest write. Only bookkeeping can precede that, which is small.
const SEARCH_BYTES: usize = 64 << 10;

#[derive(Clone, Debug)]
pub struct FollowerStatus {
    pub follower: BackupFollower,
    /// The age of the oldest write that its archive lacks.
    pub lag: Duration,
}

impl FollowerStatus {
    /// Why the follower needs an operator's attention.
    pub fn problem(&self, now: Timestamp) -> Option<String> {
        let follower = &self.follower;
        let problem = if follower.reported.later(MAX_SILENCE) < now {
            format!("has not reported since {}", follower.reported.to_stamp())
        } else if let Some(error) = &follower.error
            && (error.since.later(MAX_ERROR_DURATION) < now || self.lag > MAX_LAG)
        {
            format!(
                "has been failing since {}: {}",
                error.since.to_stamp(),
                error.text
            )
        } else if self.lag <= MAX_LAG {
            return None;
        } else if follower.archived.is_none() {
            "has no base backup of this cluster yet".to_owned()
        } else {
            format!(
                "has archived nothing since {}",
                follower.advanced.to_stamp()
            )
        };

        Some(format!(
            "the backup follower {} ({}) {problem}",
            follower.id, follower.target
        ))
    }
}

pub(crate) async fn statuses(backend: &Backend, state: &State) -> Vec<FollowerStatus> {
    let now = Timestamp::now();
    let mut statuses = Vec::new();

    for follower in state.nodes.backup_followers.iter() {
        let oldest = oldest_unarchived_write(backend, state, follower).await;
        let lag = now
            .since_epoch()
            .saturating_sub(oldest.unwrap_or(now).since_epoch());
        let follower = follower.clone();
        statuses.push(FollowerStatus { follower, lag });
    }
    statuses
}

/// If the log cannot tell, the follower's last progress stands in.
async fn oldest_unarchived_write(
    backend: &Backend,
    state: &State,
    follower: &BackupFollower,
) -> Option<Timestamp> {
    let Some(archived) = follower.archived else {
        return Some(follower.advanced);
    };

    let end = (state.index, Timestamp::now());
    match backend.backups.log.read(archived, end, SEARCH_BYTES).await {
        Ok(Some(batch)) if batch.first_write.is_some() || !batch.has_more => batch.first_write,
        _ => Some(follower.advanced),
    }
}

fn validate(report: &FollowerReport) -> Result<(), String> {
    let is_alphanumeric = report.id.chars().all(|c| c.is_ascii_alphanumeric());
    if !is_alphanumeric || !(1..=MAX_ID_CHARS).contains(&report.id.len()) {
        return Err(format!(
            "the id must have 1 to {MAX_ID_CHARS} letters and digits"
        ));
    }

    validate_line("target", &report.target, MAX_TARGET_CHARS)?;
    validate_line(
        "error",
        report.error.as_deref().unwrap_or(""),
        MAX_ERROR_CHARS,
    )
}

fn validate_line(name: &str, text: &str, max_chars: usize) -> Result<(), String> {
    match !text.contains(char::is_control) && text.chars().count() <= max_chars {
        true => Ok(()),
        false => Err(format!(
            "the {name} must be one line of at most {max_chars} characters"
        )),
    }
}

impl BackupManager {
    pub async fn followers(&self, state: &State) -> Vec<FollowerStatus> {
        statuses(&self.backend, state).await
    }

    /// Records the position of a follower of `cluster`.
    ///
    /// # Errors
    /// The report is invalid, there are too many followers, or the cluster is unavailable.
    pub async fn record_follower(
        &self,
        caller: &Caller,
        cluster: Uuid,
        report: FollowerReport,
    ) -> Result<(), ServiceError> {
        validate(&report).map_err(Invalid::Cluster)?;
        let state = self.backend.read_for(caller).await?;
        if cluster != self.backend.backups.cluster || report.archived > Some(state.index) {
            return Err(Invalid::Cluster(
                "the position is not in the log of this cluster".to_owned(),
            )
            .into());
        }

        // The proposer of an untracked command does not learn of a refusal. Tracking one each second would displace other outcomes.
        state.nodes.backup_followers.admit(&report.id)?;
        let command = Command::Nodes(Nodes::RecordFollower(report));
        self.backend.execute(Request::untracked(command)).await
    }

    /// Stops expecting reports from a follower. Returns `false` if none has this id.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn retire_follower(&self, caller: &Caller, id: &str) -> Result<bool, ServiceError> {
        if id.len() > MAX_ID_CHARS {
            return Ok(false);
        }

        // An unknown id is proposed too, so that a retry gets the outcome of its first attempt.
        let text = AuditText::new(format!("retired the backup follower {id}"));
        let command = Command::Nodes(Nodes::RetireFollower(id.to_owned()));
        match self
            .backend
            .execute(Request::audited(caller, text, command))
            .await
        {
            Err(ServiceError::Refused(Refusal::PreconditionFailed)) => Ok(false),
            result => result.map(|()| true),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_or_slow_follower_is_a_finding_within_three_minutes() {
        let problem = |archived, silence: u64, lag: u64| {
            let follower = BackupFollower {
                id: "a1".into(),
                target: "s3://b".into(),
                archived,
                advanced: Timestamp(0),
                reported: Timestamp(0),
                error: None,
            };
            let lag = Duration::from_secs(lag);
            let now = Timestamp(0).later(Duration::from_secs(silence));
            FollowerStatus { follower, lag }
                .problem(now)
                .unwrap_or_default()
        };

        assert_eq!(problem(Some(5), 120, 120), "");
        assert!(problem(Some(5), 181, 0).contains("has not reported since"));
        assert!(problem(Some(5), 0, 160).contains("has archived nothing since"));
        assert!(problem(None, 0, 240).contains("no base backup"));
    }
}
