//! Keeps an undeletion from giving back access that was taken away between the backup and the deletion.
//!
//! A grant returns only if the tombstone has it. If the tombstone has a restriction that cannot be rebuilt, or is
//! incomplete, an account returns locked out, a room closed, and a group without its grants.

use std::collections::HashSet;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::communication_rules::{Action, Party, Rule};
use hearth_state::groups::{PresumedGroup, Sharing};
use hearth_state::pubsub::{self, AccessModel};
use hearth_state::undeletions::{
    Account, DeletedGroup, DeletedRoom, Digest, EXCLUDED_FROM_SSO, HAS_IDENTITY, HostedNode, Link,
    Name, Object, RESTRICTIONS, Undeletion,
};

use super::grants::Comparison;
use super::holders::{Evidence, Holder};

const LOCKED: &str = "returns locked out, because";
const CLOSED: &str = "returns members-only and without its members, because";
const UNKNOWN: &str = "it is unknown what was taken from it after the backup";

/// The reason for a restriction that the client withdraws from a plan that also has the group.
pub(super) fn lacks_group(group: &str) -> String {
    format!("the deleted {group} restricted it")
}

impl Comparison<'_> {
    /// `new` must still have the backup's names.
    pub(super) fn restrict(&self, new: &mut Undeletion, notes: &mut Vec<String>) {
        let has_new_barrier = self.has_new_barrier(new);

        let revoked = self.drop_revoked_grants(&mut new.links);
        if revoked > 0 {
            notes.push(format!("does not return: memberships, affiliations and contacts that were revoked after the backup ({revoked})"));
        }

        match &mut new.object {
            Object::Account(account) => {
                self.restrict_credentials(account, notes);
                self.restrict_nodes(&mut new.nodes, &new.links, notes);
                let reasons = self.reasons_to_lock(&mut new.links, has_new_barrier);
                self.lock(account, &reasons, notes);
            }
            Object::Group(group) => self.restrict_group(group, &mut new.links, notes),
            Object::Room(room) => self.restrict_room(room, &mut new.links, has_new_barrier, notes),
            Object::File(_) => {}
        }
    }

    fn has_new_barrier(&self, new: &Undeletion) -> bool {
        let mut known: HashSet<Digest> = new
            .links
            .iter()
            .filter_map(|link| self.barrier(link))
            .collect();
        match &new.object {
            Object::Room(room) => known.extend(Digest::room(&room.id).password(&room.settings)),
            Object::Account(_) => known.extend(self.known_lost_memberships()),
            Object::Group(_) | Object::File(_) => {}
        }

        let barriers = &self.deletion.tombstone.access.barriers;
        barriers.iter().any(|one| !known.contains(one))
    }

    /// The account's groups that were deleted between the backup and the account. [`Self::escaped_groups`] decides on
    /// them.
    fn known_lost_memberships(&self) -> impl Iterator<Item = Digest> {
        let groups = self.planner.history.holders.groups();

        groups.filter_map(|group| {
            let mut deletions = group.deletions.iter();
            let deletion = deletions.find(|one| one.covers(self.deletion.position))?;
            match group.name_at(deletion.position) {
                Name::Group(name) if self.was_member(group) => Some(Digest::last_member_of(name)),
                _ => None,
            }
        })
    }

    fn restrict_credentials(&self, account: &mut Account, notes: &mut Vec<String>) {
        let (deletion, holder) = (self.deletion, self.holder);
        let is_complete = deletion.evidence == Evidence::Complete;

        let has_same_password = match is_complete {
            true => deletion.has(Digest::credential(account.user.verifier.strongest())),
            false => !holder.has_new_password,
        };
        if !has_same_password && account.user.entry.is_none() {
            let key = self.planner.state.properties.cluster_key();
            let user = Arc::make_mut(&mut account.user);
            user.verifier = user.verifier.decoy_like(&account.name, key.as_bytes());
            notes.push("returns without a password, because that was changed after the backup; set a new one".into());
        }

        account.binding.take_if(|binding| match is_complete {
            true => !deletion.has(Digest::identity(&binding.identity)),
            false => holder.is_unbound,
        });
        account.is_excluded_from_sso |= deletion.has(Digest::setting(EXCLUDED_FROM_SSO));

        // Unbound, it would go to whoever has its name at the provider.
        let identities = &self.planner.state.identities;
        let owner = account
            .binding
            .as_ref()
            .and_then(|binding| identities.user(&binding.identity));
        let reason = match owner {
            Some(other) if *other != account.name => format!("its identity now belongs to {other}"),
            None if account.binding.is_none() && deletion.has(Digest::setting(HAS_IDENTITY)) => {
                "it was bound to an identity after the backup".into()
            }
            _ => return,
        };
        account.is_excluded_from_sso = true;
        notes.push(format!("is excluded from single sign-on, because {reason}"));
    }

    /// A PEP node can be read while its account is locked out, so that does not protect it.
    fn restrict_nodes(&self, nodes: &mut Vec<HostedNode>, links: &[Link], notes: &mut Vec<String>) {
        if self.deletion.evidence != Evidence::Complete {
            return;
        }
        let host = self.holder.name.digest(self.planner.domain);

        for node in nodes.extract_if(.., |node| !self.deletion.has(host.node(&node.name))) {
            notes.push(format!(
                "does not return: the node {}, which was deleted after the backup",
                node.name
            ));
        }

        for node in nodes {
            let is_ban = |link: &&Link| {
                matches!(link, Link::NodeAffiliation { node: id, affiliation: pubsub::Affiliation::Outcast, .. }
                    if id.address.node == node.name && id.created == node.created)
            };
            let access = host
                .node(&node.name)
                .node_access(&node.config, links.iter().filter(is_ban).count());

            if !self.deletion.has(access) {
                node.config.access = AccessModel::Whitelist;
                node.config.publish = pubsub::PublishModel::Publishers;
                notes.push(format!("the node {} returns with a whitelist, because its access was changed after the backup", node.name));
            }
        }
    }

    /// Also removes the links that must not return with an account.
    fn reasons_to_lock(&self, links: &mut Vec<Link>, has_new_barrier: bool) -> Vec<String> {
        let mut reasons = Vec::new();
        if self.deletion.evidence != Evidence::Complete {
            reasons.push(UNKNOWN.to_owned());
        }
        if has_new_barrier {
            reasons.push(
                "it was blocked or banned, or has blocked somebody, in a way that the backup cannot restore".to_owned(),
            );
        }

        let lost_rule = self.select_rules(links);
        reasons.extend(
            lost_rule
                .map(|id| format!("communication rule {id} cannot apply to it as it last did")),
        );

        let denials = links.iter().filter_map(|link| match link {
            Link::Rule { rule, .. } if rule.action == Action::Deny => Some(rule.parties()),
            _ => None,
        });
        reasons.extend(denials.flatten().filter_map(|party| match party {
            Party::Group(name) => self.lost_group(name),
            Party::MissingGroup(name) => {
                Some(lacks_group(&Name::Group(Arc::clone(name)).to_string()))
            }
            _ => None,
        }));

        reasons.extend(self.escaped_groups(links));
        reasons.dedup();
        reasons
    }

    fn lock(&self, account: &mut Account, reasons: &[String], notes: &mut Vec<String>) {
        if self.deletion.evidence == Evidence::Complete {
            account.locked = self.deletion.tombstone.locked;
            notes.extend(account.locked.map(|_| "returns locked out".to_owned()));
        }

        for reason in reasons {
            account.locked.get_or_insert_with(Timestamp::now);
            notes.push(format!("{LOCKED} {reason}"));
        }
    }

    /// Keeps the rules that ended with an account. Returns one of which the backup lacks the last version.
    fn select_rules(&self, links: &mut Vec<Link>) -> Option<u64> {
        let edited = &self.planner.history.edited_rules;
        let is_known = |id: &u64| {
            let mut known = links.iter().filter_map(rule_of);
            !edited.contains(id) && known.any(|(own, _)| own == *id)
        };
        let lost = self
            .deletion
            .tombstone
            .rules
            .iter()
            .copied()
            .find(|id| !is_known(id));

        links.retain(|link| {
            rule_of(link).is_none_or(|(id, rule)| {
                self.has_ended_with_account(id, rule)
                    && (rule.action == Action::Deny || !edited.contains(&id))
            })
        });
        lost
    }

    /// Why a ban or a deny rule of the backup's group of this name would apply to nobody. Its last members are only
    /// known to the restrictions that existed when it was lost.
    fn lost_group(&self, name: &str) -> Option<String> {
        let name = Name::Group(name.into());
        let live = match self.planner.current(&name) {
            Some(Name::Group(current)) => self.planner.state.groups.get(&current),
            _ => None,
        };

        match live {
            None => Some(lacks_group(&name.to_string())),
            Some(group) => group
                .is_missing()
                .then(|| format!("its restricting {name} has left the directory")),
        }
    }

    /// A reason for each group with a deny rule or a ban, which the account was in and does not return to.
    fn escaped_groups(&self, links: &[Link]) -> Vec<String> {
        let (state, holders) = (self.planner.state, &self.planner.history.holders);
        let returning =
            HashSet::<Arc<str>>::from_iter(links.iter().filter_map(|link| match link {
                Link::Member { group, .. } => self.planner.group_to_join(group),
                _ => None,
            }));

        let mut reasons = Vec::new();
        for (name, _) in state
            .groups
            .iter()
            .filter(|(name, _)| !returning.contains(*name))
        {
            let named = PresumedGroup::Named(Arc::clone(name));
            let is_restricted =
                state.communication_rules.restricts(&named) || state.rooms.restricts(&named);

            if is_restricted && self.was_member(&holders.current(&Name::Group(Arc::clone(name)))) {
                reasons.push(format!(
                    "it had joined the restricted group {name}, and does not return to it"
                ));
            }
        }

        for group in holders
            .groups()
            .filter(|group| self.is_deleted_and_restricted(group))
        {
            reasons.extend(
                self.was_member(group)
                    .then(|| lacks_group(&group.name.to_string())),
            );
        }
        reasons
    }

    fn is_deleted_and_restricted(&self, group: &Holder) -> bool {
        let (Some(deletion), Name::Group(name)) = (group.deletion(), &group.name) else {
            return false;
        };
        let deleted = PresumedGroup::Deleted(Arc::clone(name));
        let state = self.planner.state;

        // A group that had no members left has lost its bans.
        state.communication_rules.restricts(&deleted)
            || state.rooms.restricts(&deleted)
            || !deletion.tombstone.access.barriers.is_empty()
    }

    fn restrict_group(
        &self,
        group: &mut DeletedGroup,
        links: &mut Vec<Link>,
        notes: &mut Vec<String>,
    ) {
        let deletion = self.deletion;

        // The rules that ended with an account, and have returned without the group, are only in the backup.
        let rules = self.planner.state.communication_rules.list().iter();
        let backup = Vec::from_iter(links.iter().filter_map(rule_of).map(|(id, _)| id));
        let own =
            rules.filter(|(id, _)| deletion.tombstone.rules.contains(id) || backup.contains(id));
        let own = own
            .filter(|(_, rule)| rule.action == Action::Deny || deletion.evidence != Evidence::None);
        group.rules = own.map(|(id, _)| *id).collect();
        links.retain(|link| rule_of(link).is_none());

        group.sharing.with_everybody &= deletion.has(Digest::sharing(true));
        if group.shared && !deletion.has(Digest::sharing(false)) {
            group.shared = false;
            group.sharing = Sharing::default();
            notes.push(
                "returns unshared, because it may not have been shared at its deletion".into(),
            );
        }

        match deletion.evidence {
            Evidence::Complete => {}
            Evidence::Partial => notes
                .push("does not return: any ban from a room that it got after the backup".into()),
            Evidence::None => notes.push(format!("returns without its grants, because {UNKNOWN}")),
        }
    }

    fn restrict_room(
        &self,
        room: &mut DeletedRoom,
        links: &mut Vec<Link>,
        has_new_barrier: bool,
        notes: &mut Vec<String>,
    ) {
        let settings = Arc::make_mut(&mut room.settings);
        for (name, switch, strict) in RESTRICTIONS {
            if self.deletion.has(Digest::setting(name))
                && std::mem::replace(switch(settings), strict) != strict
            {
                notes.push(format!("returns {name}, as it was when it was destroyed"));
            }
        }

        let banned_groups = links.iter().filter_map(|link| match link {
            Link::Affiliation {
                affiliate: Affiliate::Group(name),
                affiliation: Affiliation::Outcast,
                ..
            } => Some(name),
            _ => None,
        });
        let mut reasons = Vec::from_iter(banned_groups.filter_map(|name| self.lost_group(name)));
        reasons.extend(
            has_new_barrier
                .then(|| "it got a ban or a password that the backup cannot restore".to_owned()),
        );
        reasons.extend((self.deletion.evidence == Evidence::None).then(|| UNKNOWN.to_owned()));
        if reasons.is_empty() {
            return;
        }

        // Only its owners and administrators can let anybody in.
        settings.members_only = true;
        settings.registration_enabled = false;
        settings.can_occupants_invite = false;
        links.retain(|link| {
            !matches!(
                link,
                Link::Affiliation {
                    affiliation: Affiliation::Member,
                    ..
                }
            )
        });
        notes.extend(reasons.iter().map(|reason| format!("{CLOSED} {reason}")));
    }
}

fn rule_of(link: &Link) -> Option<(u64, &Rule)> {
    match link {
        Link::Rule { id, rule, .. } => Some((*id, rule)),
        _ => None,
    }
}
