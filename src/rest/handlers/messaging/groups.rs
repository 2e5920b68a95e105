//! Groups and the groups of a user.

use std::sync::Arc;

use hearth_base::jid::BareJid;
use hearth_base::userref::{PathUser, user_reference};
use hearth_service::groups::GroupInput;
use hearth_service::suggestion::did_you_mean;
use hearth_service::{Invalid, group_names};
use hearth_state::State;
use hearth_state::groups::{Group, Role, Sharing};

use crate::entities::{Group as Entity, Groups, UserGroups};
use crate::handlers::prelude::*;

const CREATE_FAILED: &str = "Could not create new group";
const UPDATE_FAILED: &str = "Could not update new group";
const ADD_FAILED: &str = "Could not add user to groups";
const REMOVE_FAILED: &str = "Could not remove user from groups";
/// The `resource` of an error when the group's name is unknown.
const UNNAMED_RESOURCE: &str = "groups";

text_segment! {
    /// A group; letter case matters only for deleting it
    pub(super) GroupName = "groupName", example "Night Shift"
}

/// The group in the path as a versioned item, which has its stored name.
pub(super) struct VersionedGroup(Item);

impl Segment for VersionedGroup {
    const PARAMETER: Parameter = GroupName::PARAMETER;

    fn parse(text: &str, call: &Call) -> Result<Self> {
        let state = call.service.local_for(&call.caller);
        let name = group_names::respell(&state, text).map_err(ServiceError::from)?;
        Ok(Self(Item::Group(name)))
    }
}

pub(super) fn item(Path(VersionedGroup(item)): Path<VersionedGroup>) -> Item {
    item
}

/// The group that `typed` refers to, with its stored name.
pub(super) fn find<'s>(state: &'s State, typed: &str) -> Result<(&'s Arc<str>, &'s Arc<Group>)> {
    let name = group_names::respell(state, typed).map_err(ServiceError::from)?;
    state
        .groups
        .find(&name)
        .ok_or_else(|| GroupNotFound.about(typed))
}

/// The JID of a local user.
struct Member(BareJid);

impl Segment for Member {
    const PARAMETER: Parameter = LocalUser::PARAMETER;

    fn parse(text: &str, call: &Call) -> Result<Self> {
        Ok(Self(call.service.jid(&LocalUser::parse(text, call)?.name)))
    }
}

fn memberships(Path(Member(jid)): Path<Member>) -> Item {
    Item::Memberships(jid)
}

/// List groups.
///
/// Sorted by name. Members and admins are not included.
#[endpoint(GET "/plugins/restapi/v1/groups", GROUPS, key("name"))]
async fn list(call: &Call) -> Result<Listing<Groups>> {
    let state = call.state().await?;
    Ok(listing::records(call.accept, move |after, chunk| {
        chunk.fill(state.groups.after(after), |name, group| {
            Some(summary(name, group))
        })
    }))
}

/// Read a group.
///
/// # Errors
/// - `GroupNotFound`
#[endpoint(GET "/plugins/restapi/v1/groups/{groupName}", GROUPS, version(item))]
async fn get(call: &Call, Path(name): Path<GroupName>) -> Result<Encoded<Entity>> {
    let state = call.state().await?;
    let (name, group) = find(&state, &name)?;
    Ok(call.encode(&full_entity(name, group)))
}

/// Create a group.
///
/// Only `name` is required. Give members and admins as JIDs, or as usernames for local users. A user in both lists
/// becomes an admin. The members of a **shared** group appear in each other's rosters.
///
/// # Errors
/// - `IllegalArgument`, `Could not create new group`: the name is missing, blank or too long, or has a control
///   character.
/// - `IllegalArgument`, `Cannot parse a member value as a JID: …`, or `Cannot parse a admin value as a JID: …`.
/// - `GroupExists`, `Could not create a group`: also if the names differ only in letter case or surrounding spaces.
/// - `NotAllowed`, `The group has reached its member limit`: the limit is 100,000.
#[endpoint(POST "/plugins/restapi/v1/groups", GROUPS)]
async fn create(call: &Call, Body(group): Body<Entity>) -> Result<Created> {
    create_one(call, group, None).await
}

