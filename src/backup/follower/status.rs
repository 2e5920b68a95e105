//! Tells the operator and the cluster how far a restore would get, and what is failing.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_service::backup::followers::{MAX_ERROR_CHARS, REPORT_INTERVAL};
use hearth_state::nodes::FollowerReport;
use uuid::Uuid;

use super::Cluster;

/// How long the first report waits for the first expiry. A long one must not make the follower look dead.
const FIRST_EXPIRY_WAIT: Duration = Duration::from_secs(30);

/// Each fails and recovers by itself. The cluster is told the error of the first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Activity {
    Log,
    Base,
    Check,
    Listing,
    Uploads,
    Expiry,
    Report,
}

impl Activity {
    /// What precedes its error, and what is said when that has ended.
    fn texts(self) -> (&'static str, &'static str) {
        match self {
            Self::Log => ("", "following again"),
            Self::Base => ("cannot take a base backup: ", "base backups work again"),
            Self::Check => (
                "the latest state may not be restorable: ",
                "the latest state is restorable again",
            ),
            Self::Listing => (
                "cannot list the archive: ",
                "the archive can be listed again",
            ),
            Self::Uploads => (
                "the archive lacks an uploaded file: ",
                "the archive has all uploaded files again",
            ),
            Self::Expiry => (
                "cannot delete expired files: ",
                "expired files are deleted again",
            ),
            Self::Report => ("cannot report to the cluster: ", "reporting again"),
        }
    }
}

pub(super) struct Status {
    cluster: Arc<dyn Cluster>,
    pub label: String,
    /// The ids of the cluster and of the archive. Nothing can be reported until both have been read.
    ids: Option<(Uuid, String)>,
    archived: Option<u64>,
    errors: BTreeMap<Activity, String>,
    report_due: Instant,
    /// No report without an error is sent before this time. `None` until the first expiry begins.
    held_until: Option<Instant>,
}

impl Status {
    pub(super) fn new(cluster: Arc<dyn Cluster>, label: String) -> Self {
        Self {
            cluster,
            label,
            ids: None,
            archived: None,
            errors: BTreeMap::new(),
            report_due: Instant::now(),
            held_until: None,
        }
    }

    pub(super) fn identify(&mut self, cluster: Uuid, archive: &str) {
        let ids = Some((cluster, archive.to_owned()));
        if self.ids != ids {
            self.ids = ids;
            self.archived = None;
            self.make_due();
        }
    }

    /// A report is itself a log entry, so a higher index alone waits for the next one.
    pub(super) fn set_archived(&mut self, archived: Option<u64>) {
        if archived < self.archived || archived.is_some() != self.archived.is_some() {
            self.make_due();
        }
        self.archived = archived;
    }

    pub(super) fn make_due(&mut self) {
        self.report_due = Instant::now();
    }

    /// A follower that has just started does not know yet whether deletions still fail. A report without that error would
    /// end the cluster's finding.
    pub(super) fn await_first_expiry(&mut self) {
        self.held_until
            .get_or_insert(Instant::now() + FIRST_EXPIRY_WAIT);
    }

    pub(super) fn record_expiry(&mut self, result: &Result<(), impl Display>) {
        self.held_until = Some(Instant::now());
        self.record(Activity::Expiry, result);
    }

    pub(super) fn is_failing(&self, activity: Activity) -> bool {
        self.errors.contains_key(&activity)
    }

    pub(super) fn clear(&mut self, activity: Activity) {
        self.record(activity, &Ok::<(), &str>(()));
    }

    pub(super) fn fail(&mut self, activity: Activity, error: impl Display) {
        self.record(activity, &Err::<(), _>(error));
    }

    /// A lasting error is logged only once.
    pub(super) fn record<T>(&mut self, activity: Activity, result: &Result<T, impl Display>) {
        let (prefix, recovery) = activity.texts();
        let error = result
            .as_ref()
            .err()
            .map(|error| format!("{prefix}{error}"));
        if error.as_ref() == self.errors.get(&activity) {
            return;
        }

        match error {
            Some(error) => {
                self.cluster.say(&format!("{error}; trying again"));
                self.errors.insert(activity, error);
            }
            None => {
                self.cluster.say(recovery);
                self.errors.remove(&activity);
            }
        }
        self.make_due();
    }

    pub(super) fn report_if_due(&mut self) {
        let Some((cluster, id)) = self
            .ids
            .clone()
            .filter(|_| self.report_due <= Instant::now())
        else {
            return;
        };

        let error = self.errors.range(..Activity::Report).next();
        if error.is_none() && self.held_until.is_some_and(|time| Instant::now() < time) {
            return;
        }

        let report = FollowerReport {
            id,
            target: self.label.clone(),
            archived: self.archived,
            error: error.map(|(_, text)| one_line(text)),
        };
        let reported = self.cluster.report(cluster, &report);

        // An outage of the cluster has been logged already.
        if reported.is_ok() || !self.is_failing(Activity::Log) {
            self.record(Activity::Report, &reported);
        }
        if reported.is_ok() {
            self.report_due = Instant::now() + REPORT_INTERVAL;
        }
    }
}

fn one_line(text: &str) -> String {
    let chars = text.chars().map(|c| if c.is_control() { ' ' } else { c });
    chars.take(MAX_ERROR_CHARS).collect()
}
