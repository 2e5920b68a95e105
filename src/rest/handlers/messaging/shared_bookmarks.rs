//! Shared bookmarks: `/hearth/v1/bookmarks`.

use std::sync::Arc;

use hearth_base::jid::BareJid;
use hearth_service::patch::BookmarkDocument;
use hearth_service::shared_bookmarks::{access_warning, parse_room};
use hearth_state::State;
use hearth_state::rooms::Address;
use hearth_state::shared_bookmarks::Bookmark;

use crate::bodies::shared_bookmarks::{SharedBookmark, SharedBookmarkRequest, SharedBookmarks};
use crate::handlers::patches::suggest_name;
use crate::handlers::prelude::*;
use crate::handlers::representation::PatchBody;

impl Segment for Address {
    const PARAMETER: Parameter = Parameter::text(
        "room",
        "A room, by JID, or by name if it is in the default chat service",
    )
    .example("tea");

    fn parse(text: &str, call: &Call) -> Result<Self> {
        let address = parse_room(text, call.service.domain());
        address.map_err(|invalid| IllegalArgument.with(invalid.to_string(), text))
    }
}

fn item(Path(room): Path<Address>) -> Item {
    Item::Bookmark(room.jid())
}

/// List the shared bookmarks.
#[endpoint(GET "/hearth/v1/bookmarks", BOOKMARKS, key("room"))]
async fn list(call: &Call) -> Result<JsonListing<SharedBookmarks>> {
    let (state, mut bookmarks) = (call.state().await?, Vec::new());
    for (room, bookmark) in state.shared_bookmarks.iter() {
        bookmarks.push(describe(call, &state, room, bookmark));
        // A warning may have to look at every account.
        tokio::task::yield_now().await;
    }
    Ok(JsonListing(SharedBookmarks { bookmarks }))
}

/// Read the shared bookmark of a room.
///
/// # Errors
/// - `SharedBookmarkNotFound`
#[endpoint(GET "/hearth/v1/bookmarks/{room}", BOOKMARKS, version(item))]
async fn get(call: &Call, Path(room): Path<Address>) -> Result<Json<SharedBookmark>> {
    let room = room.jid();
    let state = call.state().await?;

    let bookmark = state.shared_bookmarks.get(&room);
    let bookmark = bookmark.ok_or_else(|| SharedBookmarkNotFound.about(&*room))?;
    Ok(Json(describe(call, &state, &room, bookmark)))
}

/// Create or replace the shared bookmark of a room.
///
/// Replaces the whole bookmark. A room of this server must exist and be persistent; deleting it deletes its bookmark.
///
/// ```json
/// {"name": "Tea room", "groups": ["Night Shift"], "users": ["mira"]}
/// ```
///
/// # Errors
/// - `IllegalArgument`: the room's address or the name is invalid, or the bookmark is for nobody.
/// - `RoomNotFound`
/// - `GroupNotFound`
/// - `UserNotFound`
/// - `RoomNotPersistent`: the room ends when its last occupant leaves.
/// - `TooMany`: there are 1,000 shared bookmarks already, or this one names more than 200 groups and users.
#[endpoint(PUT "/hearth/v1/bookmarks/{room}", BOOKMARKS, version(item))]
async fn set(
    call: &Call,
    Path(room): Path<Address>,
    Json(body): Json<SharedBookmarkRequest>,
) -> Result<Done> {
    let users = body
        .users
        .iter()
        .map(|text| Ok(LocalUser::parse(text, call)?.name));
    let bookmark = Bookmark {
        users: users.collect::<Result<_>>()?,
        name: body.name,
        autojoin: body.autojoin.unwrap_or(true),
        is_for_everyone: body.everyone,
        groups: body.groups.into_iter().map(Arc::from).collect(),
    };
    let bookmarks = &call.service.shared_bookmarks;
    bookmarks.set(&call.caller, room, bookmark).await?;
    Ok(Done)
}

/// Change some settings of the shared bookmark of a room.
///
/// Takes a JSON Merge Patch. With `If-None-Match: *` it creates the bookmark.
///
/// ```json
/// {"autojoin": false, "groups": {"Night Shift": true}, "users": {"mira": null}}
/// ```
///
/// # Errors
/// - `IllegalArgument`: a field is invalid, or the bookmark would be for nobody.
/// - `SharedBookmarkNotFound`
/// - `RoomNotFound`
/// - `GroupNotFound`
/// - `UserNotFound`
/// - `RoomNotPersistent`
/// - `TooMany`
#[endpoint(PATCH "/hearth/v1/bookmarks/{room}", BOOKMARKS, version(item), merge_patch)]
async fn patch(
    call: &Call,
    Path(room): Path<Address>,
    body: PatchBody<BookmarkDocument>,
) -> Result<Done> {
    let jid = room.jid();
    let lists = [("groups", "groups", None), ("users", "users", None)];
    let body = body.resolve(call, &lists, |state| {
        Some(serde_json::json!(describe(
            call,
            state,
            &jid,
            state.shared_bookmarks.get(&jid)?
        )))
    });
    let body = body.await?;

    let patched = call
        .service
        .patches
        .patch_bookmark(&call.caller, &room, &body);
    patched.await.reword(|error| suggest_name(call, error))?;
    Ok(Done)
}

/// Delete the shared bookmark of a room.
///
/// # Errors
/// - `SharedBookmarkNotFound`
#[endpoint(DELETE "/hearth/v1/bookmarks/{room}", BOOKMARKS, version(item))]
async fn delete(call: &Call, Path(room): Path<Address>) -> Result<Done> {
    let bookmarks = &call.service.shared_bookmarks;
    bookmarks.delete(&call.caller, &room).await?;
    Ok(Done)
}

fn describe(call: &Call, state: &State, room: &BareJid, bookmark: &Bookmark) -> SharedBookmark {
    SharedBookmark {
        room: room.to_string(),
        name: bookmark.name.clone(),
        autojoin: bookmark.autojoin,
        everyone: bookmark.is_for_everyone,
        groups: bookmark.groups.iter().map(ToString::to_string).collect(),
        users: bookmark.users.iter().map(ToString::to_string).collect(),
        warning: access_warning(state, call.service.domain(), room, bookmark),
    }
}
