//! The set of incident records. Nodes that have merged each other's sets hold the same one.
//!
//! The order of the fields and variants in this file is the format of the file `incidents`.

use std::collections::BTreeMap;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::Severity;
use hearth_raft::NodeId;
use serde::{Deserialize, Serialize};

use super::{IncidentKey, Medium, Observation};
use crate::health_report::Cause;

/// The limit for the records, and again for the announcements.
pub(super) const MAX_BYTES: usize = 120 << 10;
/// Their names fit into the rest of the file.
pub(super) const MAX_UNHEARD: usize = 32;
/// More than the encoded size of an entry without its texts.
const ENTRY_BYTES: usize = 64;
/// An outage that returns within this time is flapping.
pub(super) const FLAP_WINDOW: Duration = Duration::from_secs(300);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Phase {
    Open,
    /// It opens again if its finding returns.
    Ended,
    /// The end has held for the notification delay. A further finding is a new incident.
    Closed,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Record {
    pub key: IncidentKey,
    pub start: Timestamp,
    pub node_name: Option<String>,
    /// When it last opened or ended. It increases even if the nodes' clocks differ.
    pub changed: Timestamp,
    pub phase: Phase,
    /// The highest severity, and its message.
    pub worst: (Severity, String),
    /// What operators are to be told, once it has lasted for the notification delay.
    pub alarm: Option<(Severity, String)>,
    /// Releases before 0.6 do not have it, so it is left out of the digest, and stored after all records.
    #[serde(skip)]
    pub origin: Origin,
}

/// Who has observed an incident, and what is behind it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Origin {
    pub observer: Option<String>,
    /// Whether it is an outage that only a node without a quorum has seen.
    pub is_unconfirmed: bool,
    pub cause: Option<Cause>,
}

impl Record {
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        self.end().is_none_or(|end| other.start <= end)
            && other.end().is_none_or(|end| self.start <= end)
    }

    /// Takes in another view of the same incident. That of a node with a quorum wins.
    fn merge_view(&mut self, worst: &(Severity, String), origin: &Origin) {
        if self.origin.is_unconfirmed && !origin.is_unconfirmed {
            self.worst.clone_from(worst);
            self.origin.clone_from(origin);
        } else if self.origin.is_unconfirmed == origin.is_unconfirmed {
            self.worst = (&self.worst).max(worst).clone();
            self.origin.cause = self.origin.cause.take().max(origin.cause.clone());
            self.origin.observer = self
                .origin
                .observer
                .take()
                .or_else(|| origin.observer.clone());
        }
    }

    pub(super) fn end(&self) -> Option<Timestamp> {
        (self.phase != Phase::Open).then_some(self.changed)
    }

    pub(super) fn enter(&mut self, phase: Phase, now: Timestamp) {
        if self.phase != phase {
            (self.phase, self.changed) = (phase, after(Some(self.changed), now));
        }
    }

    /// Takes in a record that began no earlier, if it describes the same incident.
    fn absorb(&mut self, later: &Self) -> bool {
        let is_same =
            self.key == later.key && (self.phase != Phase::Closed || later.start <= self.changed);
        if is_same {
            (self.changed, self.phase) =
                (self.changed, self.phase).max((later.changed, later.phase));
            self.merge_view(&later.worst, &later.origin);
            self.alarm = self.alarm.take().max(later.alarm.clone());
        }
        is_same
    }

    fn bytes(&self) -> usize {
        let alarm = self.alarm.as_ref().map_or(0, |(_, message)| message.len());
        let name = self.node_name.as_ref().map_or(0, String::len);
        let origin = self
            .origin
            .observer
            .iter()
            .chain(self.origin.cause.iter().map(|cause| &cause.text));
        let origin: usize = origin.map(String::len).sum();
        ENTRY_BYTES + self.key.check.len() + name + self.worst.1.len() + alarm + origin
    }
}

/// The last delivered notification with one id, which is what the receiver now believes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Announcement {
    pub time: Timestamp,
    /// `None` if it announced the end.
    pub alarm: Option<(Severity, String)>,
}

