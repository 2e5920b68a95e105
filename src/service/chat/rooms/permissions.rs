//! Permissions to create rooms, and the owner of a room that names none.
//!
//! Openfire has these settings per chat service. In Hearth they are system properties that apply to
//! all services.

use hearth_base::jid::{BareJid, Domain};
use hearth_state::State;
use hearth_state::affiliations::Affiliate;
use hearth_state::properties::FIRST_ADMIN;
use hearth_state::rooms::UserOrGroup;

use crate::common::properties::{
    MUC_ALL_REGISTERED, MUC_CREATION_RESTRICTED, MUC_CREATORS, MUC_RETIRE, MUC_SYSADMINS,
    list_contains_user,
};

/// Whether the names of destroyed rooms cannot be used again.
pub(super) fn retires_names(state: &State) -> bool {
    MUC_RETIRE.get(state)
}

/// The owner of a room that names none: an administrator who has an account. A name without one would give the room to
/// whoever gets that name. As in Openfire, `admin` comes first.
pub(crate) fn default_owner(state: &State, server: &Domain) -> Option<BareJid> {
    let has_account = |jid: &BareJid| {
        let name = jid.local_name(server);
        name.is_some_and(|name| state.users.contains(name))
    };

    let admins = state.properties.admins(server).filter(has_account);
    admins.min_by_key(|jid| jid.local_name(server) != Some(FIRST_ADMIN))
}

/// Whether a room can be created with this first owner.
pub(crate) fn may_create(state: &State, server: &Domain, owner: Option<&UserOrGroup>) -> bool {
    if !MUC_CREATION_RESTRICTED.get(state) {
        return true;
    }
    let Some(Affiliate::User(owner)) = &owner.map(|owner| owner.meaning(state, None)) else {
        return false;
    };
    let has_account = || {
        let name = owner.local_user(server);
        name.is_some_and(|name| state.users.contains(&name))
    };
    list_contains_user(state, &MUC_SYSADMINS, owner)
        || list_contains_user(state, &MUC_CREATORS, owner)
        || (MUC_ALL_REGISTERED.get(state) && has_account())
}
