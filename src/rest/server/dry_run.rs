//! Dry runs of write requests (`dryRun=true`).
//!
//! Every write passes through here before its handler, so no handler can ignore the parameter. The
//! handler's commands are applied to a copy of the state: the response is that of a real request,
//! but nothing changes.

use hearth_service::{Caller, Service};

use crate::error::{ErrorKind, Result};
use crate::request::dry_run::{DRY_RUN, is_requested};
use crate::request::path::QueryString;
use crate::routes::Endpoint;

/// Whether the request is a write that asks for a dry run.
///
/// # Errors
/// 400 if the parameter is malformed or the endpoint does not support dry runs.
pub(crate) fn applies(endpoint: &Endpoint, query: &QueryString) -> Result<bool> {
    if endpoint.is_read() || !is_requested(query)? {
        return Ok(false);
    }
    if !endpoint.supports_dry_run {
        let message = "This endpoint does not support dry runs";
        return Err(ErrorKind::IllegalArgument.with(message, DRY_RUN));
    }
    Ok(true)
}

/// Returns the caller, switched to dry-run mode.
///
/// # Errors
/// The cluster is unavailable.
pub(crate) async fn start(service: &Service, caller: Caller) -> Result<Caller> {
    let state = service.read_for(&caller).await?;
    // The idempotency key belongs to the real request.
    let caller = Caller {
        idempotency_key: None,
        ..caller
    };
    Ok(caller.into_dry_run(&state))
}
