//! The security audit log.

use std::str::FromStr;

use hearth_service::audit::{self, AuditError};
use hearth_state::audit::Entry;

use crate::bodies::audit::AuditVerification;
use crate::entities::{AuditEntry, AuditLog};
use crate::handlers::prelude::*;

/// The number of entries returned when the request has no limit.
const DEFAULT_LIMIT: usize = 100;

#[derive(Parameters)]
struct Filter {
    /// Only actions by this user.
    username: Option<String>,
    /// How many entries to skip.
    offset: Integer<i32>,
    /// The maximum number of entries; the default is 100.
    limit: Integer<i32>,
    /// Only at or after this time, in seconds since the epoch.
    start_time: Integer<i64>,
    /// Only at or before this time, in seconds since the epoch.
    end_time: Integer<i64>,
}

impl Filter {
    fn into_query(self, max_entries: usize) -> Result<audit::Query> {
        let millis = |seconds: i64| (seconds != 0).then(|| seconds.saturating_mul(1000));
        let count = |number: i32| usize::try_from(number).unwrap_or(0);
        Ok(audit::Query {
            username: self.username,
            from: self.start_time.0?.and_then(millis),
            to: self.end_time.0?.and_then(millis),
            offset: self.offset.0?.map_or(0, count),
            limit: self.limit.0?.map_or(DEFAULT_LIMIT, count).min(max_entries),
        })
    }
}

/// An empty value counts as missing. The error is deferred, because invalid times are reported first.
struct Integer<T>(Result<Option<T>>);

impl<T: FromStr> QueryValue for Integer<T> {
    const TYPE: ValueType = ValueType::Integer;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        let message = || format!("The query parameter {name} must be a whole number");
        let parse = |text: &str| {
            text.parse()
                .map_err(|_| IllegalArgument.with(message(), text))
        };
        let text = query.get(name).filter(|text| !text.is_empty());
        Ok(Self(text.map(parse).transpose()))
    }
}

/// Read the security audit log, newest first.
///
/// Includes every change, regardless of who made it, and failed logins to the API, the console and XMPP. Repeated
/// failures by one caller produce one entry per `throttle.window_s`. A node writes at most 60 such entries a minute,
/// and the next entry says how many were suppressed. A response has at most 10,000 entries (`limits.audit_entries`).
/// Entries later than the start of the second given by `endTime` are excluded.
///
/// # Errors
/// - `IllegalArgument`: a parameter is not an integer, or the query would scan more than 200,000 entries. In that case,
///   narrow the time range.
#[endpoint(GET "/plugins/restapi/v1/logs/security", AUDIT, key("logId"))]
async fn list(call: &Call, Query(filter): Query<Filter>) -> Result<Listing<AuditLog>> {
    let max_entries = call.service.config().limits.audit_entries;
    let mut query = filter.into_query(max_entries)?;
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

/// Verify the hash chain of the audit log.
///
/// Returns `{"intact":true,"entries":120}`, or `false` with an `error` that names the entry.
#[endpoint(GET "/hearth/v1/audit/verification", AUDIT)]
async fn verification(call: &Call) -> Result<Json<AuditVerification>> {
    call.state().await?; // read barrier: this node has applied all entries
    let verified = call.service.audit.verify().await?;
    Ok(Json(AuditVerification {
        intact: verified.is_ok(),
        error: verified.as_ref().err().map(ToString::to_string),
        entries: verified.ok(),
    }))
}

fn api_error(error: &AuditError, path: &str) -> ApiError {
    match error {
        AuditError::TooMany => IllegalArgument.with(error.to_string(), path),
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
        let read =
            |query: &str| Filter::read(&QueryString::parse(query).unwrap())?.into_query(10_000);
        let plain = audit::Query {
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
            audit::Query {
                username: Some(String::new()),
                from: Some(10_000),
                to: Some(-1000),
                offset: 5,
                limit: 7
            }
        );
        assert_eq!(
            read("offset=-3&limit=-1").unwrap(),
            audit::Query {
                limit: 0,
                ..plain.clone()
            }
        );
        assert_eq!(
            read("limit=2147483647&startTime=9223372036854775807").unwrap(),
            audit::Query {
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
            assert_eq!(error.kind, IllegalArgument, "{bad}");
        }
        assert!(read("startTime=9223372036854775808").is_err());
    }
}
