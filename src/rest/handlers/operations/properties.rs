//! System properties.

use std::borrow::Cow;

use hearth_service::{Invalid, properties};
use hearth_state::State;
use hearth_state::properties::canonical_key;

use crate::bodies::properties::{PropertiesPatch, PropertyValue, PropertyValues};
use crate::entities::{Properties, Property};
use crate::handlers::prelude::*;

text_segment! {
    /// The key; letter case matters
    Key = "propertyKey", example "lamp.color"
}

/// COMPAT(openfire): since version 1.13, the plugin's routes do not reach the plugin's own settings, which are below this key.
const API_SETTINGS: &str = "plugin.restapi.";

#[derive(Parameters)]
struct Depth {
    /// Also delete the properties below it: `lamp.color` with `lamp`.
    recursive: bool,
}

fn item(Path(Key(key)): Path<Key>) -> Item {
    Item::Property(key)
}

/// List system properties.
///
/// Sorted by key, upper case first. Includes the stored properties and all properties that Openfire defines. Each has
/// its effective value: the stored one if it is valid, otherwise the default. For a boolean, any string other than
/// `true` is `false`. Passwords and keys are masked as `***`, unless `[rest] mask_secrets` is off. The API's own
/// settings, `plugin.restapi.*`, are omitted.
#[endpoint(GET "/plugins/restapi/v1/system/properties", SYSTEM, key("key"))]
async fn list(call: &Call) -> Result<Listing<Properties>> {
    let (state, mask) = (call.state().await?, masks_secrets(call));
    let keys = properties::keys(&state).into_iter();
    let keys = keys.filter(|key| !is_api_setting(key));
    let entities = keys.map(move |key| entity(&state, key, mask));
    Ok(listing::items(call.accept, entities))
}

/// Read a system property.
///
/// Returns the value exactly as stored, or else the default.
///
/// # Errors
/// - `PropertyNotFound`, `Could not find property`: it is neither stored nor defined by Openfire.
/// - `NotPermitted`, `Access to property is forbidden`: it is one of `plugin.restapi.*`.
#[endpoint(GET "/plugins/restapi/v1/system/properties/{propertyKey}", SYSTEM, version(item))]
async fn get(call: &Call, Path(Key(key)): Path<Key>) -> Result<Encoded<Property<'static>>> {
    if is_api_setting(&key) {
        return Err(NotPermitted.with("Access to property is forbidden", key));
    }

    let state = call.state().await?;
    if !properties::exists(&state, &key) {
        return Err(PropertyNotFound.about(key));
    }
    // COMPAT(openfire): returns the stored text, even if a different value is in effect.
    let value = properties::displayed_stored_value(&state, &key, masks_secrets(call));
    Ok(call.encode(&Property {
        key: Some(key.into()),
        value: value.map(Cow::Owned),
    }))
}

/// Create or overwrite a system property.
///
/// Creates or overwrites a property. A key has at most 255 characters and a value 16,384. Surrounding whitespace and a
/// trailing dot are stripped from the key. Numbers and booleans are stored as strings. `***` cannot be stored in a
/// masked property. A property without a value is an error, unless `[rest] null_property_deletes` is set, in which case
/// it is deleted.
///
/// # Errors
/// - `IllegalArgument`, `Property key is missing`, or a message that names what is missing or too long.
/// - `NotAllowed`, `Too many properties are stored`: the limit is 10,000.
/// - `NotPermitted`, `Could not create property`: it is one of `plugin.restapi.*`.
#[endpoint(POST "/plugins/restapi/v1/system/properties", SYSTEM, can_lock_out)]
async fn create(call: &Call, Body(body): Body<Property<'static>>) -> Result<Created> {
    let Property { key, value } = body.unwrap_or_default();
    let (key, manager) = (key.unwrap_or_default(), &call.service.properties);
    if is_api_setting(&key) {
        return Err(NotPermitted.with("Could not create property", key));
    }

    let written = match value.map(Cow::into_owned) {
        None if key.is_empty() => Err(Invalid::Missing("Property key").into()),
        // COMPAT(openfire): where it is so configured, no value means deletion.
        None if null_deletes(call) => {
            check_deletable(&key)?;
            manager.delete_property(&call.caller, &key, true).await
        }
        None => Err(Invalid::Missing("Property value").into()),
        Some(value) => {
            add_warning(call, &key);
            manager.set_property(&call.caller, &key, value).await
        }
    };
    written.reword(|error| key_error(error, &key))?;
    Ok(Created(Done))
}

