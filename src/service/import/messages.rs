//! Imports messages, or compares them with the archive.
//!
//! Messages have no names to compare. The state knows them by their position in the import, so a
//! client has to send them in order and without gaps.

use std::collections::HashMap;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_state::messages::{
    ArchiveOwner, Command as Messages, ImportedMessage, MessageImportBatch, room_index_key,
};
use hearth_state::{Command, IndexKey, Reply};

use super::holders::{REASSIGNED, skipped};
use super::line::Message;
use super::{ImportOutcome, ImportRun, Outcomes, ServiceError, check};
use crate::Invalid;
use crate::archive::ExpectedMessage;
use crate::backend::Request;
use crate::rooms::HISTORY_LENGTH;

const ERASED: &str = "their author was erased";

fn describe(ImportedMessage { at, message, .. }: &ImportedMessage) -> String {
    format!("{} to {} at {}", message.from, message.to, at.to_stamp())
}

impl ImportRun<'_> {
    pub(super) async fn messages(&mut self, all: Vec<Message>) -> Result<Outcomes, ServiceError> {
        let before = self.import.message_offset;
        let end = before.checked_add(all.len() as u64);
        self.import.message_offset =
            end.ok_or_else(|| Invalid::Import("before is too large".into()))?;
        let checked = (before..self.import.message_offset)
            .zip(all)
            .map(|(position, one)| {
                let checked = check::message(one, self.importer.backend.domain());
                checked.map_err(|reason| {
                    Invalid::Import(format!("message {}: {reason}", position + 1))
                })
            });
        let restoration = MessageImportBatch {
            source: self.import.id,
            offset: before,
            messages: checked.collect::<Result<_, _>>()?,
            history: HISTORY_LENGTH,
        };
        match self.caller.is_dry_run() {
            true => self.compare_messages(restoration).await,
            false => self.store_messages(restoration).await,
        }
    }

    /// The parties to a message whose names have been reassigned.
    fn reassigned(&self, message: &ImportedMessage) -> Vec<ArchiveOwner> {
        let mut owners = message.owners(self.importer.backend.domain());
        owners
            .retain(|owner| matches!(owner, ArchiveOwner::User(name) if self.is_reassigned(name)));
        owners
    }

    fn has_erased_author(&self, message: &ImportedMessage) -> bool {
        let speaker = message.groupchat.as_ref().map(|(speaker, _)| speaker);
        let author = &speaker.unwrap_or(&message.message.from).bare;
        let name = author.local_user(self.importer.backend.domain());
        name.is_some_and(|name| self.history.is_erased(&name))
    }

    /// Withholds messages from the next holder of a name, and those of erased users from everybody.
    /// Returns their outcomes by position. Positions must have no gaps, so such a message stays in the
    /// command, in a form that belongs in no archive.
    fn withhold(
        &self,
        restoration: &mut MessageImportBatch,
    ) -> HashMap<u64, (String, ImportOutcome)> {
        let archive = &self.state.messages;
        let known = archive.resume_position(&self.import.id, self.state.rules());
        let mut withheld = HashMap::new();
        for (position, restored) in
            (restoration.offset..self.import.message_offset).zip(&mut restoration.messages)
        {
            let is_pending = |owner: &ArchiveOwner| {
                position >= known || archive.skipped.contains(owner, position)
            };
            let outcome = if self.reassigned(restored).iter().any(is_pending) {
                skipped(describe(restored), REASSIGNED)
            } else if self.has_erased_author(restored)
                && restored
                    .owners(self.importer.backend.domain())
                    .iter()
                    .any(is_pending)
            {
                (describe(restored), ImportOutcome::Removed(ERASED))
            } else {
                continue;
            };

            restored.message.handling.is_transient = true;
            restored.message.from.resource = None;
            restored.is_offline = false;
            withheld.insert(position, outcome);
        }
        withheld
    }

    async fn store_messages(
        &self,
        mut restoration: MessageImportBatch,
    ) -> Result<Outcomes, ServiceError> {
        let withheld = self.withhold(&mut restoration);
        let (archive, rules) = (&self.state.messages, self.state.rules());
        let exists = |owner: &ArchiveOwner| self.index_key_of(owner).is_some();
        let plan =
            archive.plan_restore(&restoration, self.importer.backend.domain(), rules, exists)?;
        let planned = restoration.messages.iter().zip(&plan.owners);
        let cutoff = self.importer.archive.cutoff(Timestamp::now());
        let outcome =
            |(position, (message, new)): (u64, (&ImportedMessage, &Vec<ArchiveOwner>))| {
                if let Some(outcome) = withheld.get(&position) {
                    return outcome.clone();
                }
                let outcome = if !new.is_empty() && message.at < cutoff {
                    ImportOutcome::Expired
                } else if !new.is_empty() {
                    ImportOutcome::New
                } else if position < plan.known
                    && !self.index_keys(message, position, false).is_empty()
                {
                    ImportOutcome::Same
                } else {
                    ImportOutcome::Skipped(None)
                };
                (String::new(), outcome)
            };
        let positions = restoration.offset..self.import.message_offset;
        let outcomes = positions.zip(planned).map(outcome).collect();
        if plan.changes_state {
            let restore = Command::Messages(Messages::Restore(restoration));
            match self
                .importer
                .backend
                .execute_with_reply(Request::unaudited(self.caller, restore))
                .await?
            {
                Reply::Count(_) => {}
                other => {
                    let reason = format!("unexpected reply: {other:?}");
                    return Err(ServiceError::Internal(reason));
                }
            }
        }
        Ok(outcomes)
    }

    /// Determines what an import would add, and whether the archive still has what earlier runs
    /// stored.
    async fn compare_messages(
        &self,
        restoration: MessageImportBatch,
    ) -> Result<Outcomes, ServiceError> {
        let rules = self.state.rules();
        let known = self.state.messages.resume_position(&self.import.id, rules);
        let cutoff = self.importer.archive.cutoff(Timestamp::now());
        let (mut outcomes, mut expected, mut unverified) = (Vec::new(), Vec::new(), Vec::new());
        let positions = restoration.offset..self.import.message_offset;
        for (position, restored) in positions.zip(restoration.messages) {
            if !self.reassigned(&restored).is_empty() {
                outcomes.push(skipped(describe(&restored), REASSIGNED));
                continue;
            }
            // A dry run has not created the accounts and rooms, so it cannot tell what it would skip.
            if position >= known || !self.index_keys(&restored, position, true).is_empty() {
                outcomes.push(match self.has_erased_author(&restored) {
                    true => (describe(&restored), ImportOutcome::Removed(ERASED)),
                    false => (String::new(), ImportOutcome::New),
                });
                continue;
            }
            let index_keys = self.index_keys(&restored, position, false);
            if index_keys.is_empty() {
                outcomes.push((String::new(), ImportOutcome::Skipped(None)));
                continue;
            }
            let name = describe(&restored);
            let ImportedMessage { at, message, .. } = restored;
            let if_absent = match at < cutoff {
                true => ImportOutcome::Expired,
                false => ImportOutcome::Different,
            };
            unverified.push((name, if_absent));
            let is_listed = !message.handling.is_transient;
            let index_keys = index_keys
                .into_iter()
                .map(|index_key| is_listed.then_some(index_key));
            let index_keys = index_keys.collect();
            expected.push(ExpectedMessage {
                at,
                message,
                index_keys,
            });
        }
        let state = Arc::clone(&self.state);
        let stored = self
            .importer
            .archive
            .verify_archived(state, expected)
            .await?;
        for ((name, if_absent), is_stored) in unverified.into_iter().zip(stored) {
            outcomes.push((
                name,
                if is_stored {
                    ImportOutcome::Same
                } else {
                    if_absent
                },
            ));
        }
        Ok(outcomes)
    }

    /// The index keys of the existing owners for whom an earlier run skipped the message (if
    /// `was_skipped`) or did not skip it.
    fn index_keys(
        &self,
        message: &ImportedMessage,
        position: u64,
        was_skipped: bool,
    ) -> Vec<IndexKey> {
        let skipped = &self.state.messages.skipped;
        let owners = message.owners(self.importer.backend.domain()).into_iter();
        owners
            .filter(|owner| skipped.contains(owner, position) == was_skipped)
            .filter_map(|owner| self.index_key_of(&owner))
            .collect()
    }

    /// The index key of the owner's archive, if the account or room exists.
    fn index_key_of(&self, owner: &ArchiveOwner) -> Option<IndexKey> {
        match owner {
            ArchiveOwner::User(name) => {
                self.state.users.get(name)?;
                Some(self.state.messages.archives.index_key(name, None))
            }
            ArchiveOwner::Room(address) => {
                let room = self.state.rooms.get(&address.service, &address.room)?;
                Some(room_index_key(&address.jid(), room.since, None))
            }
        }
    }
}
