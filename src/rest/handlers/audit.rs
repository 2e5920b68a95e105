//! The security audit log.

use std::str::FromStr;

use actix_web::http::StatusCode;
use hearth_service::ServiceError;
use hearth_service::audit::{AuditError, Query};
use hearth_state::audit::Entry;

use crate::bodies::audit::AuditVerification;
use crate::entities::{AuditEntry, AuditLog};
use crate::request::error::{ApiError, Result};
use crate::request::path::Query as Parameters;
use crate::request::{Call, Response, listing};

/// The number of entries returned when the request has no limit.
const DEFAULT_LIMIT: i32 = 100;

/// `GET /logs/security`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let max_entries = call.service.config().limits.audit_entries;
    let mut query = query(&call.query, max_entries)?;
    let mut before = None;
    if let Some(page) = &call.page {
        query.limit = page.max_rows.unwrap_or(max_entries).min(max_entries);
        before = page.after.as_ref().and_then(|key| key.parse().ok());
    }
    if before.is_some() {
        query.offset = 0; // the first page has skipped these entries
    }
    let (state, limit) = (call.state().await?, query.limit);
    let read = call.service.audit.entries(&state, query, before).await?;
    let entries = read.map_err(|error| api_error(&error, &call.path))?;
    let has_more = entries.len() == limit;
    let entries = entries.into_iter().map(entity);
    Ok(listing::range::<AuditLog>(call.accept, entries, has_more))
}

/// `GET /hearth/v1/audit/verification`
pub(crate) async fn verification(call: Call) -> Result<Response> {
    call.state().await?; // read barrier: this node has applied all entries
    let verified = call.service.audit.verify().await?;
    let checked = AuditVerification {
        intact: verified.is_ok(),
        error: verified.as_ref().err().map(ToString::to_string),
        entries: verified.ok(),
    };
    Ok(Response::json(StatusCode::OK, &checked))
}

fn query(parameters: &Parameters, max_entries: usize) -> Result<Query> {
    let time = |name| -> Result<Option<i64>> {
        let seconds: i64 = number(parameters, name, 0)?;
        Ok((seconds != 0).then(|| seconds.saturating_mul(1000)))
    };
    let (from, to) = (time("startTime")?, time("endTime")?);
    let offset: i32 = number(parameters, "offset", 0)?;
    let limit: i32 = number(parameters, "limit", DEFAULT_LIMIT)?;
    Ok(Query {
        username: parameters.get("username").map(str::to_owned),
        from,
        to,
        offset: usize::try_from(offset).unwrap_or(0),
        limit: usize::try_from(limit).unwrap_or(0).min(max_entries),
    })
}

/// Parses an integer parameter. An empty one counts as missing.
fn number<T: FromStr>(parameters: &Parameters, name: &str, default: T) -> Result<T> {
    let text = parameters.get(name).unwrap_or_default();
    if text.is_empty() {
        return Ok(default);
    }
    let message = || format!("The query parameter {name} must be a whole number");
    text.parse().map_err(|_| ApiError::illegal(message(), text))
}

fn api_error(error: &AuditError, path: &str) -> ApiError {
    match error {
        AuditError::TooMany => ApiError::illegal(error.to_string(), path),
        AuditError::Damaged(_) => ServiceError::Temporary(error.to_string()).into(),
    }
}

fn entity(entry: Entry) -> AuditEntry {
    let Entry { id, at, text, .. } = entry;
    AuditEntry {
        details: text.details,
        log_id: i64::try_from(id).unwrap_or(i64::MAX),
        node: Some(text.node),
        summary: Some(text.summary),
        timestamp: at.seconds(),
        username: Some(text.username),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_parameter_is_a_whole_number_in_range() {
        let read = |query: &str| super::query(&Parameters::parse(query), 10_000);
        let plain = Query {
            username: None,
            from: None,
            to: None,
            offset: 0,
            limit: 100,
        };
        assert_eq!(read("").unwrap(), plain);
        assert_eq!(read("offset=&limit=&startTime=&endTime=").unwrap(), plain);
        let all = read("username=&offset=%2B5&limit=7&startTime=10&endTime=-1").unwrap();
        assert_eq!(
            all,
            Query {
                username: Some(String::new()),
                from: Some(10_000),
                to: Some(-1000),
                offset: 5,
                limit: 7
            }
        );
        assert_eq!(
            read("offset=-3&limit=-1").unwrap(),
            Query {
                limit: 0,
                ..plain.clone()
            }
        );
        assert_eq!(
            read("limit=2147483647&startTime=9223372036854775807").unwrap(),
            Query {
                limit: 10_000,
                from: Some(i64::MAX),
                ..plain
            }
        );
        for bad in [
            "x",
            "1.5",
            "0x10",
            "%205",
            "5%20",
            "1e3",
            "2147483648",
            "--1",
        ] {
            let error = read(&format!("limit={bad}")).unwrap_err();
            assert_eq!(
                (error.status, error.exception),
                (StatusCode::BAD_REQUEST, "IllegalArgumentException"),
                "{bad}"
            );
        }
        assert!(read("startTime=9223372036854775808").is_err());
    }
}
