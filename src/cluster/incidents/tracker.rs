//! Opens and ends incident records as this node's verdicts change.
//!
//! Durations are measured on this node's monotonic clock, so a wrong clock neither hastens nor delays a notification.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::{Check, Runner, Severity};
use hearth_raft::NodeId;

use super::records::{MAX_UNHEARD, Origin, Phase, Records};
use super::{IncidentKey, Observation, describe};
use crate::health_report::{Cause, Verdict};
use crate::history::Event;
use crate::{MemberStatus, Overview};

/// How long a new process may need to raise a finding about itself again, or a new member to connect and catch up.
const WARM_UP: Duration = Duration::from_secs(30);
/// How long a new process may need to find the leader.
const STARTUP_TIME: Duration = Duration::from_secs(10);
/// The end of an outage that is flapping must hold for this many times the notification delay.
const FLAP_DAMPING: u32 = 4;

type Findings = BTreeMap<IncidentKey, Observation>;

/// The result of one round of health checks.
pub struct Round<'a> {
    pub overview: &'a Overview,
    pub verdict: &'a Verdict,
    /// When it began.
    pub instant: Instant,
    pub time: Timestamp,
    /// Whether operators want to be told of such a finding.
    pub is_wanted: &'a dyn Fn(&IncidentKey, Severity) -> bool,
}

impl Round<'_> {
    pub(super) fn subject(&self, key: &IncidentKey) -> Option<&MemberStatus> {
        let mut members = self.overview.members.iter();
        members.find(|member| Some(member.id) == key.node)
    }

    /// Whether the absence of a finding proves its end. It does not if the nodes that could raise it are silent, or if
    /// another node still has it.
    pub(super) fn shows_end(&self, key: &IncidentKey) -> bool {
        let (members, id) = (&self.overview.members, key.id());
        let others = members
            .iter()
            .filter(|member| member.id != self.overview.queried_node);
        let mut reports = others.flat_map(|member| &member.report);
        if self.verdict.has(Check::Quorum) || reports.any(|own| own.observed.contains(&id)) {
            return false;
        }

        let Some(check) = Check::named(&key.check) else {
            return self
                .subject(key)
                .is_none_or(|member| member.report.is_some());
        };
        match self.subject(key).map(|member| &member.report) {
            // Releases before 0.6 name the leader as the subject of some checks of the cluster.
            _ if check.runner() == Runner::Leader => self.overview.has_checked(check),
            Some(Some(own)) if check == Check::Quorum => own.in_contact != Some(false),
            Some(Some(own)) if check == Check::Connectivity => !members
                .iter()
                .any(|other| other.report.is_some() && own.unreachable.contains(&other.id)),
            Some(Some(own)) => check.runner() == Runner::Status || own.has_checked(check),
            Some(None) => false,
            // Its node has been removed.
            None if key.node.is_some() => true,
            None => self.overview.has_checked(check),
        }
    }

    /// Whether a member is silent that the quorum counts as up, and that another member has just reached. Then the
    /// statuses may be from before and after this node was cut off itself.
    fn is_inconsistent(&self) -> bool {
        let members = &self.overview.members;
        let mut silent = members
            .iter()
            .filter(|one| one.report.is_none() && one.incarnation.is_some());
        silent.any(|one| {
            members
                .iter()
                .flat_map(|other| &other.report)
                .any(|own| own.round_trip(one.id).is_some())
        })
    }

    fn origin(&self, key: &IncidentKey) -> Origin {
        let mut members = self.overview.members.iter();
        let observer = members.find(|member| member.id == self.overview.queried_node);
        Origin {
            observer: observer.map(|member| member.name.clone()),
            is_unconfirmed: key.is_outage() && self.verdict.has(Check::Quorum),
            cause: None,
        }
    }
}

/// This node's timers for an incident that is not closed, or whose end has not been announced.
#[derive(Default)]
struct Timers {
    first_seen: Option<Instant>,
    /// Since when this node has not had the finding.
    unseen_since: Option<Instant>,
    /// Since when it is known to be over.
    gone_since: Option<Instant>,
    warm_up_end: Option<Instant>,
    logged: Option<(Severity, String)>,
}

pub struct Tracker {
    /// How long an incident must last, or be over, to count as such for notifications.
    delay: Duration,
    timers: BTreeMap<IncidentKey, Timers>,
    /// `None` once this process has found the leader.
    startup_end: Option<Instant>,
    incarnations: BTreeMap<NodeId, Option<u64>>,
    /// The members that have not been up since this node first saw them, and when that was.
    joining: BTreeMap<NodeId, Instant>,
    has_skipped_round: bool,
}

impl Tracker {
    pub fn new(delay: Duration, now: Instant) -> Self {
        Self {
            delay,
            timers: BTreeMap::new(),
            startup_end: Some(now + STARTUP_TIME),
            incarnations: BTreeMap::new(),
            joining: BTreeMap::new(),
            has_skipped_round: false,
        }
    }

