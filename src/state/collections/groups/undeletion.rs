//! Puts back an undeleted group, memberships, and the groups that a group is shared with. A deletion
//! reports the memberships and the sharing that it ends.

use std::collections::BTreeMap;
use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::{Entry, Group, Groups};
use crate::affiliations::Affiliation;
use crate::undeletions::{Access, Digest, Link, Object, Tombstone, Undeletion, restrictive};
use crate::{Context, Effect, Output};

impl Groups {
    pub(super) fn undelete(&mut self, cx: &Context, new: &Undeletion) -> Output {
        let mut by_group = BTreeMap::<&Arc<str>, Vec<&Link>>::new();
        for link in &new.links {
            if let Link::Member { group, .. } | Link::Audience { group, .. } = link {
                by_group.entry(group).or_default().push(link);
            }
        }
        let mut output = Output::default();
        if let Object::Group(old) = &new.object {
            // A group from the directory is empty until a sync finds it there.
            let missing = |entry| Entry {
                missing_since: Some(cx.at),
                ..entry
            };
            let mut group = Group {
                description: old.description.clone(),
                entry: old.entry.clone().map(missing),
                ..Group::default()
            };

            // Its entry can have returned to the directory, and have a new group.
            if let Some(returned) = self.get(&old.name) {
                group = Group::clone(returned);
            }
            if !group.shared {
                group.shared = old.shared;
                group.sharing = old.sharing.clone();
            }

            let links = by_group.remove(&old.name).unwrap_or_default();
            output.append(self.put(&old.name, linked(group, &links)));
        }
        for (name, links) in by_group {
            if let Some(group) = self.get(name).map(|group| Group::clone(group)) {
                output.append(self.put(name, linked(group, &links)));
            }
        }
        output
    }

    /// Reports to whom a group was shown, what was shown to it, and its directory entry.
    pub(super) fn sharing_ending(
        &self,
        cx: &Context,
        name: &Arc<str>,
        group: &Group,
    ) -> Option<Effect> {
        let own = Digest::group(name);
        let mut tombstone = Tombstone {
            entry: group.entry.as_ref().and_then(|entry| entry.id),
            ..Tombstone::default()
        };

        let facts = &mut tombstone.access.facts;
        facts.extend(restrictive::sharing_of(group));
        facts.extend(
            group
                .sharing
                .with_groups
                .iter()
                .map(|viewers| own.audience(Digest::group(viewers))),
        );
        facts.extend(
            self.index
                .shown_to(name)
                .map(|shown| Digest::group(shown).audience(own)),
        );

        tombstone.into_effect(cx, own)
    }
}

pub(super) fn memberships_ending<'a>(
    cx: &Context,
    item: Digest,
    memberships: impl Iterator<Item = (&'a Arc<str>, &'a BareJid)>,
) -> Option<Effect> {
    cx.rules().has_undeletion().then(|| {
        let mut access = Access::default();
        for (group, jid) in memberships {
            access.add(Digest::group(group), Digest::user(jid), Affiliation::Member);
        }
        Effect::AccessEnded(item, Box::new(access))
    })
}

fn linked(mut group: Group, links: &[&Link]) -> Group {
    let is_missing = group.is_missing();
    for link in links {
        match link {
            Link::Member { jid, role, .. } if !is_missing => {
                group.members.entry(jid.clone()).or_insert(*role);
            }
            Link::Audience { viewers, .. } => {
                group.sharing.with_groups.insert(Arc::clone(viewers));
            }
            _ => {}
        }
    }
    group
}
