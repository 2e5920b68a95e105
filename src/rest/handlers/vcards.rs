//! vCards.

use actix_web::http::StatusCode;
use hearth_base::jid::Localpart;
use hearth_base::userref::PathUser;

use super::users::{not_found, unknown_user};
use crate::entities::{Format, vcard};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Call, DONE, Response};

/// The response for a user without a vCard, which is not an error.
const NO_VCARD: Response = Response::Empty(StatusCode::NO_CONTENT);

/// `GET /users/{username}/vcard`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let Some(name) = owner(&call)? else {
        return Ok(NO_VCARD);
    };
    let state = call.state().await?;
    let Some(vcard) = call.service.profiles.vcard(&state, &name, true).await? else {
        return Ok(NO_VCARD);
    };
    Ok(Response::Body {
        status: StatusCode::OK,
        content_type: Format::Xml.content_type(),
        bytes: vcard.into(),
    })
}

/// `PUT /users/{username}/vcard`
pub(crate) async fn put(call: Call) -> Result<Response> {
    let raw_username = call.param(0);
    let name = owner(&call)?;
    let vcard = vcard::read(&call.body, &call.limits()).map_err(|_| {
        let message = "Could not parse the provided data as a vCard";
        ApiError::illegal(message, name.as_deref().unwrap_or(raw_username))
    })?;
    let name = name.ok_or_else(|| unknown_user(raw_username))?;
    call.service
        .profiles
        .set_vcard(&call.caller, name, vcard)
        .await
        .map_err(|error| map(error, |error| not_found(error, raw_username)))?;
    Ok(DONE)
}

/// `DELETE /users/{username}/vcard`
pub(crate) async fn delete(call: Call) -> Result<Response> {
    if let Some(name) = owner(&call)? {
        call.service
            .profiles
            .delete_vcard(&call.caller, name)
            .await?;
    }
    Ok(DONE)
}

/// The user in the path. `None` if the name is invalid.
fn owner(call: &Call) -> Result<Option<Localpart>> {
    match &call.user {
        PathUser::Local(name) => Ok(Some(name.clone())),
        PathUser::Invalid => Ok(None),
        PathUser::Remote => Err(ApiError::new(
            StatusCode::BAD_REQUEST,
            "UserNotFoundException",
            "This service cannot be used for non-local users.",
            call.param(0),
        )),
    }
}
