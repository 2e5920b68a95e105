//! Applies changes to groups and reports their effect on shared rosters.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::BareJid;
use imbl::OrdMap;

use super::digest::DigestCache;
use super::index::MembershipDiff;
use super::undeletion::memberships_ending;
use super::{
    Command, Definition, Group, Groups, MAX_GROUP_SIZE, PresumedGroup, Role, SharedGroupChange,
    memberships_unknown,
};
use crate::diff::difference;
use crate::undeletions::Digest;
use crate::{Context, Effect, Event, FormatRules, Output, Refusal};

type Membership = OrdMap<BareJid, Role>;

impl Groups {
    /// Refuses a new name that differs from another group's only in letter case or surrounding spaces. The names of a
    /// directory's groups are not Hearth's to refuse.
    pub(super) fn check_no_new_twin(&self, command: &Command) -> Result<(), Refusal> {
        let (names, old_name) = match command {
            Command::Create { name, definition } if !definition.allows_twin => {
                (std::slice::from_ref(name), None)
            }
            Command::Join { groups, .. } | Command::SetMemberships { groups, .. } => {
                (groups.as_slice(), None)
            }
            Command::Rename([from, to]) if self.contains(from) => {
                (std::slice::from_ref(to), Some(from.as_str()))
            }
            _ => return Ok(()),
        };

        let new_names = names.iter().filter(|name| !self.contains(name));
        let mut twins = new_names.flat_map(|name| self.spellings(name));
        match twins.find(|twin| Some(&**twin) != old_name) {
            Some(twin) => Err(Refusal::GroupExists(twin.to_string())),
            None => Ok(()),
        }
    }

    pub(super) fn create(&mut self, name: &str, definition: Definition) -> Result<Output, Refusal> {
        if self.contains(name) {
            return Err(Refusal::GroupExists(name.into()));
        }
        let group = apply_definition(name, &Group::default(), definition)?;
        Ok(self.put(&Arc::from(name), group))
    }

    pub(super) fn update(
        &mut self,
        rules: FormatRules,
        name: &str,
        definition: Definition,
    ) -> Result<Output, Refusal> {
        let (name, old) = self.require(name)?;
        let group = apply_definition(&name, &old, definition)?;
        let changes = difference(rules, &old.audit_values(), &group.audit_values());
        Ok(Output {
            changes,
            ..self.put(&name, group)
        })
    }

    pub(super) fn delete(&mut self, cx: &Context, name: &str) -> Result<Output, Refusal> {
        let (name, old) = self.require(name)?;
        let sharing = self.sharing_ending(cx, &name, &old);

        let mut output = self.put(&name, Group::default());
        self.by_name.remove(&name);
        self.index.remove_name(&name);
        self.replace_audience(&name, None);

        if cx.rules().keeps_restrictions_of_lost_groups() {
            let group = PresumedGroup::Named(Arc::clone(&name));
            let members = old.members().cloned().collect();
            output
                .effects
                .extend(memberships_unknown(cx, group, members));
        }
        output.effects.push(Effect::GroupDeleted {
            name: Arc::clone(&name),
            entry: old.entry.clone(),
        });

        let members = old.members.keys().map(|jid| (&name, jid));
        let memberships = memberships_ending(cx, Digest::group(&name), members);
        output
            .effects
            .extend(memberships.into_iter().chain(sharing));
        Ok(output)
    }

    pub(super) fn join(&mut self, jid: &BareJid, groups: &[String]) -> Result<Output, Refusal> {
        let full = |name: &&String| {
            self.get(name).is_some_and(|group| {
                group.role(jid).is_none() && group.members.len() >= MAX_GROUP_SIZE
            })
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
            let (name, group) = self.require(name).unwrap_or_else(|_| absent());
            let mut group = Group::clone(&group);
            group.members.entry(jid.clone()).or_insert(Role::Member);
            output.append(self.put(&name, group));
        }
        Ok(output)
    }

