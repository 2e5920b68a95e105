//! Permissions to create rooms.
//!
//! Openfire has these settings per chat service. In Hearth they are system properties that apply to
//! all services.

use hearth_base::jid::Domain;
use hearth_state::State;
use hearth_state::rooms::UserOrGroup;

use crate::properties::{
    MUC_ALL_REGISTERED, MUC_CREATION_RESTRICTED, MUC_CREATORS, MUC_RETIRE, MUC_SYSADMINS,
    list_contains_user,
};

/// Whether the names of destroyed rooms cannot be used again.
pub(super) fn retires_names(state: &State) -> bool {
    MUC_RETIRE.get(state)
}

/// Whether a room can be created with this first owner.
pub(crate) fn may_create(state: &State, server: &Domain, owner: Option<&UserOrGroup>) -> bool {
    if !MUC_CREATION_RESTRICTED.get(state) {
        return true;
    }
    let owner = match owner {
        Some(UserOrGroup::Jid(jid)) => &jid.bare,
        Some(UserOrGroup::Either(name, Some(user))) if !state.groups.contains(name) => user,
        _ => return false,
    };
    let has_account = || {
        let name = owner.local_user(server);
        name.is_some_and(|name| state.users.contains(&name))
    };
    list_contains_user(state, &MUC_SYSADMINS, owner)
        || list_contains_user(state, &MUC_CREATORS, owner)
        || (MUC_ALL_REGISTERED.get(state) && has_account())
}
