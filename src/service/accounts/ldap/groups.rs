//! Syncs directory groups and their members, including nested groups.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use hearth_base::escape::escape_node;
use hearth_base::jid::{BareJid, Localpart};
use hearth_ldap::{Connection, Entry, LdapError, Search};
use hearth_state::groups::{self, Command as Group, SyncedGroup};
use hearth_state::users::EntryId;
use hearth_state::{Command, Item, State};

use super::conditional::ConditionalWrite;
use super::removal_guard::is_mass_removal;
use super::settings::GroupSettings;
use super::sync::SyncRun;
use super::user_entry::{SID, id_of};
use super::{DirectoryError, dn};
use crate::chat::groups::DESCRIPTION_MAX;
use crate::{AuditText, ServiceError};

/// The maximum number of added members in one command, and likewise of removed ones.
pub(super) const MAX_MEMBERS_PER_COMMAND: usize = 5_000;
/// How many memberships a sync may always remove. Beyond that, removing more than half needs
/// confirmation.
const MAX_UNCONFIRMED_REMOVALS: usize = 10;

/// A group entry found in the directory.
#[derive(Debug)]
pub(crate) struct DirectoryGroup {
    pub dn: String,
    pub id: Option<EntryId>,
    /// All values of the name attribute, at least one.
    pub names: Vec<Arc<str>>,
    /// The position of the search base under which it was found.
    pub base: usize,
    /// The group that it is synced to. Without one it still counts as a nested group.
    pub group: Option<Arc<str>>,
    description: Option<Box<str>>,
    members: Vec<Member>,
}

impl DirectoryGroup {
    /// Whether the group of this name was last synced from this DN.
    pub(crate) fn was_synced_to(&self, groups: &groups::Groups, name: &str) -> bool {
        let entry = groups.get(name).and_then(|group| group.entry.as_ref());
        entry.is_some_and(|entry| dn::key(&entry.dn) == dn::key(&self.dn))
    }
}

#[derive(Debug)]
enum Member {
    /// The key of the member's DN.
    Entry(dn::DnKey),
    User(Localpart),
}

impl Member {
    fn new(groups: &GroupSettings, value: &[u8]) -> Option<Self> {
        let text = std::str::from_utf8(value).ok()?;
        match groups.is_posix_mode {
            true => Localpart::parse(&escape_node(text)).ok().map(Self::User),
            false => Some(Self::Entry(dn::key(text))),
        }
    }
}

/// Active Directory returns the members of large groups in ranges: `member;range=0-1499`. Returns
/// the values of one range, and the start of the next one, if any.
fn member_range<'e>(entry: &'e Entry, member: &str) -> (&'e [Vec<u8>], Option<usize>) {
    let prefix = format!("{};range=", member.to_ascii_lowercase());
    let mut attributes = entry.attributes.iter();
    let found = attributes.find_map(|(name, values)| Some((name.strip_prefix(&prefix)?, values)));
    match found {
        None => (entry.values(member), None),
        Some((range, values)) => {
            let last = range
                .split_once('-')
                .and_then(|(_, last)| last.parse::<usize>().ok());
            (values, last.map(|last| last + 1))
        }
    }
}

