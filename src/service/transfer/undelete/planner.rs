//! Decides whether something from a backup can return, and adapts it to what has happened since.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain};
use hearth_state::State;
use hearth_state::files::File;
use hearth_state::nodes::RetentionLimits;
use hearth_state::undeletions::{Account, Digest, Link, Name, Object, Undeletion};
use hearth_state::users::EntryId;

use super::grants::Comparison;
use super::history::History;
use super::holders::{AT_BACKUP, Deletion, Holder};
use super::names::Renamer;
use super::protocol::{Outcome, Status};
use super::rights::roles;
use crate::chat::files;

const NEW_HOLDER: &str = "the name has a new holder";

pub(super) struct Planner<'p> {
    pub state: &'p State,
    /// The changes from the backup up to `state`.
    pub history: &'p History,
    pub domain: &'p Domain,
    /// For how long messages are kept.
    pub retention: RetentionLimits,
}

impl Planner<'_> {
    /// What had this name in the backup.
    pub(super) fn holder(&self, name: &Name) -> Cow<'_, Holder> {
        self.history.holders.original(name)
    }

    fn exists(&self, name: &Name) -> bool {
        match name {
            Name::User(name) => self.state.users.contains(name),
            Name::Group(name) => self.state.groups.contains(name),
            Name::Room(id) => self
                .state
                .rooms
                .get(&id.address.service, &id.address.room)
                .is_some(),
        }
    }

    /// The directory entry of the account or group that has this name now.
    fn entry_of(&self, name: &Name) -> Option<EntryId> {
        match name {
            Name::User(name) => self.state.users.get(name)?.entry_id(),
            Name::Group(name) => self.state.groups.get(name)?.entry_id(),
            Name::Room(_) => None,
        }
    }

    /// What has become of an item of the backup, judged by its name alone.
    pub(super) fn survey(&self, name: &Name) -> Outcome {
        if let Name::Room(id) = name {
            return match id.find(&self.state.rooms) {
                Some(_) => Status::Present.into(),
                None if self.exists(name) => Status::Skipped.because(NEW_HOLDER),
                None => Status::Planned.into(),
            };
        }

        let holder = self.holder(name);
        let is_renamed = holder.name != *holder.name_at(AT_BACKUP);
        let renamed = is_renamed.then(|| holder.name.kind_and_text().1);

        // A new holder from the directory may be the same entry. Only `plan` has the backup's data to tell that.
        let is_taken = self.exists(name) && self.entry_of(name).is_none();

        match (holder.deletion(), renamed) {
            (Some(_), _) if holder.is_erased => Status::Skipped.because("it was erased"),
            (Some(_), Some(new)) => Status::Skipped.because(format!(
                "it was renamed to {new} and then deleted; use a backup that has that name"
            )),
            (None, Some(new)) => Status::Skipped.because(format!("it was renamed to {new}")),
            (Some(_), None) if is_taken => Status::Skipped.because(NEW_HOLDER),
            (Some(deletion), None) => {
                let by = deletion
                    .by
                    .as_ref()
                    .map(|by| format!(" by {by}"))
                    .unwrap_or_default();
                Status::Planned.because(format!("deleted{by} at {}", deletion.at.to_stamp()))
            }
            (None, None) if !self.exists(name) => {
                Status::Skipped.because("the audit log has no record of its deletion")
            }
            (None, None) if holder.deletions.is_empty() => Status::Present.into(),
            (None, None) => Status::Returned.into(),
        }
    }

    pub(super) fn survey_file(&self, number: u64, file: &File) -> Outcome {
        let expiry = files::expiry(self.state, self.retention, (number, file));
        if self.state.files.with_id(&file.id).is_some() && self.state.files.orphan(file).is_none() {
            Status::Present.into()
        } else if self.history.removed_files.contains(&Digest::file(&file.id))
            || self.history.removed_numbers.contains(&number)
        {
            Status::Skipped.because("an administrator has removed it")
        } else if expiry.is_some_and(|at| at < Timestamp::now()) {
            Status::Skipped.because("it has expired")
        } else {
            Status::Planned.into()
        }
    }

    /// Like [`Self::survey_file`], but skips the file unless its account has been undeleted.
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

    /// Turns `new` from what the backup has into what may return now. If the outcome is [`Status::Planned`], it is ready for
    /// the log.
    pub(super) fn plan(&self, name: &Name, new: &mut Undeletion) -> Outcome {
        let mut outcome = self.survey(name);
        if outcome.status != Status::Planned {
            return outcome;
        }

        let holder = self.holder(name);
        let deletion = match (holder.deletion(), name) {
            (Some(deletion), _) => Cow::Borrowed(deletion),
            (None, Name::Room(id)) => Cow::Owned(self.history.earlier_deletion(self.state, id)),
            (None, _) => return Status::Failed.because("its deletion is unknown"),
        };
        let target = match self.target(name, &new.object, &deletion) {
            Ok(target) => target,
            Err(reason) => return Status::Skipped.because(reason),
        };

        let comparison = Comparison {
            planner: self,
            holder: &holder,
            deletion: &deletion,
        };
        comparison.restrict(new, &mut outcome.notes);
        self.adapt(&mut new.object, &target, &deletion, &mut outcome.notes);
        outcome.missing = self.follow_names(name, &target, new);

        // After `follow_names`, because the properties know a privileged group by its current name.
        for group in self.withhold_memberships(&mut new.links) {
            outcome.notes.push(format!("does not return: membership of the group {group}, which grants administrative rights"));
        }

        match new.check_limits(self.state) {
            Ok(()) => outcome,
            Err(refusal) => Status::Failed.because(refusal),
        }
    }

    /// The name under which it returns. That is the name of the new account or group of its directory entry, if the
    /// entry has returned. The error says why it cannot return.
    fn target(&self, name: &Name, object: &Object, deletion: &Deletion) -> Result<Name, String> {
        match (self.holder_of_entry(object, deletion), name) {
            (Some(other), _) => Ok(other),
            (None, _) if self.exists(name) => Err(NEW_HOLDER.to_owned()),
            // Properties give roles to a name, so the account would get them by returning.
            (None, Name::User(user)) => match roles(self.state, self.domain, user).first() {
                Some(role) => Err(format!("its name has been given {role}; revoke that first")),
                None => Ok(name.clone()),
            },
            (None, _) => Ok(name.clone()),
        }
    }

    /// The account or group that now has the directory entry of the deleted one.
    fn holder_of_entry(&self, object: &Object, deletion: &Deletion) -> Option<Name> {
        match object {
            Object::Account(account) => {
                let id = deletion.tombstone.entry.or(account.user.entry_id())?;
                let mut users = self.state.users.after(None);
                let (name, _) = users.find(|(_, user)| user.entry_id() == Some(id))?;
                Some(Name::User(name.clone()))
            }
            Object::Group(group) => {
                let id = deletion.tombstone.entry.or(group.entry_id())?;
                let mut groups = self.state.groups.iter();
                let (name, _) = groups.find(|(_, group)| group.entry_id() == Some(id))?;
                Some(Name::Group(Arc::clone(name)))
            }
            Object::Room(_) | Object::File(_) => None,
        }
    }

    /// Ties an account or a group to its deletion, and to the holder of its directory entry.
    fn adapt(
        &self,
        object: &mut Object,
        target: &Name,
        deletion: &Deletion,
        notes: &mut Vec<String>,
    ) {
        let is_merged = self.exists(target);
        if is_merged {
            notes.push(format!(
                "its directory entry has returned, so its data goes to the {target}"
            ));
        }

        match (object, target) {
            (Object::Account(account), Name::User(name)) => {
                account.name = name.clone();
                account.deletion = deletion.entry;
                self.adapt_archive(account, deletion, notes);

                if let Some(returned) = self.state.users.get(name) {
                    Arc::make_mut(&mut account.user).entry = returned.entry.clone();
                } else if account.user.entry.is_some() {
                    notes.push("stays locked until a sync finds it in the directory".into());
                }
            }
            (Object::Group(group), Name::Group(name)) => {
                group.name = Arc::clone(name);
                group.deletion = deletion.entry;

                if let Some(returned) = self.state.groups.get(name) {
                    group.entry = returned.entry.clone();
                } else if group.entry.is_some() {
                    notes.push("stays empty until a sync finds it in the directory".into());
                }
            }
            _ => {}
        }
    }

    fn adapt_archive(&self, account: &mut Account, deletion: &Deletion, notes: &mut Vec<String>) {
        let messages = &self.state.messages;

        // An archive's number is derived from that of its first message. A recovery can lose the backup's last messages,
        // whose numbers are then used again.
        let is_free = |number: &u64| {
            let first_message = number / 2;
            first_message < messages.archived().end && messages.archives.owner(*number).is_none()
        };
        account.archive = deletion
            .tombstone
            .archive
            .or_else(|| account.archive.filter(is_free));

        if account.archive.is_some() && messages.archives.number(&account.name).is_some() {
            notes.push("its message history replaces that of the new account, whose messages stay only in the histories of its contacts".into());
        }
    }

    /// The name that the backup's group has now, if an account can return to it.
    pub(super) fn group_to_join(&self, name: &Arc<str>) -> Option<Arc<str>> {
        let Name::Group(current) = self.current(&Name::Group(Arc::clone(name)))? else {
            return None;
        };
        let is_open = !self.state.groups.get(&current)?.is_missing();

        (is_open && !self.state.properties.is_privileged_group(&current)).then_some(current)
    }

    /// Removes the memberships that would make somebody an administrator, and returns their groups.
    fn withhold_memberships(&self, links: &mut Vec<Link>) -> BTreeSet<Arc<str>> {
        let mut groups = BTreeSet::new();
        links.retain(|link| match link {
            Link::Member { group, .. } if self.state.properties.is_privileged_group(group) => {
                groups.insert(Arc::clone(group));
                false
            }
            _ => true,
        });
        groups
    }

    /// Makes the links follow renames, and removes those to what has been deleted. Returns the latter.
    fn follow_names(&self, own: &Name, target: &Name, new: &mut Undeletion) -> Vec<String> {
        let mut missing = BTreeSet::new();
        let mut replace = |name: Name| {
            let current = if name == *own {
                Some(target.clone())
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

        // An item goes if its publisher was erased. If the publisher was only deleted, it stays without one.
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
        let Some(name) = jid.local_user(self.domain) else {
            return false;
        };
        let holder = self.holder(&Name::User(name));
        let is_erasing =
            |name: &str| holder.deletion().is_none() && self.state.audit.journal().is_erasing(name);

        holder.is_erased || matches!(&holder.name, Name::User(name) if is_erasing(name))
    }

    /// The name that the holder has today. `None` while it is deleted.
    pub(super) fn current(&self, name: &Name) -> Option<Name> {
        let holder = self.holder(name);
        let exists = match &holder.name {
            Name::Room(id) => id.find(&self.state.rooms).is_some(),
            Name::Group(name) => self.state.groups.contains(name),
            // A link can name a user who has no account yet.
            Name::User(_) => true,
        };

        (exists && holder.deletion().is_none()).then(|| holder.name.clone())
    }
}