/// The incidents that a node knows of, and what has been announced of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Records {
    /// By key and start. Only the last one of a key can be unclosed.
    pub(super) all: Vec<Record>,
    pub(super) announced: BTreeMap<(Medium, IncidentKey), Announcement>,
    /// The other members, while this node has no quorum. Nodes do not exchange this.
    pub(super) unheard: Vec<(NodeId, String)>,
}

impl Records {
    /// The records with this key, newest first.
    pub(super) fn of(&self, key: &IncidentKey) -> impl Iterator<Item = &Record> {
        self.all.iter().rev().filter(move |one| one.key == *key)
    }

    pub(super) fn unclosed(&mut self, key: &IncidentKey) -> Option<&mut Record> {
        let mut all = self.all.iter_mut();
        all.find(|one| one.key == *key && one.phase != Phase::Closed)
    }

    /// Whether the newest record of an outage began soon after the one before it had ended.
    pub(super) fn is_flapping(&self, key: &IncidentKey) -> bool {
        let mut records = self.of(key);
        let pair = records.next().zip(records.next());
        key.is_outage()
            && pair.is_some_and(|(last, before)| last.start <= before.changed.later(FLAP_WINDOW))
    }

    pub(super) fn announcement(&self, medium: Medium, key: &IncidentKey) -> Option<&Announcement> {
        self.announced.get(&(medium, key.clone()))
    }

    /// Opens an incident, or continues the one that is not closed yet.
    pub(super) fn open(
        &mut self,
        key: &IncidentKey,
        node_name: Option<String>,
        observation: &Observation,
        mut origin: Origin,
        now: Timestamp,
    ) {
        origin.cause.clone_from(&observation.cause);

        if let Some(record) = self.unclosed(key) {
            record.enter(Phase::Open, now);
            // A message may have figures that keep changing. The first one of each severity stays.
            if observation.severity > record.worst.0
                || record.origin.is_unconfirmed && !origin.is_unconfirmed
            {
                record.merge_view(&observation.finding(), &origin);
            }
            if origin.cause > record.origin.cause
                && origin.is_unconfirmed == record.origin.is_unconfirmed
            {
                record.origin.cause = origin.cause;
            }
            return;
        }

        let told = Medium::ALL.map(|medium| self.announcement(medium, key));
        let times = told.into_iter().flatten().map(|last| last.time);
        let start = after(times.chain(self.of(key).map(|one| one.changed)).max(), now);
        self.merge([Record {
            key: key.clone(),
            start,
            node_name,
            changed: start,
            phase: Phase::Open,
            worst: observation.finding(),
            alarm: None,
            origin,
        }]);
    }

    pub(super) fn merge(&mut self, others: impl IntoIterator<Item = Record>) {
        self.all.extend(others);
        self.all.sort();
        self.all.dedup_by(|later, earlier| earlier.absorb(later));
        self.evict_records();
    }

    /// Drops the closed records that ended first, until the rest is within the limit.
    pub(super) fn evict_records(&mut self) {
        if self.all.iter().map(Record::bytes).sum::<usize>() > MAX_BYTES {
            let (all, mut bytes) = (&mut self.all, 0);
            all.sort_by_key(|one| (one.phase, std::cmp::Reverse(one.changed)));
            all.retain(|one| {
                bytes += one.bytes();
                bytes <= MAX_BYTES
            });
            all.sort();
        }
    }

    /// Keeps the later announcement.
    pub(super) fn announce(&mut self, medium: Medium, key: IncidentKey, new: Announcement) {
        if self.announcement(medium, &key) >= Some(&new) {
            return;
        }
        self.announced.insert((medium, key), new);
        let bytes = |((_, key), last): (&(Medium, IncidentKey), &Announcement)| {
            ENTRY_BYTES + key.check.len() + last.alarm.as_ref().map_or(0, |(_, text)| text.len())
        };
        let rank = |last: &Announcement| (last.alarm.is_some(), last.time);
        while self.announced.iter().map(bytes).sum::<usize>() > MAX_BYTES {
            let oldest = self.announced.values().map(rank).min();
            self.announced.retain(|_, last| Some(rank(last)) != oldest);
        }
    }
}

/// The current time, unless a node with a faster clock has recorded a later one.
pub(super) fn after(earlier: Option<Timestamp>, now: Timestamp) -> Timestamp {
    earlier.map_or(now, |time| now.max(Timestamp(time.0.saturating_add(1))))
}
