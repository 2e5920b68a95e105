//! Scope checks for API keys and delegated administrators, and rate limits for API keys.

use std::time::Duration;

use hearth_base::scopes::Scope;
use hearth_service::jobs::is_visible;
use hearth_service::{Caller, Service};
use hearth_state::permissions::Rate;

use crate::error::{ApiError, ErrorKind, Result};
use crate::routes::Route;

/// # Errors
/// 403 if the caller lacks the scope.
pub(crate) fn check_scope(caller: &Caller, scope: Option<Scope>, path: &str) -> Result<()> {
    if let Some(scope) = scope.filter(|scope| !caller.has_scope(*scope)) {
        // RFC 6750 §3.1.
        let challenge = format!(r#"Bearer error="insufficient_scope", scope="{scope}""#);
        let article = if caller.api_key.is_some() { "The " } else { "" };
        let message = format!("{article}{} lacks the scope {scope}", caller.name);
        return Err(ErrorKind::Forbidden
            .with(message, path)
            .header("www-authenticate", challenge));
    }
    Ok(())
}

/// Charges a request to the caller's API key.
///
/// # Errors
/// 429 if the rate limit of the key is reached.
pub(super) async fn check_rate(
    service: &Service,
    caller: &Caller,
    route: &Route,
    params: &[String],
    path: &str,
) -> Result<()> {
    let Some((name, key)) = &caller.api_key else {
        return Ok(());
    };
    let Some(rate) = key.permissions.rate else {
        return Ok(());
    };

    // A job can use up its key's rate limit, but the key must still be able to poll and cancel the
    // job.
    if is_about_visible_job(service, caller, route, params) {
        return Ok(());
    }

    match Box::pin(service.api_keys.check_rate_limit(name, key)).await {
        Some(wait) => Err(rate_limit_error(rate, wait, path)),
        None => Ok(()),
    }
}

/// Whether the request is for one job, which the caller may see.
fn is_about_visible_job(
    service: &Service,
    caller: &Caller,
    route: &Route,
    params: &[String],
) -> bool {
    if route.path != "/jobs/{job}" {
        return false;
    }
    let Some(id) = params.first().and_then(|id| id.parse().ok()) else {
        return false;
    };

    let state = service.local();
    state
        .jobs
        .get(id)
        .is_some_and(|job| is_visible(job, caller))
}

/// 429, with the headers of draft-ietf-httpapi-ratelimit-headers-10.
pub(crate) fn rate_limit_error(
    Rate { requests, seconds }: Rate,
    wait: Duration,
    path: &str,
) -> ApiError {
    let wait = u32::try_from(wait.as_millis().div_ceil(1000)).unwrap_or(seconds);
    let policy = format!(r#""key";q={requests};w={seconds}"#);
    let remaining = format!(r#""key";r=0;t={wait}"#);
    let message = format!("The API key is limited to {requests} requests in {seconds} seconds");
    ErrorKind::TooManyRequests
        .with(message, path)
        .header("ratelimit-policy", policy)
        .header("ratelimit", remaining)
        .retry_after(wait)
}