impl SyncRun<'_> {
    /// If the sync `is_held` already, restrictions apply to new members and roles are revoked, but nothing else changes.
    pub(super) async fn groups(
        &mut self,
        connection: &mut Connection,
        failed: &impl Fn(LdapError) -> DirectoryError,
        is_held: bool,
    ) -> Result<(), ServiceError> {
        if is_held && !self.has_groups_that_cannot_wait() {
            return Ok(());
        }
        let mut found = match &self.settings.groups {
            Some(groups) => self.find(connection, groups).await.map_err(failed)?,
            None => Vec::new(),
        };
        self.state = self.manager.backend.read_for(&self.caller).await?;
        if !is_held {
            self.rename_groups(&found).await?;
            self.state = self.manager.backend.read_for(&self.caller).await?;
        }
        self.assign_groups(&mut found);
        let mut names: HashSet<Arc<str>> =
            found.iter().filter_map(|item| item.group.clone()).collect();
        self.summary.groups = names.len();
        if is_held {
            self.assume_missing_users();
        }
        let mut changes = self.changes(&found);
        self.presume_joined(&changes).await?;
        if is_held {
            return self.revoke_roles(&found, changes).await;
        }
        let (known, leaving) = self.leaving(&changes);
        if !self.is_confirmed && leaving > MAX_UNCONFIRMED_REMOVALS.max(known / 2) {
            self.summary.hold(known, leaving, "group memberships");
            let joining = changes.iter().map(|change| change.joined.len()).sum();
            self.summary.hold_too(joining, "additions to groups");
            return self.revoke_roles(&found, changes).await;
        }
        let present = self.present_groups();
        let missing = Vec::from_iter(
            present
                .iter()
                .filter(|name| !names.contains(*name))
                .cloned(),
        );
        let holds_missing = !self.is_confirmed
            && is_mass_removal(present.len(), missing.len(), self.threshold_percent());
        if holds_missing {
            self.summary.hold(present.len(), missing.len(), "groups");
            // New groups wait too. They would lower the share of the missing ones, which the next sync would then empty.
            names.retain(|name| present.contains(name));
            let new = self.summary.groups - names.len();
            self.summary.hold_too(new, "new groups");
            changes.retain(|change| present.contains(&change.name));
        }
        self.summary.changed_groups = changes.len();
        for change in changes {
            self.apply_group_change(change).await?;
        }
        self.resolve_presumed(&names).await?;
        match holds_missing {
            true => Ok(()),
            false => self.handle_missing_groups(&missing, &names).await,
        }
    }

    fn has_groups_that_cannot_wait(&self) -> bool {
        let mut own = self
            .state
            .groups
            .iter()
            .filter(|(_, group)| group.entry.is_some());
        own.any(|(name, _)| {
            self.is_restricted(name) || self.state.properties.is_privileged_group(name)
        })
    }

    /// Lets member lists name the users whose removal is held, by their last DN.
    fn assume_missing_users(&mut self) {
        for (name, user) in self.state.users.after(None) {
            let Some(entry) = user
                .entry
                .as_ref()
                .filter(|entry| entry.missing_since.is_none())
            else {
                continue;
            };
            if self.names.insert(name.clone()) {
                self.usernames_by_dn
                    .entry(dn::key(&entry.dn))
                    .or_insert_with(|| name.clone());
            }
        }
    }

    /// Removes the users from groups with a role if the directory still has the group, and it no longer lists them.
    async fn revoke_roles(
        &mut self,
        found: &[DirectoryGroup],
        changes: Vec<SyncedGroup>,
    ) -> Result<(), ServiceError> {
        // A bind account that may not read the members sees only empty groups.
        if found.iter().all(|group| group.members.is_empty()) {
            return Ok(());
        }

        for mut change in changes {
            change.joined.clear();

            if !change.left.is_empty() && self.state.properties.is_privileged_group(&change.name) {
                self.summary.changed_groups += 1;
                self.apply_group_change(change).await?;
            }
        }
        Ok(())
    }

    async fn find(
        &mut self,
        connection: &mut Connection,
        groups: &GroupSettings,
    ) -> Result<Vec<DirectoryGroup>, LdapError> {
        let (settings, mut found) = (self.settings, Vec::new());
        // One search base can lie within the other.
        let mut seen = HashSet::new();
        for (position, base) in settings.bases.iter().enumerate() {
            let mut entries = Vec::new();
            let search = settings.search_groups(base, groups);
            let mut results = connection.search(search).await?;
            while let Some(entry) = results.next().await? {
                entries.push(entry);
            }
            for entry in entries {
                let values = entry.values(&groups.name).iter();
                let texts =
                    values.filter_map(|value| Some(std::str::from_utf8(value).ok()?.trim()));
                let names: Vec<Arc<str>> = texts
                    .filter(|text| !text.is_empty())
                    .map(Arc::from)
                    .collect();
                if names.is_empty() || !seen.insert(dn::key(&entry.dn)) {
                    continue;
                }
                let description = entry.text(&groups.description);
                let description: Option<String> =
                    description.map(|text| text.chars().take(DESCRIPTION_MAX).collect());
                let mut members = members(connection, groups, &entry).await?;
                let sid = entry.values(SID).first();
                let primary = sid.and_then(|sid| self.primary_groups.get(sid));
                members.extend(primary.into_iter().flatten().cloned().map(Member::User));
                found.push(DirectoryGroup {
                    id: id_of(settings, &entry),
                    names,
                    base: position,
                    group: None,
                    description: description.map(Into::into),
                    members,
                    dn: entry.dn,
                });
            }
        }
        Ok(found)
    }

    /// The changes that bring the stored groups in line with the directory.
    fn changes(&self, found: &[DirectoryGroup]) -> Vec<SyncedGroup> {
        let index_by_dn: HashMap<dn::DnKey, usize> = (0..)
            .zip(found)
            .map(|(at, item)| (dn::key(&item.dn), at))
            .collect();
        let mut changes = Vec::new();
        for (at, group) in found.iter().enumerate() {
            let Some(name) = &group.group else {
                continue;
            };
            let old = self.state.groups.get(name);
            let new = self.members_of(at, found, &index_by_dn);
            let old_members = old.map(|old| old.members().cloned().collect::<BTreeSet<_>>());
            let old_members = old_members.unwrap_or_default();
            let change = SyncedGroup {
                name: Arc::clone(name),
                dn: group.dn.as_str().into(),
                id: group.id,
                description: group.description.clone(),
                joined: new.difference(&old_members).cloned().collect(),
                left: old_members.difference(&new).cloned().collect(),
            };
            if has_effect(&self.state, &change) {
                changes.push(change);
            }
        }
        changes
    }

    /// The synced users in a group, including those of nested groups if these are flattened.
    /// Nesting may be cyclic.
    fn members_of(
        &self,
        at: usize,
        all: &[DirectoryGroup],
        index_by_dn: &HashMap<dn::DnKey, usize>,
    ) -> BTreeSet<BareJid> {
        let flattens = self
            .settings
            .groups
            .as_ref()
            .is_some_and(|groups| groups.flattens);
        let (mut members, mut seen, mut open) = (BTreeSet::new(), HashSet::from([at]), vec![at]);
        while let Some(group) = open.pop().and_then(|at| all.get(at)) {
            for member in &group.members {
                let name = match member {
                    Member::User(name) => self.names.get(name),
                    Member::Entry(key) => self.usernames_by_dn.get(key),
                };
                members.extend(name.map(|name| self.manager.backend.jid(name)));
                let inner = match member {
                    Member::Entry(key) if flattens => index_by_dn.get(key),
                    _ => None,
                };
                open.extend(inner.filter(|inner| seen.insert(**inner)));
            }
        }
        members
    }

    /// The directory groups that no earlier sync has emptied as missing.
    fn present_groups(&self) -> BTreeSet<Arc<str>> {
        let groups = self.state.groups.iter().filter(|(_, group)| {
            let entry = group.entry.as_ref();
            entry.is_some_and(|entry| entry.missing_since.is_none())
        });
        groups.map(|(name, _)| Arc::clone(name)).collect()
    }

    /// The number of memberships in directory groups, and how many of them would be removed.
    fn leaving(&self, changes: &[SyncedGroup]) -> (usize, usize) {
        let groups = self.state.groups.iter();
        let own = groups.filter(|(_, group)| group.entry.is_some());
        let known = own.map(|(_, group)| group.len()).sum();
        (known, changes.iter().map(|change| change.left.len()).sum())
    }

    /// Applies the change of one group, split into several commands if it is large.
    async fn apply_group_change(&mut self, change: SyncedGroup) -> Result<(), ServiceError> {
        let (joined, left) = (
            change.joined.chunks(MAX_MEMBERS_PER_COMMAND),
            change.left.chunks(MAX_MEMBERS_PER_COMMAND),
        );
        let (mut joined, mut left) = (joined.map(<[_]>::to_vec), left.map(<[_]>::to_vec));
        let mut next = Some((
            joined.next().unwrap_or_default(),
            left.next().unwrap_or_default(),
        ));
        while let Some((joined_now, left_now)) = next {
            let part = SyncedGroup {
                joined: joined_now,
                left: left_now,
                ..change.clone()
            };
            self.manager
                .write_remaining(&self.caller, |state| update_group(state, &part))
                .await?;
            next = match (joined.next(), left.next()) {
                (None, None) => None,
                (joined, left) => Some((joined.unwrap_or_default(), left.unwrap_or_default())),
            };
        }
        Ok(())
    }

    /// Empties groups that are missing from the directory, and deletes those that have been missing
    /// for too long, unless a ban or a deny rule needs them when they return.
    async fn handle_missing_groups(
        &mut self,
        missing: &[Arc<str>],
        found: &HashSet<Arc<str>>,
    ) -> Result<(), ServiceError> {
        let before = self.deletion_cutoff(&self.state);
        let mut long_gone = Vec::new();
        for (name, group) in self.state.groups.iter() {
            let since = group.entry.as_ref().and_then(|entry| entry.missing_since);
            let is_due = since
                .zip(before)
                .is_some_and(|(since, before)| since < before);
            if is_due && !found.contains(name) {
                long_gone.push(name.to_string());
            }
        }
        self.manager
            .write_remaining(&self.caller, |state| empty_groups(state, missing))
            .await?;
        long_gone.retain(|name| !self.is_restricted(name));
        for name in long_gone {
            let deleted = self
                .manager
                .groups
                .delete_group(&self.caller, name.clone())
                .await;
            // Another node's sync may have deleted the group.
            if self
                .manager
                .backend
                .local_for(&self.caller)
                .groups
                .contains(&name)
            {
                deleted?;
            }
        }
        Ok(())
    }
}

