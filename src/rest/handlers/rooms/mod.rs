//! Chat rooms.

pub mod bulk;
pub mod documents;
pub(super) mod lookup;
mod wire;

use hearth_base::jid::Localpart;
use hearth_base::scopes::{Area, Scope};
use hearth_service::Invalid;
use hearth_service::names::Named;
use hearth_service::rooms::RoomForm;
use hearth_service::rooms::{NamedRoom, listed_reading};
use hearth_state::State;
use hearth_state::affiliations::Affiliate;
use hearth_state::rooms::{AllowPm, Room};
use hearth_state::services::domain_of;
use lookup::{Invite, RoomPath, ServiceName, item};

use super::prelude::*;
use crate::entities::{ChatRoom, ChatRooms};

const NOT_CREATED: &str = "Could not create the channel";
const NOT_UPDATED: &str = "Could not update the channel";

#[derive(Parameters)]
struct Filter {
    /// `public` for listed rooms, which is the default, or `all`.
    r#type: Option<String>,
    /// Only rooms whose name or natural name contains this.
    search: String,
}

impl Filter {
    fn into_predicate(self) -> impl Fn(&str, &Room) -> bool {
        // A text that is not valid in a room name can still match a natural name.
        let (localpart, text) = (Localpart::parse(&self.search), self.search.to_lowercase());
        move |name, room| {
            let is_listed = match self.r#type.as_deref() {
                None | Some("public") => room.settings.public,
                Some(other) => other == "all",
            };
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
/// Sorted by name. `search` is a case-insensitive match on `roomName` and `naturalName`. A `type` other than `public`
/// or `all` returns an empty list.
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
/// Requires `roomName`. **An existing room is replaced,** also with status 201; its occupants and history are kept.
///
/// **Omitted fields are reset** to false, 0 or empty, except that `allowPM` becomes `anyone`, `creationDate` is kept,
/// and the owner is `admin`. A minimal body therefore creates a hidden room that is destroyed when its last occupant
/// leaves. A negative `maxUsers` means no limit, and an unknown `allowPM` is read as `anyone`. In `owners`, `admins`,
/// `members` and `outcasts`, a string with a dot may be a domain. Listing the same JID in two of them is an error; for
/// a name without a domain, the first list wins.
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
/// - `RoomNotAllowed`, `Could not create the channel`
/// - `ServiceNotFound`
/// - `NotAllowed`, `Could not create the channel`: a JID is in two lists, no owner would be left, or there are too many
///   rooms or affiliations.
#[endpoint(POST "/plugins/restapi/v1/chatrooms", ROOMS)]
async fn create(
    call: &Call,
    Query(service): Query<ServiceName>,
    Query(invite): Query<Invite>,
    Body(body): Body<ChatRoom<'static>>,
) -> Result<Created> {
    let form = wire::form(body.ok_or_else(|| IllegalArgument.with(NOT_CREATED, ""))?);
    let room = RoomPath::new(call, service, form.shown_name().unwrap_or_default());
    Ok(Created(put(call, &room, form, invite, NOT_CREATED).await?))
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
/// Works like `POST /chatrooms`, with status 200 and the error message `Could not update the channel`, so it also
/// **creates a missing room**. With `If-None-Match: *` it creates a room but never replaces one. A room cannot be
/// renamed.
///
/// # Errors
/// - `IllegalArgument`, `Could not update the channel. The room name is different to the entity room name.`
/// - `IllegalArgument`, `Could not update the channel: …`, or `Unable to parse value as jid: …`
/// - `RoomNotAllowed`, `Could not update the channel`
/// - `ServiceNotFound`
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
    put(call, &room, form, invite, NOT_UPDATED).await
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
    invite: Invite,
    failure: &'static str,
) -> Result<Done> {
    let (rooms, service) = (&call.service.rooms, room.service.as_str());
    let name = form.shown_name().unwrap_or_default();
    call.warn_of(|state| likely_mistakes(call, state, service, &form))
        .await;

    let stored = rooms.put_room(&call.caller, service, form, invite.send_invitations.0);
    stored.await.reword(|error| match error {
        ServiceError::Refused(Refusal::RoomForbidden(_)) => {
            Some(RoomNotAllowed.with(failure, name))
        }
        ServiceError::Refused(
            Refusal::AffiliatesTwice(_) | Refusal::LastOwner | Refusal::TooMany(_),
        ) => Some(NotAllowed.with(failure, name)),
        ServiceError::Invalid(Invalid::ServiceName(service)) => {
            Some(IllegalArgument.with(format!("{failure}: {error}"), service))
        }
        ServiceError::Invalid(Invalid::Missing(_) | Invalid::RoomName(_) | Invalid::Role(_)) => {
            Some(IllegalArgument.with(format!("{failure}: {error}"), name))
        }
        error => room.error(error, &name),
    })?;
    Ok(Done)
}

/// COMPAT(openfire): these mistakes are no errors.
fn likely_mistakes(call: &Call, state: &State, service: &str, form: &RoomForm) -> Vec<String> {
    let own = call.service.domain();
    let mut found = Vec::new();

    if domain_of(service, own).is_some_and(|domain| state.services.get(&domain).is_none()) {
        found.push(format!(
            "this creates the chat service {service}, which cannot be deleted"
        ));
    }

    let is_unknown = |name: &&str| !AllowPm::from_name(name).as_str().eq_ignore_ascii_case(name);
    if let Some(name) = form.allow_pm.as_deref().filter(is_unknown) {
        found.push(format!("allowPM cannot be {name}, and is set to anyone"));
    }

    let lists = [&form.owners, &form.admins, &form.members, &form.outcasts];
    let is_known = |name: &String| {
        name.contains('@')
            || state.groups.contains(name)
            || state
                .rooms
                .banning(&Affiliate::Group(name.clone()))
                .next()
                .is_some()
    };
    if let Some(name) = lists
        .iter()
        .flat_map(|list| &list.groups)
        .find(|name| !is_known(name))
    {
        found.push(format!(
            "there is no group {name}, so it is stored as a user"
        ));
    }

    // Clients write back the entries that they have read.
    let stored = NamedRoom::new(service, form.name.as_deref().unwrap_or_default(), own).find(state);
    let is_new = |named: &Named| {
        !stored
            .as_ref()
            .is_ok_and(|(_, room)| room.affiliations.of(&named.affiliate(own)).is_some())
    };
    let users = lists.iter().flat_map(|list| &list.users);
    let users = users.filter_map(|text| {
        Some((
            text.as_str(),
            listed_reading(text, state, own).filter(is_new)?,
        ))
    });
    found.extend(call.doubtful_names(state, users));
    found
}
