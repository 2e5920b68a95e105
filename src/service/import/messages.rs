//! Imports messages, or compares them with the archive.
//!
//! Messages have no names to compare. The state knows them by their position in the import, so a
//! client has to send them in order and without gaps.

use std::collections::HashSet;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_state::messages::{ArchiveOwner, Command as Messages, Restoration, Restored, room_mark};
use hearth_state::{Command, Mark, Reply};

use super::holders::{REASSIGNED, skipped};
use super::line::Message;
use super::{Fate, Fates, Run, ServiceError, check};
use crate::Invalid;
use crate::archive::Expected;

fn describe(Restored { at, message, .. }: &Restored) -> String {
    format!("{} to {} at {}", message.from, message.to, at.to_stamp())
}

impl Run<'_> {
    pub(super) async fn messages(&mut self, all: Vec<Message>) -> Result<Fates, ServiceError> {
        let before = self.import.before;
        let end = before.checked_add(all.len() as u64);
        self.import.before = end.ok_or_else(|| Invalid::Import("before is too large".into()))?;
        let checked = (before..self.import.before)
            .zip(all)
            .map(|(position, one)| {
                let checked = check::message(one, self.service.domain());
                checked.map_err(|why| Invalid::Import(format!("message {}: {why}", position + 1)))
            });
        let restoration = Restoration {
            source: self.import.id,
            before,
            messages: checked.collect::<Result<_, _>>()?,
            history: self.service.history_length(),
        };
        match self.caller.is_trying() {
            true => self.compare_messages(restoration).await,
            false => self.store_messages(restoration).await,
        }
    }

    /// The parties to a message whose names have been reassigned.
    fn reassigned(&self, message: &Restored) -> Vec<ArchiveOwner> {
        let mut owners = message.owners(self.service.domain());
        owners
            .retain(|owner| matches!(owner, ArchiveOwner::User(name) if self.is_reassigned(name)));
        owners
    }

    /// Withholds messages from the next holder of a name, and returns their positions. Positions
    /// must have no gaps, so such a message stays in the command, marked as transient.
    fn withhold(&self, restoration: &mut Restoration) -> HashSet<u64> {
        let archive = &self.state.messages;
        let known = archive.resume_position(&self.import.id, self.state.nodes.format());
        let mut withheld = HashSet::new();
        for (position, restored) in
            (restoration.before..self.import.before).zip(&mut restoration.messages)
        {
            let is_pending = |owner: &ArchiveOwner| {
                position >= known || archive.skipped.contains(owner, position)
            };
            if self.reassigned(restored).iter().any(is_pending) {
                restored.message.handling.is_transient = true;
                restored.waits = false;
                withheld.insert(position);
            }
        }
        withheld
    }

    async fn store_messages(&self, mut restoration: Restoration) -> Result<Fates, ServiceError> {
        let withheld = self.withhold(&mut restoration);
        let (archive, format) = (&self.state.messages, self.state.nodes.format());
        let exists = |owner: &ArchiveOwner| self.mark_of(owner).is_some();
        let plan = archive.plan_restore(&restoration, self.service.domain(), format, exists)?;
        let planned = restoration.messages.iter().zip(&plan.owners);
        let fate = |(position, (message, new)): (u64, (&Restored, &Vec<ArchiveOwner>))| {
            if withheld.contains(&position) {
                return skipped(describe(message), REASSIGNED);
            }
            let fate = if !new.is_empty() {
                Fate::New
            } else if position < plan.known && !self.marks(message, position, false).is_empty() {
                Fate::Same
            } else {
                Fate::Skipped(None)
            };
            (String::new(), fate)
        };
        let positions = restoration.before..self.import.before;
        let fates = positions.zip(planned).map(fate).collect();
        if plan.changes_state {
            let restore = Command::Messages(Messages::Restore(restoration));
            match self.service.act_within(self.caller, restore).await? {
                Reply::Count(_) => {}
                other => {
                    let why = format!("unexpected reply: {other:?}");
                    return Err(ServiceError::Internal(why));
                }
            }
        }
        Ok(fates)
    }

    /// Determines what an import would add, and whether the archive still has what earlier runs
    /// stored.
    async fn compare_messages(&self, restoration: Restoration) -> Result<Fates, ServiceError> {
        let format = self.state.nodes.format();
        let known = self.state.messages.resume_position(&self.import.id, format);
        let cutoff = self.service.archive_cutoff(Timestamp::now());
        let (mut fates, mut expected, mut unverified) = (Vec::new(), Vec::new(), Vec::new());
        let positions = restoration.before..self.import.before;
        for (position, restored) in positions.zip(restoration.messages) {
            if !self.reassigned(&restored).is_empty() {
                fates.push(skipped(describe(&restored), REASSIGNED));
                continue;
            }
            // A dry run has not created the accounts and rooms, so it cannot tell what it would skip.
            if position >= known || !self.marks(&restored, position, true).is_empty() {
                fates.push((String::new(), Fate::New));
                continue;
            }
            let marks = self.marks(&restored, position, false);
            if marks.is_empty() {
                fates.push((String::new(), Fate::Skipped(None)));
                continue;
            }
            let name = describe(&restored);
            let Restored { at, message, .. } = restored;
            let if_absent = match at < cutoff {
                true => Fate::Expired,
                false => Fate::Different,
            };
            unverified.push((name, if_absent));
            let is_listed = !message.handling.is_transient;
            let marks = marks.into_iter().map(|mark| is_listed.then_some(mark));
            let marks = marks.collect();
            expected.push(Expected { at, message, marks });
        }
        let state = Arc::clone(&self.state);
        let stored = self.service.verify_archived(state, expected).await?;
        for ((name, if_absent), is_stored) in unverified.into_iter().zip(stored) {
            fates.push((name, if is_stored { Fate::Same } else { if_absent }));
        }
        Ok(fates)
    }

    /// The index keys of the existing owners for whom an earlier run skipped the message (if
    /// `was_skipped`) or did not skip it.
    fn marks(&self, message: &Restored, position: u64, was_skipped: bool) -> Vec<Mark> {
        let skipped = &self.state.messages.skipped;
        let owners = message.owners(self.service.domain()).into_iter();
        owners
            .filter(|owner| skipped.contains(owner, position) == was_skipped)
            .filter_map(|owner| self.mark_of(&owner))
            .collect()
    }

    /// The index key of the owner's archive, if the account or room exists.
    fn mark_of(&self, owner: &ArchiveOwner) -> Option<Mark> {
        match owner {
            ArchiveOwner::User(name) => {
                self.state.users.get(name)?;
                Some(self.state.messages.archives.mark(name, None))
            }
            ArchiveOwner::Room(address) => {
                let room = self.state.rooms.get(&address.service, &address.room)?;
                Some(room_mark(&address.jid(), room.since, None))
            }
        }
    }
}
