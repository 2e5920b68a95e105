//! The records and the announcements in the nodes' statuses.

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::Severity;
use hearth_transport::cluster as wire;

use super::records::{Announcement, Origin, Phase, Record, Records};
use super::{IncidentKey, Medium};
use crate::health_report::Cause;

impl Records {
    /// Nodes send their records only while their digests differ.
    pub(crate) fn digest(&self) -> u32 {
        postcard::to_stdvec(&self.all).map_or(0, |bytes| crc32fast::hash(&bytes))
    }

    pub(crate) fn encode(&self) -> Vec<wire::IncidentRecord> {
        self.all.iter().map(encode).collect()
    }

    pub(crate) fn encode_announcements(&self) -> Vec<wire::Announcement> {
        let all = self.announced.iter().map(|((medium, key), last)| {
            let (severity, message) = last.alarm.clone().unzip();
            wire::Announcement {
                by_webhook: *medium == Medium::Webhook,
                check: key.check.clone(),
                node: key.node.unwrap_or(0),
                severity: severity.map_or(0, |severity| severity as u32),
                message: message.unwrap_or_default(),
                time: last.time.0,
            }
        });
        all.collect()
    }

    /// Takes the records and the announcements out of another node's status.
    pub(crate) fn merge_status(&mut self, status: &mut wire::StatusResponse) {
        self.merge(status.incidents.drain(..).filter_map(decode));
        for other in status.announcements.drain(..) {
            let medium = match other.by_webhook {
                true => Medium::Webhook,
                false => Medium::Xmpp,
            };
            let severity = Severity::from_level(other.severity);
            let announcement = Announcement {
                time: Timestamp(other.time),
                alarm: (other.severity > 0).then_some((severity, other.message)),
            };
            self.announce(medium, key(other.check, other.node), announcement);
        }
    }
}

fn key(check: String, node: u64) -> IncidentKey {
    let node = (node > 0).then_some(node);
    IncidentKey { check, node }
}

fn encode(record: &Record) -> wire::IncidentRecord {
    let finding = |(severity, message): &(Severity, String)| wire::HealthFinding {
        check: record.key.check.clone(),
        severity: *severity as u32,
        message: message.clone(),
        is_for_cluster: false,
    };
    wire::IncidentRecord {
        finding: Some(finding(&record.worst)),
        node: record.key.node.unwrap_or(0),
        node_name: record.node_name.clone().unwrap_or_default(),
        start: record.start.0,
        changed: record.changed.0,
        phase: record.phase as u32,
        alarm: record.alarm.as_ref().map(finding),
        cause: record.origin.cause.as_ref().map(|cause| cause.text.clone()),
        cause_extent: record.origin.cause.as_ref().map_or(0, |cause| cause.extent),
        observer: record.origin.observer.clone(),
        is_unconfirmed: record.origin.is_unconfirmed,
    }
}

fn decode(record: wire::IncidentRecord) -> Option<Record> {
    let finding = |one: wire::HealthFinding| (Severity::from_level(one.severity), one.message);
    let worst = record.finding?;
    Some(Record {
        key: key(worst.check.clone(), record.node),
        start: Timestamp(record.start),
        node_name: Some(record.node_name).filter(|name| !name.is_empty()),
        changed: Timestamp(record.changed),
        phase: match record.phase {
            0 => Phase::Open,
            1 => Phase::Ended,
            _ => Phase::Closed,
        },
        worst: finding(worst),
        alarm: record.alarm.map(finding),
        origin: Origin {
            observer: record.observer,
            is_unconfirmed: record.is_unconfirmed,
            cause: record.cause.map(|text| Cause {
                extent: record.cause_extent,
                text,
            }),
        },
    })
}