pub(super) async fn create_one(
    call: &Call,
    group: Option<Entity>,
    sharing: Option<Sharing>,
) -> Result<Created> {
    let mut group = group.unwrap_or_default();
    let name = group.name.take();
    let name = name.ok_or_else(|| IllegalArgument.with(CREATE_FAILED, UNNAMED_RESOURCE))?;
    group.admins.get_or_insert_default();
    group.members.get_or_insert_default();
    warn_of_unknown_members(call, &name, &group).await;

    let groups = &call.service.groups;
    let created = groups.create_group(&call.caller, name.clone(), input(group, sharing));
    created.await.reword(|error| match error {
        ServiceError::Refused(Refusal::GroupExists(stored)) => Some(GroupExists.about(stored)),
        _ => validation_error(error, CREATE_FAILED, &name),
    })?;
    Ok(Created(Done))
}

/// Change a group.
///
/// **Always replaces `description`,** so omitting it removes it. `shared`, `admins` and `members` are replaced if they
/// are present and not `null`. A `Warning` says so if the group stays shared. This endpoint cannot rename a group.
///
/// # Errors
/// - `IllegalArgument`, `Could not update new group`: there is no body, the name is empty, or a value is too long.
/// - `IllegalArgument`, `Could not update the group. The group name is different to the payload group name.`
/// - `IllegalArgument`, `Cannot parse a member value as a JID: …`, or `Cannot parse a admin value as a JID: …`.
/// - `GroupNotFound`
/// - `NotAllowed`, `The group has reached its member limit`: the limit is 100,000.
#[endpoint(PUT "/plugins/restapi/v1/groups/{groupName}", GROUPS, version(item), can_lock_out)]
async fn update(
    call: &Call,
    Path(name): Path<GroupName>,
    Body(group): Body<Entity>,
) -> Result<Done> {
    update_one(call, &name, group, None).await
}

pub(super) async fn update_one(
    call: &Call,
    typed: &str,
    group: Option<Entity>,
    sharing: Option<Sharing>,
) -> Result<Done> {
    let nameless = || IllegalArgument.with(UPDATE_FAILED, UNNAMED_RESOURCE);
    let group = group.ok_or_else(nameless)?;
    let groups = &call.service.groups;
    let name = &groups.stored_name(&call.caller, typed).await?;

    match group.name.as_deref() {
        Some("") => return Err(nameless()),
        Some(other) if other != typed && other != name => {
            let message = "Could not update the group. The group name is different to the payload group name.";
            return Err(IllegalArgument.with(message, format!("{typed} != {other}")));
        }
        _ => {}
    }
    warn_of_unknown_members(call, name, &group).await;

    let keeps_shared = group.shared.is_none();
    let updated = groups.update_group(&call.caller, name.clone(), input(group, sharing));
    updated
        .await
        .reword(|error| validation_error(error, UPDATE_FAILED, name))?;

    // Openfire turns it off, which a script may rely on.
    let state = call.service.local_for(&call.caller);
    if keeps_shared && state.groups.get(name).is_some_and(|group| group.shared) {
        call.headers
            .warn("kept shared, which the request omits; send false to turn it off");
    }
    Ok(Done)
}

/// Delete a group.
///
/// It needs the exact name. The accounts are kept. Roster items that came only from this shared group are removed.
///
/// # Errors
/// - `GroupNotFound`
/// - `NotAllowed`: the LDAP directory manages the group.
#[endpoint(DELETE "/plugins/restapi/v1/groups/{groupName}", GROUPS, version(item), can_lock_out)]
async fn delete(call: &Call, Path(name): Path<GroupName>) -> Result<Done> {
    let groups = &call.service.groups;
    groups.delete_group(&call.caller, name.0).await?;
    Ok(Done)
}

