//! User groups: definitions, membership and sharing in rosters.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hearth_base::jid::{BadJid, BareJid};
use hearth_base::userref::user_reference;
use hearth_state::groups::{Command as Group, Definition, MAX_SHARED_WITH, Sharing, fold_name};
use hearth_state::{Command, Refusal, State};

use crate::common::backend::Request;
use crate::common::group_names;
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// The maximum length of a group name, in characters.
pub const NAME_MAX: usize = 50;
/// The maximum length of a group description, in characters.
pub(crate) const DESCRIPTION_MAX: usize = 255;
/// The maximum length of a member's JID, in characters.
pub(crate) const MEMBER_MAX: usize = 100;
/// The maximum length of a group's display name in rosters, in characters. It is the limit for any
/// roster group.
pub(crate) const DISPLAY_NAME_MAX: usize = 255;
/// How much of a list the audit log shows, in characters.
const AUDIT_LIST_MAX: usize = 1000;

/// A group as submitted by a client. An update keeps the fields that are `None`, except for the description.
#[derive(Clone, Debug, Default)]
pub struct GroupInput {
    pub description: Option<String>,
    /// Whether its members see each other in their rosters.
    pub shared: Option<bool>,
    /// Who else has the members in their roster.
    pub sharing: Option<Sharing>,
    /// Users by JID or name.
    pub admins: Option<Vec<String>>,
    pub members: Option<Vec<String>>,
}

/// Changes groups and their members.
pub struct GroupManager {
    backend: Arc<Backend>,
}

