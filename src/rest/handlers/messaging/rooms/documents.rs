//! Rooms in Hearth's own API, where affiliations are objects keyed by name: `/hearth/v1/rooms`.

use hearth_service::patch::{Document, Patch, RoomDocument};
use hearth_state::services::domain_of;

use super::lookup::{Invite, RoomPath, ServiceName, item};
use super::reads_passwords;
use crate::bodies::rooms::{RoomSummaries, RoomSummary};
use crate::handlers::patches::{suggest_name, warn_of_unknown_users};
use crate::handlers::prelude::*;

/// List the rooms of a chat service.
///
/// Includes the unlisted and the temporary rooms.
///
/// # Errors
/// - `ServiceNotFound`
#[endpoint(GET "/hearth/v1/rooms", ROOMS, key("name"))]
async fn list(
    call: &Call,
    Query(service): Query<ServiceName>,
) -> Result<JsonListing<RoomSummaries>> {
    let state = call.state().await?;
    let domain = domain_of(service.as_str(), call.service.domain());
    let domain = domain.filter(|domain| state.services.get(domain).is_some());
    let domain = domain.ok_or_else(|| ServiceNotFound.about(service.as_str()))?;

    let rooms = state
        .rooms
        .after(&domain, None)
        .map(|(name, room)| RoomSummary {
            name: name.to_string(),
            natural_name: room.settings.natural_name.as_deref().map(str::to_owned),
            persistent: room.settings.persistent,
            public_room: room.settings.public,
            members_only: room.settings.members_only,
            occupants: room.occupant_count(),
        });
    Ok(JsonListing(RoomSummaries {
        rooms: rooms.collect(),
    }))
}

/// Read the settings and affiliations of a room.
///
/// The response is a valid body for `PATCH`.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`
#[endpoint(GET "/hearth/v1/rooms/{roomName}", ROOMS, version(item))]
async fn get(call: &Call, room: RoomPath) -> Result<Json<RoomDocument>> {
    let state = call.state().await?;
    let (_, room) = room.find(&state)?;

    let mut document = RoomDocument::of(room, call.service.domain());
    document.password.take_if(|_| !reads_passwords(call));
    Ok(Json(document))
}

/// Change some settings or affiliations of a room.
///
/// Takes a JSON Merge Patch. With `If-None-Match: *` it creates the room: persistent, public, with an archive, and owned
/// by an administrator, unless the patch says otherwise.
///
/// ```json
/// {"description": "Tea at five", "affiliations": {"mira": "admin", "tobias": null}}
/// ```
///
/// # Errors
/// - `GroupNotFound`
/// - `ServiceNotFound`
/// - `RoomNotFound`
/// - `NotPermitted`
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
            Some(NotPermitted.with(error.to_string(), &room.name))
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

/// Destroy a room.
///
/// Works like the Openfire endpoint.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`
#[endpoint(DELETE "/hearth/v1/rooms/{roomName}", ROOMS, version(item))]
async fn delete(call: &Call, room: RoomPath) -> Result<Done> {
    let destroyed = call
        .service
        .rooms
        .destroy_room(&call.caller, &room.named())
        .await;
    destroyed.reword(|error| room.error(error, &room.name))?;
    Ok(Done)
}
