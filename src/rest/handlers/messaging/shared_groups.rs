//! Groups in Hearth's own API, which adds their roster sharing: who sees them, and under which
//! name.

use std::sync::Arc;

use hearth_service::patch::GroupDocument;
use hearth_state::groups::{Group, Sharing};

use crate::entities::{Group as Entity, SharedGroup, SharedGroups};
use crate::handlers::messaging::groups::{
    GroupName, create_one, find, full_entity, item, summary, update_one,
};
use crate::handlers::patches::{suggest_name, warn_of_unknown_users};
use crate::handlers::prelude::*;
use crate::handlers::representation::{KeyedList, PatchBody, json_of};

const LISTS: [KeyedList; 3] = [
    ("members", "members", Some("member")),
    ("admins", "members", Some("admin")),
    ("sharedWithGroups", "sharedWithGroups", None),
];

/// List groups with their roster sharing settings.
///
/// Sorted by name. Members and admins are not included.
#[endpoint(GET "/hearth/v1/groups", GROUPS, key("name"))]
async fn list(call: &Call) -> Result<Listing<SharedGroups>> {
    let state = call.state().await?;
    Ok(listing::records(call.accept, move |after, chunk| {
        chunk.fill(state.groups.after(after), |name, group| {
            Some(entity(name, group, summary(name, group)))
        })
    }))
}

/// Read a group with its roster sharing settings.
///
/// # Errors
/// - `GroupNotFound`
#[endpoint(GET "/hearth/v1/groups/{groupName}", GROUPS, version(item))]
async fn get(call: &Call, Path(name): Path<GroupName>) -> Result<Encoded<SharedGroup>> {
    let state = call.state().await?;
    let (name, group) = find(&state, &name)?;
    Ok(call.encode(&entity(name, group, full_entity(name, group))))
}

/// Create a group with roster sharing settings.
///
/// Only `name` is required. The errors of the Openfire endpoint also apply.
///
/// # Errors
/// - `GroupNotFound`, `Could not find group`: `sharedWithGroups` names a group that does not exist.
/// - `GroupExists`
/// - `NotAllowed`, `The group has reached its member limit`
#[endpoint(POST "/hearth/v1/groups", GROUPS)]
async fn create(call: &Call, Body(body): Body<SharedGroup>) -> Result<Created> {
    let (group, sharing) = body.map(split_sharing).unzip();
    create_one(call, group, sharing.flatten()).await
}

/// Change a group and its roster sharing settings.
///
/// Works like the Openfire endpoint, with the same errors, and **also replaces the sharing settings together:** if
/// you send any of `displayName`, `sharedWithEverybody` and `sharedWithGroups`, the others are cleared. If you send none,
/// they stay.
///
/// # Errors
/// - `GroupNotFound`, `Could not find group`: there is no such group, or `sharedWithGroups` names one that does not
///   exist.
/// - `NotAllowed`, `The group has reached its member limit`
#[endpoint(PUT "/hearth/v1/groups/{groupName}", GROUPS, version(item), can_lock_out)]
async fn update(
    call: &Call,
    Path(name): Path<GroupName>,
    Body(body): Body<SharedGroup>,
) -> Result<Done> {
    let (group, sharing) = body.map(split_sharing).unzip();
    update_one(call, &name, group, sharing.flatten()).await
}

/// Change some settings or members of a group.
///
/// Takes a JSON Merge Patch. With `If-None-Match: *` it creates the group. It also takes what `GET` returns, in
/// which a list replaces the old one.
///
/// ```json
/// {"shared": true, "members": {"mira": "admin", "tobias": null}}
/// ```
///
/// # Errors
/// - `GroupNotFound`: there is no such group, or `sharedWithGroups` names one that does not exist.
/// - `NotAllowed`: the group is full, or the LDAP directory manages its description and its members.
#[endpoint(PATCH "/hearth/v1/groups/{groupName}", GROUPS, version(item), merge_patch, can_lock_out)]
async fn patch(
    call: &Call,
    Path(name): Path<GroupName>,
    body: PatchBody<GroupDocument>,
) -> Result<Done> {
    let name = call.service.groups.stored_name(&call.caller, &name).await?;
    let body = body.resolve(call, &LISTS, |state| {
        let (name, group) = state.groups.find(&name)?;
        json_of(&entity(name, group, full_entity(name, group)))
    });
    let body = body.await?;

    let patched = call.service.patches.patch_group(&call.caller, &name, &body);
    patched.await.reword(|error| suggest_name(call, error))?;

    warn_of_unknown_users(call, &body);
    Ok(Done)
}

/// Delete a group.
///
/// Works like the Openfire endpoint.
///
/// # Errors
/// - `GroupNotFound`
/// - `NotAllowed`: the LDAP directory manages the group.
#[endpoint(DELETE "/hearth/v1/groups/{groupName}", GROUPS, version(item), can_lock_out)]
async fn delete(call: &Call, Path(name): Path<GroupName>) -> Result<Done> {
    call.service
        .groups
        .delete_group(&call.caller, name.0)
        .await?;
    Ok(Done)
}

fn entity(name: &Arc<str>, group: &Group, plain: Entity) -> SharedGroup {
    let sharing = &group.sharing;
    SharedGroup {
        name: plain.name,
        description: plain.description,
        admins: plain.admins,
        members: plain.members,
        shared: plain.shared,
        display_name: Some(group.display_name(name).to_string()),
        with_everybody: Some(sharing.with_everybody),
        with_groups: Some(
            sharing
                .with_groups
                .iter()
                .map(ToString::to_string)
                .collect(),
        ),
    }
}

/// Splits a group into the fields of Openfire's API and its sharing settings, if it has any.
fn split_sharing(group: SharedGroup) -> (Entity, Option<Sharing>) {
    let has_sharing = group.display_name.is_some()
        || group.with_everybody.is_some()
        || group.with_groups.is_some();
    let sharing = Sharing {
        display_name: group.display_name.map(Into::into),
        with_everybody: group.with_everybody.unwrap_or_default(),
        with_groups: group
            .with_groups
            .into_iter()
            .flatten()
            .map(Into::into)
            .collect(),
    };
    let plain = Entity {
        name: group.name,
        description: group.description,
        admins: group.admins,
        members: group.members,
        shared: group.shared,
    };
    (plain, has_sharing.then_some(sharing))
}
