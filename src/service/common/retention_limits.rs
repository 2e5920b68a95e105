//! The limits on the age and the number of messages, files and audit entries, from the configuration and the properties.

use hearth_state::State;
use hearth_state::nodes::{ArchiveLimits, RetentionLimits};

use crate::Backend;

/// The limits that are set, given the `configured` ones.
pub(crate) fn requested_limits(state: &State, configured: ArchiveLimits) -> RetentionLimits {
    RetentionLimits::new(configured, state.properties.retention())
}

/// The limits that apply. They are longer than the requested ones while those are delayed.
pub(crate) fn effective_limits(state: &State, configured: ArchiveLimits) -> RetentionLimits {
    let requested = requested_limits(state, configured);
    let hold = state.messages.retention_hold();
    hold.map_or(requested, |hold| hold.limits.longest(requested))
}

/// [`effective_limits`], without asking the members.
pub(crate) fn limits_in_force(backend: &Backend, state: &State) -> RetentionLimits {
    effective_limits(state, backend.cluster.archive_limits(state))
}
