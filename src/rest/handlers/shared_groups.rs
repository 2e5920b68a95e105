//! Groups in Hearth's own API, which adds their roster sharing: who sees them, and under which
//! name.

use std::sync::Arc;

use hearth_state::groups::{Group, Sharing};

use super::groups::{create_one, full_entity, summary, unknown_group, update_one};
use crate::entities::{Group as Entity, SharedGroup, SharedGroups};
use crate::request::error::Result;
use crate::request::{Call, Response, listing};

/// `GET /hearth/v1/groups`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let state = call.state().await?;
    Ok(listing::records::<SharedGroups, _>(
        call.accept,
        move |after, chunk| {
            chunk.fill(state.groups.after(after), |name, group| {
                Some(entity(name, group, summary(name, group)))
            })
        },
    ))
}

/// `GET /hearth/v1/groups/{groupName}`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let found = state.groups.find(call.param(0));
    let (name, group) = found.ok_or_else(|| unknown_group(call.param(0)))?;
    Ok(call.entity(&entity(name, group, full_entity(name, group))))
}

/// `POST /hearth/v1/groups`
pub(crate) async fn create(call: Call) -> Result<Response> {
    let (group, sharing) = call.read::<SharedGroup>()?.map(split_sharing).unzip();
    create_one(&call, group, sharing).await
}

/// `PUT /hearth/v1/groups/{groupName}`
pub(crate) async fn update(call: Call) -> Result<Response> {
    let (group, sharing) = call.read::<SharedGroup>()?.map(split_sharing).unzip();
    update_one(&call, group, sharing).await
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

/// Splits a group into the fields of Openfire's API and its sharing settings.
fn split_sharing(group: SharedGroup) -> (Entity, Sharing) {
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
    (plain, sharing)
}
