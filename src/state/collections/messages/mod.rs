//! Messages: delivery, the archive (MAM), offline queues and unread counts.
//!
//! A message is stored once, in the archive, an on-disk table. The state holds only the numbers of
//! offline messages, so what a client receives at its next login cannot differ from the archive.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
mod archives;
mod backfill;
mod components;
mod coverage;
pub(crate) mod delivery;
mod erased;
mod erasure;
mod groupchat;
mod legacy_formats;
mod message;
mod metering;
mod offers;
mod post;
mod purpose;
pub mod push;
pub(crate) mod remote;
mod restore;
mod retention_hold;
mod retraction;
mod send;
pub(crate) mod skipped;
mod snapshot;
#[cfg(test)]
mod tests;
mod times;
mod unlisted;
mod visibility;

use std::ops::Range;
use std::sync::Arc;

use crate::undeletions::{self, Digest};
pub use archives::{
    Archives, archives_with, author_archive, conversation_keys_in, find_author_key,
};
pub use backfill::{Backfill, Segment};
pub use components::Inbound;
pub use coverage::{Coverage, Gap, GapSource};
pub use erased::Erased;
pub use erasure::{Erasure, MAX_ERASURES_PER_COMMAND, MessageLocation};
pub use groupchat::room_index_key;
use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Jid, Localpart};
use imbl::{OrdMap, Vector};
pub use message::{Archived, FeedInfo, Handling, Message, NewMessage, RoomMessageKind, Sent};
pub use post::{MAX_GROUP_RECIPIENTS, Post, Posted, PostedRetraction, Recipient, RoomPost};
pub use purpose::{Purpose, Reference, room_texts_key};
pub use remote::RemoteMessages;
pub use restore::{ImportedMessage, MessageImportBatch};
pub use retention_hold::RetentionHold;
pub use retraction::{
    ModerationNotice, Removal, Retraction, RoomRetraction, TOMBSTONES_MAX, Tombstone,
    is_same_message,
};
use serde::{Deserialize, Serialize};
pub use skipped::ArchiveOwner;
pub use times::{ArchiveClock, MAX_CLOCK_JUMP_MS};
use uuid::Uuid;
pub use visibility::Audience;

use crate::communication_rules::Target;
use crate::encoding::{self, DecodeError};
use crate::quotas::DailyUsage;
use crate::undeletions::ARCHIVE_LABEL;
use crate::{
    Collection, Context, Effect, IndexKey, Output, Records, Refusal, State, Table, TablePut,
};

/// The maximum number of offline messages per user.
pub const MAX_OFFLINE_MESSAGES: usize = 1_000;
/// The maximum number of messages in one command.
pub const MAX_MESSAGES_PER_COMMAND: usize = 256;
/// The usual size of an archive record without its stanza, including the index keys that the store appends.
const ENVELOPE_CAPACITY: usize = 224;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Sends a client's messages. Those that the session has already sent are skipped, so the
    /// command is idempotent.
    Send {
        from: Jid,
        serial: u64,
        /// In the order of arrival.
        messages: Vec<NewMessage>,
        /// The number of messages that a room's history keeps.
        history: u32,
    },
    /// Purges all messages before this number.
    Purge { before: u64 },
    /// Erases these messages wherever the state holds them.
    #[serde(serialize_with = "Since::<2>::variant")]
    Erase(Vec<Erasure>),
    /// Imports messages from another server, oldest first.
    #[serde(serialize_with = "Since::<2>::variant")]
    Restore(MessageImportBatch),
    /// Replaces messages with tombstones.
    #[serde(serialize_with = "Since::<3>::variant")]
    Retract(Box<Retraction>),
    /// Sends a message through the API. Replies with [`Reply::Posted`](crate::Reply::Posted).
    #[serde(serialize_with = "Since::<3>::variant")]
    Post(Box<Post>),
    /// Moderates messages of a room through the API.
    #[serde(serialize_with = "Since::<3>::variant")]
    Remove(Box<Removal>),
    /// Delivers the messages of an external component.
    #[serde(serialize_with = "Since::<3>::variant")]
    Receive(Box<Inbound>),
    /// Delivers the messages of another server. Replies with [`Reply::Each`](crate::Reply::Each).
    #[serde(serialize_with = "Since::<3>::variant")]
    ReceiveRemote(Box<RemoteMessages>),
    #[serde(serialize_with = "Since::<3>::variant")]
    Push(Box<push::Command>),
    /// Hides all messages before this number from archive queries.
    #[serde(serialize_with = "Since::<4>::variant")]
    UnlistBefore(u64),
    /// Withdraws those of these messages that are unlisted. The proposer has checked that they were delivered.
    #[serde(serialize_with = "Since::<4>::variant")]
    Discard(Vec<u64>),
    /// Like `Erase`, but only hides the messages that are recorded.
    #[serde(serialize_with = "Since::<5>::variant")]
    Withdraw(Vec<Erasure>),
    /// Unlists messages of older formats. The proposer has checked that they are in no archive.
    #[serde(serialize_with = "Since::<5>::variant")]
    Unlist(Vec<u64>),
    /// Lets a shorter retention apply. Refused with [`Refusal::PreconditionFailed`] unless this is the current hold.
    #[serde(serialize_with = "Since::<6>::variant")]
    ReleaseRetention(RetentionHold),
}