/// Overwrite a system property.
///
/// The key in the body must match the key in the path.
///
/// # Errors
/// - `IllegalArgument`, `Path property name and entity property name doesn't match`, or a message that names what is
///   missing or too long.
/// - `PropertyNotFound`, `Could not find property for update`: it is neither stored nor defined by Openfire.
/// - `NotAllowed`, `Too many properties are stored`: the limit is 10,000.
/// - `NotPermitted`, `Could not update property`: it is one of `plugin.restapi.*`.
#[endpoint(PUT "/plugins/restapi/v1/system/properties/{propertyKey}", SYSTEM, version(item), can_lock_out)]
async fn update(
    call: &Call,
    Path(Key(key)): Path<Key>,
    Body(body): Body<Property<'static>>,
) -> Result<Done> {
    if is_api_setting(&key) {
        return Err(NotPermitted.with("Could not update property", key));
    }

    let body = body.ok_or_else(|| mismatch(&key))?;
    // A missing property is reported before an invalid body. If the body is valid, the state
    // machine checks for the property, so that the refusal is stored under the idempotency key and
    // a retry gets it again.
    let absent = || ApiError {
        resource: body.key.as_deref().map(str::to_owned),
        ..PropertyNotFound.with("Could not find property for update", "")
    };
    let names_match = body.key.as_deref() == Some(&key);
    let is_valid = names_match && (body.value.is_some() || null_deletes(call));
    if !is_valid && !properties::exists(&*call.service.read_for(&call.caller).await?, &key) {
        return Err(absent());
    }
    if !names_match {
        return Err(mismatch(&key));
    }
    let manager = &call.service.properties;
    let written = match body.value.map(Cow::into_owned) {
        None if null_deletes(call) => {
            check_deletable(&key)?;
            let is_listed = properties::is_listed(&key);
            manager.delete_property(&call.caller, &key, is_listed).await
        }
        None => Err(Invalid::Missing("Property value").into()),
        Some(value) => {
            add_warning(call, &key);
            manager.update_property(&call.caller, &key, value).await
        }
    };
    written.reword(|error| match error {
        ServiceError::Refused(Refusal::PropertyNotFound(_)) => Some(absent()),
        error => key_error(error, &key),
    })?;
    Ok(Done)
}

/// Delete a system property and everything below it.
///
/// **Deletes the property and all its children:** deleting `lamp` also deletes `lamp.color`. Properties that have a
/// default revert to it.
///
/// # Errors
/// - `PropertyNotFound`, `Could not find property`: nothing is stored under this exact key.
/// - `NotPermitted`, `Could not delete property`: it is one of `plugin.restapi.*`, or a parent of them.
#[endpoint(DELETE "/plugins/restapi/v1/system/properties/{propertyKey}", SYSTEM, version(item), can_lock_out)]
async fn delete(call: &Call, Path(Key(key)): Path<Key>) -> Result<Done> {
    check_deletable(&key)?;
    delete_with_children(call, &key).await
}

/// List all system properties with their effective values.
///
/// Sorted by key, upper case first. Includes the stored properties and all properties that Openfire defines. Each has
/// the stored value if it is valid, otherwise the default. Passwords and keys are masked as `***`.
#[endpoint(GET "/hearth/v1/effective-properties", SYSTEM, key("key"))]
async fn list_effective(call: &Call) -> Result<Listing<Properties>> {
    let state = call.state().await?;
    let keys = properties::keys(&state).into_iter();
    let entities = keys.map(move |key| entity(&state, key, true));
    Ok(listing::items(call.accept, entities))
}

/// Read the stored system properties.
///
/// The response is a valid body for `PATCH`.
#[endpoint(GET "/hearth/v1/properties", SYSTEM)]
async fn get_stored(call: &Call) -> Result<Json<PropertyValues>> {
    let state = call.state().await?;
    let keys = state.properties.iter().map(|(key, _)| key);

    let with_value = |key: &String| {
        Some((
            key.clone(),
            properties::displayed_stored_value(&state, key, true)?,
        ))
    };
    Ok(Json(PropertyValues(keys.filter_map(with_value).collect())))
}

