//! Decides which group each directory entry is synced to, and follows renames.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use data_encoding::HEXLOWER;
use hearth_base::xml::is_allowed;
use hearth_state::Command;
use hearth_state::groups::{Command as Group, GroupRename, Groups};
use hearth_state::users::EntryId;

use super::groups::DirectoryGroup;
use super::removal_guard::is_mass_rename;
use super::sync::SyncRun;
use crate::common::backend::Request;
use crate::{AuditText, ServiceError};

/// The maximum length of a group name, in bytes.
const NAME_MAX: usize = 255;

fn is_valid(name: &str) -> bool {
    name.len() <= NAME_MAX && name.chars().all(is_allowed)
}

/// The names of the groups that are bound to each id.
fn bindings(groups: &Groups) -> HashMap<EntryId, Vec<Arc<str>>> {
    let mut bound = HashMap::<_, Vec<_>>::new();
    for (name, group) in groups.iter() {
        if let Some(id) = group.entry.as_ref().and_then(|entry| entry.id) {
            bound.entry(id).or_default().push(Arc::clone(name));
        }
    }
    bound
}

/// The renames of the groups whose entries no longer have their name.
fn due_renames(groups: &Groups, found: &[DirectoryGroup]) -> Vec<GroupRename> {
    let mut bound = bindings(groups);
    for item in found {
        if let Some(names) = item.id.and_then(|id| bound.get_mut(&id))
            && names.iter().any(|name| item.names.contains(name))
        {
            names.clear();
        }
    }
    let rename = |item: &DirectoryGroup| {
        let (id, to) = (item.id?, Arc::clone(item.names.first()?));
        let from = bound.remove(&id)?.pop()?;
        Some(GroupRename { id, from, to })
    };
    found.iter().filter_map(rename).collect()
}

/// Orders renames so that each new name is free when it is needed. Groups that swap names go
/// through a temporary one. Returns the steps, and the renames whose new name stays taken.
fn schedule(
    renames: Vec<GroupRename>,
    mut taken: HashSet<Arc<str>>,
) -> (Vec<GroupRename>, Vec<GroupRename>) {
    let mut demand = HashMap::<Arc<str>, usize>::new();
    for rename in &renames {
        *demand.entry(Arc::clone(&rename.to)).or_default() += 1;
    }
    // A name that several groups want goes to none of them.
    let is_alone = |rename: &GroupRename| demand.get(&rename.to) == Some(&1);
    let (mut pending, mut blocked): (Vec<_>, Vec<_>) = renames.into_iter().partition(is_alone);
    let mut steps = Vec::new();
    loop {
        let before = steps.len();
        for rename in std::mem::take(&mut pending) {
            if taken.insert(Arc::clone(&rename.to)) {
                taken.remove(&rename.from);
                steps.push(rename);
            } else {
                pending.push(rename);
            }
        }
        if steps.len() > before {
            continue;
        }
        let Some(rename) = in_cycle(&pending).and_then(|at| pending.get_mut(at)) else {
            break;
        };
        let to: Arc<str> = format!("renaming-{}", HEXLOWER.encode(&rename.id)).into();
        if !taken.insert(Arc::clone(&to)) {
            break;
        }
        let from = std::mem::replace(&mut rename.from, Arc::clone(&to));
        taken.remove(&from);
        let id = rename.id;
        steps.push(GroupRename { id, from, to });
    }
    blocked.extend(pending);
    (steps, blocked)
}

/// The index of a rename that is part of a dependency cycle.
fn in_cycle(pending: &[GroupRename]) -> Option<usize> {
    let by_name: HashMap<&str, usize> = pending.iter().map(|item| &*item.from).zip(0..).collect();
    let blocker = |at: &usize| by_name.get(&*pending.get(*at)?.to).copied();
    (0..pending.len()).find(|start| {
        let chain = std::iter::successors(blocker(start), blocker);
        chain.take(pending.len()).any(|at| at == *start)
    })
}

