//! Unlisted messages: those that are in the archive's table only to be delivered, and that no archive query returns.
//!
//! A message is unlisted if a hint, its room or the policy for chats keeps it out of the archives, or if it is older than the
//! retention period and has not been purged. It keeps its index keys, so that a retraction and an erasure still find it.

use std::collections::BTreeSet;
use std::iter;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::{Erased, MAX_ERASURES_PER_COMMAND, Messages};
use crate::{Context, Exceeded, Output, Refusal, State};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Header {
    /// Whether new one-to-one messages are unlisted.
    pub includes_chats: bool,
    /// All messages before this number are unlisted.
    pub before: u64,
    /// The newest message of the feed that was discarded, or 0.
    pub discarded: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Unlisted {
    pub header: Header,
    /// The unlisted messages that have not been discarded.
    pub messages: Erased,
}

impl Messages {
    pub fn archives_chats(&self) -> bool {
        !self.unlisted.header.includes_chats
    }

    /// The part of [`Messages::archived`] that is within the retention period.
    pub fn retained(&self) -> Range<u64> {
        let all = self.archived();
        all.start.max(self.unlisted.header.before)..all.end
    }

    /// Whether the retention of a message has ended. Imported ones that expire out of order are erased.
    pub fn has_expired(&self, message: u64) -> bool {
        message < self.retained().start || self.erased.contains(message)
    }

    pub fn unlisted(&self) -> &Erased {
        &self.unlisted.messages
    }

    /// The unlisted messages from this number on that are still stored, oldest first.
    pub fn unlisted_from(&self, first: u64) -> impl Iterator<Item = u64> {
        let first = first.max(self.archived().start);
        let border = self.retained().start;
        let kept = iter::successors(Some(self.erased.next_kept(first)), |one| {
            Some(self.erased.next_kept(one + 1))
        });
        kept.take_while(move |one| *one < border)
            .chain(self.unlisted.messages.iter_from(first.max(border)))
    }

    /// The newest message that retention has removed, or 0. The message feed is complete only after it.
    pub fn last_expired(&self) -> u64 {
        (self.retained().start - 1).max(self.unlisted.header.discarded)
    }

    /// Applies the archiving policy to the newest message, which is a one-to-one message.
    pub(super) fn apply_archiving_policy(&mut self) {
        if !self.archives_chats() {
            self.unlisted.messages.insert(self.last);
            self.note_gap(super::GapSource::Chats);
        }
    }

    /// Keeps a message out of the archives and the feed.
    pub(super) fn unlist(&mut self, cx: &Context, message: u64) {
        if cx.rules().unlists_all_unarchived() {
            self.unlisted.messages.insert(message);
            self.visibility.off_feed.insert(message);
        }
    }

    pub(super) fn unlist_legacy(
        &mut self,
        cx: &Context,
        messages: &[u64],
    ) -> Result<Output, Refusal> {
        if messages.len() > MAX_ERASURES_PER_COMMAND {
            return Err(Refusal::TooMany(Exceeded::MessagesPerCommand));
        }
        for &message in messages {
            if message < self.first_classified() && self.is_listed(message) {
                self.unlist(cx, message);
            }
        }
        Ok(Output::default())
    }

    pub(super) fn unlist_before(&mut self, number: u64) -> Output {
        let before = &mut self.unlisted.header.before;
        *before = number.min(self.last + 1).max(*before);
        Output::default()
    }

    pub(super) fn discard(&mut self, messages: &[u64]) -> Result<Output, Refusal> {
        if messages.len() > MAX_ERASURES_PER_COMMAND {
            return Err(Refusal::TooMany(Exceeded::MessagesPerCommand));
        }
        for &message in messages {
            if self.archived().contains(&message) && !self.is_listed(message) {
                self.withdraw(message);
                self.unlisted.messages.remove(message);
                if self.visibility.off_feed.contains(message) {
                    self.visibility.off_feed.remove(message);
                } else {
                    self.unlisted.header.discarded = self.unlisted.header.discarded.max(message);
                }
            }
        }
        Ok(Output::default())
    }
}

impl State {
    /// The messages in this range that wait for a user, a session, a component or another server. A message that does
    /// not wait now never will.
    pub fn undelivered(&self, range: Range<u64>) -> BTreeSet<u64> {
        let offline = self.messages.offline.values().flatten().copied();
        let sessions = self
            .sessions
            .with_hidden()
            .flat_map(|one| one.deliveries.unconfirmed());
        let components = self
            .components
            .iter()
            .flat_map(|(_, one)| one.queue.iter().map(|queued| queued.message));
        let links = self
            .federation
            .queues
            .iter()
            .flat_map(|(_, queue)| queue.iter().filter_map(|queued| queued.item.message()));
        let all = offline.chain(sessions).chain(components).chain(links);
        all.filter(|message| range.contains(message)).collect()
    }
}
