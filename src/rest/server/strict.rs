//! Refuses the parts of a request that its endpoint would ignore.

use actix_web::HttpRequest;
use hearth_state::properties::boolean;

use crate::error::ErrorKind::IllegalArgument;
use crate::error::{ApiError, Result};
use crate::request::QueryString;
use crate::routes::{
    Base, CONSISTENCY_PARAMETER, DRY_RUN_PARAMETER, Endpoint, Parameter, ValueType,
};

/// Whether the request has a preference such as `Prefer: lockout=refuse` (RFC 7240). The first of that name counts.
pub(super) fn is_preferred(request: &HttpRequest, preference: &str, wanted: &str) -> bool {
    let values = request
        .headers()
        .get_all("prefer")
        .flat_map(|value| value.to_str());
    let mut preferences = values
        .flat_map(|value| value.split(','))
        .filter_map(|preference| preference.split(';').next()?.split_once('='));
    let found = preferences.find(|(name, _)| name.trim().eq_ignore_ascii_case(preference));
    found.is_some_and(|(_, value)| value.trim().trim_matches('"').eq_ignore_ascii_case(wanted))
}

pub(super) fn check_query(endpoint: &Endpoint, query: &QueryString) -> Result<()> {
    if endpoint.base == Base::Openfire {
        return Ok(());
    }
    if query.is_full() {
        return Err(IllegalArgument.with("The query has too many parameters", ""));
    }

    // A write without dry runs accepts `dryRun=false`, and has an error of its own for `true`.
    let dry_run = (!endpoint.is_read()).then_some(&DRY_RUN_PARAMETER);
    for (name, value) in query.iter() {
        let mut known = endpoint
            .parameters()
            .chain([&CONSISTENCY_PARAMETER])
            .chain(dry_run);
        let Some(parameter) = known.find(|parameter| parameter.name == name) else {
            return Err(unknown_parameter(endpoint, name));
        };

        if let Some(expected) = expectation(parameter, value, query) {
            return Err(IllegalArgument.with(format!("{name} must be {expected}"), value));
        }
    }
    Ok(())
}

fn unknown_parameter(endpoint: &Endpoint, name: &str) -> ApiError {
    let names: Vec<_> = endpoint.parameters().map(|known| known.name).collect();
    let message = match names.is_empty() {
        true => "Unknown parameter; this endpoint has none".to_owned(),
        false => format!("Unknown parameter; the known ones are {}", names.join(", ")),
    };
    IllegalArgument.with(message, name)
}

/// What the value should have been, if it is wrong.
fn expectation(parameter: &Parameter, value: &str, query: &QueryString) -> Option<String> {
    Some(match parameter.value_type {
        ValueType::List => return None,
        _ if query.get(parameter.name) != Some(value) => "given only once".to_owned(),
        ValueType::Boolean if boolean::parse(value).is_none() => "true or false".to_owned(),
        ValueType::Integer if value.parse::<i128>().is_err() => "a whole number".to_owned(),
        ValueType::OneOf(values) if !values.contains(&value) => values.join(" or "),
        _ => return None,
    })
}

/// For an endpoint that takes no body. Some HTTP clients send an empty object instead of none.
pub(super) fn check_no_body(body: &[u8], path: &str) -> Result<()> {
    match body.trim_ascii() {
        b"" | b"{}" | b"null" => Ok(()),
        _ => Err(IllegalArgument.with(
            "This endpoint takes no body; its options are query parameters",
            path,
        )),
    }
}
