//! The state of each link, and the result of a check.

use hearth_base::clock::Timestamp;
use hearth_state::State;
use hearth_state::federation::{LinkId, LinkState, Step};
use uuid::Uuid;

/// One step of `hearth federation check`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckedStep {
    pub step: Step,
    pub is_ok: bool,
    pub message: String,
}

impl CheckedStep {
    pub fn passed(step: Step, message: impl Into<String>) -> Self {
        Self {
            step,
            is_ok: true,
            message: message.into(),
        }
    }

    pub fn failed(step: Step, message: impl Into<String>) -> Self {
        Self {
            is_ok: false,
            ..Self::passed(step, message)
        }
    }
}

#[derive(Clone, Debug)]
pub struct LinkReport {
    pub id: LinkId,
    /// The node that owns the link, unless all gateways are down.
    pub node: Option<Uuid>,
    pub state: LinkState,
    /// When it entered that state. `None` before its first attempt has ended.
    pub since: Option<Timestamp>,
    /// The number of unconfirmed stanzas, and when the oldest was queued.
    pub queued: usize,
    pub oldest: Option<Timestamp>,
}

impl LinkReport {
    pub const STATE_NAMES: [&'static str; 4] = ["connected", "connecting", "failed", "idle"];

    /// Whether stanzas wait for an attempt that has neither succeeded nor failed yet.
    pub fn is_connecting(&self) -> bool {
        self.state == LinkState::Idle && self.queued > 0
    }

    pub fn state_name(&self) -> &'static str {
        match self.state {
            LinkState::Connected { .. } => "connected",
            LinkState::Failed(_) => "failed",
            LinkState::Idle if self.is_connecting() => "connecting",
            LinkState::Idle => "idle",
        }
    }
}

/// The links that have a status or a queue, sorted by remote domain.
pub fn link_reports(state: &State) -> Vec<LinkReport> {
    let federation = &state.federation;
    let owner = state.link_owner();
    let ids = federation.statuses().map(|(id, _)| id);
    let ids = ids.chain(federation.queues.iter().map(|(id, _)| id));

    let report = |id: &LinkId| {
        // The status `Connected` of an earlier owner is stale, because its connection has ended with it.
        let status = federation.status(id).filter(|status| match status.state {
            LinkState::Connected { incarnation, .. } => {
                owner.is_some_and(|owner| owner.incarnation == incarnation)
            }
            _ => true,
        });
        let queue = federation.queues.get(id);
        LinkReport {
            id: id.clone(),
            node: owner.map(|owner| owner.node),
            state: status.map_or(LinkState::Idle, |status| status.state.clone()),
            since: status.map(|status| status.since),
            queued: queue.map_or(0, |queue| queue.len()),
            oldest: queue.and_then(|queue| Some(queue.iter().next()?.since)),
        }
    };
    let ids: std::collections::BTreeSet<&LinkId> = ids.collect();
    ids.into_iter().map(report).collect()
}
