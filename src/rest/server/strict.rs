//! Refuses the parts of a request that its endpoint would ignore.

use hearth_state::properties::boolean;

use crate::error::ErrorKind::IllegalArgument;
use crate::error::{ApiError, Result};
use crate::request::QueryString;
use crate::routes::{
    Base, CONSISTENCY_PARAMETER, DRY_RUN_PARAMETER, Endpoint, Parameter, ValueType,
};

/// Hearth's API takes only its own parameters. Openfire's takes them in any letter case, which is corrected here, and
/// ignores those that resemble none.
pub(super) fn check_query(endpoint: &Endpoint, query: &mut QueryString) -> Result<()> {
    if query.iter().next().is_none() {
        return Ok(());
    }
    if query.is_full() {
        return Err(IllegalArgument.with("The query has too many parameters", ""));
    }

    // A write without dry runs accepts `dryRun=false`, and has an error of its own for `true`.
    let dry_run = (!endpoint.is_read()).then_some(&DRY_RUN_PARAMETER);
    let known = Vec::from_iter(
        endpoint
            .parameters()
            .chain([&CONSISTENCY_PARAMETER])
            .chain(dry_run),
    );

    if endpoint.base == Base::Openfire {
        let names = Vec::from_iter(known.iter().map(|parameter| parameter.name));
        query
            .correct_case(&names)
            .map_err(|error| IllegalArgument.with(error.to_string(), error.written()))?;
    }

    for (name, value) in query.iter() {
        let parameter = known.iter().find(|parameter| parameter.name == name);
        let expected = match (endpoint.base, parameter) {
            (Base::Hearth, Some(parameter)) => expectation(parameter, value, query),
            (Base::Hearth, None) => return Err(unknown_parameter(endpoint, name)),
            (Base::Openfire, Some(parameter)) => openfire_expectation(parameter, value),
            (Base::Openfire, None) => None,
        };
        if let Some(expected) = expected {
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
    match parameter.value_type {
        ValueType::List => None,
        _ if query.get(parameter.name) != Some(value) => Some("given only once".to_owned()),
        value_type => expected_of_type(value_type, value),
    }
}

/// COMPAT(openfire): a parameter can be repeated, an empty switch is off, and the handlers word the errors for numbers.
fn openfire_expectation(parameter: &Parameter, value: &str) -> Option<String> {
    match parameter.value_type {
        ValueType::Integer => None,
        ValueType::Boolean if value.is_empty() => None,
        value_type => expected_of_type(value_type, value),
    }
}

fn expected_of_type(value_type: ValueType, value: &str) -> Option<String> {
    Some(match value_type {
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
