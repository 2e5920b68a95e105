//! Shared bookmarks: `/hearth/v1/bookmarks`.

use std::sync::Arc;

use actix_web::http::StatusCode;
use hearth_base::jid::{BareJid, Domain};
use hearth_base::userref::path_user;
use hearth_service::ServiceError;
use hearth_service::shared_bookmarks::{access_warning, parse_room};
use hearth_state::rooms::Address;
use hearth_state::shared_bookmarks::Bookmark;
use hearth_state::{Refusal, State};

use super::chat::chat_error;
use super::users::unknown_user;
use crate::bodies::shared_bookmarks::{SharedBookmark, SharedBookmarkRequest, SharedBookmarks};
use crate::request::error::{ApiError, Result};
use crate::request::{Call, DONE, Response};

/// `GET /hearth/v1/bookmarks`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let (state, mut bookmarks) = (call.state().await?, Vec::new());
    for (room, bookmark) in state.shared_bookmarks.iter() {
        bookmarks.push(entity(&state, call.service.domain(), room, bookmark));
        // A warning may have to look at every account.
        tokio::task::yield_now().await;
    }
    Ok(Response::json_list(SharedBookmarks { bookmarks }))
}

/// `GET /hearth/v1/bookmarks/{room}`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let (room, state) = (room(&call)?.jid(), call.state().await?);
    let bookmark = state.shared_bookmarks.get(&room);
    let bookmark = bookmark.ok_or_else(|| not_found(&room))?;
    let entity = entity(&state, call.service.domain(), &room, bookmark);
    Ok(Response::json(StatusCode::OK, &entity))
}

/// `PUT /hearth/v1/bookmarks/{room}`
pub(crate) async fn set(call: Call) -> Result<Response> {
    let body: SharedBookmarkRequest = call.read_json()?;
    let users = body.users.iter().map(|text| {
        let name = path_user(text, call.service.domain()).local().cloned();
        name.ok_or_else(|| unknown_user(text))
    });
    let bookmark = Bookmark {
        users: users.collect::<Result<_>>()?,
        name: body.name,
        autojoin: body.autojoin.unwrap_or(true),
        is_for_everyone: body.everyone,
        groups: body.groups.into_iter().map(Arc::from).collect(),
    };
    let bookmarks = &call.service.shared_bookmarks;
    let set = bookmarks.set(&call.caller, room(&call)?, bookmark).await;
    set.map_err(map_error)?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/bookmarks/{room}`
pub(crate) async fn delete(call: Call) -> Result<Response> {
    let bookmarks = &call.service.shared_bookmarks;
    let deleted = bookmarks.delete(&call.caller, &room(&call)?).await;
    deleted.map_err(map_error)?;
    Ok(DONE)
}

fn room(call: &Call) -> Result<Address> {
    let address = parse_room(call.param(0), call.service.domain());
    address.map_err(|invalid| ApiError::illegal(invalid.to_string(), call.param(0)))
}

fn entity(state: &State, own: &Domain, room: &BareJid, bookmark: &Bookmark) -> SharedBookmark {
    SharedBookmark {
        room: room.to_string(),
        name: bookmark.name.clone(),
        autojoin: bookmark.autojoin,
        everyone: bookmark.is_for_everyone,
        groups: bookmark.groups.iter().map(ToString::to_string).collect(),
        users: bookmark.users.iter().map(ToString::to_string).collect(),
        warning: access_warning(state, own, room, bookmark),
    }
}

fn not_found(room: &str) -> ApiError {
    let message = "The room has no shared bookmark";
    ApiError::not_found("SharedBookmarkNotFoundException", message, room)
}

fn map_error(error: ServiceError) -> ApiError {
    match &error {
        ServiceError::Refused(Refusal::SharedBookmarkNotFound(room)) => not_found(room),
        ServiceError::Refused(refusal @ Refusal::RoomNotPersistent(room)) => {
            ApiError::conflict("RoomNotPersistentException", refusal.to_string(), room)
        }
        ServiceError::Refused(refusal @ Refusal::TooMany(_)) => {
            ApiError::conflict("TooManyException", refusal.to_string(), "bookmarks")
        }
        _ => chat_error(error),
    }
}
