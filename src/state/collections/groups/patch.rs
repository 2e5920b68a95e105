//! Changes single settings and members of a group, at a cost that does not depend on its size.

use std::sync::Arc;

use hearth_base::jid::BareJid;
use serde::{Deserialize, Serialize};

use super::{Group, Groups, MAX_AUDITED_NAMES, MAX_GROUP_SIZE, Role};
use crate::diff::difference;
use crate::{FormatRules, Output, Refusal};

/// The maximum number of other groups that a group can be shared with.
pub const MAX_SHARED_WITH: usize = 1000;

/// A setting that is `None` stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Patch {
    pub name: String,
    pub description: Option<Option<Box<str>>>,
    pub shared: Option<bool>,
    pub display_name: Option<Option<Arc<str>>>,
    pub with_everybody: Option<bool>,
    /// Other groups, and whether this one is shared with them.
    pub with_groups: Vec<(Arc<str>, bool)>,
    /// A user without a role leaves the group.
    pub members: Vec<(BareJid, Option<Role>)>,
}

impl Patch {
    /// Whether it changes the description or the members.
    pub(crate) fn changes_definition(&self, group: &Group) -> bool {
        let text = |text: &Option<Box<str>>| text.as_deref().unwrap_or_default().to_owned();
        let is_new_text = |new: &Option<Box<str>>| text(new) != text(&group.description);

        self.description.as_ref().is_some_and(is_new_text)
            || self
                .members
                .iter()
                .any(|(jid, role)| group.role(jid) != *role)
    }

    fn applied_to(&self, old: &Group) -> Group {
        let mut group = old.clone();
        group.description = self.description.clone().unwrap_or(group.description);
        group.shared = self.shared.unwrap_or(group.shared);

        let sharing = &mut group.sharing;
        sharing.display_name = self
            .display_name
            .clone()
            .unwrap_or(sharing.display_name.take());
        sharing.with_everybody = self.with_everybody.unwrap_or(sharing.with_everybody);
        for (other, is_listed) in &self.with_groups {
            match is_listed {
                true => sharing.with_groups.insert(Arc::clone(other)),
                false => sharing.with_groups.remove(other),
            };
        }

        for (jid, role) in self
            .members
            .iter()
            .filter(|(jid, role)| old.role(jid) != *role)
        {
            match role {
                Some(role) => group.members.insert(jid.clone(), *role),
                None => group.members.remove(jid),
            };
        }
        group
    }

    /// Lines for the audit log, which name the first users with each new role.
    fn changed_roles(&self, old: &Group) -> impl Iterator<Item = String> {
        let labels = [
            (Some(Role::Admin), "now admin"),
            (Some(Role::Member), "now member"),
            (None, "removed"),
        ];

        labels.into_iter().filter_map(move |(new, label)| {
            let changed = self
                .members
                .iter()
                .filter(|(jid, role)| *role == new && old.role(jid) != new);
            let users = Vec::from_iter(changed.map(|(jid, _)| jid.as_str()));

            let (named, others) = users.split_at(users.len().min(MAX_AUDITED_NAMES));
            let named = named.join(", ");
            match others.len() {
                _ if users.is_empty() => None,
                0 => Some(format!("{label}: {named}")),
                count => Some(format!("{label}: {named} and {count} more")),
            }
        })
    }
}

impl Groups {
    pub(super) fn patch(&mut self, rules: FormatRules, patch: &Patch) -> Result<Output, Refusal> {
        let (name, old) = self.require(&patch.name)?;

        // A misspelt removal is refused too, because it would leave the access in place.
        let is_known =
            |other: &Arc<str>| self.contains(other) || old.sharing.with_groups.contains(other);
        if let Some((other, _)) = patch.with_groups.iter().find(|(other, _)| !is_known(other)) {
            return Err(Refusal::GroupNotFound(other.to_string()));
        }

        let group = patch.applied_to(&old);
        if group.len() > MAX_GROUP_SIZE || group.sharing.with_groups.len() > MAX_SHARED_WITH {
            return Err(Refusal::GroupFull(name.to_string()));
        }

        let settings = |group: &Group| group.audit_values_of(std::iter::empty());
        let changed = difference(rules, &settings(&old), &settings(&group));
        let lines = Vec::from_iter(changed.into_iter().chain(patch.changed_roles(&old)));
        let changes = (!lines.is_empty()).then(|| lines.join("\n"));
        Ok(Output {
            changes,
            ..self.put(&name, group)
        })
    }
}
