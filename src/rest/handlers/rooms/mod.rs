//! Chat rooms.

mod bulk;
mod lookup;
mod wire;

use actix_web::http::StatusCode;
pub(crate) use bulk::{
    create as create_many, delete as delete_bulk, get as get_bulk, update as update_bulk,
};
use hearth_base::jid::Localpart;
use hearth_base::scopes::{Area, Scope};
use hearth_service::rooms::RoomForm;
use hearth_service::{Invalid, ServiceError};
use hearth_state::Refusal;
use hearth_state::rooms::Room;
use hearth_state::services::domain_of;
pub(crate) use lookup::{common_error, named_room, room};

pub(crate) use crate::entities::ChatRoom as Entity;
use crate::entities::ChatRooms;
use crate::request::error::{ApiError, Result, map};
use crate::request::{CREATED, Call, DONE, Response, listing};

const CREATE: &str = "Could not create the channel";
const UPDATE: &str = "Could not update the channel";
const DIFFERENT: &str =
    "Could not update the channel. The room name is different to the entity room name.";
const NOT_ALLOWED: &str = "NotAllowedException";

/// Which rooms are listed.
struct Filter {
    kind: Kind,
    search: Option<Search>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    All,
    Public,
    /// The query has a `type` that Openfire does not know.
    Unknown,
}

/// A text that the name or the natural name must contain.
struct Search {
    /// `None` if the text is not valid in a room name. It can still match a natural name.
    name: Option<Localpart>,
    /// In lower case.
    natural: String,
}

impl Filter {
    fn new(call: &Call) -> Self {
        let search = call.query.get("search").filter(|search| !search.is_empty());
        Self {
            kind: match call.query.get("type") {
                None | Some("public") => Kind::Public,
                Some("all") => Kind::All,
                Some(_) => Kind::Unknown,
            },
            search: search.map(|text| Search {
                name: Localpart::parse(text).ok(),
                natural: text.to_lowercase(),
            }),
        }
    }

    fn matches(&self, name: &str, room: &Room) -> bool {
        let is_listed = match self.kind {
            Kind::All => true,
            Kind::Public => room.settings.public,
            Kind::Unknown => false,
        };
        let is_found = |search: &Search| search.matches(name, room);
        is_listed && self.search.as_ref().is_none_or(is_found)
    }
}

impl Search {
    fn matches(&self, name: &str, room: &Room) -> bool {
        let in_name = |search: &Localpart| name.contains(search.as_str());
        let in_natural = |name: &str| name.to_lowercase().contains(&self.natural);
        let natural = room.settings.natural_name.as_deref();
        self.name.as_ref().is_some_and(in_name) || natural.is_some_and(in_natural)
    }
}

/// `GET /chatrooms`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let service_name = lookup::service(&call);
    let service = domain_of(service_name, call.service.domain())
        .filter(|service| state.services.get(service).is_some());
    let service = service.ok_or_else(|| lookup::no_service(service_name))?;
    let (filter, expand) = (Filter::new(&call), call.query.flag("expandGroups"));
    let redact = redactor(&call);
    Ok(listing::records::<ChatRooms, _>(
        call.accept,
        move |after, chunk| {
            chunk.fill(state.rooms.after(&service, after), |name, room| {
                let matches = filter.matches(name, room);
                matches.then(|| redact(wire::entity(&state, name, room, expand)))
            })
        },
    ))
}

/// `POST /chatrooms`
pub(crate) async fn create(call: Call) -> Result<Response> {
    let room = call
        .read::<Entity>()?
        .ok_or_else(|| ApiError::illegal(CREATE, ""))?;
    let form = wire::form(room);
    let room_name = form.shown_name().unwrap_or_default();
    put(&call, form, CREATE, &room_name).await?;
    Ok(CREATED)
}

/// `GET /chatrooms/{roomName}`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let (address, room) = room(&call, &state)?;
    let expand = call.query.flag("expandGroups");
    let entity = wire::entity(&state, &address.room, room, expand);
    Ok(call.entity(&redactor(&call)(entity)))
}

/// Redacts a room for the caller: an API key that cannot change rooms gets no passwords.
fn redactor(call: &Call) -> impl Fn(Entity<'_>) -> Entity<'_> + use<> {
    let sees_passwords = call.caller.has_scope(Scope {
        area: Area::Rooms,
        writes: true,
    });
    move |room| Entity {
        password: room.password.filter(|_| sees_passwords),
        ..room
    }
}

/// `PUT /chatrooms/{roomName}`
pub(crate) async fn update(call: Call) -> Result<Response> {
    let room = named_room(&call);
    let body = call.read::<Entity>()?;
    let form = wire::form(body.ok_or_else(|| ApiError::illegal(UPDATE, room.display_name()))?);
    if !room.is_valid() || form.shown_name().as_deref() != Some(room.display_name()) {
        return Err(ApiError::illegal(DIFFERENT, room.display_name()));
    }
    put(&call, form, UPDATE, room.display_name()).await?;
    Ok(DONE)
}

/// `DELETE /chatrooms/{roomName}`
pub(crate) async fn delete(call: Call) -> Result<Response> {
    let room = named_room(&call);
    let destroyed = call.service.rooms.destroy_room(&call.caller, &room).await;
    destroyed.map_err(|error| map(error, |error| common_error(&call, error, call.param(0))))?;
    Ok(DONE)
}

async fn put(call: &Call, form: RoomForm, message: &'static str, room_name: &str) -> Result<()> {
    let (service, invite) = (lookup::service(call), call.query.flag("sendInvitations"));
    let put = call
        .service
        .rooms
        .put_room(&call.caller, service, form, invite)
        .await;
    put.map_err(|error| {
        map(error, |error| {
            creation_error(call, error, message, room_name)
        })
    })
}

/// Maps the errors of `POST /chatrooms`.
fn creation_error(
    call: &Call,
    error: &ServiceError,
    message: &'static str,
    room_name: &str,
) -> Option<ApiError> {
    match error {
        ServiceError::Refused(Refusal::RoomForbidden(_)) => Some(ApiError::new(
            StatusCode::FORBIDDEN,
            NOT_ALLOWED,
            message,
            room_name,
        )),
        ServiceError::Refused(
            Refusal::AffiliatesTwice(_) | Refusal::LastOwner | Refusal::TooMany(_),
        ) => Some(ApiError::conflict(NOT_ALLOWED, message, room_name)),
        ServiceError::Invalid(Invalid::ServiceName(service_name)) => Some(ApiError::illegal(
            format!("{message}: {error}"),
            service_name,
        )),
        ServiceError::Invalid(Invalid::Missing(_) | Invalid::RoomName(_) | Invalid::Role(_)) => {
            Some(ApiError::illegal(format!("{message}: {error}"), room_name))
        }
        error => common_error(call, error, room_name),
    }
}
