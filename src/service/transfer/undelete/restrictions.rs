//! Keeps an undeletion from giving back access that was taken away between the backup and the deletion.
//!
//! A grant returns only if the tombstone has it. If the tombstone has a restriction that cannot be rebuilt, or is
//! incomplete, an account returns locked out, a room closed, and a group without its grants.
//!
//! A *barrier* is a ban, a block or a room's password. The tombstone has only its digest, so it shows that a barrier was
//! added after the backup, but not against whom.

use std::collections::HashSet;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::communication_rules::{Action, Party, Rule};
use hearth_state::groups::{PresumedGroup, Sharing};
use hearth_state::pubsub::{self, AccessModel};
use hearth_state::rooms::Settings;
use hearth_state::undeletions::restrictive::Restriction;
use hearth_state::undeletions::{
    Account, DeletedGroup, Digest, EXCLUDED_FROM_SSO, HAS_IDENTITY, HostedNode, Link, Name, Object,
    Undeletion,
};

use super::grants::Comparison;
use super::holders::{Evidence, Holder};

const LOCKED: &str = "returns locked out, because";
const CLOSED: &str = "returns members-only and without its members, because";
const UNKNOWN: &str = "it is unknown what was taken from it after the backup";

/// The reason for a restriction that is due to a deleted group. If the same command undeletes that group, the client
/// recognises the note by this text and removes it from the plan.
pub(super) fn lacks_group(group: &str) -> String {
    format!("the deleted {group} restricted it")
}