    /// Brings the records up to date, and logs what has changed.
    pub fn observe(&mut self, records: &mut Records, round: &Round<'_>) {
        let is_starting = |end: &Instant| round.instant < *end && round.verdict.has(Check::Quorum);
        self.startup_end = self.startup_end.filter(is_starting);
        if self.startup_end.is_some() {
            return;
        }

        // Two such rounds in a row are no coincidence.
        self.has_skipped_round = round.is_inconsistent() && !self.has_skipped_round;
        if self.has_skipped_round {
            return;
        }

        self.follow(records);
        self.note_joins(round.overview, round.instant);
        self.note_restarts(round.overview, round.instant);

        let mut findings = round.verdict.incidents();
        findings.retain(|key, _| {
            // Without a quorum, most background tasks fail.
            let is_consequence = key.is(Check::Workers) && round.verdict.has(Check::Quorum);
            records.unclosed(key).is_some() || !is_consequence && !self.is_part_of_join(key, round)
        });
        self.hold_back_new_causes(records, round.instant, &mut findings);

        for (key, finding) in &findings {
            self.open(records, round, key, finding);
        }
        self.raise_alarms(records, round, &findings);
        self.end_absent(records, round, &findings);
        note_lost_members(records, round);
        records.evict_records();
    }

    /// Whether this node has seen for the whole delay that an incident is over.
    pub(super) fn is_over(&self, key: &IncidentKey, now: Instant) -> bool {
        let since = self.timers.get(key).and_then(|timers| timers.gone_since);
        since.is_some_and(|since| now - since >= self.delay)
    }

    /// Keeps timers for the incidents that need them, whichever node has opened these.
    fn follow(&mut self, records: &Records) {
        let unclosed = records.all.iter().filter(|one| one.phase != Phase::Closed);
        let mut keys: BTreeSet<_> = unclosed.map(|one| &one.key).collect();
        for (key, timers) in &mut self.timers {
            if !keys.contains(key) {
                timers.first_seen = None;
                log_end(key, timers);
            }
        }
        let announced = records.announced.iter();
        keys.extend(announced.filter_map(|((_, key), last)| last.alarm.is_some().then_some(key)));
        self.timers.retain(|key, _| keys.contains(key));
        for key in keys {
            self.timers.entry(key.clone()).or_default();
        }
    }

    fn has_lasted(&self, key: &IncidentKey, duration: Duration, now: Instant) -> bool {
        let since = self.timers.get(key).and_then(|timers| timers.first_seen);
        since.is_some_and(|since| now - since >= duration)
    }

    /// An old incident joins a wider cause only once that has lasted. Otherwise, a quick restart beside a dead node would
    /// be announced at once as the loss of their zone.
    fn hold_back_new_causes(&self, records: &mut Records, now: Instant, findings: &mut Findings) {
        let recent = findings
            .iter()
            .filter(|(key, _)| !self.has_lasted(key, self.delay / 2, now));
        let new_causes =
            BTreeSet::from_iter(recent.filter_map(|(_, observation)| observation.cause.clone()));

        for (key, observation) in findings {
            if observation
                .cause
                .as_ref()
                .is_some_and(|cause| new_causes.contains(cause))
                && let Some(record) = records.unclosed(key)
                && record.origin.cause < observation.cause
                && (record.alarm.is_some() || self.has_lasted(key, self.delay, now))
            {
                (observation.severity, observation.message) = record.worst.clone();
                observation.cause = None;
            }
        }
    }

    fn note_joins(&mut self, overview: &Overview, now: Instant) {
        let new = overview
            .members
            .iter()
            .filter(|member| !self.incarnations.contains_key(&member.id));
        let waiting = new.filter(|member| member.incarnation.is_none());
        self.joining.extend(waiting.map(|member| (member.id, now)));

        let is_waiting = |id: &NodeId| {
            overview
                .members
                .iter()
                .any(|one| one.id == *id && one.incarnation.is_none())
        };
        self.joining
            .retain(|id, since| is_waiting(id) && now - *since < WARM_UP);
    }

    /// A new member is a learner that does not answer at first, and then lags.
    fn is_part_of_join(&self, key: &IncidentKey, round: &Round<'_>) -> bool {
        let joining = round
            .subject(key)
            .filter(|member| self.joining.contains_key(&member.id));
        joining.is_some_and(|member| {
            key.is(Check::ReplicationLag)
                || !member.voter && (key.is(Check::Members) || key.is(Check::Connectivity))
        })
    }

    fn note_restarts(&mut self, overview: &Overview, now: Instant) {
        let members = overview.members.iter();
        let current = members.map(|one| (one.id, one.incarnation)).collect();
        let before = std::mem::replace(&mut self.incarnations, current);

        for (key, timers) in &mut self.timers {
            let has_new_reporter = key
                .node
                .is_some_and(|node| before.get(&node) != self.incarnations.get(&node));
            if has_new_reporter && !key.is_outage() {
                timers.warm_up_end = Some(now + WARM_UP);
            }
        }
    }

