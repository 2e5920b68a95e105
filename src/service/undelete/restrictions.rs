//! Keeps the restrictions that were added between a backup and a deletion.
//!
//! The tombstone of the deletion tells what still held then. What it lacks does not return. If it has a
//! restriction that cannot be rebuilt, an account returns locked out, and a room closed.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Localpart};
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::blocks::Peer;
use hearth_state::communication_rules::{Action, Party};
use hearth_state::rooms::Settings;
use hearth_state::undeletions::{Digest, Link, Object, RESTRICTIONS, Tombstone, Undeletion};

use super::history::Holder;
use super::names::Name;
use super::planner::Planner;

/// The client withdraws this note from a plan that also has the group.
pub(super) fn locked_without(group: &str) -> String {
    format!("returns locked out, because the deleted {group} restricted it")
}

/// Makes a room members-only, and leaves new members to its owners and administrators.
pub(super) fn close(settings: &mut Settings) {
    settings.members_only = true;
    settings.registration_enabled = false;
    settings.can_occupants_invite = false;
}

/// One end of a membership or an affiliation.
struct End {
    last: Digest,
    /// Its earlier names, each with the time until which it had it.
    former: Vec<(Digest, Timestamp)>,
    holder: Holder,
}

impl End {
    fn fixed(last: Digest) -> Self {
        Self {
            last,
            former: Vec::new(),
            holder: Holder::default(),
        }
    }

    fn names_since(&self, at: Timestamp) -> impl Iterator<Item = Digest> {
        let former = self.former.iter().filter(move |(_, until)| *until >= at);
        let existed = self.holder.deletion.as_ref().is_none_or(|one| one.at >= at);
        former
            .map(|(name, _)| *name)
            .chain(existed.then_some(self.last))
    }
}

/// A room or a group, and who has which affiliation with it. A block is a ban by a user.
struct Grant(End, End, Affiliation);

impl Grant {
    fn digests(&self, at: Timestamp) -> impl Iterator<Item = Digest> {
        self.0.names_since(at).flat_map(move |place| {
            self.1
                .names_since(at)
                .map(move |holder| place.link(holder, self.2))
        })
    }
}

