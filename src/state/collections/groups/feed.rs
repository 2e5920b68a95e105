//! Finds the rosters that change with a group or with an account, for the change feed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Localpart};
use imbl::ordmap::DiffItem;

use super::{Group, Groups};
use crate::changes::AffectedRosters;
use crate::{Effect, Output};

/// The maximum number of groups and members that one search visits. Beyond that, all rosters count
/// as affected.
const VISITS_MAX: usize = 4096;

/// Too many rosters are affected to list them.
struct TooMany;

/// Collects the users whose rosters may have changed.
#[derive(Default)]
struct Search<'g> {
    jids: Vec<&'g BareJid>,
    visits: usize,
}

impl<'g> Search<'g> {
    /// Runs a search and keeps only local users.
    fn run(domain: &Domain, find: impl FnOnce(&mut Self) -> Result<(), TooMany>) -> Option<Effect> {
        let mut search = Self::default();
        let affected = match find(&mut search) {
            Ok(()) => {
                let jids = search.jids.into_iter();
                AffectedRosters::of(jids.filter_map(|jid| jid.local_user(domain)))
            }
            Err(TooMany) => AffectedRosters::All,
        };
        affected.into_effect()
    }

    fn visit(&mut self, count: usize) -> Result<(), TooMany> {
        self.visits += count;
        match self.visits > VISITS_MAX {
            true => Err(TooMany),
            false => Ok(()),
        }
    }

    fn add_members(&mut self, group: &'g Group) -> Result<(), TooMany> {
        self.visit(1 + group.len())?;
        self.jids.extend(group.members());
        Ok(())
    }

    /// Adds the users who see the members of a group, if it is shared. `find` looks up other
    /// groups.
    fn add_viewers(
        &mut self,
        group: &'g Group,
        find: impl Fn(&str) -> Option<&'g Arc<Group>>,
    ) -> Result<(), TooMany> {
        if !group.shared {
            return Ok(());
        }
        if group.sharing.with_everybody {
            return Err(TooMany);
        }
        self.add_members(group)?;
        self.visit(group.sharing.with_groups.len())?;
        for name in &group.sharing.with_groups {
            if let Some(other) = find(name) {
                self.add_members(other)?;
            }
        }
        Ok(())
    }
}

/// The users who joined or left a group.
fn joined_or_left<'g>(
    old: Option<&'g Arc<Group>>,
    new: Option<&'g Arc<Group>>,
) -> Vec<&'g BareJid> {
    let (Some(old), Some(new)) = (old, new) else {
        let existing = old.or(new).into_iter();
        return existing.flat_map(|group| group.members()).collect();
    };
    let joined_or_left = old
        .members
        .diff(&new.members)
        .filter_map(|item| match item {
            DiffItem::Add(jid, _) | DiffItem::Remove(jid, _) => Some(jid),
            DiffItem::Update { .. } => None,
        });
    joined_or_left.collect()
}

impl Groups {
    /// The rosters that are affected by the tracked changes of groups.
    pub(super) fn rosters_after_change(&self, domain: &Domain) -> Option<Effect> {
        let changes = self.by_name.changes();
        let before: BTreeMap<_, _> = changes.map(|(name, old, _)| (&**name, old)).collect();
        let find_old = |name: &str| before.get(name).copied().unwrap_or_else(|| self.get(name));
        Search::run(domain, |search| {
            for (name, old, new) in self.by_name.changes() {
                let [old_sharing, new_sharing] = [old, new].map(|group| {
                    let shared = group.filter(|group| group.shared);
                    shared.map(|group| &group.sharing)
                });
                let is_viewer = self.shown_to(name).next().is_some();
                if old_sharing.is_none() && new_sharing.is_none() && !is_viewer {
                    continue;
                }
                let joined_or_left = joined_or_left(old, new);
                if joined_or_left.is_empty() && old_sharing == new_sharing {
                    continue;
                }
                if let Some(old) = old {
                    search.add_viewers(old, find_old)?;
                }
                if let Some(new) = new {
                    search.add_viewers(new, |name| self.get(name))?;
                }
                if is_viewer && !joined_or_left.is_empty() {
                    search.visit(joined_or_left.len())?;
                    search.jids.extend(joined_or_left);
                    // Their subscriptions to the users who joined or left change.
                    for (_, shown) in self.shown_to(name) {
                        search.add_members(shown)?;
                    }
                }
            }
            Ok(())
        })
    }

    /// The rosters that list one of these users because of a shared group.
    pub(super) fn rosters_listing(&self, users: &[Localpart], domain: &Domain) -> Output {
        let mut shared = BTreeSet::new();
        for user in users {
            let jid = BareJid::new(Some(user), domain);
            shared.extend(self.shared_of(&jid).map(|(name, _)| Arc::clone(name)));
        }
        let effect = Search::run(domain, |search| {
            let mut groups = shared.iter().filter_map(|name| self.get(name));
            groups.try_for_each(|group| search.add_viewers(group, |name| self.get(name)))
        });
        effect.map(Output::with_effect).unwrap_or_default()
    }

    /// A group can list a JID before its account exists. A new account also sees the groups that are
    /// shared with everybody.
    pub(super) fn rosters_after_creation(
        &self,
        users: Arc<[Localpart]>,
        domain: &Domain,
    ) -> Output {
        let mut output = self.rosters_listing(&users, domain);
        let mut public = self.index.public().filter_map(|name| self.get(name));
        if public.any(|group| group.shared) {
            output.effects.push(Effect::PublicGroupsSeen(users));
        }
        output
    }
}
