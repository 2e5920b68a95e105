//! Chat rooms.

pub mod bulk;
pub mod documents;
pub(super) mod lookup;
mod wire;

use hearth_base::jid::Localpart;
use hearth_base::scopes::{Area, Scope};
use hearth_service::Invalid;
use hearth_service::rooms::{Intent, RoomForm};
use hearth_state::State;
use hearth_state::rooms::Room;
use hearth_state::services::domain_of;
use lookup::{Invite, RoomPath, ServiceName, item};

use crate::entities::{ChatRoom, ChatRooms};
use crate::handlers::patches::suggest_name;
use crate::handlers::prelude::*;

const NOT_CREATED: &str = "Could not create the channel";
const NOT_UPDATED: &str = "Could not update the channel";

#[derive(Parameters)]
struct Filter {
    /// `public` for listed rooms, which is the default, or `all`.
    r#type: RoomType,
    /// Only rooms whose name or natural name contains this.
    search: String,
}

#[derive(PartialEq)]
enum RoomType {
    Public,
    All,
}

impl QueryValue for RoomType {
    const TYPE: ValueType = ValueType::OneOf(&["public", "all"]);

    /// The pipeline has refused other values.
    fn read(query: &QueryString, name: &str) -> Result<Self> {
        Ok(match query.get(name) {
            Some("all") => Self::All,
            _ => Self::Public,
        })
    }
}

impl Filter {
    fn into_predicate(self) -> impl Fn(&str, &Room) -> bool {
        // A text that is not valid in a room name can still match a natural name.
        let (localpart, text) = (Localpart::parse(&self.search), self.search.to_lowercase());
        move |name, room| {
            let is_listed = room.settings.public || self.r#type == RoomType::All;
            let natural_name = room.settings.natural_name.as_deref();
            is_listed
                && (text.is_empty()
                    || localpart.as_deref().is_ok_and(|part| name.contains(part))
                    || natural_name.is_some_and(|name| name.to_lowercase().contains(&text)))
        }
    }
}

#[derive(Parameters)]
struct View {
    /// Whether the members of affiliated groups are listed among the users.
    expand_groups: Flag,
}

/// List the rooms of a service.
///
/// Sorted by name. `search` is a case-insensitive match on `roomName` and `naturalName`.
///
/// # Errors
/// - `ServiceNotFound`
#[endpoint(GET "/plugins/restapi/v1/chatrooms", ROOMS, key("roomName"))]
async fn list(
    call: &Call,
    Query(service): Query<ServiceName>,
    Query(filter): Query<Filter>,
    Query(view): Query<View>,
) -> Result<Listing<ChatRooms>> {
    if !reads_passwords(call) {
        call.refuse_comparisons(&["password"], CHANGE_ROOMS)?;
    }

    let state = call.state().await?;
    let service = domain_of(service.as_str(), call.service.domain())
        .filter(|domain| state.services.get(domain).is_some())
        .ok_or_else(|| ServiceNotFound.about(service.as_str()))?;
    let (matches, redact) = (filter.into_predicate(), redactor(call));
    Ok(listing::records(call.accept, move |after, chunk| {
        chunk.fill(state.rooms.after(&service, after), |name, room| {
            matches(name, room)
                .then(|| redact(wire::entity(&state, name, room, view.expand_groups.0)))
        })
    }))
}

