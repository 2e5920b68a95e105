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
pub async fn heed(
    service: &Service,
    endpoint: &Endpoint,
    query: &Query,
    caller: Caller,
) -> Result<Caller> {
    if endpoint.is_read() || !is_asked(query)? {
        return Ok(caller);
    }
    if !endpoint.can_be_tried {
        let message = "This endpoint does not support dry runs";
        return Err(ApiError::illegal(message, DRY_RUN));
    }
    let state = service.read_for(&caller).await?;
    // The idempotency key belongs to the real request, and a job must not record these commands.
    let caller = Caller {
        key: None,
        keeper: None,
        ..caller
    };
    Ok(caller.trying(&state))
}

/// Whether the query requests a dry run. A typo must not turn it into a real write, so anything
/// that resembles the parameter must be spelled exactly.
///
/// # Errors
/// 400 if the parameter is misspelled, is not a boolean, or has conflicting values.
pub fn is_asked(query: &Query) -> Result<bool> {
    let mut asked = None;
    for (name, value) in query.iter().filter(|(name, _)| is_similar(name)) {
        let value = boolean::parse(value).ok_or_else(|| unclear(name))?;
        if name != DRY_RUN || asked.is_some_and(|before| before != value) {
            return Err(unclear(name));
        }
        asked = Some(value);
    }
    Ok(asked.unwrap_or(false))
}

fn is_similar(name: &str) -> bool {
    let letters = name.chars().filter(char::is_ascii_alphabetic);
    let letters: String = letters.map(|c| c.to_ascii_lowercase()).collect();
    letters.starts_with("dry") || letters.contains("dryrun")
}

fn unclear(name: &str) -> ApiError {
    ApiError::illegal("Write dryRun=true or dryRun=false", name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typing_mistake_is_no_real_run() {
        let asked = |query: &str| is_asked(&Query::parse(query)).ok();
        for (query, expected) in [
            ("", Some(false)),
            ("search=dryRun&laundry=1", Some(false)),
            ("dryRun=false", Some(false)),
            ("x=1&dryRun=true", Some(true)),
            ("dryRun=True&dryRun=true", Some(true)),
            ("dryRun=true&dryRun=false", None),
        ] {
            assert_eq!(asked(query), expected, "{query}");
        }
        for name in [
            "dryrun", "dry_run", "dry-run", "DryRun", "dry", "+dryRun", "isDryRun",
        ] {
            assert_eq!(asked(&format!("{name}=true")), None, "{name}");
        }
        for value in ["", "=", "=1", "=yes", "=treu", "=true+"] {
            assert_eq!(asked(&format!("dryRun{value}")), None, "{value}");
        }
    }
}
