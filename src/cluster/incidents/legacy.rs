//! Reads incidents from the history of release 0.4, in which every node stored their starts and ends as texts.

use std::collections::BTreeSet;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::{Check, Severity};
use hearth_raft::NodeId;

use super::{Incident, Subject};
use crate::history::{Event, NodeHistory};

/// How far apart two nodes notice the same finding.
pub(crate) const MAX_FINDING_SKEW: Duration = Duration::from_secs(15);

/// Adds the incidents in these histories. One that has lasted through the upgrade only backdates its record.
pub(crate) fn add_incidents(recorded: &mut Vec<Incident>, histories: &[NodeHistory]) {
    let mut unrecorded = Vec::new();
    for seen in incidents(histories) {
        let (skew, end) = (MAX_FINDING_SKEW, seen.end.unwrap_or_else(Timestamp::now));
        match recorded
            .iter_mut()
            .find(|one| is_record_of(one, &seen, end))
        {
            Some(record) if seen.start < record.start.earlier(skew) => record.start = seen.start,
            Some(_) => {}
            None => unrecorded.push(seen),
        }
    }
    recorded.extend(unrecorded);
}

pub(super) fn incidents(histories: &[NodeHistory]) -> Vec<Incident> {
    let mut events: Vec<(NodeId, &Event)> = Vec::new();
    for history in histories {
        let own = history.recording.iter().flat_map(|all| &all.events);
        events.extend(own.map(|event| (history.id, event)));
    }
    events.sort_by_key(|(_, event)| event.time);
    let mut all: Vec<(Incident, BTreeSet<NodeId>)> = Vec::new();
    for (observer, event) in events {
        if event.kind == Event::RESTART {
            // Nobody has seen the end if all nodes that watched it have restarted.
            for (open, observers) in all.iter_mut().filter(|(one, _)| one.end.is_none()) {
                observers.remove(&observer);
                open.end = observers.is_empty().then_some(event.time);
            }
        } else if let Some(seen) = parse(event, histories) {
            match all.iter_mut().rfind(|(one, _)| one.key() == seen.key()) {
                Some((last, _)) if seen.end.is_some() => last.end = seen.end,
                Some((last, observers)) if last.end.is_none() => {
                    observers.insert(observer);
                    if seen.severity > last.severity {
                        (last.severity, last.message) = (seen.severity, seen.message);
                    }
                }
                _ => all.push((seen, BTreeSet::from([observer]))),
            }
        }
    }
    all.into_iter().map(|(incident, _)| incident).collect()
}

/// Whether an event repeats a record, as those of the older nodes in a mixed cluster do.
pub(crate) fn is_recorded(event: &Event, recorded: &[Incident]) -> bool {
    parse(event, &[]).is_some_and(|seen| {
        recorded
            .iter()
            .any(|one| is_record_of(one, &seen, seen.start))
    })
}

fn is_record_of(record: &Incident, seen: &Incident, until: Timestamp) -> bool {
    record.check == seen.check
        && seen
            .subjects
            .iter()
            .all(|node| record.subjects.contains(node))
        && record.overlaps(
            seen.start.earlier(MAX_FINDING_SKEW),
            until.later(MAX_FINDING_SKEW),
        )
}

/// Reads a text such as `Warning: [memory] chat-1: 80% are used`. An end has neither a start nor a severity of its own.
fn parse(event: &Event, nodes: &[NodeHistory]) -> Option<Incident> {
    let end = match event.kind.as_str() {
        Event::FINDING => None,
        Event::CLEARED => Some(event.time),
        _ => return None,
    };
    let (label, rest) = event.text.split_once(": [")?;
    let (check, message) = rest.split_once("] ")?;
    let prefix = message.split_once(": ").map(|(prefix, _)| prefix);
    let named = nodes.iter().filter(|node| Some(&*node.name) == prefix);
    let subject = |node: &NodeHistory| Subject {
        id: node.id,
        name: node.name.clone(),
    };
    let mut severities = [Severity::Warning, Severity::Degraded, Severity::Critical].into_iter();
    let severity = severities.find(|severity| severity.label() == label);
    Some(Incident {
        check: check.to_owned(),
        subjects: named.map(subject).collect(),
        severity: severity.or_else(|| Check::named(check).map(Check::usual_severity))?,
        message: message.to_owned(),
        observer: None,
        start: event.time,
        end,
    })
}
