//! Export and erasure of a user's personal data (GDPR).

use actix_web::http::StatusCode;
use hearth_service::ServiceError;
use hearth_service::users::erasure::UserDataCounts;

use super::users::{local_user, not_found, unknown_user};
use crate::bodies::privacy::PersonalDataCounts;
use crate::request::error::{Result, map};
use crate::request::{Call, Response};

/// `GET /hearth/v1/users/{username}/export`
pub(crate) async fn export(call: Call) -> Result<Response> {
    let name = local_user(&call, unknown_user)?;
    let exported = call.service.export.export_user(&call.caller, name).await;
    Ok(Response::Download(
        exported.map_err(|error| api_error(error, &call))?,
    ))
}

/// `GET /hearth/v1/users/{username}/erasure`
pub(crate) async fn preview_erasure(call: Call) -> Result<Response> {
    let name = local_user(&call, unknown_user)?;
    let on_progress = || call.deadline.extend();
    let found = call.service.users.count_user_data(&name, on_progress).await;
    Ok(counts_response(
        &found.map_err(|error| api_error(error, &call))?,
    ))
}

/// `POST /hearth/v1/users/{username}/erasure`
pub(crate) async fn erase(call: Call) -> Result<Response> {
    let name = local_user(&call, unknown_user)?;
    let (with_authored_messages, on_progress) =
        (call.query.flag("messages"), || call.deadline.extend());
    let erased = call
        .service
        .users
        .erase_user(&call.caller, name, with_authored_messages, on_progress)
        .await;
    Ok(counts_response(
        &erased.map_err(|error| api_error(error, &call))?,
    ))
}

fn api_error(error: ServiceError, call: &Call) -> crate::request::error::ApiError {
    map(error, |error| not_found(error, call.param(0)))
}

fn counts_response(data: &UserDataCounts) -> Response {
    let fields = PersonalDataCounts {
        contacts: data.contacts,
        groups: data.groups,
        rooms: data.rooms,
        private_elements: data.private_elements,
        published_items: data.published,
        blocked: data.blocked,
        files: data.files,
        own_messages: data.messages.own,
        written_messages: data.messages.written,
    };
    Response::json(StatusCode::OK, &fields)
}
