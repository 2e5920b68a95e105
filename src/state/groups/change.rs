//! Applies changes to groups and reports their effect on shared rosters.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::BareJid;
use imbl::OrdMap;

use super::index::Moved;
use super::{Definition, Group, Groups, PEOPLE_MAX, Regrouping, Role};
use crate::diff::difference;
use crate::{Effect, Event, Output, Refusal};

type People = OrdMap<BareJid, Role>;

impl Groups {
    pub(super) fn create(&mut self, name: &str, definition: Definition) -> Result<Output, Refusal> {
        if self.contains(name) {
            return Err(Refusal::GroupExists(name.into()));
        }
        let group = defined(name, &Group::default(), definition)?;
        Ok(self.put(&Arc::from(name), group))
    }

    pub(super) fn update(
        &mut self,
        format: u8,
        name: &str,
        definition: Definition,
    ) -> Result<Output, Refusal> {
        let (name, old) = self.found(name)?;
        let group = defined(&name, &old, definition)?;
        let changes = difference(format, &old.values(), &group.values());
        Ok(Output {
            changes,
            ..self.put(&name, group)
        })
    }

    pub(super) fn delete(&mut self, name: &str) -> Result<Output, Refusal> {
        let (name, old) = self.found(name)?;
        let mut output = self.put(&name, Group::default());
        self.by_name.remove(&name);
        self.replace_audience(&name, None);
        output.effects.push(Effect::GroupDeleted(name.to_string()));
        // Groups have no id before format 3.
        if old.entry.as_ref().is_some_and(|entry| entry.id.is_some()) {
            output.effects.push(Effect::DirectoryGroupDeleted(name));
        }
        Ok(output)
    }

    pub(super) fn join(&mut self, jid: &BareJid, groups: &[String]) -> Result<Output, Refusal> {
        let full = |name: &&String| {
            self.get(name)
                .is_some_and(|group| group.role(jid).is_none() && group.people.len() >= PEOPLE_MAX)
        };
        if let Some(name) = groups.iter().find(full) {
            return Err(Refusal::GroupFull(name.clone()));
        }
        let mut output = Output::default();
        for name in groups {
            // COMPAT(openfire): a group created by joining it has an empty description instead of
            // none.
            let absent = || {
                (
                    Arc::from(name.as_str()),
                    Arc::new(Group {
                        description: Some("".into()),
                        ..Group::default()
                    }),
                )
            };
            let (name, group) = self.found(name).unwrap_or_else(|_| absent());
            let mut group = Group::clone(&group);
            group.people.entry(jid.clone()).or_insert(Role::Member);
            output.append(self.put(&name, group));
        }
        Ok(output)
    }

    pub(super) fn leave(&mut self, jid: &BareJid, groups: &[String]) -> Result<Output, Refusal> {
        let found = groups
            .iter()
            .map(|name| self.found(name).map(|(name, _)| name))
            .collect::<Result<Vec<_>, _>>()?;
        Ok(self.change(found, |people| {
            people.remove(jid);
        }))
    }

    pub(super) fn join_only(
        &mut self,
        jid: &BareJid,
        groups: &[String],
    ) -> Result<Output, Refusal> {
        let mut output = self.join(jid, groups)?;
        let kept: BTreeSet<&str> = groups.iter().map(String::as_str).collect();
        let others = self.of(jid).filter(|name| !kept.contains(&***name));
        let others: Vec<Arc<str>> = others
            .filter(|name| {
                self.get(name)
                    .is_some_and(|group| group.role(jid) == Some(Role::Member))
            })
            .cloned()
            .collect();
        let left = self.change(others, |people| {
            people.remove(jid);
        });
        output.append(left);
        Ok(output)
    }

    /// Removes a user from every group.
    pub(super) fn forget(&mut self, jid: &BareJid) -> Output {
        let groups = self.of(jid).cloned().collect();
        self.change(groups, |people| {
            people.remove(jid);
        })
    }