/// Read one system property, and whether it is stored.
///
/// # Errors
/// - `PropertyNotFound`: it is neither stored nor known.
#[endpoint(GET "/hearth/v1/properties/{propertyKey}", SYSTEM, version(item))]
async fn get_one(call: &Call, Path(Key(key)): Path<Key>) -> Result<Json<PropertyValue>> {
    let state = call.state().await?;
    let stored = state.properties.get(&key).is_some();
    if !stored && !properties::registry::REGISTRY.contains_key(key.as_str()) {
        return Err(PropertyNotFound.about(key));
    }

    let value = properties::displayed_stored_value(&state, &key, true);
    Ok(Json(PropertyValue { key, value, stored }))
}

/// Delete one system property.
///
/// Those below it stay, unless `recursive` is set. A property that has a default reverts to it. Only a recursive deletion
/// accepts the shared secret, and replaces it with a random one.
///
/// # Errors
/// - `PropertyNotFound`: nothing is stored under this key.
#[endpoint(DELETE "/hearth/v1/properties/{propertyKey}", SYSTEM, version(item), can_lock_out)]
async fn delete_one(
    call: &Call,
    Path(Key(key)): Path<Key>,
    Query(depth): Query<Depth>,
) -> Result<Done> {
    if depth.recursive {
        return delete_with_children(call, &key).await;
    }

    if call.state().await?.properties.get(&key).is_none() {
        return Err(PropertyNotFound.about(key));
    }

    let deletion = [(key.clone(), None)].into();
    let deleted = call
        .service
        .patches
        .patch_properties(&call.caller, deletion)
        .await;
    deleted.reword(|error| key_error(error, &key))?;
    Ok(Done)
}

/// Set or delete several system properties at once.
///
/// Takes a JSON Merge Patch that changes up to 64 keys, and applies all of them or none. `***` keeps a secret. `null` deletes a property, but not
/// those below it.
///
/// ```json
/// {"lamp.color": "amber", "lamp": null}
/// ```
///
/// # Errors
/// - `NotAllowed`, `Too many properties are stored`: the limit is 10,000.
#[endpoint(PATCH "/hearth/v1/properties", SYSTEM, no_version, merge_patch, can_lock_out)]
async fn patch(call: &Call, Json(PropertiesPatch(values)): Json<PropertiesPatch>) -> Result<Done> {
    // One warning is enough to make the caller look, and proxies limit the size of headers.
    let set = values.iter().filter(|(_, value)| value.is_some());
    if let Some(warning) = set.filter_map(|(key, _)| properties::warning(key)).next() {
        call.headers.warn(&warning);
    }

    let patched = call
        .service
        .patches
        .patch_properties(&call.caller, values)
        .await;
    patched.reword(|error| key_error(error, ""))?;
    Ok(Done)
}

async fn delete_with_children(call: &Call, key: &str) -> Result<Done> {
    let manager = &call.service.properties;
    let deleted = manager.delete_property(&call.caller, key, false).await;
    deleted.reword(|error| key_error(error, key))?;
    Ok(Done)
}

fn is_api_setting(key: &str) -> bool {
    canonical_key(key).starts_with(API_SETTINGS)
}

/// A deletion includes the children, so the parents of the API's settings are out of reach too.
fn check_deletable(key: &str) -> Result<()> {
    let is_parent = API_SETTINGS.starts_with(&format!("{}.", canonical_key(key)));
    if is_parent || is_api_setting(key) {
        return Err(NotPermitted.with("Could not delete property", key));
    }
    Ok(())
}

fn add_warning(call: &Call, key: &str) {
    if let Some(warning) = properties::warning(key) {
        call.headers.warn(&warning);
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

fn mismatch(key: &str) -> ApiError {
    IllegalArgument.with(
        "Path property name and entity property name doesn't match",
        key,
    )
}

/// The errors whose resource is the key, as the client wrote it.
fn key_error(error: &ServiceError, key: &str) -> Option<ApiError> {
    match error {
        ServiceError::Invalid(Invalid::Missing("Property key")) => None,
        ServiceError::Invalid(
            invalid @ (Invalid::Missing(_)
            | Invalid::TooLong { .. }
            | Invalid::Masked(_)
            | Invalid::ReadOnlyDomain(_)
            | Invalid::Inapplicable(_)
            | Invalid::Setting(..)),
        ) => Some(IllegalArgument.with(invalid.to_string(), key)),
        ServiceError::Refused(Refusal::PropertyNotFound(_)) => Some(PropertyNotFound.about(key)),
        ServiceError::Refused(Refusal::TooManyProperties) => {
            Some(NotAllowed.with("Too many properties are stored", key))
        }
        _ => None,
    }
}
