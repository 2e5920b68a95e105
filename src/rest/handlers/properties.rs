//! System properties.

use std::borrow::Cow;

use hearth_service::{Invalid, ServiceError, properties};
use hearth_state::{Refusal, State};

use crate::entities::{Properties, Property};
use crate::request::error::{ApiError, Result, map};
use crate::request::{CREATED, Call, DONE, Response, listing};

const NOT_FOUND: &str = "PropertyNotFoundException";

/// `GET /system/properties`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let (state, mask) = (call.state().await?, masks_secrets(&call));
    let keys = properties::keys(&state).into_iter();
    Ok(listing::items::<Properties>(
        call.accept,
        keys.map(move |key| entity(&state, key, mask)),
    ))
}

/// `GET /system/properties/{propertyKey}`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let (state, key) = (call.state().await?, call.param(0));
    if !properties::exists(&state, key) {
        return Err(unknown(key));
    }
    // COMPAT(openfire): returns the stored text, even if a different value is in effect.
    let value = properties::displayed_stored_value(&state, key, masks_secrets(&call));
    Ok(call.entity(&Property {
        key: Some(key.into()),
        value: value.map(Cow::Owned),
    }))
}

/// `POST /system/properties`
pub(crate) async fn create(call: Call) -> Result<Response> {
    let Property { key, value } = call.read()?.unwrap_or_default();
    let key = key.unwrap_or_default();
    let hearth = &call.service;
    match value {
        // COMPAT(openfire): where it is so configured, no value means deletion.
        None if null_deletes(&call) && !key.is_empty() => {
            hearth
                .properties
                .delete_property(&call.caller, &key, true)
                .await
        }
        None if key.is_empty() => Err(Invalid::Missing("Property key").into()),
        None => Err(Invalid::Missing("Property value").into()),
        Some(value) => {
            add_warning(&call, &key);
            hearth
                .properties
                .set_property(&call.caller, &key, value.into_owned())
                .await
        }
    }
    .map_err(|error| map(error, |error| validation_error(error, &key)))?;
    Ok(CREATED)
}

/// `PUT /system/properties/{propertyKey}`
pub(crate) async fn update(call: Call) -> Result<Response> {
    let key = call.param(0);
    let Property {
        key: body_key,
        value,
    } = call.read()?.ok_or_else(|| mismatch(key))?;
    // A missing property is reported before an invalid body. If the body is valid, the state
    // machine checks for the property, so that the refusal is stored under the idempotency key and
    // a retry gets it again.
    let absent = || ApiError {
        resource: body_key.as_deref().map(str::to_owned),
        ..ApiError::not_found(NOT_FOUND, "Could not find property for update", "")
    };
    let names_match = body_key.as_deref() == Some(key);
    let has_value = value.is_some() || null_deletes(&call);
    if !(names_match && has_value) {
        if !properties::exists(&*call.service.read_for(&call.caller).await?, key) {
            return Err(absent());
        }
        if !names_match {
            return Err(mismatch(key));
        }
    }
    let map_error = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::PropertyNotFound(_)) => Some(absent()),
        error => validation_error(error, key),
    };
    let hearth = &call.service;
    match value {
        None if null_deletes(&call) => {
            hearth
                .properties
                .delete_property(&call.caller, key, properties::is_listed(key))
                .await
        }
        None => Err(Invalid::Missing("Property value").into()),
        Some(value) => {
            add_warning(&call, key);
            hearth
                .properties
                .update_property(&call.caller, key, value.into_owned())
                .await
        }
    }
    .map_err(|error| map(error, map_error))?;
    Ok(DONE)
}

/// `DELETE /system/properties/{propertyKey}`
pub(crate) async fn delete(call: Call) -> Result<Response> {
    let key = call.param(0);
    let map_error = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::PropertyNotFound(_)) => Some(unknown(key)),
        error => validation_error(error, key),
    };
    call.service
        .properties
        .delete_property(&call.caller, key, false)
        .await
        .map_err(|error| map(error, map_error))?;
    Ok(DONE)
}

/// In the form of RFC 7234 §5.5, which the Kubernetes API uses for the same purpose.
fn add_warning(call: &Call, key: &str) {
    if let Some(warning) = properties::warning(key) {
        let is_plain = |c: char| c == ' ' || c.is_ascii_graphic() && !matches!(c, '"' | '\\');
        call.headers.add(
            "warning",
            format!("299 - \"{}\"", warning.replace(|c| !is_plain(c), "?")),
        );
    }
}

fn masks_secrets(call: &Call) -> bool {
    call.service.config().rest.mask_secrets
}

fn null_deletes(call: &Call) -> bool {
    call.service.config().rest.null_property_deletes
}

fn entity(state: &State, key: Cow<'static, str>, mask: bool) -> Property<'static> {
    Property {
        value: properties::displayed_value(state, &key, mask).map(Cow::Owned),
        key: Some(key),
    }
}

fn unknown(key: &str) -> ApiError {
    ApiError::not_found(NOT_FOUND, "Could not find property", key)
}

fn mismatch(key: &str) -> ApiError {
    ApiError::illegal(
        "Path property name and entity property name doesn't match",
        key,
    )
}

/// Maps validation errors of a key or a value.
fn validation_error(error: &ServiceError, key: &str) -> Option<ApiError> {
    match error {
        ServiceError::Invalid(Invalid::Missing("Property key")) => {
            Some(ApiError::illegal("Property key is missing", ""))
        }
        ServiceError::Invalid(
            invalid @ (Invalid::Missing(_)
            | Invalid::TooLong { .. }
            | Invalid::Masked(_)
            | Invalid::ReadOnlyDomain(_)
            | Invalid::Setting(..)),
        ) => Some(ApiError::illegal(invalid.to_string(), key)),
        ServiceError::Refused(Refusal::TooManyProperties) => Some(ApiError::conflict(
            "NotAllowedException",
            "Too many properties are stored",
            key,
        )),
        _ => None,
    }
}
