//! Dry runs of write requests (`dryRun=true`).
//!
//! Every write passes through here before its handler, so no handler can ignore the parameter. The
//! handler's commands are applied to a copy of the state: the response is that of a real request,
//! but nothing changes.

use hearth_service::{Caller, Service};
use hearth_state::properties::boolean;

use crate::request::error::{ApiError, Result};
use crate::request::path::Query;
use crate::routes::{DRY_RUN, Endpoint};

/// Returns the caller, switched to dry-run mode if the query requests it.
///
/// # Errors
/// 400 if the parameter is malformed or the endpoint does not support dry runs. Also fails if the
/// cluster is unavailable.
pub async fn resolve_caller(
    service: &Service,
    endpoint: &Endpoint,
    query: &Query,
    caller: Caller,
) -> Result<Caller> {
    if endpoint.is_read() || !is_requested(query)? {
        return Ok(caller);
    }
    if !endpoint.supports_dry_run {
        let message = "This cannot be tried";
        return Err(ApiError::illegal(message, DRY_RUN));
    }
    let state = service.read_for(&caller).await?;
    // The idempotency key belongs to the real request, and a job must not record these commands.
    let caller = Caller {
        idempotency_key: None,
        recorder: None,
        ..caller
    };
    Ok(caller.into_dry_run(&state))
}

/// Whether the query requests a dry run. A typo must not turn it into a real write, so anything
/// that resembles the parameter must be spelled exactly.
///
/// # Errors
/// 400 if the parameter is misspelled, is not a boolean, or has conflicting values.
pub fn is_requested(query: &Query) -> Result<bool> {
    let mut requested = None;
    for (name, value) in query.iter().filter(|(name, _)| resembles_dry_run(name)) {
        let value = boolean::parse(value).ok_or_else(|| invalid_parameter(name))?;
        if name != DRY_RUN || requested.is_some_and(|before| before != value) {
            return Err(invalid_parameter(name));
        }
        requested = Some(value);
    }
    Ok(requested.unwrap_or(false))
}

fn resembles_dry_run(name: &str) -> bool {
    let letters = name.chars().filter(char::is_ascii_alphabetic);
    let letters: String = letters.map(|c| c.to_ascii_lowercase()).collect();
    letters.starts_with("dry") || letters.contains("dryrun")
}

fn invalid_parameter(name: &str) -> ApiError {
    ApiError::illegal("Write dryRun=true or dryRun=false", name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelled_parameter_is_rejected() {
        let requested = |query: &str| is_requested(&Query::parse(query)).ok();
        for (query, expected) in [
            ("", Some(false)),
            ("search=dryRun&laundry=1", Some(false)),
            ("dryRun=false", Some(false)),
            ("x=1&dryRun=true", Some(true)),
            ("dryRun=True&dryRun=true", Some(true)),
            ("dryRun=true&dryRun=false", None),
        ] {
            assert_eq!(requested(query), expected, "{query}");
        }
        for name in [
            "dryrun", "dry_run", "dry-run", "DryRun", "dry", "+dryRun", "isDryRun",
        ] {
            assert_eq!(requested(&format!("{name}=true")), None, "{name}");
        }
        for value in ["", "=", "=1", "=yes", "=treu", "=true+"] {
            assert_eq!(requested(&format!("dryRun{value}")), None, "{value}");
        }
    }
}
