//! The `types` parameter, which selects the kinds of events.

use hearth_base::scopes::Scope;
use hearth_state::changes::Kind;

use crate::handlers::prelude::*;

/// The kinds that a request names in `types`.
///
/// # Errors
/// 400 for an unknown type, 403 if the caller may not read it.
pub(super) fn requested_kinds(call: &Call, types: &str) -> Result<Vec<Kind>> {
    if types.is_empty() {
        return Ok(Vec::new());
    }
    let (kinds, caller) = (kinds(types)?, &call.caller);
    let is_missing = |scope: &Scope| !caller.has_scope(*scope);
    if let Some(scope) = kinds.iter().map(|kind| kind.scope()).find(is_missing) {
        return Err(Forbidden.with(format!("{} lacks the scope {scope}", caller.name), ""));
    }
    Ok(kinds)
}

/// Parses a comma-separated list of item kinds.
///
/// # Errors
/// 400 if there is no such kind.
pub(crate) fn kinds(types: &str) -> Result<Vec<Kind>> {
    let kind = |name: &str| {
        Kind::from_name(name).ok_or_else(|| {
            let known = Kind::ALL.map(|(_, name, _)| name).join(", ");
            IllegalArgument.with(format!("types must be one or more of: {known}"), name)
        })
    };
    types.split(',').map(str::trim).map(kind).collect()
}
