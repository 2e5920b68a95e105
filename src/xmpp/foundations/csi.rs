//! Client state indication (CSI, XEP-0352). An inactive client falls behind on purpose, and catches up with the next
//! stanza that cannot wait.

use std::time::Duration;

use hearth_service::properties;
use hearth_state::State;
use hearth_xml::{Element, ns};

use crate::foundations::delivery::outbox::ClientState;

/// The upper bound for the configured capacity.
const MAX_CAPACITY: usize = 1000;

/// The stream feature, advertised before resource binding.
pub(crate) fn feature(state: &State) -> Option<Element> {
    let is_on = properties::CSI_ENABLED.get(state);
    is_on.then(|| Element::new("csi", ns::CLIENT_STATE))
}

pub(crate) fn inactive(state: &State) -> ClientState {
    let capacity = usize::try_from(properties::CSI_CAPACITY.get(state));
    ClientState::Inactive {
        capacity: capacity.unwrap_or(usize::MAX).min(MAX_CAPACITY),
        max_delay: Duration::from_millis(properties::CSI_MAX_DELAY.get(state).into()),
    }
}