/// Create or replace a room.
///
/// Requires `roomName`. In a new room, omitted fields are false, 0 or empty, and `allowPM` is `anyone`. A minimal body
/// therefore creates a hidden room that is destroyed when its last occupant leaves. If `owners` lists nobody, an
/// administrator becomes an owner. A negative `maxUsers` means no limit.
///
/// **An existing room is overwritten** as by `PUT`, also with status 201. The request is refused if it would open that room,
/// lift a ban or end its persistence.
///
/// In `owners`, `admins`, `members` and `outcasts`, a name is the account that has it, and never a group. If there is no
/// such account, a name with a dot is a domain. A domain that the list already has stays one. Listing the same JID in two
/// lists is an error; between a name and its JID, the first list wins, unless the other is a ban. The lists of groups take
/// only groups that exist, in any letter case.
///
/// A missing chat service is created, unless the property `plugin.restapi.muc.create-missing-services.enabled` is
/// `false`. Anyone can be the first owner of a new room, unless `xmpp.muc.create.anyone` is `true`. In that case the
/// owner must be listed in `xmpp.muc.create.jid` or `xmpp.muc.sysadmin.jid`, or be any registered user if
/// `xmpp.muc.create.all-registered` is set.
///
/// With `sendInvitations`, everyone who gains an affiliation is invited, except outcasts and the first owner of a new
/// room. The reason is `You are member of room tea`, with `owner` or `admin` where that applies.
///
/// # Errors
/// - `IllegalArgument`, `Could not create the channel: …`: the name is missing or invalid, or a role or the name of the
///   service is invalid. Alternatively, the message names the field that is too long.
/// - `IllegalArgument`, `Unable to parse value as jid: …`
/// - `NotPermitted`, `Could not create the channel`
/// - `ServiceNotFound`
/// - `GroupNotFound`
/// - `NotAllowed`, `Could not create the channel`: a JID is in two lists, or there are too many rooms or affiliations.
///   Alternatively, the message says that no owner would be left, or that the existing room would be weakened.
#[endpoint(POST "/plugins/restapi/v1/chatrooms", ROOMS)]
async fn create(
    call: &Call,
    Query(service): Query<ServiceName>,
    Query(invite): Query<Invite>,
    Body(body): Body<ChatRoom<'static>>,
) -> Result<Created> {
    let form = wire::form(body.ok_or_else(|| IllegalArgument.with(NOT_CREATED, ""))?);
    let room = RoomPath::new(call, service, form.shown_name().unwrap_or_default());
    Ok(Created(
        put(call, &room, form, Intent::Create, invite).await?,
    ))
}

/// Read a room.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
#[endpoint(GET "/plugins/restapi/v1/chatrooms/{roomName}", ROOMS, version(item))]
async fn get(
    call: &Call,
    room: RoomPath,
    Query(view): Query<View>,
) -> Result<Encoded<ChatRoom<'static>>> {
    let state = call.state().await?;
    let (address, room) = room.find(&state)?;
    let entity = wire::entity(&state, &address.room, room, view.expand_groups.0);
    Ok(call.encode(&redactor(call)(entity)))
}

const CHANGE_ROOMS: Scope = Scope {
    area: Area::Rooms,
    writes: true,
};

/// An API key that cannot change rooms gets no passwords.
fn reads_passwords(call: &Call) -> bool {
    call.caller.has_scope(CHANGE_ROOMS)
}

