//! Groups and the groups of a user.

use actix_web::http::StatusCode;
use hearth_base::userref::PathUser;
use hearth_service::groups::Description;
use hearth_service::{Invalid, ServiceError};
use hearth_state::Refusal;
use hearth_state::groups::{Group, Role, Sharing};

use super::users::unknown;
use crate::entities::{Group as Entity, Groups, UserGroups};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Answer, CREATED, Call, DONE, listing};

const CREATE: &str = "Could not create new group";
const UPDATE: &str = "Could not update new group";
const ADD: &str = "Could not add user to groups";
const REMOVE: &str = "Could not remove user from groups";
/// The `resource` of an error when the group's name is unknown.
const NAMELESS: &str = "groups";

/// `GET /groups`
pub async fn list(call: Call) -> Result<Answer> {
    let state = call.state().await?;
    Ok(listing::records::<Groups, _>(
        call.accept,
        move |after, piece| {
            piece.fill(state.groups.after(after), |name, group| {
                Some(summary(name, group))
            })
        },
    ))
}

/// `GET /groups/{groupName}`
pub async fn get(call: Call) -> Result<Answer> {
    let state = call.state().await?;
    let name = call.param(0);
    let group = state.groups.get(name).ok_or_else(|| unknown_group(name))?;
    Ok(call.entity(&whole(name, group)))
}

/// `POST /groups`
pub async fn create(call: Call) -> Result<Answer> {
    create_one(&call, call.read()?, None).await
}

pub(crate) async fn create_one(
    call: &Call,
    group: Option<Entity>,
    sharing: Option<Sharing>,
) -> Result<Answer> {
    let nameless = || ApiError::illegal(CREATE, NAMELESS);
    let group = group.ok_or_else(nameless)?;
    let name = group.name.clone().ok_or_else(nameless)?;
    let given = Description {
        admins: Some(group.admins.unwrap_or_default()),
        members: Some(group.members.unwrap_or_default()),
        sharing,
        ..described(group.description, group.shared)
    };
    let own = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::GroupExists(_)) => Some(ApiError::conflict(
            "GroupAlreadyExistsException",
            "Could not create a group",
            &name,
        )),
        error => absent(error).or_else(|| shape(error, CREATE, &name)),
    };
    call.service
        .create_group(&call.caller, name.clone(), given)
        .await
        .map_err(|error| map(error, own))?;
    Ok(CREATED)
}

/// `PUT /groups/{groupName}`
pub async fn update(call: Call) -> Result<Answer> {
    update_one(&call, call.read()?, None).await
}

pub(crate) async fn update_one(
    call: &Call,
    group: Option<Entity>,
    sharing: Option<Sharing>,
) -> Result<Answer> {
    let nameless = || ApiError::illegal(UPDATE, NAMELESS);
    let group = group.ok_or_else(nameless)?;
    let name = call.param(0);
    match group.name.as_deref() {
        Some("") => return Err(nameless()),
        Some(other) if other != name => {
            let message = "Could not update the group. The group name is different to the payload group name.";
            return Err(ApiError::illegal(message, format!("{name} != {other}")));
        }
        _ => {}
    }
    let given = Description {
        admins: group.admins,
        members: group.members,
        sharing,
        ..described(group.description, group.shared)
    };
    let own = |error: &ServiceError| absent(error).or_else(|| shape(error, UPDATE, name));
    call.service
        .update_group(&call.caller, name.into(), given)
        .await
        .map_err(|error| map(error, own))?;
    Ok(DONE)
}

/// `DELETE /groups/{groupName}`
pub async fn delete(call: Call) -> Result<Answer> {
    call.service
        .delete_group(&call.caller, call.param(0).into())
        .await
        .map_err(|error| map(error, absent))?;
    Ok(DONE)
}

/// `GET /users/{username}/groups`
pub async fn of_user(call: Call) -> Result<Answer> {
    let given = call.param(0);
    let name = match &call.user {
        PathUser::Local(name) => name,
        PathUser::Remote => {
            return Err(ApiError::new(
                StatusCode::BAD_REQUEST,
                "GroupNotFoundException",
                "This service cannot be used for non-local users.",
                given,
            ));
        }
        PathUser::Invalid => return Err(unknown(given)),
    };
    let state = call.state().await?;
    if !state.users.contains(name) {
        return Err(unknown(if given.contains('@') { name } else { given }));
    }
    let jid = call.service.jid(name);
    let groupnames = state.groups.of(&jid).map(ToString::to_string).collect();
    Ok(listing::buffered::<UserGroups>(call.accept, groupnames))
}