impl Planner<'_> {
    /// `None` before format 5, for a room that ended as a temporary one, and once it is dropped or replaced.
    pub(super) fn tombstone(&self, name: &Name) -> Option<&Tombstone> {
        let end = self.end(name);
        let found = self.state.undeletions.tombstones.get(end.last)?;
        let is_own = end.holder.deletion.is_none_or(|one| one.at == found.at);
        (is_own && found.returned.is_none()).then_some(found)
    }

    /// `new` must still have the backup's names. Returns whether an account must be locked out.
    pub(super) fn restrict(
        &self,
        name: &Name,
        new: &mut Undeletion,
        notes: &mut Vec<String>,
    ) -> bool {
        let (tombstone, mut locks) = (self.tombstone(name), Vec::new());
        if let Some(tombstone) = tombstone {
            let before = new.links.len();
            new.links.retain(|link| {
                self.grant(link).is_none_or(|grant| {
                    grant.2 == Affiliation::Outcast || self.held(&grant, tombstone) != Some(false)
                })
            });
            if let count @ 1.. = before - new.links.len() {
                notes.push(format!("does not return: memberships and affiliations that were revoked after the backup ({count})"));
            }
            let has_new_barrier = self.has_new_barrier(new, tombstone);
            match &mut new.object {
                Object::Room(room) => {
                    let settings = Arc::make_mut(&mut room.settings);
                    tighten(settings, tombstone, notes);
                    if has_new_barrier {
                        close(settings);
                        new.links.retain(|link| {
                            !matches!(
                                link,
                                Link::Affiliation {
                                    affiliation: Affiliation::Member,
                                    ..
                                }
                            )
                        });
                        notes.push("returns members-only and without its members, because it got a ban or a password after the backup".into());
                    }
                }
                Object::Account(_) if has_new_barrier => locks.push(
                    "returns locked out, because it was blocked or banned after the backup".into(),
                ),
                Object::Group(_) if has_new_barrier => {
                    notes.push("does not return: its bans from rooms after the backup".into())
                }
                _ => {}
            }
        } else {
            notes.push("restrictions added after the backup are unknown; check them".into());
        }
        if let Name::User(_) = name {
            locks.extend(self.escaped_groups(name, &new.links, tombstone));
        }
        let must_lock = !locks.is_empty();
        notes.extend(locks);
        must_lock
    }

    fn has_new_barrier(&self, new: &Undeletion, tombstone: &Tombstone) -> bool {
        let mut known = BTreeSet::new();
        for grant in new.links.iter().filter_map(|link| self.grant(link)) {
            known.extend(grant.digests(tombstone.at));
        }
        if let Object::Room(room) = &new.object {
            known.extend(Digest::room(&room.id).password(&room.settings));
        }
        tombstone
            .access
            .barriers
            .iter()
            .any(|one| !known.contains(one))
    }

    /// Whether a grant lasted until a deletion ended it: `own`, or an earlier one of its other end. `None` if
    /// that one has no tombstone.
    fn held(&self, grant: &Grant, own: &Tombstone) -> Option<bool> {
        let mut held = Some(false);
        for end in [&grant.0, &grant.1] {
            let names = end.former.iter().map(|(name, _)| *name).chain([end.last]);
            let found = Vec::from_iter(
                names.filter_map(|name| self.state.undeletions.tombstones.get(name)),
            );
            if found.is_empty() && (end.holder.deletion.is_some() || end.holder.has_returned) {
                held = None;
            }
            let mut in_force = found.iter().filter(|one| {
                (one.deleted..one.returned.unwrap_or(u64::MAX)).contains(&own.deleted)
            });
            if in_force.any(|one| grant.digests(one.at).any(|fact| one.has(&fact))) {
                return Some(true);
            }
        }
        held
    }

    /// A note for each group with a deny rule or a ban, which an account was in and does not return to.
    fn escaped_groups(
        &self,
        account: &Name,
        links: &[Link],
        tombstone: Option<&Tombstone>,
    ) -> Vec<String> {
        let mut restricted = self.restricted_groups();
        let mut notes = Vec::new();
        for link in links {
            let Link::Member { group, .. } = link else {
                continue;
            };
            let name = Name::Group(Arc::clone(group));
            let holder = self.holder(&name);
            let is_deleted = holder.deletion.is_some();
            let last = holder.renamed.map_or_else(|| Arc::clone(group), Arc::from);
            let is_restricted = restricted.remove(&(last, is_deleted))
                || self
                    .tombstone(&name)
                    .is_some_and(|one| !one.access.barriers.is_empty());
            if is_deleted && is_restricted {
                notes.push(locked_without(&name.to_string()));
            }
        }
        for (group, _) in restricted {
            let grant = Grant(
                self.group_end(&group),
                self.end(account),
                Affiliation::Member,
            );
            if tombstone.is_some_and(|own| self.held(&grant, own) == Some(true)) {
                notes.push(format!("returns locked out, because it joined the restricted group {group} after the backup"));
            }
        }
        notes
    }

    /// The groups that a deny rule or a ban names, and whether they are deleted.
    fn restricted_groups(&self) -> BTreeSet<(Arc<str>, bool)> {
        let rules = self.state.communication_rules.list().iter();
        let denied = rules
            .filter(|(_, rule)| rule.is_enabled && rule.action == Action::Deny)
            .flat_map(|(_, rule)| rule.parties())
            .filter_map(|party| match party {
                Party::Group(name) => Some((Arc::clone(name), false)),
                Party::MissingGroup(name) => Some((Arc::clone(name), true)),
                _ => None,
            });
        let groups = self.state.groups.iter().map(|(name, _)| name);
        let banned = groups.filter(|name| {
            self.state
                .rooms
                .is_banned_anywhere(&Affiliate::Group(name.to_string()))
        });
        denied
            .chain(banned.map(|name| (Arc::clone(name), false)))
            .collect()
    }

    fn grant(&self, link: &Link) -> Option<Grant> {
        let of_group = |name: &str| self.end(&Name::Group(name.into()));
        let of_user = |jid: &BareJid| match jid.local_user(self.domain) {
            Some(name) => self.end(&Name::User(name)),
            None => End::fixed(Digest::user(jid)),
        };
        match link {
            Link::PrivacyItem { owner, item, .. } => match &item.peer {
                Peer::Jid(jid) if !item.allows => Some(Grant(
                    self.end(&Name::User(owner.clone())),
                    of_user(&jid.bare),
                    Affiliation::Outcast,
                )),
                _ => None,
            },
            Link::Member { group, jid, .. } => {
                Some(Grant(of_group(group), of_user(jid), Affiliation::Member))
            }
            Link::Affiliation {
                room,
                affiliate,
                affiliation,
                ..
            } => {
                let holder = match affiliate {
                    Affiliate::User(jid) => of_user(jid),
                    Affiliate::Group(name) => of_group(name),
                };
                Some(Grant(End::fixed(Digest::room(room)), holder, *affiliation))
            }
            _ => None,
        }
    }

    /// What has this name in the backup.
    fn end(&self, name: &Name) -> End {
        let holder = self.holder(name);
        let renamed = holder.renamed.as_deref();
        let end = match name {
            Name::Room(id) => End::fixed(Digest::room(id)),
            Name::Group(name) => self.group_end(renamed.unwrap_or(name)),
            Name::User(name) => {
                let digest = |name: &str| {
                    Digest::user(&BareJid::new(
                        Localpart::parse(name).ok().as_ref(),
                        self.domain,
                    ))
                };
                let last = renamed.unwrap_or(name.as_str());
                let former = self.history.users.former_names(last).iter();
                End {
                    former: former.map(|(name, until)| (digest(name), *until)).collect(),
                    ..End::fixed(digest(last))
                }
            }
        };
        End { holder, ..end }
    }

    /// The group that last had this name.
    fn group_end(&self, last: &str) -> End {
        let former = self.history.groups.former_names(last).iter();
        End {
            former: former
                .map(|(name, until)| (Digest::group(name), *until))
                .collect(),
            ..End::fixed(Digest::group(last))
        }
    }
}

fn tighten(settings: &mut Settings, tombstone: &Tombstone, notes: &mut Vec<String>) {
    for (name, switch, strict) in RESTRICTIONS {
        if tombstone.has(&Digest::setting(name))
            && std::mem::replace(switch(settings), strict) != strict
        {
            notes.push(format!("returns {name}, as it was when it was destroyed"));
        }
    }
}
