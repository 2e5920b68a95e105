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
use crate::chat::archive::ExpectedMessage;
use crate::chat::rooms::HISTORY_LENGTH;
use crate::common::backend::Request;

const ERASED: &str = "their author was erased";

/// What an earlier run did with a message for one of its owners.
#[derive(Clone, Copy, PartialEq, Eq)]
enum EarlierRun {
    Stored,
    Skipped,
}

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
        let batch = MessageImportBatch {
            source: self.import.id,
            offset: before,
            messages: checked.collect::<Result<_, _>>()?,
            history: HISTORY_LENGTH,
        };

        match self.caller.is_dry_run() {
            true => self.compare_messages(batch).await,
            false => self.store_messages(batch).await,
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
    fn withhold(&self, batch: &mut MessageImportBatch) -> HashMap<u64, (String, ImportOutcome)> {
        let archive = &self.state.messages;
        let known = archive.resume_position(&self.import.id);
        let mut withheld = HashMap::new();
        for (position, restored) in
            (batch.offset..self.import.message_offset).zip(&mut batch.messages)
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
        mut batch: MessageImportBatch,
    ) -> Result<Outcomes, ServiceError> {
        let withheld = self.withhold(&mut batch);
        let archive = &self.state.messages;
        let domain = self.importer.backend.domain();
        let exists = |owner: &ArchiveOwner| self.index_key_of(owner).is_some();
        let plan = archive.plan_restore(&batch, domain, self.state.rules(), exists)?;

        let cutoff = self.importer.archive.cutoff(Timestamp::now());
        let positions = batch.offset..self.import.message_offset;
        let planned = batch.messages.iter().zip(&plan.owners);
        let mut outcomes = Vec::with_capacity(batch.messages.len());
        for (position, (message, new_owners)) in positions.zip(planned) {
            if let Some(outcome) = withheld.get(&position) {
                outcomes.push(outcome.clone());
                continue;
            }
            let outcome = if !new_owners.is_empty() && message.at < cutoff {
                ImportOutcome::Expired
            } else if !new_owners.is_empty() {
                ImportOutcome::New
            } else if position < plan.known
                && !self
                    .index_keys(message, position, EarlierRun::Stored)
                    .is_empty()
            {
                ImportOutcome::Same
            } else {
                ImportOutcome::Skipped(None)
            };
            outcomes.push((String::new(), outcome));
        }

        if plan.changes_state {
            self.restore_messages(batch).await?;
        }
        Ok(outcomes)
    }

    async fn restore_messages(&self, batch: MessageImportBatch) -> Result<(), ServiceError> {
        let restore = Command::Messages(Messages::Restore(batch));
        let request = Request::unaudited(self.caller, restore);
        match self.importer.backend.execute_with_reply(request).await? {
            Reply::Count(_) => Ok(()),
            other => Err(ServiceError::Internal(format!(
                "unexpected reply: {other:?}"
            ))),
        }
    }

    /// Determines what an import would add, and whether the archive still has what earlier runs
    /// stored.
    async fn compare_messages(&self, batch: MessageImportBatch) -> Result<Outcomes, ServiceError> {
        let known = self.state.messages.resume_position(&self.import.id);
        let cutoff = self.importer.archive.cutoff(Timestamp::now());

        let mut outcomes = Vec::new();
        let mut expected = Vec::new();
        let mut unverified = Vec::new();
        let positions = batch.offset..self.import.message_offset;
        for (position, restored) in positions.zip(batch.messages) {
            if !self.reassigned(&restored).is_empty() {
                outcomes.push(skipped(describe(&restored), REASSIGNED));
                continue;
            }

            // A dry run has not created the accounts and rooms, so it cannot tell what it would skip.
            if position >= known
                || !self
                    .index_keys(&restored, position, EarlierRun::Skipped)
                    .is_empty()
            {
                outcomes.push(match self.has_erased_author(&restored) {
                    true => (describe(&restored), ImportOutcome::Removed(ERASED)),
                    false => (String::new(), ImportOutcome::New),
                });
                continue;
            }

            let index_keys = self.index_keys(&restored, position, EarlierRun::Stored);
            if index_keys.is_empty() {
                outcomes.push((String::new(), ImportOutcome::Skipped(None)));
                continue;
            }

            // An earlier run has stored the message, so the archive is asked whether it still has it.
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
            let outcome = match is_stored {
                true => ImportOutcome::Same,
                false => if_absent,
            };
            outcomes.push((name, outcome));
        }
        Ok(outcomes)
    }

    /// The index keys of the existing owners for whom an earlier run has treated the message this way.
    fn index_keys(
        &self,
        message: &ImportedMessage,
        position: u64,
        earlier: EarlierRun,
    ) -> Vec<IndexKey> {
        let was_skipped = earlier == EarlierRun::Skipped;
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
