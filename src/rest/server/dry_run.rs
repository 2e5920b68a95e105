//! `dryRun=true`: a write that is only tried.
//!
//! All writes pass here before their handlers, so none can forget it. What the handler does is applied
//! to a copy of the state. The answer is the true one, and nothing changes.

use crate::actions::{Caller, Service};
use crate::rest::request::error::{ApiError, Result};
use crate::rest::request::path::Query;
use crate::rest::routes::{DRY_RUN, Endpoint};
use crate::state::properties::boolean;

/// The caller, who only tries what he does if the query says so.
///
/// # Errors
/// 400 if that is not clear, or if this cannot be tried; or the cluster cannot answer.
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
        let message = "This cannot be tried";
        return Err(ApiError::illegal(message, DRY_RUN));
    }
    let state = service.read_for(&caller).await?;
    // The idempotency key belongs to the real request, and a job must not keep these commands.
    let caller = Caller {
        key: None,
        keeper: None,
        ..caller
    };
    Ok(caller.trying(&state))
}

/// Whether the parameters ask for a dry run. A typing mistake must not delete anything, so whatever
/// looks like the parameter has to be right.
///
/// # Errors
/// 400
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
