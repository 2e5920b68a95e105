//! Reconstructs incidents from the events in the nodes' histories.
//!
//! Every node records when it sees a finding begin and end, so the events of all nodes are merged.
//! An event has only a text, so simultaneous findings of one check count as one incident, unless
//! their messages begin with the names of different nodes.

use std::collections::BTreeSet;

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::Severity;

use super::NodeId;
use super::health_report::Problem;
use super::history::{Event, NodeHistory};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    Cleared(Timestamp),
    /// The last node that watched it has restarted, so nobody saw it end.
    Restart(Timestamp),
}

#[derive(Clone, Debug)]
pub struct RecordedIncident {
    pub check: String,
    /// The highest one. Like `began`, it is `None` if only the end is in the history.
    pub severity: Option<Severity>,
    /// The first one of that severity.
    pub message: String,
    pub began: Option<Timestamp>,
    pub end: Option<End>,
    node: Option<NodeId>,
    observers: BTreeSet<NodeId>,
}

impl RecordedIncident {
    /// Whether this is the record of a current problem.
    pub fn is_open_for(&self, problem: &Problem) -> bool {
        let is_subject = |node| problem.subjects().iter().any(|(id, _)| *id == node);
        self.end.is_none()
            && self.check == problem.finding.check
            && self.node.is_none_or(is_subject)
    }
}

/// The incidents in these histories, oldest first.
pub fn incidents(histories: &[NodeHistory]) -> Vec<RecordedIncident> {
    let mut events: Vec<(NodeId, &Event)> = Vec::new();
    for history in histories {
        let recorded = history.recording.iter().flat_map(|all| &all.events);
        events.extend(recorded.map(|event| (history.id, event)));
    }
    events.sort_by_key(|(_, event)| event.time);
    let mut all: Vec<RecordedIncident> = Vec::new();
    for (observer, event) in events {
        if event.kind == Event::RESTART {
            for open in all.iter_mut().filter(|one| one.end.is_none()) {
                open.observers.remove(&observer);
                open.end = open
                    .observers
                    .is_empty()
                    .then_some(End::Restart(event.time));
            }
        } else if let Some(seen) = parse(observer, event, histories) {
            merge(&mut all, seen);
        }
    }
    all
}

/// Reads the text of a `Transition`. `None` for other events.
fn parse(observer: NodeId, event: &Event, nodes: &[NodeHistory]) -> Option<RecordedIncident> {
    let (began, end) = match event.kind.as_str() {
        Event::FINDING => (Some(event.time), None),
        Event::CLEARED => (None, Some(End::Cleared(event.time))),
        _ => return None,
    };
    let (label, rest) = event.text.split_once(": [")?;
    let (check, message) = rest.split_once("] ")?;
    let prefix = message.split_once(": ").map(|(prefix, _)| prefix);
    let node = nodes.iter().find(|node| Some(node.name.as_str()) == prefix);
    let mut severities = [Severity::Warning, Severity::Degraded, Severity::Critical].into_iter();
    Some(RecordedIncident {
        check: check.to_owned(),
        severity: severities.find(|severity| severity.label() == label),
        message: message.to_owned(),
        began,
        end,
        node: node.map(|node| node.id),
        observers: BTreeSet::from([observer]),
    })
}

fn merge(all: &mut Vec<RecordedIncident>, seen: RecordedIncident) {
    let last = all
        .iter_mut()
        .rfind(|one| one.check == seen.check && one.node == seen.node);
    match last {
        Some(last) if seen.end.is_some() => last.end = seen.end,
        Some(last) if last.end.is_none() => {
            last.observers.extend(seen.observers);
            if seen.severity > last.severity {
                (last.severity, last.message) = (seen.severity, seen.message);
            }
        }
        _ => all.push(seen),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::history::Recording;

    fn history(id: NodeId, events: &[(i64, &str, &str)]) -> NodeHistory {
        let events = events.iter().map(|&(time, kind, text)| Event {
            time: Timestamp(time),
            kind: kind.to_owned(),
            text: text.to_owned(),
        });
        NodeHistory {
            id,
            name: format!("n{id}"),
            host: None,
            recording: Ok(Recording {
                series: Vec::new(),
                events: events.collect(),
            }),
        }
    }

    #[test]
    fn the_events_of_all_nodes_make_one_incident_for_each_subject() {
        let first = [
            (1, Event::CLEARED, "Cleared: [push] failing"),
            (2, Event::FINDING, "Warning: [memory] n1: 80 %"),
            (4, Event::FINDING, "Warning: [memory] n2: 85 %"),
            (5, Event::RESTART, "Restarted"),
        ];
        let second = [
            (3, Event::FINDING, "Critical: [memory] n1: 99 %"),
            (6, Event::CLEARED, "Cleared: [memory] n1: 81 %"),
            (7, Event::FINDING, "Warning: [memory] n1: 82 %"),
        ];
        let all = incidents(&[history(1, &first), history(2, &second)]);
        let found = all.iter().map(|one| {
            (
                one.message.as_str(),
                one.began.map(Timestamp::millis),
                one.end,
            )
        });
        assert_eq!(
            found.collect::<Vec<_>>(),
            [
                ("failing", None, Some(End::Cleared(Timestamp(1)))),
                ("n1: 99 %", Some(2), Some(End::Cleared(Timestamp(6)))),
                ("n2: 85 %", Some(4), Some(End::Restart(Timestamp(5)))),
                ("n1: 82 %", Some(7), None),
            ]
        );
    }
}