/// `POST /users/{username}/groups`
pub async fn join_many(call: Call) -> Result<Answer> {
    let Some(groups) = call.read::<UserGroups>()? else {
        return Ok(CREATED);
    };
    let groups = groups
        .groupnames
        .ok_or_else(|| ApiError::illegal(ADD, call.param(0)))?;
    join(&call, groups).await
}

/// `POST /users/{username}/groups/{groupName}`
pub async fn join_one(call: Call) -> Result<Answer> {
    join(&call, vec![call.param(1).to_owned()]).await
}

async fn join(call: &Call, groups: Vec<String>) -> Result<Answer> {
    let user = call.param(0);
    let own = |error: &ServiceError| match error {
        ServiceError::Invalid(Invalid::Username(_)) => Some(ApiError::illegal(ADD, user)),
        ServiceError::Refused(Refusal::GroupFull(group)) => Some(full(group)),
        error => shape(error, CREATE, NAMELESS),
    };
    call.service
        .join_groups(&call.caller, user, groups)
        .await
        .map_err(|error| map(error, own))?;
    Ok(CREATED)
}

/// `DELETE /users/{username}/groups`
pub async fn leave_many(call: Call) -> Result<Answer> {
    let Some(groups) = call.read::<UserGroups>()? else {
        return Ok(DONE);
    };
    let groups = groups
        .groupnames
        .ok_or_else(|| ApiError::illegal(REMOVE, call.param(0)))?;
    leave(&call, groups).await
}

/// `DELETE /users/{username}/groups/{groupName}`
pub async fn leave_one(call: Call) -> Result<Answer> {
    leave(&call, vec![call.param(1).to_owned()]).await
}

async fn leave(call: &Call, groups: Vec<String>) -> Result<Answer> {
    let user = call.param(0);
    let own = |error: &ServiceError| match error {
        ServiceError::Invalid(_) => Some(ApiError::illegal(REMOVE, user)),
        error => absent(error),
    };
    call.service
        .leave_groups(&call.caller, user, groups)
        .await
        .map_err(|error| map(error, own))?;
    Ok(DONE)
}

/// The 404 for an unknown group.
pub(crate) fn unknown_group(name: &str) -> ApiError {
    ApiError::not_found("GroupNotFoundException", "Could not find group", name)
}

fn absent(error: &ServiceError) -> Option<ApiError> {
    match error {
        ServiceError::Refused(Refusal::GroupNotFound(name)) => Some(unknown_group(name)),
        _ => None,
    }
}

fn full(name: &str) -> ApiError {
    ApiError::conflict(
        "NotAllowedException",
        "The group holds as many people as it may",
        name,
    )
}

/// Maps validation errors of a group definition.
fn shape(error: &ServiceError, message: &'static str, group: &str) -> Option<ApiError> {
    match error {
        ServiceError::Invalid(Invalid::GroupName) => Some(ApiError::illegal(message, NAMELESS)),
        ServiceError::Invalid(Invalid::TooLong { of, .. }) => Some(ApiError::illegal(message, of)),
        ServiceError::Invalid(Invalid::Member(value)) => Some(ApiError::illegal(
            format!("Cannot parse a member value as a JID: {value}"),
            group,
        )),
        ServiceError::Invalid(Invalid::Admin(value)) => Some(ApiError::illegal(
            format!("Cannot parse a admin value as a JID: {value}"),
            group,
        )),
        ServiceError::Refused(Refusal::GroupFull(group)) => Some(full(group)),
        _ => None,
    }
}

fn described(description: Option<String>, shared: Option<bool>) -> Description {
    Description {
        description,
        shared: shared.unwrap_or_default(),
        ..Description::default()
    }
}

/// A group with its members and administrators.
pub(crate) fn whole(name: &str, group: &Group) -> Entity {
    let people = |role| Some(group.with(role).map(ToString::to_string).collect());
    Entity {
        admins: people(Role::Admin),
        members: people(Role::Member),
        ..summary(name, group)
    }
}

/// A group without its members, as listings show it.
pub(crate) fn summary(name: &str, group: &Group) -> Entity {
    Entity {
        name: Some(name.to_owned()),
        description: group.description.as_deref().map(str::to_owned),
        admins: None,
        members: None,
        shared: Some(group.shared),
    }
}