impl GroupManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
        })
    }

    /// The name of the group that `typed` [refers to](group_names), or else `typed` itself.
    ///
    /// # Errors
    /// The name is ambiguous, or the cluster is unavailable.
    pub async fn stored_name(&self, caller: &Caller, typed: &str) -> Result<String, ServiceError> {
        let state = group_names::state_for(&self.backend, caller, [typed]).await?;
        Ok(group_names::respell(&state, typed)?)
    }

    /// # Errors
    /// Those of `POST /groups`.
    pub async fn create_group(
        &self,
        caller: &Caller,
        name: String,
        mut group: GroupInput,
    ) -> Result<(), ServiceError> {
        check_name(&name)?;
        group.shared.get_or_insert(false);

        let definition = self.group_definition(caller, &name, group).await?;
        let text =
            AuditText::with_details(format!("created new group {name}"), details(&definition));
        let command = Command::Groups(Group::Create { name, definition });
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// Changes the group with this [stored name](Self::stored_name).
    ///
    /// # Errors
    /// Those of `PUT /groups/{groupName}`.
    pub async fn update_group(
        &self,
        caller: &Caller,
        name: String,
        group: GroupInput,
    ) -> Result<(), ServiceError> {
        let exists = |state: &State| match state.groups.contains(&name) {
            true => Ok(()),
            false => Err(Refusal::GroupNotFound(name.clone())),
        };
        let definition = self.group_definition(caller, &name, group).await;
        let definition = self
            .backend
            .prefer_refusal(caller, definition, exists)
            .await?;
        let text = AuditText::with_details(format!("edited group {name}"), details(&definition));
        let command = Command::Groups(Group::Update { name, definition });
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// # Errors
    /// [`Refusal::GroupNotFound`], or the cluster is unavailable.
    pub async fn delete_group(&self, caller: &Caller, name: String) -> Result<(), ServiceError> {
        let text = AuditText::new(format!("deleted group {name}"));
        let command = Command::Groups(Group::Delete(name));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// Renames a group in everything that refers to it.
    ///
    /// # Errors
    /// The new name is invalid or taken, the directory manages the group, or the cluster is unavailable.
    pub async fn rename_group(
        &self,
        caller: &Caller,
        from: String,
        to: String,
    ) -> Result<(), ServiceError> {
        check_name(&to)?;

        let text =
            AuditText::with_details(format!("edited group {from}"), format!("renamed to {to}"));
        let command = Command::Groups(Group::Rename([from, to]));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// Makes a user a member of groups. Missing groups are created.
    ///
    /// # Errors
    /// [`Invalid::GroupName`] or [`Invalid::TooLong`] about a group, then [`Invalid::Username`]; or
    /// a local user has no account, or a group is full.
    pub async fn join_groups(
        &self,
        caller: &Caller,
        user: &str,
        groups: Vec<String>,
    ) -> Result<(), ServiceError> {
        groups.iter().try_for_each(|name| check_name(name))?;
        let jid = self.member(user)?;
        let groups = self.stored_names(caller, groups).await?;

        let text = AuditText::with_details(
            format!("added group member to {}", truncated_list(&groups)),
            format!("username = {jid}"),
        )
        .about_users([&jid], self.backend.domain());
        let command = Group::Join {
            jid: jid.clone(),
            groups,
        };
        self.add_member(caller, &jid, text, command).await
    }

    /// Makes a user a member of exactly these groups. Groups that the user is an admin of are kept.
    ///
    /// # Errors
    /// As [`Self::join_groups`].
    pub async fn set_user_groups(
        &self,
        caller: &Caller,
        user: &str,
        groups: Vec<String>,
    ) -> Result<(), ServiceError> {
        groups.iter().try_for_each(|name| check_name(name))?;
        let jid = self.member(user)?;
        let groups = self.stored_names(caller, groups).await?;

        let text = AuditText::with_details(
            format!("updated group membership for {jid}"),
            format!("groups = {}", truncated_list(&groups)),
        )
        .about_users([&jid], self.backend.domain());
        let command = Group::SetMemberships {
            jid: jid.clone(),
            groups,
        };
        self.add_member(caller, &jid, text, command).await
    }

    /// Removes a user from groups, as a member and as an admin.
    ///
    /// # Errors
    /// [`Refusal::GroupNotFound`] with the first group that is missing, then [`Invalid::Username`].
    pub async fn leave_groups(
        &self,
        caller: &Caller,
        user: &str,
        groups: Vec<String>,
    ) -> Result<(), ServiceError> {
        let groups = self.stored_names(caller, groups).await?;

        let exist = |state: &State| {
            let missing = groups.iter().find(|name| !state.groups.contains(name));
            missing.map_or(Ok(()), |name| Err(Refusal::GroupNotFound(name.clone())))
        };
        let jid = self
            .backend
            .prefer_refusal(caller, self.member(user), exist)
            .await?;
        let text = AuditText::with_details(
            format!("updated group membership for {}", truncated_list(&groups)),
            format!("removed username = {jid}"),
        )
        .about_users([&jid], self.backend.domain());
        let command = Command::Groups(Group::Leave { jid, groups });
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// A user of another server needs no account here.
    async fn add_member(
        &self,
        caller: &Caller,
        jid: &BareJid,
        text: AuditText,
        command: Group,
    ) -> Result<(), ServiceError> {
        let (backend, command) = (&self.backend, Command::Groups(command));
        match jid.local_user(backend.domain()) {
            Some(name) => {
                backend
                    .execute_for_account(caller, &name, text, command)
                    .await
            }
            None => {
                backend
                    .execute(Request::audited(caller, text, command))
                    .await
            }
        }
    }

    /// The stored name for each of `typed`. A group that does not exist is spelt as in its first mention.
    async fn stored_names(
        &self,
        caller: &Caller,
        typed: Vec<String>,
    ) -> Result<Vec<String>, ServiceError> {
        let state = group_names::state_for(&self.backend, caller, &typed).await?;

        let mut new_groups = BTreeMap::new();
        let mut names = Vec::with_capacity(typed.len());
        for name in typed {
            names.push(match group_names::resolve(&state, &name)? {
                Some(stored) => stored,
                None => new_groups.entry(fold_name(&name)).or_insert(name).clone(),
            });
        }
        Ok(names)
    }

    fn member(&self, user: &str) -> Result<BareJid, ServiceError> {
        let jid = self.user_reference(user);
        jid.map_err(|_| Invalid::Username(user.into()).into())
    }

    fn user_reference(&self, text: &str) -> Result<BareJid, BadJid> {
        let jid = user_reference(text, self.backend.domain())?;
        match jid.chars().count() {
            0..=MEMBER_MAX => Ok(jid),
            _ => Err(BadJid::LocalpartTooLong),
        }
    }

    async fn group_definition(
        &self,
        caller: &Caller,
        name: &str,
        group: GroupInput,
    ) -> Result<Definition, ServiceError> {
        let description = group.description.as_deref().unwrap_or_default();
        Invalid::check_length(description, DESCRIPTION_MAX, "description", name)?;

        // Older formats cannot leave it to the state machine.
        let has_rule = self.backend.local().rules().keeps_group_shared();
        let shared = match group.shared {
            None if !has_rule => {
                let state = self.backend.read_for(caller).await?;
                Some(state.groups.get(name).is_some_and(|stored| stored.shared))
            }
            shared => shared,
        };

        Ok(Definition {
            members: self.references(group.members, Invalid::Member)?,
            admins: self.references(group.admins, Invalid::Admin)?,
            description: group.description.map(Into::into),
            shared: shared.unwrap_or_default(),
            keeps_shared: shared.is_none(),
            allows_twin: false,
            sharing: match group.sharing {
                Some(sharing) => self.new_sharing(caller, name, sharing).await?,
                None => None,
            },
        })
    }

    /// The new sharing settings of a group. `None` if they are unchanged, so that the definition is
    /// also accepted by a cluster in which some nodes run a release without sharing settings.
    async fn new_sharing(
        &self,
        caller: &Caller,
        name: &str,
        mut sharing: Sharing,
    ) -> Result<Option<Sharing>, ServiceError> {
        check_sharing(name, &mut sharing)?;
        let state = self.backend.read_for(caller).await?;
        let stored = state.groups.get(name).map(|group| &group.sharing);

        let mut audiences = BTreeSet::new();
        for typed in &sharing.with_groups {
            if stored.is_some_and(|stored| stored.with_groups.contains(typed)) {
                audiences.insert(Arc::clone(typed));
                continue;
            }
            let other = group_names::resolve(&state, typed)?;
            let other = other.ok_or_else(|| Refusal::GroupNotFound(typed.to_string()))?;
            audiences.extend((other != name).then(|| Arc::<str>::from(other)));
        }
        sharing.with_groups = audiences.into_iter().collect();

        let is_new = sharing != stored.cloned().unwrap_or_default();
        Ok(is_new.then_some(sharing))
    }

    fn references(
        &self,
        raw: Option<Vec<String>>,
        invalid: fn(String) -> Invalid,
    ) -> Result<Option<Vec<BareJid>>, Invalid> {
        let user = |text: String| self.user_reference(&text).map_err(|_| invalid(text));

        // COMPAT(openfire): an empty entry is skipped. Scripts send one when they split an empty string.
        let users = |list: Vec<String>| {
            list.into_iter()
                .filter(|text| !text.is_empty())
                .map(user)
                .collect()
        };
        raw.map(users).transpose()
    }
}

/// Validates sharing settings, and drops the values that have no effect.
pub(crate) fn check_sharing(name: &str, sharing: &mut Sharing) -> Result<(), Invalid> {
    let title = sharing.display_name.as_deref().unwrap_or_default();
    Invalid::check_xml_chars(title, "The display name")?;
    Invalid::check_length(title, DISPLAY_NAME_MAX, "display name", name)?;
    let is_title = |title: &Arc<str>| !title.trim().is_empty() && **title != *name;
    sharing.display_name = sharing.display_name.take().filter(is_title);
    sharing.with_groups.remove(name);
    if sharing.with_groups.len() > MAX_SHARED_WITH {
        let (what, max) = ("groups that see it", MAX_SHARED_WITH);
        let of = name.to_owned();
        return Err(Invalid::TooMany { what, max, of });
    }
    Ok(())
}

pub(crate) fn check_name(name: &str) -> Result<(), Invalid> {
    if name.trim().is_empty() {
        return Err(Invalid::GroupName);
    }
    Invalid::check_xml_chars(name, "The group name")?;
    Invalid::check_length(name, NAME_MAX, "group name", name)
}

pub(crate) fn details(definition: &Definition) -> Vec<String> {
    let list = |jids: &Option<Vec<BareJid>>| match jids {
        Some(jids) => truncated_list(jids),
        None => "(unchanged)".into(),
    };
    let description = definition.description.as_deref().unwrap_or_default();
    let (admins, members) = (list(&definition.admins), list(&definition.members));
    let shared = match definition.keeps_shared {
        true => "(unchanged)".to_owned(),
        false => definition.shared.to_string(),
    };
    let mut lines = vec![
        format!("description = {description}"),
        format!("shared = {shared}, admins = {admins}, members = {members}"),
    ];
    if let Some(sharing) = &definition.sharing {
        let groups: Vec<_> = sharing.with_groups.iter().collect();
        lines.push(format!(
            "display name = {}, shared with everybody = {}, shared with groups = {}",
            sharing.display_name.as_deref().unwrap_or_default(),
            sharing.with_everybody,
            truncated_list(&groups),
        ));
    }
    lines
}

/// Formats a list for the audit log, truncating a long one.
pub(crate) fn truncated_list(items: &[impl AsRef<str>]) -> String {
    let mut text = String::new();
    for (n, item) in items.iter().enumerate() {
        if text.len() > AUDIT_LIST_MAX {
            return format!("{text} and {} more", items.len() - n);
        }
        text.push_str(if n == 0 { "" } else { ", " });
        text.push_str(item.as_ref());
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_audit_log_shows_the_beginning_of_a_long_list() {
        assert_eq!(truncated_list(&["a", "b"]), "a, b");
        assert_eq!(truncated_list(&[""; 0]), "");
        let text = truncated_list(&vec!["x".repeat(500); 2000]);
        assert!(text.ends_with(" and 1998 more") && text.len() < 2000);
    }

    #[test]
    fn a_group_name_is_neither_blank_nor_long() {
        let error = |name: &str| check_name(name).err();
        assert_eq!(error("Night Shift"), None);
        assert_eq!(error(&"é".repeat(50)), None);
        assert_eq!(error(" \t"), Some(Invalid::GroupName));
        assert!(matches!(error("a\u{1}b"), Some(Invalid::IllegalXmlChar(_))));
        assert!(matches!(
            error(&"x".repeat(51)),
            Some(Invalid::TooLong { .. })
        ));
    }
}