    /// Renames a user in every group. If a group contains both names, the higher role is kept.
    pub(super) fn rename(&mut self, from: &BareJid, to: &BareJid) -> Output {
        let groups = self.of(from).cloned().collect();
        self.change(groups, |people| {
            let old = people.remove(from);
            let role = old.max(people.get(to).copied());
            people.extend(role.map(|role| (to.clone(), role)));
        })
    }

    fn found(&self, name: &str) -> Result<(Arc<str>, Arc<Group>), Refusal> {
        let found = self
            .by_name
            .get_key_value(name)
            .ok_or_else(|| Refusal::GroupNotFound(name.into()))?;
        Ok((Arc::clone(found.0), Arc::clone(found.1)))
    }

    /// Edits the membership of several groups.
    fn change(&mut self, groups: Vec<Arc<str>>, how: impl Fn(&mut People)) -> Output {
        let mut output = Output::default();
        for name in groups {
            let Some(old) = self.by_name.get(&name) else {
                continue;
            };
            let mut group = Group::clone(old);
            how(&mut group.people);
            output.append(self.put(&name, group));
        }
        output
    }

    /// Renames or removes a group in the sharing settings of other groups, so that a later group
    /// with the same name does not inherit its visibility.
    pub(super) fn replace_audience(&mut self, name: &Arc<str>, new_name: Option<&Arc<str>>) {
        let shown: Vec<Arc<str>> = self.index.shown_to(name).cloned().collect();
        for other in shown {
            if let Some(group) = self.by_name.get(&other) {
                let mut group = Group::clone(group);
                group.sharing.with_groups.remove(name);
                group.sharing.with_groups.extend(new_name.cloned());
                self.set(&other, group);
            }
        }
    }

    /// Stores a group and reports the changes in membership and roster visibility.
    pub(super) fn put(&mut self, name: &Arc<str>, group: Group) -> Output {
        let before = self.clone();
        let Moved { joined, left } = self.set(name, group);
        let mut moved = [&*joined, &*left].concat();
        moved.sort_unstable();
        let mut output = Output::default();
        if !moved.is_empty() {
            output.effects.push(Effect::GroupChanged {
                name: Arc::clone(name),
                joined,
                left,
            });
        }
        let regrouping = Regrouping::new(before, self, name, moved).map(Arc::new);
        output.events.extend(regrouping.map(Event::Regrouped));
        output
    }

    /// Stores a group and updates the index.
    pub(super) fn set(&mut self, name: &Arc<str>, group: Group) -> Moved {
        let nothing = Arc::new(Group::default());
        let old = self.by_name.get(name).unwrap_or(&nothing);
        let moved = self.index.follow(name, old, &group);
        self.by_name.insert(Arc::clone(name), Arc::new(group));
        moved
    }
}

/// The result of applying a definition to a group.
fn defined(name: &str, old: &Group, definition: Definition) -> Result<Group, Refusal> {
    let Definition {
        description,
        shared,
        admins,
        members,
        sharing,
    } = definition;
    let people = if admins.is_none() && members.is_none() {
        old.people.clone()
    } else {
        people(old, admins, members)
    };
    if people.len() > PEOPLE_MAX {
        return Err(Refusal::GroupFull(name.into()));
    }
    Ok(Group {
        description,
        shared,
        sharing: sharing.unwrap_or_else(|| old.sharing.clone()),
        entry: old.entry.clone(),
        people,
    })
}

fn people(old: &Group, admins: Option<Vec<BareJid>>, members: Option<Vec<BareJid>>) -> People {
    let kept = |role| old.with(role).cloned().collect();
    let members: Vec<BareJid> = members.unwrap_or_else(|| kept(Role::Member));
    let admins: Vec<BareJid> = admins.unwrap_or_else(|| kept(Role::Admin));
    let mut people: People = members.into_iter().map(|jid| (jid, Role::Member)).collect();
    people.extend(admins.into_iter().map(|jid| (jid, Role::Admin)));
    people
}
