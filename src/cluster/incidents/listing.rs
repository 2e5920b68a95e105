//! The incidents as the API, the console and the history list them.

use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::{Check, Severity};
use hearth_raft::NodeId;

use super::records::{Record, Records};
use super::{IncidentKey, describe};
use crate::health_report::Problem;
use crate::history::Event;

/// The longest pause between two nodes of one rolling restart.
const MAX_MAINTENANCE_GAP: Duration = Duration::from_secs(300);
/// How long a returning node may need to reconnect and catch up.
const RETURN_TIME: Duration = Duration::from_secs(15);

/// A node, with the name that it had when the incident began.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subject {
    pub id: NodeId,
    pub name: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incident {
    pub check: String,
    /// Empty if it is about the whole cluster. Only maintenance can have several.
    pub subjects: Vec<Subject>,
    /// The highest one.
    pub severity: Severity,
    pub message: String,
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
        self.end.is_none()
            && self.check == problem.finding.check
            && (self.subjects.iter().any(is_shared) || self.subjects.is_empty() && nodes.is_empty())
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
            message: record.worst.1.clone(),
            start: record.start,
            end: record.end(),
        }
    }

    fn continue_maintenance(&mut self, mut next: Self) {
        next.subjects
            .retain(|new| self.subjects.iter().all(|old| old.id != new.id));
        self.subjects.extend(next.subjects);
        self.end = self.end.zip(next.end).map(|(one, other)| one.max(other));
        if next.severity > self.severity {
            (self.severity, self.message) = (next.severity, next.message);
        } else if self.severity == Severity::Warning {
            let names: Vec<_> = self.subjects.iter().map(|one| one.name.as_str()).collect();
            self.message = format!("planned maintenance of {}", names.join(", "));
        }
    }
}

impl Records {
    /// Whether a record only shows how a node came back from an absence, which has its own.
    fn is_part_of_return(&self, record: &Record) -> bool {
        let is_absence = |one: &&Record| one.key.is(Check::Members) || one.key.is(Check::Drained);
        let mut returns = self.all.iter().filter(is_absence).filter_map(Record::end);
        (record.key.is(Check::Connectivity) || record.key.is(Check::ReplicationLag))
            && record.alarm.is_none()
            && record.end().is_some_and(|end| {
                returns.any(|at| {
                    at.earlier(RETURN_TIME) <= record.start && end <= at.later(RETURN_TIME)
                })
            })
    }

    /// Oldest first. The maintenance of one node after another is a single entry.
    pub(crate) fn list(&self) -> Vec<Incident> {
        let records = self.all.iter().filter(|one| !self.is_part_of_return(one));
        let mut all: Vec<_> = records.map(Incident::of).collect();
        all.sort_by_key(|one| one.start);
        let mut listed: Vec<Incident> = Vec::new();
        for next in all {
            if next.is_maintenance()
                && let Some(last) = listed.iter_mut().rfind(|one| one.is_maintenance())
                && last.overlaps(next.start.earlier(MAX_MAINTENANCE_GAP), next.start)
            {
                last.continue_maintenance(next);
            } else {
                listed.push(next);
            }
        }
        listed
    }
}