#[derive(Clone, Debug, Default)]
pub struct Messages {
    pub archives: Archives,
    /// The newest message that was purged, or 0.
    purged: u64,
    /// The newest number in the archive, or 0.
    last: u64,
    /// Messages that were erased individually, apart from the purged ones.
    pub erased: Erased,
    /// The messages whose record in the archive was overwritten with a tombstone.
    pub retracted: Erased,
    unlisted: unlisted::Unlisted,
    visibility: visibility::Visibility,
    retention_hold: Option<RetentionHold>,
    pub times: ArchiveClock,
    /// The newest message that clients may know by its number. Format 1 exposed all numbers.
    last_exposed_number: Option<u64>,
    /// The id of the cluster that each rewind has created, by the number of its first message.
    epochs: OrdMap<u64, Uuid>,
    /// The numbers of each user's offline messages, oldest first.
    offline: OrdMap<Localpart, Vector<u64>>,
    /// For each offline user who has been online before: the number of messages with a body
    /// received since going offline.
    unread: OrdMap<Localpart, u64>,
    restored: Option<restore::Progress>,
    pub skipped: skipped::Skipped,
    pub backfill: Backfill,
    pub coverage: Coverage,
    /// For the daily quota.
    sent: OrdMap<Localpart, DailyUsage>,
    /// The same for remote domains.
    received: OrdMap<BareJid, DailyUsage>,
    pub push: push::Push,
    /// The user for whom a room or a node sends messages in the entry with this index. It means nothing
    /// after that entry, so snapshots do not have it.
    on_behalf_of: Option<(u64, Localpart)>,
}

/// A message that has been appended to the archive.
struct Appended {
    /// Its number.
    id: u64,
    at: Timestamp,
    /// The write that stores it.
    put: TablePut,
}

impl Messages {
    /// The number of messages with a body received since the user went offline. `None` if the user
    /// is online or never was.
    pub fn unread(&self, username: &str) -> Option<u64> {
        self.unread.get(username).copied()
    }

    /// The number of offline messages for the user.
    pub fn offline(&self, username: &str) -> usize {
        self.offline.get(username).map_or(0, Vector::len)
    }

    /// The range of message numbers in the archive, including erased messages.
    pub fn archived(&self) -> Range<u64> {
        self.purged + 1..self.last + 1
    }

    /// The cluster that has numbered a message, if a rewind has created it. It tells the message from a lost one with the
    /// same number.
    pub fn epoch_of(&self, message: u64) -> Option<Uuid> {
        self.epochs.get_prev(&message).map(|(_, cluster)| *cluster)
    }

    /// Whether clients may know this message by its number.
    pub fn is_known_by_number(&self, message: u64) -> bool {
        self.last_exposed_number
            .is_none_or(|newest| message <= newest)
    }

    /// From this message on, [`Archives::author_key`] finds the messages that are not in their
    /// author's archive.
    pub fn first_indexed_by_author(&self) -> u64 {
        self.last_exposed_number
            .map_or(u64::MAX, |last_exposed_number| last_exposed_number + 1)
    }

    fn purge(&mut self, before: u64) {
        let purged = before.min(self.last + 1).saturating_sub(1);
        if purged <= self.purged {
            return;
        }

        self.purged = purged;
        self.times.forget_before(purged + 1);
        self.coverage.forget_before(purged + 1);
        self.backfill.forget_before(purged + 1);
        self.erased.forget_before(purged + 1);
        self.retracted.forget_before(purged + 1);
        self.unlisted.messages.forget_before(purged + 1);
        self.visibility.forget_before(purged + 1);

        let is_old = |messages: &Vector<u64>| messages.front().is_some_and(|id| *id <= purged);
        let old = self.offline.iter().filter(|(_, messages)| is_old(messages));
        let old: Vec<Localpart> = old.map(|(user, _)| user.clone()).collect();
        for user in old {
            self.drop_offline(&user, |message| message <= purged);
        }
    }

