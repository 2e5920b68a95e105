//! Patches of groups.

use std::collections::BTreeMap;

use hearth_base::jid::{BareJid, Domain};
use hearth_state::groups::{
    Command as Groups, Definition, Group, Patch as GroupPatch, Role, Sharing,
};
use hearth_state::{Command, Refusal, State};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Document, Patch, PatchManager, creates, jid_of, user_key};
use crate::chat::groups::{
    DESCRIPTION_MAX, DISPLAY_NAME_MAX, MEMBER_MAX, check_name, check_sharing, details,
};
use crate::common::group_names;
use crate::{AuditText, Caller, Invalid, ServiceError};

/// The settings and the members of a group.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct GroupDocument {
    /// What the group is for.
    #[schemars(length(max = DESCRIPTION_MAX))]
    description: Option<String>,
    /// The role of each member, by username or JID.
    members: BTreeMap<String, MemberRole>,
    /// Whether the group is in the rosters of its members.
    shared: bool,
    /// The name of a shared group in rosters; null for the group's own.
    #[schemars(length(max = DISPLAY_NAME_MAX))]
    display_name: Option<String>,
    /// Whether a shared group is in the roster of everybody else, too.
    shared_with_everybody: bool,
    /// Other groups whose members have a shared group in their rosters, each with the value `true`.
    shared_with_groups: BTreeMap<String, bool>,
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
enum MemberRole {
    Member,
    Admin,
}

impl Document for GroupDocument {
    const PATCH_NAME: &'static str = "GroupPatch";
    const USERS: Option<&'static str> = Some("members");
    const GROUPS: Option<&'static str> = Some("sharedWithGroups");

    fn normalize(&mut self, name: &str) -> Result<(), Invalid> {
        self.shared_with_groups.retain(|_, is_listed| *is_listed);

        let mut sharing = self.sharing();
        check_sharing(name, &mut sharing)?;
        self.set_sharing(&sharing);
        Ok(())
    }
}

impl GroupDocument {
    pub fn of(group: &Group, own: &Domain) -> Self {
        let members = group.roles().map(|(jid, role)| match role {
            Role::Member => (user_key(jid, own), MemberRole::Member),
            Role::Admin => (user_key(jid, own), MemberRole::Admin),
        });

        let mut document = Self {
            description: group.description.as_deref().map(str::to_owned),
            members: members.collect(),
            shared: group.shared,
            ..Self::default()
        };
        document.set_sharing(&group.sharing);
        document
    }

    fn sharing(&self) -> Sharing {
        Sharing {
            display_name: self.display_name.as_deref().map(Into::into),
            with_everybody: self.shared_with_everybody,
            with_groups: self
                .shared_with_groups
                .keys()
                .map(|name| name.as_str().into())
                .collect(),
        }
    }

    fn set_sharing(&mut self, sharing: &Sharing) {
        self.display_name = sharing.display_name.as_deref().map(str::to_owned);
        self.shared_with_everybody = sharing.with_everybody;
        self.shared_with_groups = sharing
            .with_groups
            .iter()
            .map(|name| (name.to_string(), true))
            .collect();
    }

    /// The role that a patch with these values gives the user `key`.
    fn role_of(&self, key: &str) -> Option<Role> {
        self.members.get(key).map(|role| match role {
            MemberRole::Member => Role::Member,
            MemberRole::Admin => Role::Admin,
        })
    }
}

impl PatchManager {
    /// Changes or creates the group with this [stored name](crate::chat::groups::GroupManager::stored_name).
    ///
    /// # Errors
    /// Those of `PATCH /hearth/v1/groups/{groupName}`.
    pub async fn patch_group(
        &self,
        caller: &Caller,
        name: &str,
        patch: &Patch<GroupDocument>,
    ) -> Result<(), ServiceError> {
        let own = self.backend.domain();
        let stored = |state: &State| Some(GroupDocument::of(state.groups.get(name)?, own));
        let patch = self.with_removals(caller, patch, stored).await?;

        let audiences = patch.entries(GroupDocument::GROUPS);
        let state = group_names::state_for(&self.backend, caller, audiences).await?;
        let group = state.groups.get(name);
        let patch = patch.with_group_names(&state, |other| {
            other == name || group.is_some_and(|group| group.sharing.with_groups.contains(other))
        })?;

        let values = patch.apply(name, &GroupDocument::default())?;
        let members = self.members(caller, name, &patch, &values)?;
        if creates(caller) {
            return self
                .create_group(caller, name, &patch, &values, &members)
                .await;
        }

        let others = patch
            .entries(GroupDocument::GROUPS)
            .filter(|other| *other != name);
        let command = Groups::Patch(Box::new(GroupPatch {
            name: name.to_owned(),
            description: patch.if_set("description", values.description.as_deref().map(Into::into)),
            shared: patch.if_set("shared", values.shared),
            display_name: patch.if_set(
                "displayName",
                values.display_name.as_deref().map(Into::into),
            ),
            with_everybody: patch.if_set("sharedWithEverybody", values.shared_with_everybody),
            with_groups: others
                .map(|other| (other.into(), values.shared_with_groups.contains_key(other)))
                .collect(),
            members,
        }));

        let text = AuditText::with_details(format!("edited group {name}"), patch.audit_lines());
        self.execute(caller, text, Command::Groups(command)).await
    }

    /// The users that a patch names, with their new roles.
    fn members(
        &self,
        caller: &Caller,
        name: &str,
        patch: &Patch<GroupDocument>,
        values: &GroupDocument,
    ) -> Result<Vec<(BareJid, Option<Role>)>, Invalid> {
        // A directory can have added a member with a longer name.
        let state = self.backend.local_for(caller);
        let is_member = |jid: &BareJid| {
            state
                .groups
                .get(name)
                .is_some_and(|group| group.role(jid).is_some())
        };

        let member = |key| {
            let jid = jid_of(key, self.backend.domain())?;
            let role = values.role_of(key);
            if role.is_some() && jid.chars().count() > MEMBER_MAX && !is_member(&jid) {
                let problem = format!("is longer than {MEMBER_MAX} characters as a JID");
                return Err(Invalid::field(["members", key], problem));
            }
            Ok((jid, role))
        };
        patch.entries(GroupDocument::USERS).map(member).collect()
    }

    async fn create_group(
        &self,
        caller: &Caller,
        name: &str,
        patch: &Patch<GroupDocument>,
        values: &GroupDocument,
        members: &[(BareJid, Option<Role>)],
    ) -> Result<(), ServiceError> {
        let state = self.backend.read_for(caller).await?;
        if state.groups.contains(name) {
            return Err(Refusal::PreconditionFailed.into());
        }

        check_name(name)?;
        let mut others = patch.entries(GroupDocument::GROUPS);
        if let Some(missing) = others.find(|other| *other != name && !state.groups.contains(other))
        {
            return Err(Refusal::GroupNotFound(missing.to_owned()).into());
        }

        let with_role = |role| {
            let members = members.iter().filter(|(_, own)| *own == Some(role));
            Some(members.map(|(jid, _)| jid.clone()).collect())
        };
        let definition = Definition {
            description: values.description.as_deref().map(Into::into),
            shared: values.shared,
            admins: with_role(Role::Admin),
            members: with_role(Role::Member),
            sharing: Some(values.sharing()).filter(|sharing| *sharing != Sharing::default()),
            ..Definition::default()
        };

        let text =
            AuditText::with_details(format!("created new group {name}"), details(&definition));
        let name = name.to_owned();
        self.execute(
            caller,
            text,
            Command::Groups(Groups::Create { name, definition }),
        )
        .await
    }
}
