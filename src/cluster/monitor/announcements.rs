//! Which incidents operators have been told about.
//!
//! The nodes exchange this with their statuses and not through the log, because notifications must work without a quorum.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::telemetry::health::Severity;
use hearth_transport::cluster as wire;

use crate::incidents::IncidentKey;
use crate::{Cluster, MemberStatus, Overview};

/// The last notification about an incident.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Announcement {
    /// `None` if it said that the incident has ended.
    pub severity: Option<Severity>,
    pub message: String,
    time: Timestamp,
}

#[derive(Default)]
pub struct Announcements {
    is_enabled: AtomicBool,
    by_incident: Mutex<BTreeMap<IncidentKey, Announcement>>,
}

impl Announcements {
    /// Tells the other nodes that this one can send notifications.
    pub fn enable(&self) {
        self.is_enabled.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.is_enabled.load(Ordering::Relaxed)
    }

    pub fn all(&self) -> BTreeMap<IncidentKey, Announcement> {
        self.lock().clone()
    }

    pub fn record(&self, key: IncidentKey, severity: Option<Severity>, message: String) {
        let mut all = self.lock();
        let after = all
            .get(&key)
            .map_or(0, |last| last.time.0.saturating_add(1));
        let time = Timestamp::now().max(Timestamp(after));
        all.insert(
            key,
            Announcement {
                severity,
                message,
                time,
            },
        );
    }

    /// Also forgets the incidents that ended a day ago.
    pub(crate) fn encode(&self) -> Vec<wire::Announcement> {
        let (mut all, oldest) = (self.lock(), Timestamp::now().earlier(DAY));
        all.retain(|_, last| last.severity.is_some() || last.time >= oldest);
        let encode = |(key, last): (&IncidentKey, &Announcement)| wire::Announcement {
            check: key.check.clone(),
            node: key.node.unwrap_or(0),
            severity: last.severity.map_or(0, |severity| severity as u32),
            message: last.message.clone(),
            time: last.time.0,
        };
        all.iter().map(encode).collect()
    }

    /// Keeps the later notification about each incident.
    pub(crate) fn merge(&self, others: Vec<wire::Announcement>) {
        let mut all = self.lock();
        for other in others {
            let key = IncidentKey {
                check: other.check,
                node: Some(other.node).filter(|node| *node > 0),
            };
            if all.get(&key).is_none_or(|own| own.time.0 < other.time) {
                let severity = (other.severity > 0).then(|| Severity::from_level(other.severity));
                all.insert(
                    key,
                    Announcement {
                        severity,
                        message: other.message,
                        time: Timestamp(other.time),
                    },
                );
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<IncidentKey, Announcement>> {
        self.by_incident
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl Cluster {
    pub fn announcements(&self) -> &Announcements {
        &self.announcements
    }
}

impl Overview {
    /// Whether the queried node sends the notifications. All nodes that reach each other choose the same one.
    pub fn is_announcer(&self) -> bool {
        let rank = |member: &MemberStatus| {
            let report = member.report.as_ref().filter(|report| report.notifies)?;
            Some((
                report.in_contact != Some(true),
                report.is_stalled(),
                member.id,
            ))
        };
        self.members
            .iter()
            .filter_map(rank)
            .min()
            .is_some_and(|(.., id)| id == self.queried_node)
    }
}