/// Whether a change has members, or differs from the stored group in its entry or description.
fn has_effect(state: &State, change: &SyncedGroup) -> bool {
    let old = state.groups.get(&change.name);
    let entry = old.and_then(|old| old.entry.as_ref());
    let is_same = entry.is_some_and(|entry| {
        entry.missing_since.is_none() && *entry.dn == *change.dn && entry.id == change.id
    }) && old.is_some_and(|old| old.description == change.description);
    !(is_same && change.joined.is_empty() && change.left.is_empty())
}

/// Applies the part of a change that the stored group lacks.
fn update_group(state: &State, change: &SyncedGroup) -> Option<ConditionalWrite> {
    let mut change = change.clone();
    if let Some(old) = state.groups.get(&change.name) {
        let members: BTreeSet<&BareJid> = old.members().collect();
        change.joined.retain(|jid| !members.contains(jid));
        change.left.retain(|jid| members.contains(jid));
    }
    if !has_effect(state, &change) {
        return None;
    }
    let text = AuditText::with_details(
        format!("the group {} has changed in the directory", change.name),
        [
            format!("joined = {}", names(&change.joined)),
            format!("left = {}", names(&change.left)),
        ],
    );
    Some(ConditionalWrite {
        item: Item::Group(change.name.to_string()),
        text,
        command: Command::Groups(Group::SyncFromDirectory(vec![change])),
    })
}