    fn open(
        &mut self,
        records: &mut Records,
        round: &Round<'_>,
        key: &IncidentKey,
        observation: &Observation,
    ) {
        let name = round.subject(key).map(|member| member.name.clone());
        records.open(key, name, observation, round.origin(key), round.time);

        let timers = self.timers.entry(key.clone()).or_default();
        let unseen = timers.unseen_since.take();
        if unseen.is_some_and(|since| round.instant - since > self.delay) {
            timers.first_seen = None;
        }
        timers.first_seen.get_or_insert(round.instant);
        (timers.gone_since, timers.warm_up_end) = (None, None);

        let check = &key.check;
        let Observation {
            severity, message, ..
        } = observation;
        let logged = timers.logged.replace(observation.finding());
        if logged.is_none_or(|(before, _)| before != *severity) {
            let (text, severity) = (describe(Some(*severity), check, message), severity.name());
            tracing::warn!(event = Event::FINDING, check, severity, "{text}");
        }
    }

    fn raise_alarms(&self, records: &mut Records, round: &Round<'_>, findings: &Findings) {
        let has_lasted = |key: &IncidentKey, duration| {
            // A process that keeps crashing would never get to the end of the delay.
            key.is(Check::Crashes) || self.has_lasted(key, duration, round.instant)
        };
        let mut due = findings.clone();
        due.retain(|key, Observation { severity, .. }| {
            // Lesser findings are mostly consequences of the lost quorum. They wait for its return.
            let is_inhibited = round.verdict.has(Check::Quorum) && *severity < Severity::Critical;
            let alarm = records.unclosed(key).and_then(|one| one.alarm.as_ref());
            alarm.is_none_or(|(before, _)| *before < *severity)
                && !is_inhibited
                && (round.is_wanted)(key, *severity)
        });
        let lasting = due.keys().filter(|key| has_lasted(key, self.delay));
        let groups: BTreeSet<_> = lasting.map(IncidentKey::group).collect();
        for (key, finding) in &due {
            // The checks notice the effects of one failure a few seconds apart.
            if groups.contains(key.group())
                && has_lasted(key, self.delay / 2)
                && let Some(record) = records.unclosed(key)
            {
                record.alarm = Some(finding.finding());
            }
        }
    }

    fn end_absent(&mut self, records: &mut Records, round: &Round<'_>, findings: &Findings) {
        for (key, timers) in &mut self.timers {
            if !findings.contains_key(key) {
                timers.unseen_since.get_or_insert(round.instant);
            }
            let is_warming_up = timers.warm_up_end.is_some_and(|end| round.instant < end);
            if findings.contains_key(key) || is_warming_up || !round.shows_end(key) {
                timers.gone_since = None;
                continue;
            }
            log_end(key, timers);
            let since = timers.gone_since.get_or_insert(round.instant);
            let damping = if records.is_flapping(key) {
                FLAP_DAMPING
            } else {
                1
            };
            if let Some(record) = records.unclosed(key) {
                if record.phase == Phase::Open {
                    *since = round.instant;
                    record.enter(Phase::Ended, round.time);
                }
                if round.instant - *since >= self.delay.saturating_mul(damping) {
                    record.phase = Phase::Closed;
                }
            }
        }
    }
}

/// Without a quorum, a node cannot tell whether the others have failed. If a recovery then leaves them out, they had.
fn note_lost_members(records: &mut Records, round: &Round<'_>) {
    if round.verdict.has(Check::Quorum) {
        let members = round.overview.members.iter();
        let others = members.filter(|member| member.id != round.overview.queried_node);
        let named = others.map(|member| (member.id, member.name.clone()));
        records.unheard = named.take(MAX_UNHEARD).collect();
        return;
    }

    let mut lost = std::mem::take(&mut records.unheard);
    lost.retain(|(node, _)| {
        round
            .overview
            .members
            .iter()
            .all(|member| member.id != *node)
    });
    let names = Vec::from_iter(lost.iter().map(|(_, name)| name.as_str())).join(", ");
    let cause = Cause::new(
        lost.len(),
        format!("given up after the loss of the quorum: {names}"),
    );

    for (node, name) in lost {
        let key = IncidentKey::new(Check::Members, Some(node));
        let observation = Observation {
            severity: Severity::Critical,
            message: format!("{name} was given up after the loss of the quorum"),
            cause: Some(cause.clone()),
        };
        records.open(
            &key,
            Some(name),
            &observation,
            round.origin(&key),
            round.time,
        );
    }
}

fn log_end(key: &IncidentKey, timers: &mut Timers) {
    if let Some((_, message)) = timers.logged.take() {
        let (check, text) = (&key.check, describe(None, &key.check, &message));
        tracing::info!(event = Event::CLEARED, check, "{text}");
    }
}
