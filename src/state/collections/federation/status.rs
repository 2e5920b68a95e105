//! What each link last reported. It is replicated so that every node gives operators the same answer.

use std::net::IpAddr;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Federation, LinkId};
use crate::Context;
use crate::limit::Limit;

/// The maximum number of links with a status. The oldest one that is not in use makes room for a new one.
const MAX_STATUSES: Limit = Limit {
    real: 2_000,
    reduced: 3,
};

/// The steps of connecting to a peer, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Step {
    Configuration,
    Policy,
    Dns,
    Tcp,
    Tls,
    Certificate,
    Authentication,
    /// The peer connects to us with its response.
    Return,
    /// The established stream.
    Stream,
}

impl Step {
    pub fn name(self) -> &'static str {
        match self {
            Self::Configuration => "configuration",
            Self::Policy => "policy",
            Self::Dns => "dns",
            Self::Tcp => "tcp",
            Self::Tls => "tls",
            Self::Certificate => "certificate",
            Self::Authentication => "authentication",
            Self::Return => "return",
            Self::Stream => "stream",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub step: Step,
    pub message: Arc<str>,
}

/// How we have authenticated to the peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Authentication {
    Certificate,
    Dialback,
}

impl Authentication {
    pub fn name(self) -> &'static str {
        match self {
            Self::Certificate => "certificate",
            Self::Dialback => "dialback",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LinkState {
    Connected {
        /// The incarnation of the node that holds the connection.
        incarnation: u64,
        address: (IpAddr, u16),
        authentication: Authentication,
    },
    Failed(Failure),
    /// Closed because there was nothing to send.
    Idle,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub since: Timestamp,
    pub state: LinkState,
}

impl Federation {
    pub fn statuses(&self) -> impl Iterator<Item = (&LinkId, &Arc<Status>)> {
        self.statuses.iter()
    }

    pub fn status(&self, link: &LinkId) -> Option<&Arc<Status>> {
        self.statuses.get(link)
    }

    /// A link that keeps failing keeps the time of its first failure.
    pub(super) fn set_status(&mut self, cx: &Context, link: LinkId, state: LinkState) {
        let since = match (self.statuses.remove(&link), &state) {
            (Some(old), LinkState::Failed(_)) if matches!(old.state, LinkState::Failed(_)) => {
                old.since
            }
            _ => cx.at,
        };
        if self.statuses.len() >= MAX_STATUSES.get() {
            let is_in_use = |link, one: &Status| {
                matches!(one.state, LinkState::Connected { .. }) || self.queues.get(link).is_some()
            };
            let all = self.statuses();
            let oldest = all.min_by_key(|(link, one)| (is_in_use(link, one), one.since));
            if let Some(oldest) = oldest.map(|(link, _)| link.clone()) {
                self.statuses.remove(&oldest);
            }
        }
        self.statuses
            .insert(link, Arc::new(Status { since, state }));
    }
}
