//! Invitations to a chat room.

use hearth_service::rooms::AffiliateName;

use crate::entities::{Invitation, Invitations};
use crate::handlers::messaging::rooms::lookup::{JidOrName, RoomPath, item};
use crate::handlers::prelude::*;

/// Invite a user or a group.
///
/// # Errors
/// - `IllegalArgument`, `Unable to parse value as jid: …`
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
/// - `NotAllowed`: the invitee's offline queue is full.
#[endpoint(POST "/plugins/restapi/v1/chatrooms/{roomName}/invite/{jid}", ROOMS, version(item))]
async fn one(
    call: &Call,
    room: RoomPath,
    Path(JidOrName(jid)): Path<JidOrName>,
    Body(body): Body<Invitation>,
) -> Result<Done> {
    let invitations = body.map(|invitation| Invitations {
        jids_to_invite: Some(vec![jid]),
        reason: invitation.reason,
    });
    many(call, room, Body(invitations)).await
}

/// Invite several users or groups.
///
/// Offline users receive the invitation at their next login. Inviting a group invites everyone in it. An invitation
/// does not grant membership, and Hearth does not check whether the invitee may join.
///
/// # Errors
/// - `IllegalArgument`, `Unable to parse value as jid: …`: no invitations are sent.
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
/// - `NotAllowed`: every invitee's offline queue is full. If only some are full, the request succeeds, and its audit
///   entry says for how many.
#[endpoint(POST "/plugins/restapi/v1/chatrooms/{roomName}/invite", ROOMS, version(item))]
async fn many(call: &Call, room: RoomPath, Body(body): Body<Invitations>) -> Result<Done> {
    let (rooms, named) = (&call.service.rooms, room.named());
    let name = named.display_name();
    let body = body.ok_or_else(|| IllegalArgument.with("Could not invite user", name))?;
    let jids = body.jids_to_invite.unwrap_or_default();

    call.warn_of(|state| {
        let reading = |text| AffiliateName::Any(text).reading(state, call.service.domain(), None);
        call.doubtful_names(
            state,
            jids.iter()
                .filter_map(|text| Some((text.as_str(), reading(text)?))),
        )
    })
    .await;

    let sent = rooms.invite(&call.caller, &named, &jids, body.reason).await;
    sent.reword(|error| room.error(error, name))?;
    Ok(Done)
}