/// Empties the missing groups that are not yet marked as such.
fn empty_groups(state: &State, missing: &[Arc<str>]) -> Option<ConditionalWrite> {
    let mut unmarked = missing.to_vec();
    unmarked.retain(|name| {
        let entry = state
            .groups
            .get(name)
            .and_then(|group| group.entry.as_ref());
        entry.is_some_and(|entry| entry.missing_since.is_none())
    });
    Some(ConditionalWrite {
        item: Item::Group(unmarked.first()?.to_string()),
        text: AuditText::with_details(
            "groups have left the directory, and are empty",
            unmarked.join(", "),
        ),
        command: Command::Groups(Group::MarkMissing(unmarked)),
    })
}

fn names(members: &[BareJid]) -> String {
    let names: Vec<_> = members
        .iter()
        .map(|jid| jid.display_node().to_string())
        .collect();
    names.join(", ")
}

async fn members(
    connection: &mut Connection,
    groups: &GroupSettings,
    entry: &Entry,
) -> Result<Vec<Member>, LdapError> {
    let (values, mut next) = member_range(entry, &groups.member);
    let member = |value: &Vec<u8>| Member::new(groups, value);
    let mut members: Vec<Member> = values.iter().filter_map(member).collect();
    while let Some(from) = next {
        let search = Search {
            base: &entry.dn,
            scope: 0,
            filter: "(objectClass=*)",
            attributes: vec![format!("{};range={from}-*", groups.member)],
            page_size: 1,
        };
        let mut results = connection.search(search).await?;
        let Some(entry) = results.next().await? else {
            break;
        };
        let (values, then) = member_range(&entry, &groups.member);
        members.extend(values.iter().filter_map(member));
        next = then.filter(|then| *then > from);
    }
    Ok(members)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_groups_are_read_in_ranges() {
        let entry = |name: &str| Entry {
            dn: String::new(),
            attributes: [(name.to_owned(), vec![b"x".to_vec()])].into(),
        };
        for (name, next) in [
            ("member;range=0-1499", Some(1500)),
            ("member;range=1500-*", None),
            ("member", None),
        ] {
            let entry = entry(name);
            assert_eq!(member_range(&entry, "Member"), (&[b"x".to_vec()][..], next));
        }
    }
}
