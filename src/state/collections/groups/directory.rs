//! Groups synced from the LDAP directory. The directory determines their membership, while their
//! sharing settings are local.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::BareJid;
use serde::{Deserialize, Serialize};

use super::{
    Group, Groups, MAX_GROUP_SIZE, PresumedGroup, Role, SharedGroupChange, memberships_unknown,
};
use crate::users::EntryId;
use crate::{Context, Effect, Event, Output, Refusal, Reply};

/// The directory entry that a group is synced from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The distinguished name.
    pub dn: Box<str>,
    /// When the group was first found missing from the directory.
    pub missing_since: Option<Timestamp>,
    /// `None` if the directory provides no id, or the group has not been synced since format 3.
    #[serde(with = "Since::<3>")]
    pub id: Option<EntryId>,
}

impl Entry {
    /// Whether the entry with this DN and id, which has the name of this group, is a different group.
    pub fn is_other_than(&self, dn: &str, id: Option<EntryId>) -> bool {
        match (self.id, id) {
            (Some(own), Some(other)) => own != other,
            // The group was removed before it was bound, so the DN is the only evidence.
            (None, Some(_)) => self.missing_since.is_some() && !self.dn.eq_ignore_ascii_case(dn),
            (_, None) => false,
        }
    }
}

impl Group {
    pub fn entry_id(&self) -> Option<EntryId> {
        self.entry.as_ref()?.id
    }

    /// Whether it has left the directory, and is empty for that reason.
    pub fn is_missing(&self) -> bool {
        self.entry
            .as_ref()
            .is_some_and(|entry| entry.missing_since.is_some())
    }
}

/// The rename of a directory group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupRename {
    pub id: EntryId,
    pub from: Arc<str>,
    pub to: Arc<str>,
}

/// The changes to one group found by a directory sync.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SyncedGroup {
    pub name: Arc<str>,
    pub dn: Box<str>,
    pub description: Option<Box<str>>,
    pub joined: Vec<BareJid>,
    pub left: Vec<BareJid>,
    #[serde(with = "Since::<3>")]
    pub id: Option<EntryId>,
}

impl Groups {
    /// The names of the groups that the directory had at the last sync.
    pub fn in_directory(&self) -> impl Iterator<Item = &Arc<str>> {
        let synced = self
            .iter()
            .filter(|(_, group)| group.entry.is_some() && !group.is_missing());
        synced.map(|(name, _)| name)
    }

    /// Tells the rooms, which do not know where a group comes from, which groups new directory users may be in.
    pub(super) fn report_ungrouped(&self, cx: &Context, users: Vec<BareJid>) -> Output {
        if !cx.rules().bans_ungrouped_users() {
            return Output::default();
        }

        let groups = self.in_directory().cloned().collect();
        Output::with_effect(Effect::UsersUngrouped { users, groups })
    }

    /// Skips names that belong to a local group or to a different entry.
    pub(super) fn sync(&mut self, synced: Vec<SyncedGroup>) -> Output {
        let mut output = Output::default();
        for SyncedGroup {
            name,
            dn,
            description,
            joined,
            left,
            id,
        } in synced
        {
            let old = self.get(&name).map(|group| Group::clone(group));
            let is_other = |old: &Group| {
                let entry = old.entry.as_ref();
                entry.is_none_or(|entry| entry.is_other_than(&dn, id))
            };
            if old.as_ref().is_some_and(is_other) {
                continue;
            }
            let mut group = Group {
                description,
                entry: Some(Entry {
                    dn,
                    missing_since: None,
                    id,
                }),
                ..old.unwrap_or_default()
            };
            for jid in &left {
                group.members.remove(jid);
            }
            let capacity = MAX_GROUP_SIZE.saturating_sub(group.members.len());
            let joined = joined.into_iter().take(capacity);
            group.members.extend(joined.map(|jid| (jid, Role::Member)));
            output.append(self.put(&name, group));
        }
        output
    }

    pub(super) fn rename_entry(&mut self, rename: GroupRename) -> Result<Output, Refusal> {
        let GroupRename { id, from, to } = rename;
        let bound_to = self.get(&from).and_then(|group| group.entry.as_ref()?.id);
        if bound_to != Some(id) {
            return Err(Refusal::GroupNotFound(from.to_string()));
        }

        self.rename(from, to)
    }

    /// Renames a group. Its membership is unchanged, so no user loses a room affiliation or a
    /// permission in between.
    pub(super) fn rename(&mut self, from: Arc<str>, to: Arc<str>) -> Result<Output, Refusal> {
        let Some(group) = self.get(&from).map(|one| Group::clone(one)) else {
            return Err(Refusal::GroupNotFound(from.to_string()));
        };
        if self.contains(&to) {
            return Err(Refusal::GroupExists(to.to_string()));
        }

        let before = self.clone();
        self.set(&from, Group::default());
        self.by_name.remove(&from);
        self.index.remove_name(&from);
        let members = self.set(&to, group).joined;
        self.replace_audience(&from, Some(&to));

        let regrouping = SharedGroupChange::new(before, self, &to, members.clone()).map(Arc::new);
        let mut output = Output::with_effect(Effect::GroupRenamed { from, to, members });
        output.events.extend(regrouping.map(Event::Regrouped));
        Ok(output)
    }

    /// Empties groups that are missing from the directory. Their local settings are kept.
    pub(super) fn mark_missing(&mut self, cx: &Context, names: &[Arc<str>]) -> Output {
        let mut output = Output::default();
        let mut count = 0;
        for name in names {
            let Some(mut group) = self.get(name).map(|group| Group::clone(group)) else {
                continue;
            };
            let Some(entry) = group
                .entry
                .as_mut()
                .filter(|entry| entry.missing_since.is_none())
            else {
                continue;
            };
            entry.missing_since = Some(cx.at);
            let former = group.members().cloned().collect();
            output.effects.extend(memberships_unknown(
                cx,
                PresumedGroup::Named(Arc::clone(name)),
                former,
            ));
            group.members.clear();
            output.append(self.put(name, group));
            count += 1;
        }
        output.reply = Some(Reply::Count(count));
        output
    }
}
