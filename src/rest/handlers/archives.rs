//! Reads the message archives of users and rooms, and lists a user's conversations.

use actix_web::http::StatusCode;
use chrono::DateTime;
use hearth_base::clock::Timestamp;
use hearth_service::ServiceError;
use hearth_service::archive::{Owner, PAGE_MAX, Query, Selection, TextFilter};

use super::chat::{chat_error, unknown_message};
use super::rooms::room;
use super::users::{local_user, unknown_user};
use crate::bodies::chat::ArchivedMessages;
use crate::request::error::{ApiError, Result};
use crate::request::{Call, Response};

const DEFAULT_LIMIT: usize = 50;
const PARAMETERS: [&str; 8] = [
    "with", "start", "end", "text", "updates", "order", "limit", "after",
];

/// `GET /hearth/v1/users/{username}/messages`
pub(crate) async fn of_user(call: Call) -> Result<Response> {
    call.query.allow_only(&PARAMETERS)?;
    page(&call, user_archive(&call).await?).await
}

/// `GET /hearth/v1/rooms/{roomName}/messages`
pub(crate) async fn of_room(call: Call) -> Result<Response> {
    call.query
        .allow_only(&[&PARAMETERS[..], &["servicename"]].concat())?;
    page(&call, room_archive(&call).await?).await
}

/// `GET /hearth/v1/users/{username}/messages/{message}`
pub(crate) async fn message_of_user(call: Call) -> Result<Response> {
    message(&call, user_archive(&call).await?).await
}

/// `GET /hearth/v1/rooms/{roomName}/messages/{message}`
pub(crate) async fn message_of_room(call: Call) -> Result<Response> {
    message(&call, room_archive(&call).await?).await
}

/// The archive of the user that the path names. An API key for another account does not learn whether it exists.
pub(super) async fn user_archive(call: &Call) -> Result<Owner> {
    let name = local_user(call, unknown_user)?;
    if call.caller.account().is_none() && !call.state().await?.users.contains(&name) {
        return Err(unknown_user(call.param(0)));
    }
    Ok(Owner::User(name))
}

/// The archive of the room that the path names.
pub(super) async fn room_archive(call: &Call) -> Result<Owner> {
    let state = call.state().await?;
    let (address, room) = room(call, &state)?;
    Ok(Owner::Room(address.jid(), room.since))
}

async fn message(call: &Call, owner: Owner) -> Result<Response> {
    let id = call.param(1);
    let found = call
        .service
        .archive
        .read_message(&call.caller, owner, id.to_owned())
        .await?;
    Ok(Response::exact_json(
        StatusCode::OK,
        &found.ok_or_else(|| unknown_message(id))?,
    ))
}

/// `GET /hearth/v1/users/{username}/conversations`
pub(crate) async fn conversations(call: Call) -> Result<Response> {
    call.query.allow_only(&["limit", "after"])?;
    let name = local_user(&call, unknown_user)?;
    let limit = call.query.number("limit", DEFAULT_LIMIT, 1..=PAGE_MAX)?;
    let after = value(&call, "after").map(str::to_owned);
    let found = call
        .service
        .archive
        .conversations(&call.caller, name, after, limit);
    let page = found.await.map_err(chat_error)?;
    // That command fails on any other field of a page.
    if call.is_from_cli_0_3 {
        let page = serde_json::json!({ "conversations": page.conversations, "next": page.next });
        return Ok(Response::exact_json(StatusCode::OK, &page));
    }
    Ok(Response::exact_json(StatusCode::OK, &page))
}

async fn page(call: &Call, owner: Owner) -> Result<Response> {
    let archive = &call.service.archive;
    let text = TextFilter::parse(value(call, "text").unwrap_or_default());
    let with = value(call, "with").map(|with| archive.contact(with));
    let query = Query {
        with: with.transpose().map_err(ServiceError::from)?,
        start: time(call, "start")?,
        end: time(call, "end")?,
        text: text.map_err(ServiceError::from)?,
        from_end: match value(call, "order") {
            None | Some("oldest") => false,
            Some("newest") => true,
            Some(other) => return Err(ApiError::illegal("order must be oldest or newest", other)),
        },
        limit: call.query.number("limit", DEFAULT_LIMIT, 1..=PAGE_MAX)?,
        selection: match call.query.boolean("updates")? {
            true => Selection::Messages,
            false => Selection::Written,
        },
        ..Query::default()
    };
    let found = archive.read_messages(&call.caller, owner, query, value(call, "after"));
    let found = found.await?;
    let body = ArchivedMessages {
        messages: found.messages,
        next: found.next,
    };
    Ok(Response::exact_json(StatusCode::OK, &body))
}

/// An empty parameter counts as absent.
fn value<'c>(call: &'c Call, name: &str) -> Option<&'c str> {
    call.query.get(name).filter(|value| !value.is_empty())
}

fn time(call: &Call, name: &str) -> Result<Option<Timestamp>> {
    let parse = |text: &str| match DateTime::parse_from_rfc3339(text) {
        Ok(time) => Ok(Timestamp(time.timestamp_millis())),
        Err(_) => {
            let message =
                format!("{name} must be a time with a zone, such as 2026-03-01T09:00:00Z");
            Err(ApiError::illegal(message, text))
        }
    };
    value(call, name).map(parse).transpose()
}
