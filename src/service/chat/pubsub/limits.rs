//! PubSub and PEP limits. Each limit is a system property.

use hearth_state::State;
use hearth_state::pubsub::{Host, Limits};

use super::PubSubManager;
use crate::common::properties::catalog;

impl PubSubManager {
    /// The current limits for the nodes of a host.
    pub fn limits(&self, host: &Host) -> Limits {
        limits(&self.backend.local(), host)
    }
}

pub(crate) fn limits(state: &State, host: &Host) -> Limits {
    let (nodes, bytes) = match host {
        Host::Service => (catalog::PUBSUB_MAX_NODES.get(state), u64::MAX),
        Host::Account(_) | Host::Room(_) => (
            catalog::PEP_MAX_NODES.get(state),
            catalog::PEP_MAX_BYTES.get(state),
        ),
    };
    Limits {
        payload: catalog::PUBSUB_MAX_PAYLOAD.get(state),
        items: catalog::PUBSUB_MAX_ITEMS.get(state),
        nodes,
        bytes,
        subscribers: catalog::PUBSUB_MAX_SUBSCRIBERS.get(state),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_limit_has_a_default() {
        let limits = limits(&State::default(), &Host::Service);
        assert_eq!((limits.payload, limits.items), (192 << 10, 1_000));
        assert_eq!((limits.nodes, limits.subscribers), (100_000, 10_000));
    }
}
