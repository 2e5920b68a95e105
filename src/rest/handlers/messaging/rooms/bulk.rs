//! Bulk room creation, and the endpoints of a room that is itself named `bulk`.

use hearth_service::Invalid;
use hearth_service::rooms::RoomForm;

use super::lookup::{self, Invite, RoomPath, ServiceName};
use super::{NOT_CREATED, View, kept_warning, unknown_names, wire};
use crate::entities::{ChatRoom, ChatRooms, Entity, RoomResult, RoomResults};
use crate::handlers::prelude::*;

/// How many warnings of one kind a response has at most, because proxies limit the size of headers.
const WARNINGS_MAX: usize = 5;

/// A body with many rooms, to which the larger size limit applies.
struct Forms(Vec<RoomForm>);

impl Extract for Forms {
    const INPUTS: &[Input] = &[Input::Body(RequestKind::Bulk(ChatRooms::NAME))];

    fn extract(call: &Call) -> Result<Self> {
        let Body(body) = Body::<ChatRooms>::extract(call)?;
        let body = body.ok_or_else(|| IllegalArgument.with(NOT_CREATED, ""))?;
        let rooms = body.chat_rooms.into_iter().flatten();
        Ok(Self(rooms.map(wire::form).collect()))
    }
}

/// Create or replace many rooms.
///
/// Applies `POST /chatrooms` to each room and returns a result for each. A rejected room does not affect the others;
/// its `message` begins with `Room creation failed due to`. `servicename` and `sendInvitations` apply to all rooms.
#[endpoint(POST "/plugins/restapi/v1/chatrooms/bulk", ROOMS)]
async fn create(
    call: &Call,
    Query(service): Query<ServiceName>,
    Query(invite): Query<Invite>,
    Forms(forms): Forms,
) -> Result<Encoded<RoomResults>> {
    call.warn_of(|state| {
        let of_room = |form| unknown_names(call, state, service.as_str(), form);
        first_distinct(forms.iter().flat_map(of_room))
    })
    .await;

    let names: Vec<_> = forms.iter().map(RoomForm::shown_name).collect();
    let rooms = &call.service.rooms;
    let Flag(invite) = invite.send_invitations;
    let outcomes = rooms.put_rooms(&call.caller, service.as_str(), forms, invite);

    let mut results = RoomResults::default();
    let mut warnings = Vec::new();
    for (room_name, outcome) in names.into_iter().zip(outcomes.await?) {
        if let (Some(name), Ok(kept)) = (&room_name, &outcome) {
            warnings.extend(kept_warning(name, kept));
        }

        let (list, result_type) = match outcome {
            Ok(_) => (&mut results.success, "Success"),
            Err(_) => (&mut results.failure, "Failure"),
        };
        list.push(RoomResult {
            room_name,
            result_type: Some(result_type.to_owned()),
            message: Some(match outcome {
                Ok(_) => "Room was successfully created".to_owned(),
                Err(error) => format!("Room creation failed due to {}", reason(&error)),
            }),
        });
    }

    for warning in first_distinct(warnings) {
        call.headers.warn(&warning);
    }
    Ok(call.encode(&results))
}

fn first_distinct(all: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut found = Vec::new();
    for warning in all {
        if found.contains(&warning) {
            continue;
        }
        if found.len() == WARNINGS_MAX {
            found.push("further warnings are omitted".to_owned());
            break;
        }
        found.push(warning);
    }
    found
}

/// Why a room could not be created, with Openfire's message where there is one.
fn reason(error: &ServiceError) -> String {
    match error {
        ServiceError::Refused(Refusal::AffiliatesTwice(jids)) => {
            format!(
                "ConflictException: The requested room defines duplicate affiliations for the following entities: {}",
                jids.join(", ")
            )
        }
        ServiceError::Refused(Refusal::LastOwner) => "ConflictException: null".to_owned(),
        ServiceError::Refused(Refusal::RoomForbidden(_)) => "NotAllowedException: null".to_owned(),
        ServiceError::Refused(Refusal::NotAnEntity(entry))
        | ServiceError::Invalid(Invalid::Jid(entry)) => {
            format!("IllegalArgumentException: Unable to parse value as jid: {entry}")
        }
        ServiceError::Invalid(invalid) => format!("IllegalArgumentException: {invalid}"),
        other => other.to_string(),
    }
}

/// The room named `bulk`.
struct BulkRoom(RoomPath);

impl Extract for BulkRoom {
    const INPUTS: &[Input] = Query::<ServiceName>::INPUTS;

    fn extract(call: &Call) -> Result<Self> {
        let Query(service) = Query::extract(call)?;
        Ok(Self(RoomPath::new(call, service, "bulk".to_owned())))
    }
}

fn item(BulkRoom(room): BulkRoom) -> Option<Item> {
    lookup::item(room)
}

/// Read the room named bulk.
///
/// For every method except `POST`, `bulk` is an ordinary room name.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
#[endpoint(GET "/plugins/restapi/v1/chatrooms/bulk", ROOMS, version(item))]
async fn get(call: &Call, room: BulkRoom, view: Query<View>) -> Result<Encoded<ChatRoom<'static>>> {
    super::get(call, room.0, view).await
}

/// Create or replace the room named bulk.
///
/// # Errors
/// - `IllegalArgument`
/// - `NotPermitted`
/// - `ServiceNotFound`
/// - `GroupNotFound`
/// - `NotAllowed`: a JID is in two lists, no owner would be left, or there are too many rooms or affiliations.
#[endpoint(PUT "/plugins/restapi/v1/chatrooms/bulk", ROOMS, version(item))]
async fn update(
    call: &Call,
    room: BulkRoom,
    invite: Query<Invite>,
    body: Body<ChatRoom<'static>>,
) -> Result<Done> {
    super::update(call, room.0, invite, body).await
}

/// Destroy the room named bulk.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
#[endpoint(DELETE "/plugins/restapi/v1/chatrooms/bulk", ROOMS, version(item))]
async fn delete(call: &Call, room: BulkRoom) -> Result<Done> {
    super::delete(call, room.0).await
}
