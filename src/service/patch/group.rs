//! Patches of groups.

use std::collections::BTreeMap;

use hearth_base::jid::{BareJid, Domain};
use hearth_state::groups::{Command as Groups, Definition, Group, Role, Sharing};
use hearth_state::{Command, Item, Refusal, State};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Document, Patch, PatchManager, changed_entries, check_groups, jid_of, stored_or_new, user_key,
};
use crate::backend::Request;
use crate::groups::{
    DESCRIPTION_MAX, DISPLAY_NAME_MAX, MEMBER_MAX, check_name, check_sharing, details,
};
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

    /// `None` if the users with this role are those of `old`, so that a large group stays out of the log.
    fn changed_list(
        &self,
        old: &Self,
        role: MemberRole,
        own: &Domain,
    ) -> Result<Option<Vec<BareJid>>, Invalid> {
        if self.with_role(role).eq(old.with_role(role)) {
            return Ok(None);
        }

        let jids = self.with_role(role).map(|key| {
            let jid = jid_of(key, own)?;
            match jid.chars().count() > MEMBER_MAX && !old.members.contains_key(key) {
                true => Err(Invalid::field(
                    ["members", key],
                    format!("is longer than {MEMBER_MAX} characters as a JID"),
                )),
                false => Ok(jid),
            }
        });
        jids.collect::<Result<_, _>>().map(Some)
    }

    fn with_role(&self, role: MemberRole) -> impl Iterator<Item = &str> {
        let members = self.members.iter().filter(move |(_, own)| **own == role);
        members.map(|(key, _)| key.as_str())
    }
}

impl PatchManager {
    /// # Errors
    /// Those of `PATCH /hearth/v1/groups/{groupName}`.
    pub async fn patch_group(
        &self,
        caller: &Caller,
        name: &str,
        patch: &Patch<GroupDocument>,
    ) -> Result<(), ServiceError> {
        let own = self.backend.domain();

        let attempt = async |attempting: &Caller, state: &State| {
            let stored = state
                .groups
                .get(name)
                .map(|group| GroupDocument::of(group, own));
            let old = stored_or_new(caller, stored, || Refusal::GroupNotFound(name.to_owned()))?;
            let new = patch.apply(name, &old)?;

            let definition = Definition {
                description: new.description.as_deref().map(Into::into),
                shared: new.shared,
                admins: new.changed_list(&old, MemberRole::Admin, own)?,
                members: new.changed_list(&old, MemberRole::Member, own)?,
                sharing: Some(new.sharing()).filter(|sharing| *sharing != old.sharing()),
            };
            let mut lines = details(&definition);
            lines.extend(changed_entries("members", &old.members, &new.members));

            let (summary, command) = if state.groups.contains(name) {
                (
                    format!("edited group {name}"),
                    Groups::Update {
                        name: name.to_owned(),
                        definition,
                    },
                )
            } else {
                check_name(name)?;
                (
                    format!("created new group {name}"),
                    Groups::Create {
                        name: name.to_owned(),
                        definition,
                    },
                )
            };
            check_groups(patch, |other| {
                other == name
                    || state.groups.contains(other)
                    || old.shared_with_groups.contains_key(other)
            })?;

            let text = AuditText::with_details(summary, lines);
            self.backend
                .execute(Request::audited(attempting, text, Command::Groups(command)))
                .await
        };

        self.until_no_conflict(caller, Item::Group(name.to_owned()), attempt)
            .await
    }
}
