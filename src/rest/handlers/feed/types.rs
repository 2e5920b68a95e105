//! The `types` parameter, which selects the kinds of events.

use actix_web::http::StatusCode;
use hearth_base::scopes::Scope;
use hearth_service::ServiceError;
use hearth_state::changes::Kind;

use crate::request::Call;
use crate::request::error::{ApiError, Result};

/// The kinds that a request names in `types`.
///
/// # Errors
/// 400 for an unknown type, 403 if the caller may not read it, 503 if the cluster's storage
/// format does not support it yet.
pub(crate) fn requested_kinds(call: &Call) -> Result<Vec<Kind>> {
    let (query, caller) = (&call.query, &call.caller);
    let types = query.get("types").filter(|types| !types.is_empty());
    let kinds = types.map_or_else(|| Ok(Vec::new()), kinds)?;
    let is_missing = |scope: &Scope| !caller.has_scope(*scope);
    let missing = kinds.iter().map(|kind| kind.scope()).find(is_missing);
    if let Some(scope) = missing {
        let message = format!("{} lacks the scope {scope}", caller.name);
        return Err(ApiError {
            message: message.into(),
            ..ApiError::plain(StatusCode::FORBIDDEN, "")
        });
    }
    let rules = call.service.local().rules();
    if let Some(kind) = kinds.iter().find(|kind| !kind.is_reported(rules)) {
        let reason = format!(
            "The feed has {} events from storage format {} on, which is written once all nodes run a release that supports it",
            kind.name(),
            kind.first_format()
        );
        return Err(ServiceError::Temporary(reason).into());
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
            ApiError::illegal(format!("types must be one or more of: {known}"), name)
        })
    };
    types.split(',').map(str::trim).map(kind).collect()
}
