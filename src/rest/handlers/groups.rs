//! Groups and the groups of a user.

use actix_web::http::StatusCode;
use hearth_base::userref::PathUser;
use hearth_service::groups::GroupInput;
use hearth_service::{Invalid, ServiceError};
use hearth_state::Refusal;
use hearth_state::groups::{Group, Role, Sharing};

use super::users::unknown_user;
use crate::entities::{Group as Entity, Groups, UserGroups};
use crate::request::error::{ApiError, Result, map};
use crate::request::{CREATED, Call, DONE, Response, listing};

const CREATE: &str = "Could not create new group";
const UPDATE: &str = "Could not update new group";
const ADD: &str = "Could not add user to groups";
const REMOVE: &str = "Could not remove user from groups";
/// The `resource` of an error when the group's name is unknown.
const UNNAMED_RESOURCE: &str = "groups";

/// `GET /groups`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let state = call.state().await?;
    Ok(listing::records::<Groups, _>(
        call.accept,
        move |after, chunk| {
            chunk.fill(state.groups.after(after), |name, group| {
                Some(summary(name, group))
            })
        },
    ))
}

/// `GET /groups/{groupName}`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let name = call.param(0);
    let group = state.groups.get(name).ok_or_else(|| unknown_group(name))?;
    Ok(call.entity(&full_entity(name, group)))
}

/// `POST /groups`
pub(crate) async fn create(call: Call) -> Result<Response> {
    create_one(&call, call.read()?, None).await
}

pub(crate) async fn create_one(
    call: &Call,
    group: Option<Entity>,
    sharing: Option<Sharing>,
) -> Result<Response> {
    let nameless = || ApiError::illegal(CREATE, UNNAMED_RESOURCE);
    let group = group.ok_or_else(nameless)?;
    let name = group.name.clone().ok_or_else(nameless)?;
    let definition = GroupInput {
        admins: Some(group.admins.unwrap_or_default()),
        members: Some(group.members.unwrap_or_default()),
        sharing,
        ..described(group.description, group.shared)
    };
    let map_error = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::GroupExists(_)) => Some(ApiError::conflict(
            "GroupAlreadyExistsException",
            "Could not create a group",
            &name,
        )),
        error => not_found_error(error).or_else(|| validation_error(error, CREATE, &name)),
    };
    call.service
        .groups
        .create_group(&call.caller, name.clone(), definition)
        .await
        .map_err(|error| map(error, map_error))?;
    Ok(CREATED)
}

/// `PUT /groups/{groupName}`
pub(crate) async fn update(call: Call) -> Result<Response> {
    update_one(&call, call.read()?, None).await
}

pub(crate) async fn update_one(
    call: &Call,
    group: Option<Entity>,
    sharing: Option<Sharing>,
) -> Result<Response> {
    let nameless = || ApiError::illegal(UPDATE, UNNAMED_RESOURCE);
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
    let definition = GroupInput {
        admins: group.admins,
        members: group.members,
        sharing,
        ..described(group.description, group.shared)
    };
    let map_error = |error: &ServiceError| {
        not_found_error(error).or_else(|| validation_error(error, UPDATE, name))
    };
    call.service
        .groups
        .update_group(&call.caller, name.into(), definition)
        .await
        .map_err(|error| map(error, map_error))?;
    Ok(DONE)
}

/// `DELETE /groups/{groupName}`
pub(crate) async fn delete(call: Call) -> Result<Response> {
    call.service
        .groups
        .delete_group(&call.caller, call.param(0).into())
        .await
        .map_err(|error| map(error, not_found_error))?;
    Ok(DONE)
}

/// `GET /users/{username}/groups`
pub(crate) async fn of_user(call: Call) -> Result<Response> {
    let raw_username = call.param(0);
    let name = match &call.user {
        PathUser::Local(name) => name,
        PathUser::Remote => {
            return Err(ApiError::new(
                StatusCode::BAD_REQUEST,
                "GroupNotFoundException",
                "This service cannot be used for non-local users.",
                raw_username,
            ));
        }
        PathUser::Invalid => return Err(unknown_user(raw_username)),
    };
    let state = call.state().await?;
    if !state.users.contains(name) {
        return Err(unknown_user(if raw_username.contains('@') {
            name
        } else {
            raw_username
        }));
    }
    let jid = call.service.jid(name);
    let groupnames = state.groups.of(&jid).map(ToString::to_string).collect();
    Ok(listing::buffered::<UserGroups>(call.accept, groupnames))
}

