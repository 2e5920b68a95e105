//! What operators have yet to be told: the difference between the records and the last announcements.
//!
//! Nothing is queued. Any node can derive the same alerts, also after a restart.

use std::collections::{BTreeMap, BTreeSet};

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::telemetry::health::{Check, Severity};
use serde::{Deserialize, Serialize};

use super::records::{Announcement, Phase, Record, Records, after};
use super::{IncidentKey, Round, Tracker, describe};
use crate::health_report::Verdict;
use crate::{MemberStatus, Overview};

/// The way in which notifications are delivered. Each has its own sending node, because a node may be able to use only one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Medium {
    Webhook,
    Xmpp,
}

impl Medium {
    pub const ALL: [Self; 2] = [Self::Webhook, Self::Xmpp];

    /// The name of the worker that delivers.
    pub const fn worker(self) -> &'static str {
        match self {
            Self::Webhook => "notification-webhook",
            Self::Xmpp => "notification-messages",
        }
    }
}

/// Says that an incident has begun, has got worse, or has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alert {
    pub key: IncidentKey,
    /// The name that its node had when it began.
    pub node: Option<String>,
    /// At the end, the last announced one.
    pub severity: Severity,
    pub message: String,
    /// What to do about it; `None` until [`Alert::with_remedy`], and for a check that only a newer release knows.
    pub remedy: Option<String>,
    pub start: Timestamp,
    pub end: Option<Timestamp>,
}

impl Alert {
    pub fn status(&self) -> &'static str {
        self.end.map_or("firing", |_| "resolved")
    }

    /// Such as `Critical: [quorum] no quorum`.
    pub fn text(&self) -> String {
        let severity = self.end.is_none().then_some(self.severity);
        describe(severity, &self.key.check, &self.message)
    }

    /// The records do not store the remedy, because it changes with what is known about the cause.
    #[must_use]
    pub fn with_remedy(mut self, verdict: &Verdict) -> Self {
        self.remedy = verdict.remedy_for(&self.key);
        self
    }

    fn of(record: &Record, (severity, message): (Severity, String)) -> Self {
        Self {
            key: record.key.clone(),
            node: record.node_name.clone(),
            severity,
            message,
            remedy: None,
            start: record.start,
            end: None,
        }
    }
}

impl Records {
    /// The alerts that are due, at most one for each key.
    pub fn pending(&self, medium: Medium, tracker: &Tracker, round: &Round<'_>) -> Vec<Alert> {
        let mut due = BTreeMap::new();
        let mut causes = BTreeSet::new();
        for record in &self.all {
            if let Some(alert) = self.unannounced_alarm(medium, record, round)
                && !self.is_covered(medium, record, alert.severity)
                && record
                    .origin
                    .cause
                    .as_ref()
                    .is_none_or(|cause| causes.insert(cause))
            {
                due.insert(alert.key.clone(), alert);
            }
        }

        for mut alert in self.firing(medium, &round.overview.members) {
            let last = self.of(&alert.key).next();
            if last.is_none_or(|one| one.phase == Phase::Closed)
                && tracker.is_over(&alert.key, round.instant)
            {
                let end = last.map_or(round.time, |one| one.changed);
                alert.end = Some(end.max(alert.start));
                due.insert(alert.key.clone(), alert);
            }
        }
        for record in self.all.iter().rev().filter(|_| medium == Medium::Webhook) {
            if let Some(alert) = self.end_for_removed_node(record, round) {
                due.entry(alert.key.clone()).or_insert(alert);
            }
        }
        due.into_values()
            .map(|alert| alert.with_remedy(round.verdict))
            .collect()
    }

    /// The alarms that have been delivered, and whose ends have not.
    pub fn firing(&self, medium: Medium, members: &[MemberStatus]) -> Vec<Alert> {
        let announced = self.announced.iter();
        let own = announced.filter(|((other, _), _)| *other == medium);
        let alerts = own.filter_map(|((_, key), last)| {
            let (severity, message) = last.alarm.clone()?;
            // There may be no record of what a node of release 0.4 has announced.
            let record = self.of(key).find(|one| one.start <= last.time);
            let named = record.or_else(|| self.all.iter().find(|one| one.key.node == key.node));
            let member = members.iter().find(|member| Some(member.id) == key.node);
            let name = named.and_then(|one| one.node_name.clone());
            Some(Alert {
                key: key.clone(),
                node: name.or_else(|| Some(member?.name.clone())),
                severity,
                message,
                remedy: None,
                start: record.map_or(last.time, |one| one.start),
                end: None,
            })
        });
        alerts.collect()
    }

    /// When any node last delivered a notification with this key.
    pub fn announced_at(&self, medium: Medium, key: &IncidentKey) -> Option<Timestamp> {
        Some(self.announcement(medium, key)?.time)
    }

