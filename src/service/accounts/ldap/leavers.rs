//! The health check for accounts that have left the directory, and whose deletion waits for the takeover of API keys.

use std::collections::BTreeSet;

use hearth_base::jid::Localpart;
use hearth_state::State;

use crate::accounts::dependent_keys::deletion_obstacle;
use crate::common::properties::LDAP_REMOVAL_DAYS;

/// How many accounts the finding names.
const NAMED_MAX: usize = 5;

/// It begins when the account goes missing, so that the deletion need not be late.
pub(crate) fn keys_warning(state: &State) -> Option<String> {
    if !state.properties.has_directory() || LDAP_REMOVAL_DAYS.get(state) == 0 {
        return None;
    }

    let has_left = |name: &&Localpart| {
        let entry = state.users.get(name).and_then(|user| user.entry.as_ref());
        entry.is_some_and(|entry| entry.missing_since.is_some())
    };
    let accounts = state.keys.iter().flat_map(|(_, key)| key.accounts());
    let leavers = BTreeSet::from_iter(accounts.filter(has_left)).into_iter();

    let obstacles = leavers.filter_map(|name| deletion_obstacle(state, name));
    let text = Vec::from_iter(obstacles.take(NAMED_MAX)).join("; ");
    (!text.is_empty()).then(|| format!("an account has left the directory, but {text}"))
}
