//! Affiliations with a chat room.

use hearth_service::rooms::{AffiliateName, GrantOptions};
use hearth_state::affiliations::Affiliation;

use crate::entities::{Admins, AffiliationList, Format, Members, Outcasts, Owners};
use crate::handlers::messaging::rooms::lookup::{Invite, JidOrName, RoomPath, item};
use crate::handlers::prelude::*;

text_segment! {
    /// A group
    Group = "groupname", example "Night Shift"
}

impl Segment for AffiliationList {
    const PARAMETER: Parameter = Parameter::new(
        "affiliation",
        "One of the four affiliation lists of a room",
        ValueType::OneOf(&["owners", "admins", "members", "outcasts"]),
    )
    .example("members");

    fn parse(text: &str, call: &Call) -> Result<Self> {
        Self::from_segment(text).ok_or_else(|| NotFound.about(&call.path))
    }
}

const fn affiliation(list: AffiliationList) -> Affiliation {
    match list {
        AffiliationList::Owners => Affiliation::Owner,
        AffiliationList::Admins => Affiliation::Admin,
        AffiliationList::Members => Affiliation::Member,
        AffiliationList::Outcasts => Affiliation::Outcast,
    }
}

/// A request body, which is keyed by the list that the path names.
struct Entries(Vec<String>);

impl Extract for Entries {
    const INPUTS: &[Input] = Body::<Members>::INPUTS;

    fn extract(call: &Call) -> Result<Self> {
        let (room, Path::<AffiliationList>(list)) =
            (RoomPath::extract(call)?, Path::extract(call)?);
        let entries = call.decode(|body, format, limits| list.decode(body, format, limits))?;
        entries.map(Self).ok_or_else(|| {
            let message = format!("No {}s were given", list.singular());
            IllegalArgument.with(message, room.named().display_name())
        })
    }
}

impl Entries {
    fn names(&self) -> Vec<AffiliateName<'_>> {
        self.0.iter().map(|name| AffiliateName::Any(name)).collect()
    }
}

/// A response body, which is keyed by its list.
pub(crate) struct Affiliates(pub AffiliationList, pub Vec<String>, pub Format);

impl Reply for Affiliates {
    const BODY: ResponseKind = Listing::<Members>::BODY;
    const IS_LIST: bool = true;

    fn into_response(self) -> Result<Response> {
        use listing::buffered;
        let Self(list, jids, format) = self;
        match list {
            AffiliationList::Owners => buffered::<Owners>(format, jids).into_response(),
            AffiliationList::Admins => buffered::<Admins>(format, jids).into_response(),
            AffiliationList::Members => buffered::<Members>(format, jids).into_response(),
            AffiliationList::Outcasts => buffered::<Outcasts>(format, jids).into_response(),
        }
    }
}

/// List the users and groups with an affiliation.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
#[endpoint(GET "/plugins/restapi/v1/chatrooms/{roomName}/{affiliation}", ROOMS, key(""), version(item))]
async fn list(
    call: &Call,
    room: RoomPath,
    Path(list): Path<AffiliationList>,
) -> Result<Affiliates> {
    let state = call.state().await?;
    let (_, room) = room.find(&state)?;
    let affiliates = room.affiliations.list(affiliation(list)).into_iter();
    let jids = affiliates.map(|affiliate| affiliate.jid(call.service.domain()));
    Ok(Affiliates(list, jids.collect(), call.accept))
}

/// Replace the users and groups with an affiliation.
///
/// Anyone missing from the new list loses this affiliation, and anyone in it is removed from the other lists. The body
/// is keyed by the name of the list: `{"owners":["mira"]}`, or `<owners><owner>mira</owner></owners>`. A domain
/// that the list already has stays one, even if an account has the same name.
///
/// # Errors
/// - `IllegalArgument`, `Unable to parse value as jid: …`
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
/// - `NotAllowed`, `Could not apply modification to list of …`: no owner would be left, or there are too many
///   affiliations.
#[endpoint(PUT "/plugins/restapi/v1/chatrooms/{roomName}/{affiliation}", ROOMS, version(item))]
async fn replace(call: &Call, room: RoomPath, mut grant: Grant, body: Entries) -> Result<Created> {
    grant.0.replace = true;
    grant.apply(call, &room, &body.names()).await
}

/// Grant an affiliation to several users or groups.
///
/// Existing entries are kept. The body is keyed by the name of the list, as for `PUT`.
///
/// # Errors
/// - `IllegalArgument`, `Unable to parse value as jid: …`
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
/// - `NotAllowed`, `Could not apply modification to list of …`: no owner would be left, or there are too many
///   affiliations.
#[endpoint(POST "/plugins/restapi/v1/chatrooms/{roomName}/{affiliation}", ROOMS, version(item))]
async fn add(call: &Call, room: RoomPath, grant: Grant, body: Entries) -> Result<Created> {
    grant.apply(call, &room, &body.names()).await
}

