//! Which incidents operators have been told about.
//!
//! The nodes exchange this with their statuses and not through the log, because notifications must work without a quorum.

use std::collections::BTreeMap;

use std::sync::{Mutex, MutexGuard, PoisonError};

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::telemetry::health::Severity;
use hearth_transport::cluster as wire;

use crate::incidents::IncidentKey;
use crate::{Cluster, MemberStatus, Overview};

/// The way in which notifications are delivered. Each has its own sending node, because a node may be able to use only one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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

/// The last delivered notification about an incident.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Announcement {
    /// `None` if it said that the incident has ended.
    pub severity: Option<Severity>,
    pub message: String,
    pub time: Timestamp,
}

#[derive(Default)]
pub struct Announcements {
    by_incident: Mutex<BTreeMap<(Medium, IncidentKey), Announcement>>,
}

impl Announcements {
    pub fn all(&self, medium: Medium) -> BTreeMap<IncidentKey, Announcement> {
        let all = self.lock();
        let own = all.iter().filter(|((other, _), _)| *other == medium);
        own.map(|((_, key), last)| (key.clone(), last.clone()))
            .collect()
    }

    /// Keeps the later notification about the incident.
    pub fn record(&self, medium: Medium, key: IncidentKey, new: Announcement) {
        let (mut all, key) = (self.lock(), (medium, key));
        if all.get(&key).is_none_or(|old| old.time < new.time) {
            all.insert(key, new);
        }
    }

    /// Also forgets the incidents that ended a day ago.
    pub(crate) fn encode(&self) -> Vec<wire::Announcement> {
        let (mut all, oldest) = (self.lock(), Timestamp::now().earlier(DAY));
        all.retain(|_, last| last.severity.is_some() || last.time >= oldest);
        let encode =
            |((medium, key), last): (&(Medium, IncidentKey), &Announcement)| wire::Announcement {
                by_webhook: *medium == Medium::Webhook,
                check: key.check.clone(),
                node: key.node.unwrap_or(0),
                severity: last.severity.map_or(0, |severity| severity as u32),
                message: last.message.clone(),
                time: last.time.0,
            };
        all.iter().map(encode).collect()
    }

    pub(crate) fn merge(&self, others: Vec<wire::Announcement>) {
        for other in others {
            let key = IncidentKey {
                check: other.check,
                node: Some(other.node).filter(|node| *node > 0),
            };
            let medium = if other.by_webhook {
                Medium::Webhook
            } else {
                Medium::Xmpp
            };
            let severity = (other.severity > 0).then(|| Severity::from_level(other.severity));
            self.record(
                medium,
                key,
                Announcement {
                    severity,
                    message: other.message,
                    time: Timestamp(other.time),
                },
            );
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<(Medium, IncidentKey), Announcement>> {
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
    /// Whether the queried node sends the notifications. All nodes that reach each other choose the same one, and
    /// prefer one whose deliveries do not fail.
    pub fn is_announcer(&self, medium: Medium) -> bool {
        let rank = |member: &MemberStatus| {
            let report = member.report.as_ref()?;
            let worker = report
                .workers
                .iter()
                .find(|one| one.name == medium.worker())?;
            Some((
                report.in_contact != Some(true),
                report.is_stalled(),
                worker.failing_since.is_some(),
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
