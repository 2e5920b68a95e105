//! Whether a write may lock its caller, or all administrators, out. The service layer refuses it otherwise.

use hearth_service::Caller;
use hearth_state::Authority;
use hearth_state::properties::boolean;

use crate::auth;
use crate::request::QueryString;
use crate::routes::{Base, Endpoint, LOCKOUT_PARAMETER};

pub(super) fn is_confirmed(endpoint: &Endpoint, query: &QueryString, caller: &Caller) -> bool {
    // COMPAT(openfire): its scripts know no confirmation, and with the shared secret they can undo the change.
    let has_secret = caller.authority == Authority::Full && caller.via == auth::VIA;
    let default = has_secret && endpoint.base == Base::Openfire;

    let stated = query.get(LOCKOUT_PARAMETER.name).and_then(boolean::parse);
    stated.unwrap_or(default)
}
