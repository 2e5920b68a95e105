//! Rooms in Hearth's own API, where affiliations are objects keyed by name: `/hearth/v1/rooms`.

use hearth_service::patch::{Document, Patch, RoomDocument};

use super::lookup::{Invite, RoomPath, item};
use super::reads_passwords;
use crate::handlers::patches::{suggest_name, warn_of_unknown_users};
use crate::handlers::prelude::*;

/// Read the settings and affiliations of a room.
///
/// The response is a valid body for `PATCH`.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`
#[endpoint(GET "/hearth/v1/rooms/{roomName}", ROOMS, version(item), strict)]
async fn get(call: &Call, room: RoomPath) -> Result<Json<RoomDocument>> {
    let state = call.state().await?;
    let (_, room) = room.find(&state)?;

    let mut document = RoomDocument::of(room, call.service.domain());
    document.password.take_if(|_| !reads_passwords(call));
    Ok(Json(document))
}

/// Change some settings or affiliations of a room.
///
/// Takes a JSON Merge Patch. With `If-None-Match: *` it creates the room: persistent, public, and owned by `admin`
/// unless the patch says otherwise.
///
/// ```json
/// {"description": "Tea at five", "affiliations": {"mira": "admin", "tobias": null}}
/// ```
///
/// # Errors
/// - `GroupNotFound`
/// - `ServiceNotFound`
/// - `RoomNotFound`
/// - `RoomNotAllowed`
/// - `NotAllowed`: no owner would be left, or there are too many rooms or affiliations.
#[endpoint(PATCH "/hearth/v1/rooms/{roomName}", ROOMS, version(item), merge_patch)]
async fn patch(
    call: &Call,
    room: RoomPath,
    Query(invite): Query<Invite>,
    body: Patch<RoomDocument>,
) -> Result<Done> {
    let invalid = || {
        IllegalArgument.with(
            "The name of the room or of its service is not valid",
            &room.name,
        )
    };
    let address = room.named().address().ok_or_else(invalid)?;

    let patched =
        call.service
            .patches
            .patch_room(&call.caller, &address, &body, invite.send_invitations.0);
    patched.await.reword(|error| match error {
        ServiceError::Refused(Refusal::RoomForbidden(_)) => {
            Some(RoomNotAllowed.with(error.to_string(), &room.name))
        }
        error => suggest_name(call, error),
    })?;

    let mut affiliates = body
        .entries(RoomDocument::USERS)
        .chain(body.entries(RoomDocument::GROUPS));
    if affiliates.next().is_none() {
        call.warn_of_unused(&["sendInvitations"], "without affiliations");
    }

    warn_of_unknown_users(call, &body);
    Ok(Done)
}