    fn drop_offline(&mut self, user: &Localpart, is_dropped: impl Fn(u64) -> bool) {
        let Some(messages) = self.offline.remove(user) else {
            return;
        };
        let left = messages.into_iter().filter(|message| !is_dropped(*message));
        let left: Vector<u64> = left.collect();
        if !left.is_empty() {
            self.offline.insert(user.clone(), left);
        }
    }

    /// Appends a message to the archive.
    fn archive(
        &mut self,
        cx: &Context,
        message: Message,
        publisher: Option<Jid>,
        mut index_keys: Vec<IndexKey>,
        feed: Option<FeedInfo>,
    ) -> Appended {
        if cx.rules().hides_message_numbers() {
            self.last_exposed_number.get_or_insert(self.last);
        }
        self.last += 1;
        self.coverage.on_message(cx, self.last);
        let at = match cx.rules().corrects_archive_clock() {
            false => self.times.next_in_order(cx.at),
            true if self.backfill.contains(self.last) => cx.at,
            true => self.times.next(self.last, cx.at),
        };

        self.apply_recording_policy(cx);
        if message.handling.is_transient && publisher.is_none() {
            self.unlist(cx, self.last);
        }

        let archived = Archived {
            at,
            message,
            publisher,
            feed: feed.filter(|_| cx.rules().has_message_feed()),
            original: None,
        };
        if cx.rules().indexes_message_purposes() {
            purpose::add_index_keys(&archived, &mut index_keys);
        }

        let put = TablePut {
            table: Table::Archive,
            key: self.last,
            value: encoding::record_with_capacity(
                &archived,
                archived.message.stanza.len() + ENVELOPE_CAPACITY,
            ),
            index_keys,
        };
        Appended {
            id: self.last,
            at,
            put,
        }
    }

    /// Indexes the messages of a room or a node by the user whose invitation or request they carry.
    fn index_on_behalf(&mut self, cx: &Context, mut output: Output) -> Output {
        if let Some((_, author)) = self
            .on_behalf_of
            .clone()
            .filter(|(index, _)| *index == cx.index)
        {
            self.add_author_key(&author, &mut output.table);
        }
        output
    }

    fn add_author_key(&mut self, author: &Localpart, table: &mut [TablePut]) {
        for put in table {
            put.index_keys
                .push(self.archives.assign_author_key(author, put.key));
        }
    }

    fn on_user_deleted(&mut self, cx: &Context, user: Localpart) -> Output {
        // Read before the deletion, which forgets the number of the archive.
        let tombstone = undeletions::Tombstone {
            archive: self.archives.number(&user),
            ..Default::default()
        };
        let item = Digest::user(&BareJid::new(Some(&user), &cx.domain));

        let mut output = self.delete(cx, &user);
        output.effects.extend(tombstone.into_effect(cx, item));
        if cx.rules().has_recording() {
            let recorded_end = self.recorded_files_end();
            output
                .effects
                .push(Effect::FilesOrphaned { user, recorded_end });
        }
        output
    }

    /// The audit entry names the archive, which may be newer than the backup that undeletes the account.
    fn delete(&mut self, cx: &Context, username: &Localpart) -> Output {
        let archive = self
            .archives
            .number(username)
            .filter(|_| cx.rules().has_undeletion());
        self.archives.delete(username);
        self.offline.remove(username);
        self.unread.remove(username);
        self.sent.remove(username);
        self.push.set(username, Vec::new());
        Output {
            changes: archive.map(|number| format!("{ARCHIVE_LABEL}{number} → none")),
            ..Output::default()
        }
    }

    fn rename(&mut self, from: &Localpart, to: &Localpart) {
        self.archives.rename(from, to);
        self.push.set(from, Vec::new());
        if let Some(messages) = self.offline.remove(from) {
            self.offline.insert(to.clone(), messages);
        }
        if let Some(sent) = self.sent.remove(from) {
            self.sent.insert(to.clone(), sent);
        }
        if let Some(unread) = self.unread.remove(from) {
            self.unread.insert(to.clone(), unread);
        }
    }
}

/// Applies the communication rules to a message that is not for a room of this server.
fn check_communication(cx: &Context, message: &Message, state: &State) -> Result<(), Refusal> {
    state.check_communication(cx, &message.from.bare, Target::Peer(&message.to.bare))
}