    pub fn mark_delivered(&mut self, medium: Medium, alert: &Alert, now: Timestamp) {
        let earlier = self.announced_at(medium, &alert.key);
        let announcement = Announcement {
            time: after(earlier.max(alert.end).max(Some(alert.start)), now),
            alarm: (alert.end.is_none()).then(|| (alert.severity, alert.message.clone())),
        };
        self.announce(medium, alert.key.clone(), announcement);
    }

    /// An incident that ended before it could be announced is still announced, for a day.
    fn unannounced_alarm(
        &self,
        medium: Medium,
        record: &Record,
        round: &Round<'_>,
    ) -> Option<Alert> {
        let alarm = record.alarm.as_ref()?;
        let last = self.announcement(medium, &record.key);
        let previous = last.and_then(|last| Some(last.alarm.as_ref()?.0));
        let is_news = record.end().is_none_or(|end| {
            last.is_none_or(|last| last.time < record.start) && round.time < end.later(DAY)
        });
        let is_due = is_news && previous < Some(alarm.0) && (round.is_wanted)(&record.key, alarm.0);
        if !is_due {
            return None;
        }

        // The other nodes with the same cause may have recovered since the alarm was raised.
        let current = round.verdict.incidents().remove(&record.key);
        let message = match current.filter(|_| record.origin.cause.is_some()) {
            Some(current) => current.cause.map_or(current.message, |cause| cause.text),
            None => record
                .origin
                .cause
                .as_ref()
                .map_or(&alarm.1, |cause| &cause.text)
                .clone(),
        };
        Some(Alert::of(record, (alarm.0, message)))
    }

    /// Whether the alarm of another record already tells operators about this fault.
    fn is_covered(&self, medium: Medium, record: &Record, severity: Severity) -> bool {
        if self.is_minority_view(record) {
            return true;
        }
        // The record that has announced a cause also announces that it got worse.
        let last = self.announcement(medium, &record.key);
        if record.origin.cause.is_none() || last.is_some_and(|last| last.alarm.is_some()) {
            return false;
        }

        let same_cause = self
            .all
            .iter()
            .filter(|other| other.key != record.key && other.origin.cause == record.origin.cause);
        same_cause
            .filter(|other| other.overlaps(record))
            .any(|other| {
                let is_announced = self.announced_at(medium, &other.key) >= Some(other.start);
                let is_as_severe = other
                    .alarm
                    .as_ref()
                    .is_some_and(|(own, _)| *own >= severity);
                // A record that outlasts the announced one needs an alarm of its own.
                is_announced
                    && is_as_severe
                    && (other.phase != Phase::Closed || record.end().is_some())
            })
    }

    /// A node that was removed while it was unreachable may have announced its loss of the quorum. No other node
    /// can know, so the end is sent in any case.
    fn end_for_removed_node(&self, absence: &Record, round: &Round<'_>) -> Option<Alert> {
        let is_overdue = absence.key.is(Check::Drained) && absence.worst.0 > Severity::Warning;
        let key = IncidentKey::new(Check::Quorum, absence.key.node);
        let is_due = (absence.key.is(Check::Members) || is_overdue)
            && absence.phase == Phase::Closed
            && self.of(&absence.key).next() == Some(absence)
            && round.time < absence.changed.later(DAY)
            && round.subject(&key).is_none()
            && round.shows_end(&key)
            && (self.announcement(Medium::Webhook, &key))
                .is_none_or(|last| last.alarm.is_none() && last.time < absence.changed);
        let name = absence.node_name.as_ref().filter(|_| is_due)?;
        let message = format!(
            "{name} was removed or replaced, which ends any alarm that it sent while it was unreachable"
        );
        Some(Alert {
            key,
            end: absence.end(),
            ..Alert::of(absence, (Severity::Critical, message))
        })
    }
}

impl Overview {
    /// The node that sends the notifications. All nodes that reach each other choose the same one, and prefer
    /// one whose deliveries do not fail.
    fn announcer(&self, medium: Medium) -> Option<&MemberStatus> {
        let ranked = self.members.iter().filter_map(|member| {
            let report = member.report.as_ref()?;
            let mut workers = report.workers.iter();
            let worker = workers.find(|one| one.name == medium.worker())?;
            let rank = (
                report.in_contact != Some(true),
                report.is_stalled(),
                worker.failing_since.is_some(),
                member.id,
            );
            Some((rank, member))
        });
        Some(ranked.min_by_key(|(rank, _)| *rank)?.1)
    }

    /// Whether the queried node sends the notifications.
    pub fn is_announcer(&self, medium: Medium) -> bool {
        self.announcer(medium).map(|member| member.id) == Some(self.queried_node)
    }
}