fn redactor(call: &Call) -> impl Fn(ChatRoom<'_>) -> ChatRoom<'_> + use<> {
    let sees_passwords = reads_passwords(call);
    move |room| ChatRoom {
        password: room.password.filter(|_| sees_passwords),
        ..room
    }
}

/// Create or replace a room.
///
/// Takes the body of `POST /chatrooms`, and also **creates a missing room**. With `If-None-Match: *` it creates a room but
/// never replaces one. A room cannot be renamed, and keeps its occupants, its history and its `creationDate`.
///
/// **Omitted fields are reset, unless that would weaken the room.** These stay, and a `Warning` header names them:
/// `password`, `maxUsers`, `persistent`, `logEnabled`, `loginRestrictedToNickname`, `membersOnly`, `moderated`,
/// `broadcastPresenceRoles`, `allowPM`, the owners and the bans. Admins and members stay only if the body has no list of
/// users or groups at all. Whoever the body lists leaves the list that they were in. `null` counts as omitted; to clear a
/// field, send `false`, 0, an empty string or an empty list.
///
/// # Errors
/// - `IllegalArgument`, `Could not update the channel. The room name is different to the entity room name.`
/// - `IllegalArgument`, `Could not update the channel: …`, or `Unable to parse value as jid: …`
/// - `NotPermitted`, `Could not update the channel`
/// - `ServiceNotFound`
/// - `GroupNotFound`
/// - `NotAllowed`, `Could not update the channel`: a JID is in two lists, no owner would be left, or there are too many
///   rooms or affiliations.
#[endpoint(PUT "/plugins/restapi/v1/chatrooms/{roomName}", ROOMS, version(item))]
async fn update(
    call: &Call,
    room: RoomPath,
    Query(invite): Query<Invite>,
    Body(body): Body<ChatRoom<'static>>,
) -> Result<Done> {
    let named = room.named();
    let name = named.display_name();
    let form = wire::form(body.ok_or_else(|| IllegalArgument.with(NOT_UPDATED, name))?);
    if !named.is_valid() || form.shown_name().as_deref() != Some(name) {
        let message = format!("{NOT_UPDATED}. The room name is different to the entity room name.");
        return Err(IllegalArgument.with(message, name));
    }
    put(call, &room, form, Intent::Replace, invite).await
}

/// Destroy a room.
///
/// The occupants are notified and the history is deleted. If the property `xmpp.muc.room.retireOnDeletion` is set, the
/// name cannot be reused.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
#[endpoint(DELETE "/plugins/restapi/v1/chatrooms/{roomName}", ROOMS, version(item))]
async fn delete(call: &Call, room: RoomPath) -> Result<Done> {
    let rooms = &call.service.rooms;
    let destroyed = rooms.destroy_room(&call.caller, &room.named()).await;
    destroyed.reword(|error| room.error(error, &room.name))?;
    Ok(Done)
}

async fn put(
    call: &Call,
    room: &RoomPath,
    form: RoomForm,
    intent: Intent,
    invite: Invite,
) -> Result<Done> {
    let (rooms, service) = (&call.service.rooms, room.service.as_str());
    let name = form.shown_name().unwrap_or_default();
    let failure = match intent {
        Intent::Create => NOT_CREATED,
        Intent::Replace => NOT_UPDATED,
    };
    call.warn_of(|state| unknown_names(call, state, service, &form))
        .await;

    let Flag(invite) = invite.send_invitations;
    let stored = rooms.put_room(&call.caller, service, form, intent, invite);
    let kept = stored.await.reword(|error| match error {
        ServiceError::Refused(Refusal::RoomForbidden(_)) => Some(NotPermitted.with(failure, &name)),
        ServiceError::Refused(Refusal::AffiliatesTwice(_) | Refusal::TooMany(_)) => {
            Some(NotAllowed.with(failure, &name))
        }
        ServiceError::Refused(Refusal::LastOwner) => {
            let message = format!("{failure}: {error}; name one in owners");
            Some(NotAllowed.with(message, &name))
        }
        ServiceError::Refused(Refusal::CreationWeakensRoom) => {
            Some(NotAllowed.with(format!("{failure}: {error}"), &name))
        }
        ServiceError::Refused(Refusal::GroupNotFound(_)) => suggest_name(call, error),
        ServiceError::Invalid(Invalid::ServiceName(service)) => {
            Some(IllegalArgument.with(format!("{failure}: {error}"), service))
        }
        ServiceError::Invalid(Invalid::Missing(_) | Invalid::RoomName(_) | Invalid::Role(_)) => {
            Some(IllegalArgument.with(format!("{failure}: {error}"), &name))
        }
        error => room.error(error, &name),
    })?;

    if let Some(warning) = kept_warning(&name, &kept) {
        call.headers.warn(&warning);
    }
    Ok(Done)
}

/// Openfire would have reset these fields, which a script may rely on.
fn kept_warning(room: &str, kept: &[String]) -> Option<String> {
    let fields = kept.join(", ");
    (!kept.is_empty()).then(|| format!("the room {room} keeps what the request omits: {fields}"))
}

/// Warnings about a service or users that do not exist. That is no error, because scripts create rooms first.
fn unknown_names(call: &Call, state: &State, service: &str, form: &RoomForm) -> Vec<String> {
    let own = call.service.domain();
    let mut found = Vec::new();

    if domain_of(service, own).is_some_and(|domain| state.services.get(&domain).is_none()) {
        found.push(format!(
            "this creates the chat service {service}, which cannot be deleted"
        ));
    }

    found.extend(call.doubtful_names(state, form.new_users(service, state, own)));
    found
}
