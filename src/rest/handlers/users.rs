//! Users.

use std::borrow::Cow;

use actix_web::http::StatusCode;
use hearth_base::jid::Localpart;
use hearth_base::secrets::Secret;
use hearth_service::users::Account;
use hearth_service::{Invalid, ServiceError};
use hearth_state::Refusal;
use hearth_state::users::User as Stored;

use crate::entities::{self, NewUsers, Property, Users};
use crate::request::error::{ApiError, Result, map};
use crate::request::{CREATED, Call, DONE, Response, listing};

const NOT_FOUND: &str = "UserNotFoundException";
const EXISTS: &str = "UserAlreadyExistsException";
const GET: &str = "Could not get user";
const CREATE: &str = "Could not create new user";
const UPDATE: &str = "Could not update user";

/// The local user that the path names, or the 404 of the endpoint.
pub(crate) fn local_user(call: &Call, absent: impl FnOnce(&str) -> ApiError) -> Result<Localpart> {
    let name = call.user.local();
    name.cloned().ok_or_else(|| absent(call.param(0)))
}

/// The 404 for an unknown user.
pub(crate) fn unknown_user(raw_name: &str) -> ApiError {
    ApiError::not_found(NOT_FOUND, GET, raw_name)
}

/// `GET /users`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let user_filter = user_filter(&call);
    Ok(listing::records::<Users, _>(
        call.accept,
        move |after, chunk| {
            chunk.fill(state.users.after(after), |name, user| {
                user_filter(name, user).then(|| entity(name, user))
            })
        },
    ))
}

/// The filter that the query describes.
fn user_filter(call: &Call) -> impl Fn(&Localpart, &Stored) -> bool + use<> {
    let search = call.query.get("search").unwrap_or_default().to_lowercase();
    let (by_property, has_property) = (call.query.get("propertyKey").is_some(), has_property(call));
    move |name, user| match by_property {
        true => has_property(user),
        false => search.is_empty() || name.contains(&search),
    }
}

/// A filter for the property in the query. Without one, it matches all users.
pub(crate) fn has_property(call: &Call) -> impl Fn(&Stored) -> bool + use<> {
    let text = |name| call.query.get(name).map(str::to_owned);
    let (key, value) = (text("propertyKey"), text("propertyValue"));
    move |user| {
        key.as_ref().is_none_or(|key| {
            user.properties.iter().any(|(own_key, own_value)| {
                own_key == key && value.as_ref().is_none_or(|value| own_value == value)
            })
        })
    }
}

/// `GET /users/{username}`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let name = local_user(&call, unknown_user)?;
    let user = state.users.get(&name);
    let user = user.ok_or_else(|| unknown_user(call.param(0)))?;
    Ok(call.entity(&entity(&name, user)))
}

/// `POST /users`
pub(crate) async fn create(call: Call) -> Result<Response> {
    let accounts: Vec<Account> = match call.read::<NewUsers>()? {
        None => Vec::new(),
        Some(NewUsers::One(user)) => vec![account(user)],
        Some(NewUsers::Many(users)) => users.into_iter().map(account).collect(),
    };
    if accounts.is_empty() {
        return Err(ApiError::illegal(CREATE, "users"));
    }
    call.service
        .users
        .create_users_with_progress(&call.caller, accounts, || call.deadline.extend())
        .await
        .map_err(|error| map(error, creation_error))?;
    Ok(CREATED)
}

/// `PUT /users/{username}`
pub(crate) async fn update(call: Call) -> Result<Response> {
    let Some(body) = call.read::<NewUsers>()? else {
        return Ok(DONE);
    };
    let user = body.single();
    let user = user.ok_or_else(|| ApiError::illegal(UPDATE, call.param(0)))?;
    let mut account = account(user);
    // COMPAT(openfire): properties that the body omits are removed.
    account.properties.get_or_insert_default();
    match &account.username {
        Some(new) if !is_path_user(&call, new) => rename(&call, account).await,
        _ => change(&call, account).await,
    }
}

fn is_path_user(call: &Call, name: &str) -> bool {
    let name = Localpart::parse(name).ok();
    name.as_ref() == call.user.local()
}

