//! Follows the findings of successive verdicts, so that each is one incident from its start to its end.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use hearth_base::telemetry::health::{Check, Severity, is_cluster_wide};
use hearth_raft::NodeId;

use crate::health_report::Verdict;
use crate::{MemberStatus, Overview};

/// How long a new leader may need to run the checks that only the leader runs.
const TAKEOVER_TIME: Duration = Duration::from_secs(30);

/// What identifies an incident while its message and its severity change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct IncidentKey {
    pub check: String,
    /// `None` if it is about the whole cluster.
    pub node: Option<NodeId>,
}

#[derive(Clone, Debug)]
pub struct Incident {
    pub severity: Severity,
    pub message: String,
    since: Instant,
    ended: Option<Instant>,
}

/// An incident has begun, changed its severity, or ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transition {
    pub key: IncidentKey,
    /// `None` at its end.
    pub severity: Option<Severity>,
    pub message: String,
}

impl Transition {
    /// Such as `Critical: [quorum] no quorum`.
    pub fn text(&self) -> String {
        let label = self.severity.map_or("Cleared", Severity::label);
        format!("{label}: [{}] {}", self.key.check, self.message)
    }
}

/// The incidents that one node has seen.
pub struct Incidents {
    by_key: BTreeMap<IncidentKey, Incident>,
    /// How long an incident must last, or be over, to count as such for notifications.
    delay: Duration,
    /// Since when every verdict has covered all that can be known.
    watching_since: Instant,
    /// The last leader, and when it has replaced another.
    leader: Option<NodeId>,
    takeover: Option<Instant>,
}

impl Incidents {
    pub fn new(delay: Duration, now: Instant) -> Self {
        Self {
            by_key: BTreeMap::new(),
            delay,
            watching_since: now,
            leader: None,
            takeover: None,
        }
    }

    /// Takes the next verdict, and returns what has changed.
    pub fn observe(
        &mut self,
        overview: &Overview,
        verdict: &Verdict,
        now: Instant,
    ) -> Vec<Transition> {
        let (current, mut transitions) = (verdict.incidents(), Vec::new());
        if verdict.has(Check::Quorum) {
            self.watching_since = now;
        }
        if self.leader.is_some() && self.leader != overview.leader {
            self.takeover = Some(now);
        }
        self.leader = overview.leader.or(self.leader);
        let is_taking_over = self
            .takeover
            .is_some_and(|since| now - since < TAKEOVER_TIME);
        for (key, incident) in &mut self.by_key {
            if incident.ended.is_none()
                && !(is_taking_over && is_cluster_wide(&key.check))
                && !current.contains_key(key)
                && is_observable(key, overview, verdict)
            {
                incident.ended = Some(now);
                transitions.push(Transition {
                    key: key.clone(),
                    severity: None,
                    message: incident.message.clone(),
                });
            }
        }
        self.by_key
            .retain(|_, incident| incident.ended.is_none_or(|ended| now - ended < self.delay));
        for (key, (severity, message)) in current {
            let before = self.by_key.get(&key);
            if before.is_none_or(|before| before.ended.is_some() || before.severity != severity) {
                transitions.push(Transition {
                    key: key.clone(),
                    severity: Some(severity),
                    message: message.clone(),
                });
            }
            let since = before.map_or(now, |before| before.since);
            self.by_key.insert(
                key,
                Incident {
                    severity,
                    message,
                    since,
                    ended: None,
                },
            );
        }
        transitions
    }

    /// The incidents that have lasted for the delay. An interruption shorter than the delay does not count.
    pub fn lasting(&self, now: Instant) -> impl Iterator<Item = (&IncidentKey, &Incident)> {
        self.by_key.iter().filter(move |(_, incident)| {
            incident.ended.is_none() && now - incident.since >= self.delay
        })
    }

    /// Whether an incident is known to have been over for the delay.
    pub fn is_over(
        &self,
        key: &IncidentKey,
        overview: &Overview,
        verdict: &Verdict,
        now: Instant,
    ) -> bool {
        !self.by_key.contains_key(key)
            && now - self.watching_since >= self.delay
            && is_observable(key, overview, verdict)
    }
}

/// A finding does not end because its node has stopped answering, or because there is no leader to run its check.
fn is_observable(key: &IncidentKey, overview: &Overview, verdict: &Verdict) -> bool {
    let shows_end = |member: &MemberStatus| {
        let report = member.report.as_ref();
        report.is_some_and(|report| {
            key.check != Check::Quorum.name() || report.in_contact != Some(false)
        })
    };
    let mut subjects = overview
        .members
        .iter()
        .filter(|member| Some(member.id) == key.node);
    !verdict.has(Check::Quorum) && subjects.all(shows_end)
}