/// List the groups of a user.
///
/// Lists the groups in which the user is a member or an admin, sorted by name.
///
/// # Errors
/// - `InvalidGroup`
/// - `UserNotFound`
#[endpoint(GET "/plugins/restapi/v1/users/{username}/groups", MEMBERSHIPS, key(""), version(memberships))]
async fn of_user(call: &Call, Path(path): Path<Username>) -> Result<Listing<UserGroups>> {
    if matches!(path.user, PathUser::Remote) {
        return Err(InvalidGroup.about(path.text));
    }
    let (LocalUser { name, text }, state) = (path.into_local()?, call.state().await?);
    if !state.users.contains(&name) {
        return Err(UserNotFound.about(if text.contains('@') { &*name } else { &*text }));
    }
    let jid = call.service.jid(&name);
    let names = state.groups.of(&jid).map(ToString::to_string).collect();
    Ok(listing::buffered(call.accept, names))
}

/// Add a user to groups.
///
/// Missing groups are created, unshared and without admins. A group admin stays an admin. A name that differs from
/// a group's only in letter case or surrounding spaces is that group.
///
/// # Errors
/// - `IllegalArgument`, `Could not add user to groups`: the list is missing, or the username is invalid.
/// - `IllegalArgument`, `Could not create new group`: a name is blank or too long, or has a control character.
/// - `UserNotFound`: a user of this server has no account.
/// - `NotAllowed`, `The group has reached its member limit`: the limit is 100,000.
#[endpoint(POST "/plugins/restapi/v1/users/{username}/groups", MEMBERSHIPS, version(memberships))]
async fn join_many(
    call: &Call,
    Path(user): Path<Username>,
    Body(body): Body<UserGroups>,
) -> Result<Created> {
    match body.map(|body| body.groupnames) {
        None => Ok(Created(Done)),
        Some(None) => Err(IllegalArgument.with(ADD_FAILED, user.text)),
        Some(Some(names)) => join(call, &user.text, names).await,
    }
}

/// Add a user to a group.
///
/// Works like `POST /users/{username}/groups`, for one group.
///
/// # Errors
/// - `IllegalArgument`, `Could not add user to groups`: the username is invalid.
/// - `IllegalArgument`, `Could not create new group`: the name is blank or too long, or has a control character.
/// - `UserNotFound`: a user of this server has no account.
/// - `NotAllowed`, `The group has reached its member limit`: the limit is 100,000.
#[endpoint(POST "/plugins/restapi/v1/users/{username}/groups/{groupName}", MEMBERSHIPS, version(item))]
async fn join_one(
    call: &Call,
    Path(user): Path<Username>,
    Path(name): Path<GroupName>,
) -> Result<Created> {
    join(call, &user.text, vec![name.0]).await
}

async fn join(call: &Call, user: &str, names: Vec<String>) -> Result<Created> {
    // COMPAT(openfire): the groups do not have to exist.
    call.warn_of(|state| {
        let is_new = |name: &&String| state.groups.spellings(name).is_empty();
        Vec::from_iter(names.iter().find(is_new).map(|name| {
            let advice = did_you_mean(name, state.groups.iter().map(|(name, _)| name));
            format!("this creates the group {name}{advice}")
        }))
    })
    .await;

    let joined = call.service.groups.join_groups(&call.caller, user, names);
    joined.await.reword(|error| match error {
        ServiceError::Invalid(Invalid::Username(_)) => Some(IllegalArgument.with(ADD_FAILED, user)),
        _ => validation_error(error, CREATE_FAILED, UNNAMED_RESOURCE),
    })?;
    Ok(Created(Done))
}

