//! The incidents as the API, the console and the history list them.

use std::collections::BTreeSet;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::{Check, Severity};
use hearth_raft::NodeId;

use super::records::{FLAP_WINDOW, Record, Records};
use super::{IncidentKey, describe};
use crate::health_report::Problem;
use crate::history::Event;

/// How long a failure may take to show in full, or a returning node to reconnect and catch up.
const TRANSITION_TIME: Duration = Duration::from_secs(15);

/// A node, with the name that it had when the incident began.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subject {
    pub id: NodeId,
    pub name: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incident {
    pub check: String,
    /// Empty if it is about the whole cluster. Maintenance and a shared cause can have several.
    pub subjects: Vec<Subject>,
    /// The highest one.
    pub severity: Severity,
    pub message: String,
    /// The name of the node that observed it.
    pub observer: Option<String>,
    pub start: Timestamp,
    pub end: Option<Timestamp>,
}

impl Incident {
    /// The id of its notifications, followed by its start.
    pub fn id(&self) -> String {
        format!("{}-{}", self.key().id(), self.start.millis())
    }

    pub fn is_maintenance(&self) -> bool {
        self.check == Check::Drained.name()
    }

    /// Whether this is the record of a current problem.
    pub fn is_open_for(&self, problem: &Problem) -> bool {
        let nodes = problem.subjects();
        let is_shared = |subject: &Subject| nodes.iter().any(|(id, _)| *id == subject.id);
        let has_same_subject =
            self.subjects.iter().any(is_shared) || self.subjects.is_empty() && nodes.is_empty();

        self.end.is_none()
            && (self.check == problem.finding.check && has_same_subject
                || problem
                    .cause
                    .as_ref()
                    .is_some_and(|cause| cause.text == self.message))
    }

    pub(crate) fn overlaps(&self, start: Timestamp, end: Timestamp) -> bool {
        self.start <= end && self.end.is_none_or(|own| start <= own)
    }

    /// Its start and its end, as events of the history.
    pub(crate) fn events(&self) -> impl Iterator<Item = Event> {
        let event = |time, kind: &str, severity| Event {
            time,
            kind: kind.to_owned(),
            text: describe(severity, &self.check, &self.message),
        };
        let end = self.end.map(|end| event(end, Event::CLEARED, None));
        std::iter::once(event(self.start, Event::FINDING, Some(self.severity))).chain(end)
    }

    pub(super) fn key(&self) -> IncidentKey {
        IncidentKey {
            check: self.check.clone(),
            node: self.subjects.first().map(|subject| subject.id),
        }
    }

    fn of(record: &Record) -> Self {
        let subject = record.key.node.zip(record.node_name.clone());
        Self {
            check: record.key.check.clone(),
            subjects: Vec::from_iter(subject.map(|(id, name)| Subject { id, name })),
            severity: record.worst.0,
            message: record
                .origin
                .cause
                .as_ref()
                .map_or(&record.worst.1, |cause| &cause.text)
                .clone(),
            observer: record.origin.observer.clone(),
            start: record.start,
            end: record.end(),
        }
    }

    fn extend(&mut self, mut next: Self) {
        next.subjects
            .retain(|new| self.subjects.iter().all(|old| old.id != new.id));
        self.subjects.extend(next.subjects);
        self.end = self.end.zip(next.end).map(|(one, other)| one.max(other));

        if next.severity > self.severity {
            self.severity = next.severity;
            self.message = next.message;
        } else if self.is_maintenance() && self.severity == Severity::Warning {
            let names: Vec<_> = self.subjects.iter().map(|one| one.name.as_str()).collect();
            self.message = format!("planned maintenance of {}", names.join(", "));
        }
    }
}

/// What the records of one incident have in common.
#[derive(PartialEq)]
enum Thread<'r> {
    Maintenance,
    Cause(&'r str),
    Outage(&'r IncidentKey),
}

impl Record {
    /// `None` if it is an incident by itself.
    fn thread(&self) -> Option<Thread<'_>> {
        match &self.origin.cause {
            _ if self.key.is(Check::Drained) => Some(Thread::Maintenance),
            Some(cause) => Some(Thread::Cause(&cause.text)),
            None => self.key.is_outage().then_some(Thread::Outage(&self.key)),
        }
    }
}

impl Records {
    /// Whether a record only shows how a greater fault began or ended. The checks notice its effects a few seconds apart.
    fn is_transition(&self, record: &Record) -> bool {
        let is_minor = record.key.is(Check::Connectivity) || record.key.is(Check::ReplicationLag);
        let Some(end) = record.end().filter(|_| is_minor && record.alarm.is_none()) else {
            return false;
        };

        // Of two brief records about links, the longer one stays.
        let is_greater = |other: &&Record| {
            let is_longer = other
                .end()
                .is_none_or(|own| own.0 - other.start.0 > end.0 - record.start.0);
            other.key.is(Check::Members)
                || other.key.is(Check::Drained)
                || other.origin.cause.is_some() && is_longer
        };
        let greater = self
            .all
            .iter()
            .filter(is_greater)
            .filter(|other| other.thread() != record.thread());
        let mut edges = greater
            .flat_map(|other| [Some(other.start), other.end()])
            .flatten();
        let is_at_edge = edges.any(|at| {
            at.earlier(TRANSITION_TIME) <= record.start && end <= at.later(TRANSITION_TIME)
        });

        // While nodes flap, their links come back one after another each time.
        is_at_edge || self.was_absent(record, record.start) && self.was_absent(record, end)
    }

    /// Whether the node of this record, or another with the same cause, was absent at about this time.
    fn was_absent(&self, record: &Record, at: Timestamp) -> bool {
        let related = self
            .all
            .iter()
            .filter(|other| other.thread() == record.thread());
        let nodes = BTreeSet::from_iter(related.map(|other| other.key.node));

        let mut absences = self
            .all
            .iter()
            .filter(|one| one.key.is(Check::Members) && nodes.contains(&one.key.node));
        absences.any(|one| {
            one.start.earlier(TRANSITION_TIME) <= at
                && one.end().is_none_or(|end| at <= end.later(TRANSITION_TIME))
        })
    }

    /// Whether a node lacked a quorum only because it was cut off from one, which has recorded its absence.
    pub(super) fn is_minority_view(&self, record: &Record) -> bool {
        let absence = IncidentKey::new(Check::Members, record.key.node);
        record.key.is(Check::Quorum)
            && self
                .of(&absence)
                .any(|one| one.overlaps(record) && one.start <= record.start.later(TRANSITION_TIME))
    }

    /// Oldest first. One entry covers all records with the same cause, an outage that flaps, or a rolling restart.
    pub(crate) fn list(&self) -> Vec<Incident> {
        let shown = self
            .all
            .iter()
            .filter(|one| !self.is_transition(one) && !self.is_minority_view(one));
        let mut records = Vec::from_iter(shown);
        records.sort_by_key(|one| one.start);

        let mut listed: Vec<(Option<Thread<'_>>, Incident)> = Vec::new();
        for record in records {
            let thread = record.thread();
            let earlier = listed
                .iter_mut()
                .rfind(|(other, _)| thread.is_some() && *other == thread);
            match earlier {
                Some((_, last))
                    if last.overlaps(record.start.earlier(FLAP_WINDOW), record.start) =>
                {
                    last.extend(Incident::of(record))
                }
                _ => listed.push((thread, Incident::of(record))),
            }
        }
        listed.into_iter().map(|(_, incident)| incident).collect()
    }
}