impl Comparison<'_> {
    /// Takes out of `new` the access that had ended by the time of the deletion, and explains each change in `notes`.
    ///
    /// Call it before the links follow renames, because it looks their names up as those of the backup.
    pub(super) fn restrict(&self, new: &mut Undeletion, notes: &mut Vec<String>) {
        let has_new_barrier = self.has_new_barrier(new);

        let revoked = self.drop_revoked_grants(&mut new.links);
        if revoked > 0 {
            notes.push(format!("does not return: memberships, affiliations and contacts that were revoked after the backup ({revoked})"));
        }

        match &mut new.object {
            Object::Account(account) => {
                self.restrict_password(account, notes);
                self.restrict_single_sign_on(account, notes);
                self.restrict_pep_nodes(&mut new.nodes, &new.links, notes);

                // In this order, because a rule is lost if the backup lacks it, not if it is dropped here.
                let lost_rule = self.first_lost_rule(&new.links);
                self.drop_rules_that_do_not_return(&mut new.links);

                let reasons = self.reasons_to_lock(&new.links, has_new_barrier, lost_rule);
                self.restore_lockout(account, notes);
                lock_out(account, &reasons, notes);
            }
            Object::Group(group) => {
                self.restrict_group_rules(group, &mut new.links);
                self.restrict_sharing(group, notes);
                notes.extend(self.incomplete_group_note());
            }
            Object::Room(room) => {
                let settings = Arc::make_mut(&mut room.settings);
                self.keep_stricter_settings(settings, notes);

                let reasons = self.reasons_to_close(&new.links, has_new_barrier);
                if !reasons.is_empty() {
                    close_room(settings, &mut new.links);
                    notes.extend(reasons.iter().map(|reason| format!("{CLOSED} {reason}")));
                }
            }
            Object::File(_) => {}
        }
    }

    /// Whether the tombstone has a barrier that the backup does not account for.
    fn has_new_barrier(&self, new: &Undeletion) -> bool {
        let mut known: HashSet<Digest> = new
            .links
            .iter()
            .filter_map(|link| self.barrier(link))
            .collect();
        match &new.object {
            Object::Room(room) => known.extend(Digest::room(&room.id).password(&room.settings)),
            Object::Account(_) => known.extend(self.deleted_group_barriers()),
            Object::Group(_) | Object::File(_) => {}
        }

        let barriers = &self.deletion.tombstone.access.barriers;
        barriers.iter().any(|one| !known.contains(one))
    }

    /// The barriers that the account had as a last member of groups that were already deleted when it was. They do not
    /// count as new, because [`Self::escaped_groups`] decides on those groups.
    fn deleted_group_barriers(&self) -> impl Iterator<Item = Digest> {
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

    /// Disables the backup's password if it was changed before the deletion, by replacing it with a decoy that matches none.
    /// An account from the directory is left alone, because its password is the directory's.
    fn restrict_password(&self, account: &mut Account, notes: &mut Vec<String>) {
        let has_same_password = match self.deletion.evidence {
            Evidence::Complete => {
                let credential = Digest::credential(account.user.verifier.strongest());
                self.deletion.has(credential)
            }
            Evidence::Partial | Evidence::None => !self.holder.has_new_password,
        };
        let is_from_directory = account.user.entry.is_some();
        if has_same_password || is_from_directory {
            return;
        }

        let key = self.planner.state.properties.cluster_key();
        let user = Arc::make_mut(&mut account.user);
        user.verifier = user.verifier.decoy_like(&account.name, key.as_bytes());
        notes.push(
            "returns without a password, because that was changed after the backup; set a new one"
                .into(),
        );
    }

    /// Drops a binding that had ended by the deletion, and decides whether the account may use single sign-on.
    fn restrict_single_sign_on(&self, account: &mut Account, notes: &mut Vec<String>) {
        let deletion = self.deletion;
        account.binding.take_if(|binding| match deletion.evidence {
            Evidence::Complete => !deletion.has(Digest::identity(&binding.identity)),
            Evidence::Partial | Evidence::None => self.holder.is_unbound,
        });
        account.is_excluded_from_sso |= deletion.has(Digest::setting(EXCLUDED_FROM_SSO));

        // Without its binding, the account would be open to whoever has its username at the identity provider.
        if let Some(reason) = self.why_binding_is_lost(account) {
            account.is_excluded_from_sso = true;
            notes.push(format!("is excluded from single sign-on, because {reason}"));
        }
    }

    /// Why the account cannot get back the identity that it was bound to at its deletion. `None` if it can, or had none.
    fn why_binding_is_lost(&self, account: &Account) -> Option<String> {
        let Some(binding) = &account.binding else {
            let was_bound = self.deletion.has(Digest::setting(HAS_IDENTITY));
            return was_bound.then(|| "it was bound to an identity after the backup".into());
        };

        let owner = self.planner.state.identities.user(&binding.identity)?;
        (*owner != account.name).then(|| format!("its identity now belongs to {owner}"))
    }

    /// Drops the PEP nodes that were deleted after the backup, and closes those whose access was changed.
    ///
    /// A lockout would not protect them, because others can still read the nodes of an account that is locked out.
    fn restrict_pep_nodes(
        &self,
        nodes: &mut Vec<HostedNode>,
        links: &[Link],
        notes: &mut Vec<String>,
    ) {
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
            let outcasts = links.iter().filter(|link| is_ban_from(node, link)).count();
            let access = host.node(&node.name).node_access(&node.config, outcasts);

            if !self.deletion.has(access) {
                node.config.access = AccessModel::Whitelist;
                node.config.publish = pubsub::PublishModel::Publishers;
                notes.push(format!("the node {} returns with a whitelist, because its access was changed after the backup", node.name));
            }
        }
    }

    /// The first communication rule that named the account at its deletion, and that the backup lacks or has in an older
    /// version.
    fn first_lost_rule(&self, links: &[Link]) -> Option<u64> {
        let edited = &self.planner.history.edited_rules;
        let is_in_backup = |id: u64| links.iter().filter_map(rule_of).any(|(own, _)| own == id);

        let mut at_deletion = self.deletion.tombstone.rules.iter().copied();
        at_deletion.find(|id| edited.contains(id) || !is_in_backup(*id))
    }

    /// A communication rule returns only if it was deleted together with an account. If it was edited after the backup,
    /// its old version returns only if it denies.
    fn drop_rules_that_do_not_return(&self, links: &mut Vec<Link>) {
        let edited = &self.planner.history.edited_rules;

        links.retain(|link| {
            rule_of(link).is_none_or(|(id, rule)| {
                self.has_ended_with_account(id, rule)
                    && (rule.action == Action::Deny || !edited.contains(&id))
            })
        });
    }

    /// Why the account must return locked out: one reason for each restriction that it might otherwise escape.
    fn reasons_to_lock(
        &self,
        links: &[Link],
        has_new_barrier: bool,
        lost_rule: Option<u64>,
    ) -> Vec<String> {
        let mut reasons = Vec::new();
        if self.deletion.evidence != Evidence::Complete {
            reasons.push(UNKNOWN.to_owned());
        }
        if has_new_barrier {
            reasons.push(
                "it was blocked or banned, or has blocked somebody, in a way that the backup cannot restore".to_owned(),
            );
        }
        if let Some(id) = lost_rule {
            reasons.push(format!(
                "communication rule {id} cannot apply to it as it last did"
            ));
        }

        reasons.extend(self.lost_groups_of_deny_rules(links));
        reasons.extend(self.escaped_groups(links));
        reasons.dedup();
        reasons
    }

    /// Replaces the backup's lockout with the one at the deletion. Only a complete tombstone records that.
    fn restore_lockout(&self, account: &mut Account, notes: &mut Vec<String>) {
        if self.deletion.evidence == Evidence::Complete {
            account.locked = self.deletion.tombstone.locked;
            notes.extend(account.locked.map(|_| "returns locked out".to_owned()));
        }
    }

    /// A reason for each lost group that a returning deny rule names.
    fn lost_groups_of_deny_rules(&self, links: &[Link]) -> impl Iterator<Item = String> {
        let parties = links
            .iter()
            .filter_map(rule_of)
            .filter(|(_, rule)| rule.action == Action::Deny)
            .flat_map(|(_, rule)| rule.parties());

        parties.filter_map(|party| match party {
            Party::Group(name) => self.lost_group(name),
            Party::MissingGroup(name) => {
                Some(lacks_group(&Name::Group(Arc::clone(name)).to_string()))
            }
            _ => None,
        })
    }

    /// A reason if the backup's group of this name is deleted or has left the directory.
    ///
    /// A returning ban or deny rule of such a group would apply to nobody, because only the restrictions that existed when
    /// the group was lost remember its last members.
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
        let state = self.planner.state;
        let holders = &self.planner.history.holders;
        let rejoined: HashSet<Arc<str>> = links
            .iter()
            .filter_map(|link| match link {
                Link::Member { group, .. } => self.planner.group_to_join(group),
                _ => None,
            })
            .collect();

        let mut reasons = Vec::new();
        for (name, _) in state.groups.iter() {
            if !rejoined.contains(name)
                && self.is_restricted(&PresumedGroup::Named(Arc::clone(name)))
                && self.was_member(&holders.current(&Name::Group(Arc::clone(name))))
            {
                reasons.push(format!(
                    "it had joined the restricted group {name}, and does not return to it"
                ));
            }
        }

        for group in holders.groups() {
            if self.is_deleted_and_restricted(group) && self.was_member(group) {
                reasons.push(lacks_group(&group.name.to_string()));
            }
        }
        reasons
    }

    /// Whether a deny rule or a ban from a room names this group.
    fn is_restricted(&self, group: &PresumedGroup) -> bool {
        let state = self.planner.state;
        state.communication_rules.restricts(group) || state.rooms.restricts(group)
    }

    fn is_deleted_and_restricted(&self, group: &Holder) -> bool {
        let Name::Group(name) = &group.name else {
            return false;
        };
        let Some(deletion) = group.deletion() else {
            return false;
        };

        // If a group had no members left at its deletion, only its tombstone still has its bans.
        self.is_restricted(&PresumedGroup::Deleted(Arc::clone(name)))
            || !deletion.tombstone.access.barriers.is_empty()
    }

    /// Chooses the existing communication rules that name the group again. Rules outlive a group, so none is taken from the
    /// backup.
    fn restrict_group_rules(&self, group: &mut DeletedGroup, links: &mut Vec<Link>) {
        let deletion = self.deletion;

        // The tombstone lacks a rule that was deleted with an account, and has since returned without the group.
        let in_backup = Vec::from_iter(links.iter().filter_map(rule_of).map(|(id, _)| id));
        let existing = self.planner.state.communication_rules.list().iter();
        group.rules = existing
            .filter(|(id, _)| deletion.tombstone.rules.contains(id) || in_backup.contains(id))
            .filter(|(_, rule)| rule.action == Action::Deny || deletion.evidence != Evidence::None)
            .map(|(id, _)| *id)
            .collect();

        links.retain(|link| rule_of(link).is_none());
    }

    /// Shares the group no more widely than its tombstone confirms.
    fn restrict_sharing(&self, group: &mut DeletedGroup, notes: &mut Vec<String>) {
        let was_shared = self.deletion.has(Digest::sharing(false));
        let was_shared_with_everybody = self.deletion.has(Digest::sharing(true));

        group.sharing.with_everybody &= was_shared_with_everybody;
        if group.shared && !was_shared {
            group.shared = false;
            group.sharing = Sharing::default();
            notes.push(
                "returns unshared, because it may not have been shared at its deletion".into(),
            );
        }
    }

    /// Says what a group loses for lack of a complete tombstone.
    fn incomplete_group_note(&self) -> Option<String> {
        match self.deletion.evidence {
            Evidence::Complete => None,
            Evidence::Partial => {
                Some("does not return: any ban from a room that it got after the backup".into())
            }
            Evidence::None => Some(format!("returns without its grants, because {UNKNOWN}")),
        }
    }

    /// Applies the restrictive settings that the room had when it was destroyed.
    fn keep_stricter_settings(&self, settings: &mut Settings, notes: &mut Vec<String>) {
        for restriction in Restriction::all() {
            let name = restriction.name;
            if self.deletion.has(Digest::setting(name)) && restriction.impose(settings) {
                notes.push(format!("returns {name}, as it was when it was destroyed"));
            }
        }
    }

    /// Why the room must return closed: one reason for each restriction that somebody might otherwise escape.
    fn reasons_to_close(&self, links: &[Link], has_new_barrier: bool) -> Vec<String> {
        let banned_groups = links.iter().filter_map(|link| match link {
            Link::Affiliation {
                affiliate: Affiliate::Group(name),
                affiliation: Affiliation::Outcast,
                ..
            } => Some(name),
            _ => None,
        });
        let mut reasons = Vec::from_iter(banned_groups.filter_map(|name| self.lost_group(name)));

        if has_new_barrier {
            reasons.push("it got a ban or a password that the backup cannot restore".to_owned());
        }
        if self.deletion.evidence == Evidence::None {
            reasons.push(UNKNOWN.to_owned());
        }
        reasons
    }
}

/// Does nothing without a reason. An existing lockout keeps its time.
fn lock_out(account: &mut Account, reasons: &[String], notes: &mut Vec<String>) {
    for reason in reasons {
        account.locked.get_or_insert_with(Timestamp::now);
        notes.push(format!("{LOCKED} {reason}"));
    }
}

/// Leaves the room to its owners and administrators. Only they can enter it, or let anybody else in.
fn close_room(settings: &mut Settings, links: &mut Vec<Link>) {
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
}

fn is_ban_from(node: &HostedNode, link: &Link) -> bool {
    match link {
        Link::NodeAffiliation {
            node: id,
            affiliation: pubsub::Affiliation::Outcast,
            ..
        } => id.address.node == node.name && id.created == node.created,
        _ => false,
    }
}

fn rule_of(link: &Link) -> Option<(u64, &Rule)> {
    match link {
        Link::Rule { id, rule, .. } => Some((*id, rule)),
        _ => None,
    }
}