/// Remove a user from groups.
///
/// Removes the user as a member or an admin, from all of the groups or none. Succeeds even if the user is not in a
/// group.
///
/// # Errors
/// - `IllegalArgument`, `Could not remove user from groups`: the list is missing, or the username is invalid.
/// - `GroupNotFound`, `Could not find group`: one of them does not exist.
/// - `NotAllowed`: the LDAP directory manages the group.
#[endpoint(DELETE "/plugins/restapi/v1/users/{username}/groups", MEMBERSHIPS, version(memberships), can_lock_out)]
async fn leave_many(
    call: &Call,
    Path(user): Path<Username>,
    Body(body): Body<UserGroups>,
) -> Result<Done> {
    match body.map(|body| body.groupnames) {
        None => Ok(Done),
        Some(None) => Err(IllegalArgument.with(REMOVE_FAILED, user.text)),
        Some(Some(names)) => leave(call, &user.text, names).await,
    }
}

/// Remove a user from a group.
///
/// Removes the user as a member or an admin. Succeeds even if the user is not in the group.
///
/// # Errors
/// - `IllegalArgument`, `Could not remove user from groups`: the username is invalid.
/// - `GroupNotFound`
/// - `NotAllowed`: the LDAP directory manages the group.
#[endpoint(DELETE "/plugins/restapi/v1/users/{username}/groups/{groupName}", MEMBERSHIPS, version(item), can_lock_out)]
async fn leave_one(
    call: &Call,
    Path(user): Path<Username>,
    Path(name): Path<GroupName>,
) -> Result<Done> {
    leave(call, &user.text, vec![name.0]).await
}

async fn leave(call: &Call, user: &str, names: Vec<String>) -> Result<Done> {
    let left = call.service.groups.leave_groups(&call.caller, user, names);
    left.await.reword(|error| match error {
        ServiceError::Invalid(Invalid::Username(_)) => {
            Some(IllegalArgument.with(REMOVE_FAILED, user))
        }
        _ => None,
    })?;
    Ok(Done)
}

/// Maps validation errors of a group definition.
fn validation_error(error: &ServiceError, message: &'static str, group: &str) -> Option<ApiError> {
    match error {
        ServiceError::Invalid(Invalid::GroupName) => {
            Some(IllegalArgument.with(message, UNNAMED_RESOURCE))
        }
        ServiceError::Invalid(Invalid::TooLong { of, .. }) => {
            Some(IllegalArgument.with(message, of))
        }
        ServiceError::Invalid(Invalid::Member(value)) => Some(IllegalArgument.with(
            format!("Cannot parse a member value as a JID: {value}"),
            group,
        )),
        ServiceError::Invalid(Invalid::Admin(value)) => Some(IllegalArgument.with(
            format!("Cannot parse a admin value as a JID: {value}"),
            group,
        )),
        ServiceError::Refused(Refusal::GroupFull(group)) => {
            Some(NotAllowed.with("The group has reached its member limit", group))
        }
        _ => None,
    }
}

/// COMPAT(openfire): a member need not have an account.
async fn warn_of_unknown_members(call: &Call, name: &str, group: &Entity) {
    let own = call.service.domain();
    call.warn_of(|state| {
        let stored = state.groups.get(name);
        let listed = group.admins.iter().chain(&group.members).flatten();
        let jids = listed.filter_map(|text| user_reference(text, own).ok());
        let new = jids.filter(|jid| stored.is_none_or(|group| group.role(jid).is_none()));
        Vec::from_iter(call.unknown_users(state, new.filter_map(|jid| jid.local_user(own))))
    })
    .await;
}

fn input(group: Entity, sharing: Option<Sharing>) -> GroupInput {
    GroupInput {
        description: group.description,
        shared: group.shared,
        admins: group.admins,
        members: group.members,
        sharing,
    }
}

/// A group with its members and administrators.
pub(super) fn full_entity(name: &str, group: &Group) -> Entity {
    let with_role = |role| Some(group.with_role(role).map(ToString::to_string).collect());
    Entity {
        admins: with_role(Role::Admin),
        members: with_role(Role::Member),
        ..summary(name, group)
    }
}

/// A group without its members, as listings show it.
pub(super) fn summary(name: &str, group: &Group) -> Entity {
    Entity {
        name: Some(name.to_owned()),
        description: group.description.as_deref().map(str::to_owned),
        admins: None,
        members: None,
        shared: Some(group.shared),
    }
}