async fn change(call: &Call, account: Account) -> Result<Response> {
    let raw_name = call.param(0);
    let map_error = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::UserNotFound(_)) => Some(unknown_user(raw_name)),
        ServiceError::Invalid(Invalid::ShortPassword { .. }) => creation_error(error),
        ServiceError::Invalid(_) => Some(ApiError::illegal(UPDATE, raw_name)),
        _ => None,
    };
    let name = local_user(call, unknown_user)?;
    call.service
        .users
        .update_user(&call.caller, name, account)
        .await
        .map_err(|error| map(error, map_error))?;
    Ok(DONE)
}

async fn rename(call: &Call, account: Account) -> Result<Response> {
    let raw_name = call.param(0);
    let absent = |raw_name: &str| ApiError::not_found(NOT_FOUND, "Could not find user", raw_name);
    let new = account.username.clone().unwrap_or_default();
    let map_error = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::UserNotFound(_)) => Some(absent(raw_name)),
        ServiceError::Invalid(Invalid::ShortPassword { .. }) => creation_error(error),
        ServiceError::Invalid(Invalid::Request(_)) => None,
        ServiceError::Invalid(_) => Some(ApiError::illegal(CREATE, new.clone())),
        error => creation_error(error),
    };
    let from = local_user(call, absent)?;
    call.service
        .users
        .rename_user(&call.caller, from, account)
        .await
        .map_err(|error| map(error, map_error))?;
    Ok(DONE)
}

/// `DELETE /users/{username}`
pub(crate) async fn delete(call: Call) -> Result<Response> {
    let name = local_user(&call, unknown_user)?;
    call.service
        .users
        .delete_user(&call.caller, name)
        .await
        .map_err(|error| map(error, |error| not_found(error, call.param(0))))?;
    Ok(DONE)
}

/// Maps a missing user to the 404 for the user in the path.
pub(crate) fn not_found(error: &ServiceError, raw_name: &str) -> Option<ApiError> {
    matches!(error, ServiceError::Refused(Refusal::UserNotFound(_))).then(|| unknown_user(raw_name))
}

/// Maps the errors of `POST /users`.
fn creation_error(error: &ServiceError) -> Option<ApiError> {
    match error {
        ServiceError::Refused(Refusal::UserExists(raw_name))
        | ServiceError::Invalid(Invalid::Duplicate(raw_name)) => {
            Some(ApiError::conflict(EXISTS, CREATE, raw_name))
        }
        ServiceError::Invalid(Invalid::Missing(_)) => Some(ApiError::illegal(CREATE, "users")),
        ServiceError::Invalid(Invalid::Password(raw_name)) => Some(ApiError::new(
            StatusCode::BAD_REQUEST,
            "PasswordIsNull",
            "Could not create new user, because password is null",
            raw_name,
        )),
        ServiceError::Invalid(invalid @ Invalid::ShortPassword { of, .. }) => {
            Some(ApiError::illegal(invalid.to_string(), of))
        }
        ServiceError::Invalid(
            Invalid::Username(raw_name)
            | Invalid::Property(raw_name)
            | Invalid::TooLong { of: raw_name, .. },
        ) => Some(ApiError::illegal(CREATE, raw_name)),
        _ => None,
    }
}

fn account(user: entities::User<'_>) -> Account {
    let properties = user.properties.map(|properties| {
        let pair = |Property { key, value }| (key.map(Cow::into_owned), value.map(Cow::into_owned));
        properties.into_iter().map(pair).collect()
    });
    let password = user.password;
    Account {
        username: user.username.map(Cow::into_owned),
        password: password.map(|password| Secret::new(password.into_exposed())),
        name: user.name.map(Cow::into_owned),
        email: user.email.map(Cow::into_owned),
        properties,
    }
}

/// A user as the API shows it: never with a password, always with a name.
fn entity<'a>(username: &'a Localpart, user: &'a Stored) -> entities::User<'a> {
    entities::User {
        username: Some(Cow::Borrowed(username)),
        name: Some(user.name.as_deref().unwrap_or_default().into()),
        email: user.email.as_deref().map(Cow::Borrowed),
        password: None,
        properties: Some(properties(user)),
    }
}

/// A user's custom properties.
pub(crate) fn properties<'a>(user: &'a Stored) -> Vec<Property<'a>> {
    let property = |(key, value): &'a (String, String)| Property {
        key: Some(key.into()),
        value: Some(value.into()),
    };
    user.properties.iter().map(property).collect()
}
