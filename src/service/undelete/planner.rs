//! Decides whether something from a backup can return, and adapts it to what has happened since.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_state::State;
use hearth_state::communication_rules::{Action, Party, Rule};
use hearth_state::files::File;
use hearth_state::undeletions::{Account, DeletedGroup, Link, Object, Undeletion};

use super::history::{History, Holder};
use super::names::{Name, Renamer};
use super::protocol::{Outcome, Status};
use super::rights::{is_privileged_group, roles};
use crate::files;

const NEW_HOLDER: &str = "the name has a new holder";

pub(super) struct Planner<'p> {
    pub state: &'p State,
    /// It ends where `state` does.
    pub history: &'p History,
    pub domain: &'p Domain,
    /// For how long messages are kept.
    pub retention_days: u32,
}

impl Planner<'_> {
    pub(super) fn holder(&self, name: &Name) -> Holder {
        match name {
            Name::User(name) => self.history.users.get(name),
            Name::Group(name) => self.history.groups.get(name),
            Name::Room(_) => Holder::default(),
        }
    }

    pub(super) fn survey(&self, name: &Name) -> Outcome {
        let is_taken = match name {
            Name::User(name) => self.state.users.contains(name),
            Name::Group(name) => self.state.groups.contains(name),
            Name::Room(id) => {
                return match self.state.rooms.get(&id.address.service, &id.address.room) {
                    None => Status::Planned.into(),
                    Some(room) if room.since == id.since => Status::Present.into(),
                    Some(_) => Status::Skipped.because(NEW_HOLDER),
                };
            }
        };
        let holder = self.holder(name);
        match (holder.deletion, holder.renamed) {
            (Some(_), _) if holder.is_erased => Status::Skipped.because("it was erased"),
            (Some(_), Some(new)) => Status::Skipped.because(format!(
                "it was renamed to {new} and then deleted; use a backup that has that name"
            )),
            (None, Some(new)) => Status::Skipped.because(format!("it was renamed to {new}")),
            (Some(_), None) if is_taken => Status::Skipped.because(NEW_HOLDER),
            (Some(deletion), None) => Status::Planned.because(format!(
                "deleted by {} at {}",
                deletion.by,
                deletion.at.to_stamp()
            )),
            (None, None) if !is_taken => {
                Status::Skipped.because("the audit log has no record of its deletion")
            }
            (None, None) if holder.has_returned => Status::Returned.into(),
            (None, None) => Status::Present.into(),
        }
    }

    pub(super) fn survey_file(&self, number: u64, file: &File) -> Outcome {
        let expiry = files::expiry(self.state, self.retention_days, (number, file));
        if self.state.files.with_id(&file.id).is_some() && self.state.files.orphan(file).is_none() {
            Status::Present.into()
        } else if self.history.removed_files.contains(&number) {
            Status::Skipped.because("an administrator has removed it")
        } else if expiry.is_some_and(|at| at < Timestamp::now()) {
            Status::Skipped.because("it has expired")
        } else {
            Status::Planned.into()
        }
    }

    /// Like [`Self::survey_file`], once its account must have returned.
    pub(super) fn plan_file(&self, number: u64, file: &File) -> Outcome {
        let owner = file
            .owner
            .user()
            .map(|name| self.survey(&Name::User(name.clone())).status);
        match owner {
            Some(Status::Returned) => self.survey_file(number, file),
            _ => Status::Skipped.because("its account has not returned"),
        }
    }

    /// If the outcome is [`Status::Planned`], `new` is ready for the log.
    pub(super) fn plan(&self, name: &Name, new: &mut Undeletion) -> Outcome {
        let mut outcome = self.survey(name);
        if outcome.status != Status::Planned {
            return outcome;
        }
        if let Some(reason) = self.obstacle(&new.object) {
            return Status::Skipped.because(reason);
        }
        let (holder, notes) = (self.holder(name), &mut outcome.notes);
        match &mut new.object {
            Object::Account(account) => self.adapt_account(account, &holder, notes),
            Object::Group(group) => adapt_group(group, &holder, &new.links, notes),
            Object::Room(_) | Object::File(_) => {}
        }
        let must_lock = self.restrict(name, new, notes);
        let mut lost_rules = self.select_rules(&holder, &mut new.links);
        outcome.missing = self.follow_names(name, new);
        for group in self.withhold_memberships(&mut new.links) {
            notes.push(format!("does not return: membership of the group {group}, which grants administrative rights"));
            lost_rules.extend(self.deny_rules_of(group));
        }
        if let Object::Account(account) = &mut new.object {
            if let Some(id) = lost_rules.first() {
                account.locked.get_or_insert_with(Timestamp::now);
                notes.push(format!("returns locked out, because communication rule {id} cannot apply to it as it last did"));
            } else if account.locked.is_some() {
                notes.push("returns locked out".into());
            } else if must_lock {
                account.locked = Some(Timestamp::now());
            }
        }
        match new.check_limits(self.state) {
            Ok(()) => outcome,
            Err(refusal) => Status::Failed.because(refusal),
        }
    }

    fn obstacle(&self, object: &Object) -> Option<String> {
        let bound = |other: &str| format!("its directory entry now belongs to {other}");
        match object {
            Object::Account(account) => {
                if let Some(role) = roles(self.state, self.domain, &account.name).first() {
                    return Some(format!("its name has been given {role}; revoke that first"));
                }
                let id = account.user.entry.as_ref()?.id?;
                let mut users = self.state.users.after(None);
                let other = users.find(|(_, user)| {
                    user.entry
                        .as_ref()
                        .is_some_and(|entry| entry.id == Some(id))
                });
                other.map(|(name, _)| bound(name))
            }
            Object::Group(group) => {
                let id = group.entry.as_ref()?.id?;
                let mut groups = self.state.groups.iter();
                let other = groups.find(|(_, group)| {
                    group
                        .entry
                        .as_ref()
                        .is_some_and(|entry| entry.id == Some(id))
                });
                other.map(|(name, _)| bound(name))
            }
            Object::Room(_) | Object::File(_) => None,
        }
    }

    fn adapt_account(&self, account: &mut Account, holder: &Holder, notes: &mut Vec<String>) {
        if let Some(deletion) = &holder.deletion {
            account.deletion = deletion.entry;
            // A recovery can lose the backup's last messages, whose numbers are then used again.
            let is_free = |number: &u64| {
                number / 2 < self.state.messages.archived().end
                    && self.state.messages.archives.owner(*number).is_none()
            };
            account.archive = deletion.archive.or_else(|| account.archive.filter(is_free));
        }
        account.locked = holder.lockout.unwrap_or(account.locked);
        account.binding.take_if(|_| holder.is_unbound);
        if let Some(binding) = &account.binding
            && let Some(other) = self.state.identities.user(&binding.identity)
        {
            // Unbound, it would go to whoever has its name at the provider.
            account.is_excluded_from_sso = true;
            notes.push(format!(
                "is excluded from single sign-on, because its identity now belongs to {other}"
            ));
        }
        if account.user.entry.is_some() {
            notes.push("stays locked until a sync finds it in the directory".into());
        } else if holder.has_new_password {
            notes.push(
                "its password was changed after the backup, and the earlier one returns".into(),
            );
        }
    }

    /// Keeps the rules that ended with an account. Returns those of which the backup lacks the last version.
    fn select_rules(&self, holder: &Holder, links: &mut Vec<Link>) -> BTreeSet<u64> {
        let History {
            ended_rules,
            edited_rules,
            ..
        } = self.history;
        let is_known =
            |id: &u64| !edited_rules.contains(id) && rule_ids(links).any(|own| own == *id);
        let lost = holder
            .rules
            .iter()
            .copied()
            .filter(|id| !is_known(id))
            .collect();
        links.retain(|link| match link {
            Link::Rule { id, rule, .. } => {
                ended_rules.contains(id)
                    && (rule.action == Action::Deny || !edited_rules.contains(id))
            }
            _ => true,
        });
        lost
    }

    fn deny_rules_of(&self, group: Arc<str>) -> impl Iterator<Item = u64> {
        let party = Party::Group(group);
        let denies = move |rule: &Rule| {
            rule.is_enabled && rule.action == Action::Deny && rule.parties().contains(&&party)
        };
        let rules = self.state.communication_rules.list().iter();
        rules.filter_map(move |(id, rule)| denies(rule).then_some(*id))
    }

    /// Removes the memberships that would make somebody an administrator, and returns their groups.
    fn withhold_memberships(&self, links: &mut Vec<Link>) -> BTreeSet<Arc<str>> {
        let mut groups = BTreeSet::new();
        links.retain(|link| match link {
            Link::Member { group, .. } if is_privileged_group(self.state, group) => {
                groups.insert(Arc::clone(group));
                false
            }
            _ => true,
        });
        groups
    }

    /// Makes the links follow renames, and removes those to what has been deleted. Returns the latter.
    fn follow_names(&self, own: &Name, new: &mut Undeletion) -> Vec<String> {
        let mut missing = BTreeSet::new();
        let mut replace = |name: Name| {
            let current = if name == *own {
                Some(own.clone())
            } else {
                self.current(&name)
            };
            missing.extend(current.is_none().then_some(name));
            current
        };
        let mut renamer = Renamer {
            domain: self.domain,
            replace: &mut replace,
        };
        new.links.retain_mut(|link| renamer.link(link).is_some());
        for node in &mut new.nodes {
            node.items.retain(|item| {
                !item
                    .publisher
                    .as_ref()
                    .is_some_and(|jid| self.is_erased(jid))
            });
            for item in &mut node.items {
                item.publisher.take_if(|jid| renamer.jid(jid).is_none());
            }
        }
        missing.iter().map(Name::to_string).collect()
    }

    /// Whether the account that had this JID in the backup is erased, or is being erased.
    pub(super) fn is_erased(&self, jid: &BareJid) -> bool {
        jid.local_name(self.domain)
            .is_some_and(|name| self.history.users.get(name).is_erased)
    }

    /// The name that the holder has today.
    fn current(&self, name: &Name) -> Option<Name> {
        let holder = self.holder(name);
        match (name, holder.renamed) {
            _ if holder.deletion.is_some() => None,
            (Name::Room(id), _) => id.find(&self.state.rooms).map(|_| name.clone()),
            (_, None) => Some(name.clone()),
            (Name::User(_), Some(new)) => Localpart::parse(&new).ok().map(Name::User),
            (Name::Group(_), Some(new)) => Some(Name::Group(new.into())),
        }
    }
}

fn adapt_group(group: &mut DeletedGroup, holder: &Holder, links: &[Link], notes: &mut Vec<String>) {
    group.rules = holder
        .rules
        .iter()
        .copied()
        .chain(rule_ids(links))
        .collect();
    if group.entry.is_some() {
        notes.push("stays empty until a sync finds it in the directory".into());
    }
}

fn rule_ids(links: &[Link]) -> impl Iterator<Item = u64> {
    links.iter().filter_map(|link| match link {
        Link::Rule { id, .. } => Some(*id),
        _ => None,
    })
}
