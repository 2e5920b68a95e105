//! The thresholds and the messages. Each check returns its finding, if it has one.

use std::collections::{BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::panics::LastPanic;
use hearth_cluster::Lifecycle;

use crate::operations::backup::MAX_BACKUP_AGE;

const CRASH_WINDOW: Duration = Duration::from_secs(3600);
const MIN_CRASHES: usize = 3;
const PANIC_WINDOW: Duration = Duration::from_secs(3600);
/// How long a new installation may run without any backup.
const FIRST_BACKUP_GRACE: Duration = DAY.saturating_mul(7);
/// How long the seeds of a new cluster, which all run at its bootstrap, may take to become voters.
const BOOTSTRAP_GRACE: Duration = Duration::from_secs(20);
/// The same for nodes that are added one by one.
const GROWTH_GRACE: Duration = Duration::from_secs(600);
const ELECTION_WINDOW: Duration = Duration::from_secs(900);
const MAX_ELECTIONS: usize = 5;
const ERROR_WINDOW: Duration = Duration::from_secs(300);
const MAX_ERROR_PERCENT: u64 = 5;
/// Errors must occur in this many different minutes, so that one burst raises no finding.
const MIN_ERROR_MINUTES: usize = 3;

fn is_older_than(lifecycle: &Lifecycle, age: Duration, now: Timestamp) -> bool {
    lifecycle.first_seen.is_some_and(|at| at.later(age) < now)
}

pub(super) fn crashes(lifecycle: &Lifecycle, now: Timestamp) -> Option<String> {
    // A start is recorded before the node knows the cluster's time, so it may seem to be ahead.
    let window = now.earlier(CRASH_WINDOW)..now.later(CRASH_WINDOW);
    let count = lifecycle
        .crashes
        .iter()
        .filter(|at| window.contains(at))
        .count();
    (count >= MIN_CRASHES).then(|| format!("crashed {count} times in the last hour"))
}

pub(super) fn panics(last: Option<LastPanic>, now: Timestamp) -> Option<String> {
    let last = last.filter(|last| now < last.at.later(PANIC_WINDOW))?;

    Some(format!(
        "an internal error ended a connection ({}) at {}: {}",
        last.protocol.name(),
        last.at.to_stamp(),
        last.description
    ))
}

pub(super) fn backup(
    last: Option<Timestamp>,
    lifecycle: &Lifecycle,
    now: Timestamp,
) -> Option<String> {
    let (is_overdue, state) = match last {
        Some(at) => (
            at.later(MAX_BACKUP_AGE) < now,
            format!("no backup has been completed since {}", at.to_stamp()),
        ),
        None => (
            is_older_than(lifecycle, FIRST_BACKUP_GRACE, now),
            "no backup has been completed yet".to_owned(),
        ),
    };
    match lifecycle.last_backup_failure.filter(|at| Some(*at) > last) {
        Some(at) => Some(format!("a backup failed at {}, and {state}", at.to_stamp())),
        None => is_overdue.then_some(state),
    }
}

/// `expected` is the value of `cluster.bootstrap_expect`.
pub(super) fn redundancy(
    voters: usize,
    expected: usize,
    lifecycle: &Lifecycle,
    now: Timestamp,
) -> Option<String> {
    let message = match voters {
        1 if expected > 1 => "only one voter is left, so the cluster stops if it fails",
        2 => "there are only two voters, so the cluster stops if either fails",
        _ => return None,
    };
    let grace = match voters < expected {
        true => BOOTSTRAP_GRACE,
        false => GROWTH_GRACE,
    };
    is_older_than(lifecycle, grace, now).then(|| message.to_owned())
}

/// The recent elections that this process has seen.
#[derive(Default)]
pub(super) struct Elections {
    term: Option<u64>,
    times: VecDeque<Instant>,
}

impl Elections {
    /// `term` is `None` while it has no known leader.
    pub(super) fn observe(
        &mut self,
        term: Option<u64>,
        is_planned: bool,
        now: Instant,
    ) -> Option<String> {
        if let Some(term) = term
            && self.term.replace(term).is_some_and(|known| known != term)
            && !is_planned
        {
            self.times.push_back(now);
        }
        self.times.retain(|at| now - *at < ELECTION_WINDOW);
        let (count, minutes) = (self.times.len(), ELECTION_WINDOW.as_secs() / 60);
        (count > MAX_ELECTIONS)
            .then(|| format!("{count} leader elections in the last {minutes} minutes"))
    }
}

#[derive(Clone, Copy, Default)]
pub(super) struct RequestCounts {
    pub all: u64,
    pub failed: u64,
}

/// The recent API requests of this process.
#[derive(Default)]
pub(super) struct ServerErrors {
    totals: RequestCounts,
    /// The requests between two observations.
    samples: VecDeque<(Instant, RequestCounts)>,
    is_raised: bool,
}

impl ServerErrors {
    pub(super) fn observe(
        &mut self,
        totals: RequestCounts,
        has_quorum: bool,
        now: Instant,
    ) -> Option<String> {
        let before = std::mem::replace(&mut self.totals, totals);
        if has_quorum {
            let all = totals.all.saturating_sub(before.all);
            let failed = totals.failed.saturating_sub(before.failed);
            self.samples.push_back((now, RequestCounts { all, failed }));
        }
        self.samples.retain(|(at, _)| now - *at < ERROR_WINDOW);
        let (mut all, mut failed, mut minutes) = (0, 0, BTreeSet::new());
        for (at, sample) in &self.samples {
            all += sample.all;
            failed += sample.failed;
            minutes.extend((sample.failed > 0).then(|| (now - *at).as_secs() / 60));
        }
        // The minutes shift with every observation, so only the rate ends a finding.
        self.is_raised = failed * 100 > all * MAX_ERROR_PERCENT
            && (self.is_raised || minutes.len() >= MIN_ERROR_MINUTES);
        let minutes = ERROR_WINDOW.as_secs() / 60;
        self.is_raised.then(|| {
            format!("{failed} of {all} API requests in the last {minutes} minutes got a 5xx status")
        })
    }
}