/// Grant an affiliation to a user or a group.
///
/// Succeeds even if the affiliation already exists. An occupant who becomes an outcast is removed from the room.
///
/// `jid` can be a domain, which stands for its users who have no other affiliation. Usernames can have dots too, so end
/// it with a dot. Without one, a name that no account has is a domain only if it is this server's or has a federation
/// rule, or if it is banned while `xmpp.server.permission` is `blacklist`.
///
/// # Errors
/// - `IllegalArgument`, `Unable to parse value as jid: …`
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
/// - `NotAllowed`, `Could not apply modification to list of …`: no owner would be left, or there are too many
///   affiliations.
#[endpoint(POST "/plugins/restapi/v1/chatrooms/{roomName}/{affiliation}/{jid}", ROOMS, version(item))]
async fn add_one(
    call: &Call,
    room: RoomPath,
    grant: Grant,
    Path(jid): Path<JidOrName>,
) -> Result<Created> {
    grant.apply(call, &room, &[AffiliateName::Any(&jid)]).await
}

/// Grant an affiliation to a group.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
/// - `GroupNotFound`
/// - `NotAllowed`, `Could not apply modification to list of …`: no owner would be left, or there are too many
///   affiliations.
#[endpoint(POST "/plugins/restapi/v1/chatrooms/{roomName}/{affiliation}/group/{groupname}", ROOMS, version(item))]
async fn add_group(
    call: &Call,
    room: RoomPath,
    grant: Grant,
    Path(group): Path<Group>,
) -> Result<Created> {
    let group = AffiliateName::Group(&group);
    grant.apply(call, &room, &[group]).await
}

/// The options that `{affiliation}` and `sendInvitations` set.
struct Grant(GrantOptions);

impl Extract for Grant {
    const INPUTS: &[Input] = &[
        Input::Path(AffiliationList::PARAMETER),
        Input::Query(Invite::ALL),
    ];

    fn extract(call: &Call) -> Result<Self> {
        let Query(Invite { send_invitations }) = Query::extract(call)?;
        Ok(Self(GrantOptions {
            affiliation: affiliation(Path::extract(call)?.0),
            replace: false,
            invite: send_invitations.0,
        }))
    }
}

impl Grant {
    async fn apply(
        self,
        call: &Call,
        room: &RoomPath,
        names: &[AffiliateName<'_>],
    ) -> Result<Created> {
        let (rooms, named) = (&call.service.rooms, room.named());
        let list = self.0.affiliation.as_str();

        let own = call.service.domain();
        let address = named.address();
        call.warn_of(|state| {
            let target = address.as_ref().map(|address| self.0.list(address));
            let readings = names.iter().filter_map(|name| match name {
                AffiliateName::Any(text) => Some((*text, name.reading(state, own, target)?)),
                _ => None,
            });
            call.doubtful_names(state, readings)
        })
        .await;

        let granted = rooms.grant_affiliation(&call.caller, &named, self.0, names);
        granted.await.reword(|error| match error {
            ServiceError::Refused(Refusal::LastOwner | Refusal::TooMany(_)) => {
                let message = format!("Could not apply modification to list of {list}");
                Some(NotAllowed.with(message, named.display_name()))
            }
            error => room.error(error, named.display_name()),
        })?;
        Ok(Created(Done))
    }
}

/// Revoke an affiliation from a user or a group.
///
/// In a members-only room, an occupant who loses the affiliation is removed from the room.
///
/// # Errors
/// - `IllegalArgument`, `Unable to parse value as jid: …`
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
/// - `NotAllowed`, `Could not delete affiliation`: there is no such affiliation, or it is the last owner.
#[endpoint(DELETE "/plugins/restapi/v1/chatrooms/{roomName}/{affiliation}/{jid}", ROOMS, version(item))]
async fn remove_one(
    call: &Call,
    room: RoomPath,
    Path(list): Path<AffiliationList>,
    Path(jid): Path<JidOrName>,
) -> Result<Done> {
    revoke(call, &room, list, AffiliateName::Any(&jid)).await
}

/// Revoke an affiliation from a group.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
/// - `GroupNotFound`
/// - `NotAllowed`, `Could not delete affiliation`: there is no such affiliation, or it is the last owner.
#[endpoint(DELETE "/plugins/restapi/v1/chatrooms/{roomName}/{affiliation}/group/{groupname}", ROOMS, version(item))]
async fn remove_group(
    call: &Call,
    room: RoomPath,
    Path(list): Path<AffiliationList>,
    Path(group): Path<Group>,
) -> Result<Done> {
    revoke(call, &room, list, AffiliateName::Group(&group)).await
}

async fn revoke(
    call: &Call,
    room: &RoomPath,
    list: AffiliationList,
    target: AffiliateName<'_>,
) -> Result<Done> {
    let (rooms, named) = (&call.service.rooms, room.named());
    let revoked = rooms.revoke_affiliation(&call.caller, &named, affiliation(list), target);
    revoked.await.reword(|error| match error {
        ServiceError::Refused(Refusal::LastOwner | Refusal::NotAffiliated(_)) => {
            let name = match target {
                AffiliateName::Any(name) | AffiliateName::Group(name) => name.to_owned(),
                AffiliateName::Resolved(_) => target.to_string(),
            };
            Some(NotAllowed.with("Could not delete affiliation", name))
        }
        error => room.error(error, named.display_name()),
    })?;
    Ok(Done)
}
