//! Detects a write that locks its caller, or all administrators, out.

use hearth_base::jid::{Domain, Localpart};
use serde::{Deserialize, Serialize};

use crate::{Authority, State};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum AdminLockout {
    #[error("this change leaves no administrator who can log in")]
    NoAdministrator,
    #[error("this change takes away your own administrative access")]
    OwnRole,
}

/// Who can administer the cluster in one state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AdminAccess {
    caller_has_role: bool,
    /// A limited administrator does not count, because they cannot appoint another.
    has_administrator: bool,
}

impl AdminAccess {
    pub fn of(state: &State, caller: &Authority, domain: &Domain) -> Self {
        let can_log_in =
            |name: &Localpart| state.users.contains(name) && !state.lockouts.contains(name);
        let is_admin = |name: &Localpart| state.properties.is_admin(name, domain);
        let is_delegated = |name: &Localpart| {
            state
                .users
                .get(name)
                .is_some_and(|user| user.permissions.is_some())
        };

        let caller_has_role = match caller {
            Authority::Administrator(name) => can_log_in(name) && is_admin(name),
            Authority::DelegatedAdmin(name) => {
                can_log_in(name) && (is_delegated(name) || is_admin(name))
            }
            Authority::Key(name) => state.keys.get(name).is_some_and(|key| !key.is_paused),
            Authority::Full | Authority::Anonymous | Authority::Deleted => false,
        };

        // Every write asks this, and the list of administrators is slow to parse.
        let caller_is_admin = caller_has_role && matches!(caller, Authority::Administrator(_));
        let has_administrator = caller_is_admin || {
            let admins = state.properties.admins(domain);
            admins
                .filter_map(|jid| jid.local_user(domain))
                .any(|name| can_log_in(&name))
        };

        Self {
            caller_has_role,
            has_administrator,
        }
    }

    /// What is lost from this state to the later one.
    pub fn lockout(self, after: Self) -> Option<AdminLockout> {
        if self.has_administrator && !after.has_administrator {
            Some(AdminLockout::NoAdministrator)
        } else if self.caller_has_role && !after.caller_has_role {
            Some(AdminLockout::OwnRole)
        } else {
            None
        }
    }
}
