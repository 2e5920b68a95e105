//! Removes messages on request: those of a room, and the unarchived ones that formats before 5 kept.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain};
use hearth_state::messages::{
    Command as Messages, Erasure, MAX_ERASURES_PER_COMMAND, MessageLocation, find_author_key,
    room_index_key,
};
use hearth_state::rooms::Address;
use hearth_state::{Command, Refusal, audit};
use hearth_store::Order;

use super::record::decode;
use super::{ArchiveError, ArchiveManager, IndexedMessage, Presenter, Stored, room_of};
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

/// How many records are read at a time. Each may have the size of the largest stanza.
const READ_MAX: usize = 64;

/// Whether a record from before format 5 is in no archive, and if a room is given, was sent to that room.
fn is_unarchived(one: &Stored, room: Option<&BareJid>, domain: &Domain) -> bool {
    let (keys, message) = (&one.found.index_keys, one.message());
    let is_public = || one.is_groupchat() || one.is_moderation_notice(domain);
    let author = find_author_key(keys);
    keys.iter().all(|key| Some(*key) == author)
        && match room {
            Some(room) => message.to.bare == *room && is_public(),
            None => message.handling.is_transient || is_public(),
        }
}

impl ArchiveManager {
    /// Removes the messages that a room has now, archived or not, and its history. Recorded messages stay in the compliance
    /// search. `on_progress` is called after each step.
    ///
    /// # Errors
    /// The caller is limited to one account, there is no such room, or the cluster is unavailable.
    pub async fn clear_room(
        &self,
        caller: &Caller,
        address: Address,
        on_progress: impl Fn(),
    ) -> Result<(), ServiceError> {
        if caller.account().is_some() {
            return Err(Refusal::LimitedToAccount.into());
        }
        let (state, jid) = (self.backend.read().await?, address.jid());
        let room = room_of(&state, &jid).ok_or_else(|| Refusal::RoomNotFound(jid.to_string()))?;
        let (key, mut numbers) = (
            room_index_key(&jid, room.since, None),
            state.messages.archived(),
        );
        let history = room.history.iter().map(|entry| entry.id).collect();
        drop(state);
        self.announce(
            caller,
            AuditText::new(format!("cleared the messages of MUC room {jid}")).about_room(&address),
        )
        .await?;
        self.withdraw(caller, history, Some(MessageLocation::History(address)))
            .await?;
        loop {
            on_progress();
            let left = numbers.clone();
            let find = move |presenter: &Presenter| {
                let index = &presenter.resolver.archive.index;
                let found = index.find(key, left, Order::Ascending, MAX_ERASURES_PER_COMMAND);
                Ok(found.map_err(ArchiveError::from)?)
            };
            let found = self
                .present_with_unlisted(caller, self.backend.local(), find)
                .await?;
            let Some(last) = found.last() else {
                break;
            };
            numbers.start = last + 1;
            self.withdraw(caller, found, None).await?;
        }
        let mut next = 0;
        while let Some(found) = self
            .next_unarchived(caller, &mut next, Some(jid.clone()))
            .await?
        {
            on_progress();
            self.withdraw(caller, found, None).await?;
        }
        Ok(())
    }

    /// Unlists the unarchived messages of formats before 5, and discards those that nobody needs any more. Returns how many
    /// it has found.
    ///
    /// # Errors
    /// The caller is no administrator, or the cluster is unavailable.
    pub async fn discard_unarchived(
        &self,
        caller: &Caller,
        on_progress: impl Fn(),
    ) -> Result<u64, ServiceError> {
        if !caller.has_administrator_role() {
            return Err(Refusal::AdministratorsOnly.into());
        }

        self.announce(
            caller,
            AuditText::new("discarded the unarchived messages of earlier releases"),
        )
        .await?;
        let (mut next, mut count) = (0, 0);
        while let Some(found) = self.next_unarchived(caller, &mut next, None).await? {
            on_progress();
            count += found.len() as u64;
            if !found.is_empty() {
                let unlist = Command::Messages(Messages::Unlist(found));
                self.backend
                    .execute(Request::privileged(caller, unlist))
                    .await?;
            }
        }
        if !caller.is_dry_run() {
            let now = self.backend.local().nodes.deletion_time(Timestamp::now());
            self.discard_unlisted(now, on_progress).await?;
        }
        Ok(count)
    }

    /// Writes the audit entry without the idempotency key, because a retry must continue where this request has failed.
    async fn announce(&self, caller: &Caller, text: AuditText) -> Result<(), ServiceError> {
        let note = Request::audited(caller, text, Command::Audit(audit::Command::WriteEntry));
        self.backend.execute(note.with_key(None)).await
    }

    async fn withdraw(
        &self,
        caller: &Caller,
        messages: Vec<u64>,
        location: Option<MessageLocation>,
    ) -> Result<(), ServiceError> {
        if messages.is_empty() {
            return Ok(());
        }
        let erasure = |message| Erasure {
            message,
            location: location.clone(),
        };
        let erasures = messages.into_iter().map(erasure).collect();
        let command = Messages::Withdraw(erasures);
        self.backend
            .execute(Request::privileged(caller, Command::Messages(command)))
            .await
    }

    /// One step of a scan from `next` on, or `None` at its end. No index key finds these messages.
    async fn next_unarchived(
        &self,
        caller: &Caller,
        next: &mut u64,
        room: Option<BareJid>,
    ) -> Result<Option<Vec<u64>>, ServiceError> {
        let (state, backend) = (self.backend.local(), Arc::clone(&self.backend));
        let start = state.messages.archived().start.max(*next);
        let end = state
            .messages
            .first_classified()
            .min(start + MAX_ERASURES_PER_COMMAND as u64);
        if start >= end {
            return Ok(None);
        }
        *next = end;
        let scan = move |presenter: &Presenter| -> Result<_, ArchiveError> {
            let (messages, mut found) = (&presenter.resolver.archive.state.messages, Vec::new());
            for first in (start..end).step_by(READ_MAX) {
                let ids = first..end.min(first + READ_MAX as u64);
                for (id, record, index_keys) in backend.archive_index.read_range(ids, READ_MAX)? {
                    let one = Stored::from(IndexedMessage {
                        id,
                        archived: decode(id, &record)?,
                        index_keys,
                    });
                    if (room.is_some() || messages.is_listed(id))
                        && is_unarchived(&one, room.as_ref(), backend.domain())
                    {
                        found.push(id);
                    }
                }
            }
            Ok(found)
        };
        self.present_with_unlisted(caller, state, move |presenter| Ok(Some(scan(presenter)?)))
            .await
    }
}