    pub(super) fn leave(&mut self, jid: &BareJid, groups: &[String]) -> Result<Output, Refusal> {
        let require = groups
            .iter()
            .map(|name| self.require(name).map(|(name, _)| name))
            .collect::<Result<Vec<_>, _>>()?;
        Ok(self.edit_members(require, |membership| {
            membership.remove(jid);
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
        let left = self.edit_members(others, |membership| {
            membership.remove(jid);
        });
        output.append(left);
        Ok(output)
    }

    /// Removes a user from every group.
    pub(super) fn remove_user(&mut self, cx: &Context, jid: &BareJid) -> Output {
        let groups = self.of(jid).cloned().collect();
        let ending = memberships_ending(
            cx,
            Digest::user(jid),
            self.of(jid).map(|group| (group, jid)),
        );
        let mut output = self.edit_members(groups, |membership| {
            membership.remove(jid);
        });
        output.effects.extend(ending);
        output
    }

    /// Renames a user in every group. If a group contains both names, the higher role is kept.
    pub(super) fn rename_user(&mut self, from: &BareJid, to: &BareJid) -> Output {
        let groups = self.of(from).cloned().collect();
        self.edit_members(groups, |membership| {
            let old = membership.remove(from);
            let role = old.max(membership.get(to).copied());
            membership.extend(role.map(|role| (to.clone(), role)));
        })
    }

    pub(super) fn require(&self, name: &str) -> Result<(Arc<str>, Arc<Group>), Refusal> {
        let require = self
            .by_name
            .get_key_value(name)
            .ok_or_else(|| Refusal::GroupNotFound(name.into()))?;
        Ok((Arc::clone(require.0), Arc::clone(require.1)))
    }

    /// Edits the membership of several groups.
    fn edit_members(&mut self, groups: Vec<Arc<str>>, edit: impl Fn(&mut Membership)) -> Output {
        let mut output = Output::default();
        for name in groups {
            let Some(old) = self.by_name.get(&name) else {
                continue;
            };
            let mut group = Group::clone(old);
            edit(&mut group.members);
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
        let MembershipDiff { joined, left } = self.set(name, group);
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
        let regrouping = SharedGroupChange::new(before, self, name, moved).map(Arc::new);
        output.events.extend(regrouping.map(Event::Regrouped));
        output
    }

    /// Stores a group and updates the index.
    pub(super) fn set(&mut self, name: &Arc<str>, mut group: Group) -> MembershipDiff {
        group.digests = DigestCache::default();
        if !self.contains(name) {
            self.index.add_name(name);
        }

        let empty = Arc::new(Group::default());
        let old = self.by_name.get(name).unwrap_or(&empty);
        let moved = self.index.update(name, old, &group);
        self.by_name.insert(Arc::clone(name), Arc::new(group));
        moved
    }
}

/// The result of applying a definition to a group.
fn apply_definition(name: &str, old: &Group, definition: Definition) -> Result<Group, Refusal> {
    let Definition {
        description,
        shared,
        admins,
        members,
        sharing,
        keeps_shared,
        allows_twin: _,
    } = definition;
    let membership = if admins.is_none() && members.is_none() {
        old.members.clone()
    } else {
        membership(old, admins, members)
    };
    if membership.len() > MAX_GROUP_SIZE {
        return Err(Refusal::GroupFull(name.into()));
    }
    Ok(Group {
        description,
        shared: if keeps_shared { old.shared } else { shared },
        sharing: sharing.unwrap_or_else(|| old.sharing.clone()),
        entry: old.entry.clone(),
        members: membership,
        digests: DigestCache::default(),
    })
}

fn membership(
    old: &Group,
    admins: Option<Vec<BareJid>>,
    members: Option<Vec<BareJid>>,
) -> Membership {
    let kept = |role| old.with_role(role).cloned().collect();
    let members: Vec<BareJid> = members.unwrap_or_else(|| kept(Role::Member));
    let admins: Vec<BareJid> = admins.unwrap_or_else(|| kept(Role::Admin));
    let mut membership: Membership = members.into_iter().map(|jid| (jid, Role::Member)).collect();
    membership.extend(admins.into_iter().map(|jid| (jid, Role::Admin)));
    membership
}