impl SyncRun<'_> {
    /// Renames the groups whose entries have a new name. The others keep theirs and are still synced.
    pub(super) async fn rename_groups(
        &mut self,
        found: &[DirectoryGroup],
    ) -> Result<(), ServiceError> {
        let groups = &self.state.groups;
        let due = due_renames(groups, found);
        let known = groups
            .iter()
            .filter(|(_, item)| item.entry.is_some())
            .count();
        if !self.is_confirmed && is_mass_rename(known, due.len(), self.threshold_percent()) {
            self.summary.held.push(format!(
                "{} of {known} groups have a new name: check ldap.groupNameField, or rename them with hearth directory sync --confirm",
                due.len()
            ));
            return Ok(());
        }
        let (valid, invalid): (Vec<_>, Vec<_>) =
            due.into_iter().partition(|item| is_valid(&item.to));
        let taken = groups.iter().map(|(name, _)| Arc::clone(name)).collect();
        let (steps, blocked) = schedule(valid, taken);
        for rename in invalid {
            self.keep_name(&rename, "the new one is too long or has control characters");
        }
        for rename in blocked {
            self.keep_name(&rename, "another group has the new one");
        }
        let mut renamed = HashSet::new();
        for rename in steps {
            let text = AuditText::with_details(
                format!("edited group {}", rename.from),
                format!("renamed to {} in the directory", rename.to),
            );
            let command = Command::Groups(Group::RenameEntry(rename.clone()));
            match self
                .manager
                .backend
                .execute(Request::audited(&self.caller, text, command))
                .await
            {
                Ok(()) => drop(renamed.insert(rename.id)),
                Err(reason @ (ServiceError::Refused(_) | ServiceError::OverBudget(_))) => {
                    self.keep_name(&rename, &reason.to_string());
                }
                Err(error) => return Err(error),
            }
        }
        self.summary.renamed_groups = renamed.len();
        Ok(())
    }

    fn keep_name(&mut self, GroupRename { from, to, .. }: &GroupRename, reason: &str) {
        self.summary.record_skipped(format!(
            "the group {from} is now {to} in the directory, but keeps the old name: {reason}"
        ));
    }

    /// Sets [`DirectoryGroup::group`] of each entry that is synced.
    pub(super) fn assign_groups(&mut self, found: &mut [DirectoryGroup]) {
        let mut bound = bindings(&self.state.groups);
        let mut assigned = HashSet::new();
        // A group whose rename is blocked gets its entry in the second pass.
        for needs_same_name in [true, false] {
            for item in found.iter_mut().filter(|item| item.group.is_none()) {
                let Some(names) = item.id.and_then(|id| bound.get_mut(&id)) else {
                    continue;
                };
                let fits = |name: &Arc<str>| !needs_same_name || item.names.contains(name);
                item.group = names.iter().position(fits).map(|at| names.remove(at));
                assigned.extend(item.group.clone());
            }
        }
        let mut claims = BTreeMap::<Arc<str>, Vec<&mut DirectoryGroup>>::new();
        for item in found.iter_mut().filter(|item| item.group.is_none()) {
            match self.claimed_name(item, &assigned) {
                Ok(name) => claims.entry(name).or_default().push(item),
                Err(reason) => self.summary.record_skipped(reason),
            }
        }
        for (name, mut rivals) in claims {
            // The entry that was synced before wins, then the one under `ldap.baseDN`. The order of
            // search results means nothing, so a tie has no winner.
            let rank =
                |item: &DirectoryGroup| (!item.was_synced_to(&self.state.groups, &name), item.base);
            let best = rivals.iter().map(|item| rank(item)).min();
            let mut winners = rivals.iter_mut().filter(|item| Some(rank(item)) == best);
            if let (Some(winner), None) = (winners.next(), winners.next()) {
                winner.group = Some(Arc::clone(&name));
            }
            for loser in rivals.iter().filter(|item| item.group.is_none()) {
                self.summary.record_skipped(format!(
                    "{} is not synced because several groups are named {name}: rename one, or exclude it with ldap.groupSearchFilter",
                    loser.dn
                ));
            }
        }
    }

    /// The name that an entry without a bound group claims, or why it cannot have it.
    fn claimed_name(
        &self,
        item: &DirectoryGroup,
        assigned: &HashSet<Arc<str>>,
    ) -> Result<Arc<str>, String> {
        let (groups, dn) = (&self.state.groups, &item.dn);
        let former = item
            .names
            .iter()
            .find(|name| item.was_synced_to(groups, name));
        let Some(name) = former.or(item.names.first()).filter(|name| is_valid(name)) else {
            return Err(format!(
                "the name of {dn} is too long or has control characters"
            ));
        };
        match groups.get(name).map(|group| &group.entry) {
            Some(None) => Err(format!(
                "{name} is the name of a local group, which is left unchanged"
            )),
            Some(Some(entry)) if assigned.contains(name) || entry.is_other_than(dn, item.id) => {
                Err(format!(
                    "{dn} is a different group than the existing group {name}, and is not synced until that one is deleted"
                ))
            }
            _ => Ok(Arc::clone(name)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Schedules renames such as `"ab"` (a to b) among groups named by single letters. Returns the
    /// groups' final names in their original order, and how many renames are blocked.
    fn outcome(groups: &str, renames: &[&str]) -> (String, usize) {
        let mut names: Vec<Arc<str>> = groups.chars().map(|c| c.to_string().into()).collect();
        let rename = |(pair, id): (&&str, u8)| GroupRename {
            id: [id; 16],
            from: pair[..1].into(),
            to: pair[1..].into(),
        };
        let pending = renames.iter().zip(0..).map(rename).collect();
        let (steps, blocked) = schedule(pending, names.iter().cloned().collect());
        for step in steps {
            assert!(!names.contains(&step.to), "{step:?}");
            for name in names.iter_mut().filter(|name| **name == step.from) {
                *name = Arc::clone(&step.to);
            }
        }
        (names.concat(), blocked.len())
    }

    #[test]
    fn renames_wait_for_the_name_that_they_need() {
        for (groups, renames, names, blocked) in [
            ("ab", &["ab", "bc"][..], "bc", 0),
            ("ab", &["ab", "ba"], "ba", 0),
            ("abc", &["ab", "bc", "ca"], "bca", 0),
            ("abc", &["ab", "bc"], "abc", 2),
            ("ab", &["ac", "bc"], "ab", 2),
            ("xab", &["xa", "ab", "ba"], "xab", 3),
        ] {
            assert_eq!(
                outcome(groups, renames),
                (names.into(), blocked),
                "{renames:?}"
            );
        }
    }
}
