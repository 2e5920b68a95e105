//! Warns of a write that has locked its caller, or all administrators, out.

use hearth_base::scopes::Area;
use hearth_service::{Caller, Service};
use hearth_state::atomic::AdminAccess;

use crate::request::Headers;
use crate::routes::Endpoint;

/// The areas whose writes can change who is an administrator.
const AREAS: [Area; 5] = [
    Area::Users,
    Area::Groups,
    Area::Properties,
    Area::Keys,
    Area::Privacy,
];

/// Who had administrative access when a write arrived.
pub(super) struct LockoutWatch {
    caller: Caller,
    before: AdminAccess,
}

impl LockoutWatch {
    /// Boxed, because the future of every request has room for it.
    pub(super) fn start(
        service: &Service,
        endpoint: &Endpoint,
        caller: &Caller,
    ) -> Option<Box<Self>> {
        let can_lock_out = endpoint
            .scope()
            .is_some_and(|scope| scope.writes && AREAS.contains(&scope.area));

        (can_lock_out && caller.recorder.is_none()).then(|| {
            Box::new(Self {
                before: access(service, caller),
                caller: caller.clone(),
            })
        })
    }

    pub(super) fn warn(&self, service: &Service, headers: &Headers) {
        if let Some(lockout) = self.before.lockout(access(service, &self.caller)) {
            headers.warn(&lockout.to_string());
        }
    }
}

fn access(service: &Service, caller: &Caller) -> AdminAccess {
    AdminAccess::of(
        &service.local_for(caller),
        &caller.authority,
        service.domain(),
    )
}
