//! Export and erasure of a user's personal data (GDPR).

use actix_web::http::StatusCode;
use hearth_service::ServiceError;
use hearth_service::users::erasure::Belongings;

use super::users::{local, not_found, unknown};
use crate::bodies::privacy::PersonalDataCounts;
use crate::request::error::{Result, map};
use crate::request::{Answer, Call};

/// `GET /hearth/v1/users/{username}/export`
pub async fn export(call: Call) -> Result<Answer> {
    let name = local(&call, unknown)?;
    let exported = call.service.export_user(&call.caller, name).await;
    Ok(Answer::Download(
        exported.map_err(|error| absent(error, &call))?,
    ))
}

/// `GET /hearth/v1/users/{username}/erasure`
pub async fn belongings(call: Call) -> Result<Answer> {
    let name = local(&call, unknown)?;
    let got_on = || call.deadline.put_off();
    let found = call.service.belongings(&name, got_on).await;
    Ok(answer(&found.map_err(|error| absent(error, &call))?))
}

/// `POST /hearth/v1/users/{username}/erasure`
pub async fn erase(call: Call) -> Result<Answer> {
    let name = local(&call, unknown)?;
    let (with_written, got_on) = (call.query.flag("messages"), || call.deadline.put_off());
    let erased = call
        .service
        .erase_user(&call.caller, name, with_written, got_on)
        .await;
    Ok(answer(&erased.map_err(|error| absent(error, &call))?))
}

fn absent(error: ServiceError, call: &Call) -> crate::request::error::ApiError {
    map(error, |error| not_found(error, call.param(0)))
}

fn answer(of: &Belongings) -> Answer {
    let fields = PersonalDataCounts {
        contacts: of.contacts,
        groups: of.groups,
        rooms: of.rooms,
        private_elements: of.private_elements,
        blocked: of.blocked,
        files: of.files,
        own_messages: of.messages.own,
        written_messages: of.messages.written,
    };
    Answer::json(StatusCode::OK, &fields)
}