/// `POST /users/{username}/groups`
pub(crate) async fn join_many(call: Call) -> Result<Response> {
    let Some(groups) = call.read::<UserGroups>()? else {
        return Ok(CREATED);
    };
    let groups = groups
        .groupnames
        .ok_or_else(|| ApiError::illegal(ADD, call.param(0)))?;
    join(&call, groups).await
}

/// `POST /users/{username}/groups/{groupName}`
pub(crate) async fn join_one(call: Call) -> Result<Response> {
    join(&call, vec![call.param(1).to_owned()]).await
}

async fn join(call: &Call, groups: Vec<String>) -> Result<Response> {
    let user = call.param(0);
    let map_error = |error: &ServiceError| match error {
        ServiceError::Invalid(Invalid::Username(_)) => Some(ApiError::illegal(ADD, user)),
        ServiceError::Refused(Refusal::GroupFull(group)) => Some(group_full(group)),
        error => validation_error(error, CREATE, UNNAMED_RESOURCE),
    };
    call.service
        .groups
        .join_groups(&call.caller, user, groups)
        .await
        .map_err(|error| map(error, map_error))?;
    Ok(CREATED)
}

/// `DELETE /users/{username}/groups`
pub(crate) async fn leave_many(call: Call) -> Result<Response> {
    let Some(groups) = call.read::<UserGroups>()? else {
        return Ok(DONE);
    };
    let groups = groups
        .groupnames
        .ok_or_else(|| ApiError::illegal(REMOVE, call.param(0)))?;
    leave(&call, groups).await
}

/// `DELETE /users/{username}/groups/{groupName}`
pub(crate) async fn leave_one(call: Call) -> Result<Response> {
    leave(&call, vec![call.param(1).to_owned()]).await
}

async fn leave(call: &Call, groups: Vec<String>) -> Result<Response> {
    let user = call.param(0);
    let map_error = |error: &ServiceError| match error {
        ServiceError::Invalid(_) => Some(ApiError::illegal(REMOVE, user)),
        error => not_found_error(error),
    };
    call.service
        .groups
        .leave_groups(&call.caller, user, groups)
        .await
        .map_err(|error| map(error, map_error))?;
    Ok(DONE)
}

/// The 404 for an unknown group.
pub(crate) fn unknown_group(name: &str) -> ApiError {
    ApiError::not_found("GroupNotFoundException", "Could not find group", name)
}

fn not_found_error(error: &ServiceError) -> Option<ApiError> {
    match error {
        ServiceError::Refused(Refusal::GroupNotFound(name)) => Some(unknown_group(name)),
        _ => None,
    }
}

fn group_full(name: &str) -> ApiError {
    ApiError::conflict(
        "NotAllowedException",
        "The group has reached its member limit",
        name,
    )
}

/// Maps validation errors of a group definition.
fn validation_error(error: &ServiceError, message: &'static str, group: &str) -> Option<ApiError> {
    match error {
        ServiceError::Invalid(Invalid::GroupName) => {
            Some(ApiError::illegal(message, UNNAMED_RESOURCE))
        }
        ServiceError::Invalid(Invalid::TooLong { of, .. }) => Some(ApiError::illegal(message, of)),
        ServiceError::Invalid(Invalid::Member(value)) => Some(ApiError::illegal(
            format!("Cannot parse a member value as a JID: {value}"),
            group,
        )),
        ServiceError::Invalid(Invalid::Admin(value)) => Some(ApiError::illegal(
            format!("Cannot parse a admin value as a JID: {value}"),
            group,
        )),
        ServiceError::Refused(Refusal::GroupFull(group)) => Some(group_full(group)),
        _ => None,
    }
}

fn described(description: Option<String>, shared: Option<bool>) -> GroupInput {
    GroupInput {
        description,
        shared: shared.unwrap_or_default(),
        ..GroupInput::default()
    }
}

/// A group with its members and administrators.
pub(crate) fn full_entity(name: &str, group: &Group) -> Entity {
    let with_role = |role| Some(group.with_role(role).map(ToString::to_string).collect());
    Entity {
        admins: with_role(Role::Admin),
        members: with_role(Role::Member),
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