impl Collection for Messages {
    type Command = Command;

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        match command {
            Command::Send {
                from,
                serial,
                messages,
                history,
            } => self.send(cx, &from, serial, messages, history, state),
            Command::Purge { before } => {
                self.purge(before);
                Ok(Output::default())
            }
            Command::Retract(retraction) => self.retract(cx, *retraction, state),
            Command::Post(post) => self.post(cx, *post, state),
            Command::Remove(removal) => self.remove(cx, *removal, state),
            Command::Receive(inbound) => self.receive(cx, *inbound, state),
            Command::ReceiveRemote(inbound) => self.receive_remote(cx, *inbound, state),
            Command::Push(command) => self.push.execute(cx, *command, state),
            Command::Erase(erasures) => self.erase(erasures, |all, one| {
                all.erased.insert(one);
            }),
            Command::Withdraw(erasures) => self.erase(erasures, Self::withdraw),
            Command::Unlist(messages) => self.unlist_legacy(cx, &messages),
            Command::UnlistBefore(number) => Ok(self.unlist_before(number)),
            Command::ReleaseRetention(hold) => self.release_retention(hold),
            Command::Discard(messages) => self.discard(&messages),
            Command::Restore(restoration) => self.restore(cx, restoration, state),
        }
    }

    fn deliver_offered(
        &mut self,
        cx: &Context,
        messages: Vec<Arc<Message>>,
        state: &State,
    ) -> Output {
        self.deliver_offers(cx, messages, state)
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            // Only entries before format 4 have this effect.
            Effect::MessageRouted {
                user,
                message,
                recipients,
                copied,
                author,
            } if !recipients.is_empty()
                || self.offline(&user) < MAX_OFFLINE_MESSAGES && !cx.is_guest(&user) =>
            {
                if recipients.is_empty() {
                    self.enqueue(&user, &message);
                }
                let clients = (recipients, copied);
                let mut output = self.store(cx, Message::clone(&message), None, clients);
                let index_keys = output.table.iter_mut().map(|put| &mut put.index_keys);
                index_keys.for_each(|index_keys| index_keys.extend(author));
                return self.index_on_behalf(cx, output);
            }
            Effect::MessageLeaving(message) => {
                let output = self.send_out(cx, Message::clone(&message), None);
                return self.index_on_behalf(cx, output);
            }
            Effect::Rewound(rewind) => {
                self.last_exposed_number.get_or_insert(self.last);
                self.epochs.insert(self.last + 1, rewind.cluster);
            }
            Effect::SendingOnBehalf(user) => self.on_behalf_of = Some((cx.index, user)),

            Effect::SessionAvailable(session) => {
                self.push.on_session(&session);
                return self.deliver_offline(cx, session);
            }
            Effect::SessionConnectivity(session) | Effect::SessionMoved(session) => {
                self.push.on_session(&session)
            }
            Effect::SessionsEnded {
                sessions,
                reason,
                departures,
            } => {
                let woken = self
                    .push
                    .on_sessions_ended(cx, (&sessions, reason), &departures);
                let mut output = self.redeliver(cx, departures);
                output.events.extend(woken);
                return output;
            }

            Effect::DevicesRevoked { user, sessions } => {
                self.push.on_devices_revoked(&user, &sessions)
            }
            Effect::UserLocked(user) => self.push.set(&user, Vec::new()),
            // A device without a session can no longer log in.
            Effect::PasswordChanged(user) => {
                self.push.remove(&user, |one| !one.is_connected);
            }

            Effect::MessagesReceived { user, messages } => {
                self.drop_offline(&user, |message| messages.contains(&message))
            }
            Effect::MessagesCharged { user, bytes } => self.charge(cx, user, bytes),
            Effect::ChatArchivingSet(is_on) => self.unlisted.header.includes_chats = !is_on,
            Effect::Undeleted(new) => {
                if let Some(account) = new.account()
                    && let Some(number) = account.archive
                {
                    self.archives.restore(account.name.clone(), number);
                }
            }
            Effect::RecordingSet(is_on) => self.visibility.set_recording(cx, is_on),
            Effect::RetentionChanged(limits) => return self.follow_retention(cx, limits),

            Effect::UserDeleted(user) => return self.on_user_deleted(cx, user),
            Effect::UserRenamed { from, to } => {
                let archive = self.archives.number(&from);
                self.coverage.on_rename(cx, archive, &to, self.last);
                self.rename(&from, &to);
            }
            _ => {}
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        self.snapshot_records()
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        self.restore_record(record)
    }
}
