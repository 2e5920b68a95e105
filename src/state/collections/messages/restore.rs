//! Imports messages from another server. They enter the archive with their original timestamps, and
//! undelivered ones become offline messages.
//!
//! They arrive sorted by time. Those whose account or room is missing are added by a later run (see
//! `skipped`), and are then older than the end of the archive (see `backfill`).

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{Domain, Jid, Localpart};
use serde::{Deserialize, Serialize};

use super::backfill::Summary;
use super::groupchat::index_keys;
use super::skipped::{ArchiveOwner, GAPS_MAX, Gap, OwnerKey, Skipped};
use super::{MAX_MESSAGES_PER_COMMAND, MAX_OFFLINE_MESSAGES, Message, Messages};
use crate::audit::ImportId;
use crate::rooms::{Address, GroupchatMessage};
use crate::{Context, Effect, Exceeded, FormatRules, IndexKey, Output, Refusal, Reply, State};

/// A batch of messages from another server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageImportBatch {
    /// A digest of all messages of the import.
    pub source: ImportId,
    /// The number of the import's messages that precede these.
    pub offset: u64,
    pub messages: Vec<ImportedMessage>,
    /// The number of messages that a room's history keeps.
    pub history: u32,
}

/// A message from another server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedMessage {
    pub at: Timestamp,
    pub message: Message,
    /// Whether it has not been delivered yet.
    pub is_offline: bool,
    /// For a groupchat message: the sender's real JID and the body.
    pub groupchat: Option<(Jid, Box<str>)>,
}

/// The import whose messages are in the archive, and how many of them have been processed.
pub(crate) type Progress = (ImportId, u64);

/// The snapshot records about an import, besides its [`Progress`].
#[derive(Serialize, Deserialize)]
pub(super) enum Record {
    Gap(OwnerKey, Gap),
    Backfill(Summary),
    BackfilledRange(u64, u64),
}

/// What a [`MessageImportBatch`] will do.
pub struct RestorePlan {
    /// How many messages earlier commands have handled.
    pub known: u64,
    /// For each message, the archives that get it now.
    pub owners: Vec<Vec<ArchiveOwner>>,
    pub changes_state: bool,
    position: u64,
    skipped: Skipped,
}

impl ImportedMessage {
    /// The local accounts, or the room, that keep this message if they exist.
    pub fn owners(&self, domain: &Domain) -> Vec<ArchiveOwner> {
        let Message { from, to, .. } = &self.message;
        if self.groupchat.is_some() {
            let room = Address::of(&to.bare).filter(|_| from.resource.is_some());
            return room.map(ArchiveOwner::Room).into_iter().collect();
        }
        let is_listed = !self.message.handling.is_transient;
        let sender = (is_listed && from.bare != to.bare).then_some(from);
        let recipient = (is_listed || self.is_offline).then_some(to);
        let parties = sender.into_iter().chain(recipient);
        let users = parties.filter_map(|jid| jid.bare.local_user(domain));
        users.map(ArchiveOwner::User).collect()
    }
}

impl Messages {
    /// The imported messages that still wait for this user.
    pub fn imported_offline(&self, user: &Localpart) -> impl Iterator<Item = u64> {
        let offline = self.offline.get(user).into_iter().flatten().copied();
        offline.filter(|id| self.backfill.is_imported(*id))
    }

    /// How many messages of this import were stored or skipped.
    fn restored(&self, source: &ImportId) -> u64 {
        let own = self.restored.filter(|(known, _)| known == source);
        own.map_or(0, |(_, count)| count)
    }

    /// The position from which a new run of this import sends messages for the first time. If earlier
    /// runs stored nothing, it starts over.
    pub fn resume_position(&self, source: &ImportId) -> u64 {
        match self.last {
            0 => 0,
            _ => self.restored(source),
        }
    }

    /// Whether this import may write to the archive: it must be empty or have been started by the
    /// same import.
    pub fn can_restore(&self, source: &ImportId) -> bool {
        self.last == 0 || self.restored.is_some_and(|(known, _)| known == *source)
    }

    /// Decides which messages to store for whom. `exists` tells whether an account or room exists.
    ///
    /// # Errors
    /// The archive has other messages, or earlier messages of this import were not sent.
    pub fn plan_restore(
        &self,
        batch: &MessageImportBatch,
        domain: &Domain,
        rules: FormatRules,
        exists: impl Fn(&ArchiveOwner) -> bool,
    ) -> Result<RestorePlan, Refusal> {
        let source = &batch.source;
        let offset = batch.offset;
        if !self.can_restore(source) {
            return Err(Refusal::ArchiveInUse);
        }
        if batch.messages.len() > MAX_MESSAGES_PER_COMMAND {
            return Err(Refusal::TooMany(Exceeded::MessagesPerCommand));
        }

        let known = match offset {
            0 if rules.backfills_imported_messages() => self.resume_position(source),
            _ => self.restored(source),
        };
        if offset > known {
            return Err(Refusal::MessagesMissing);
        }

        let mut skipped = match known {
            0 => Skipped::default(),
            _ => self.skipped.clone(),
        };
        let mut all = Vec::new();
        for (position, restored) in (offset..).zip(&batch.messages) {
            let mut owners = restored.owners(domain);
            let is_new = position >= known;
            owners.retain(
                |owner| match (rules.backfills_imported_messages(), is_new) {
                    (true, true) => skipped.admit_new(owner, position, exists(owner)),
                    (true, false) => skipped.admit_again(owner, position, exists(owner)),
                    (false, _) => is_new && exists(owner),
                },
            );
            all.push(owners);
        }
        if skipped.gaps.len() > GAPS_MAX {
            return Err(Refusal::TooMany(Exceeded::ImportGaps));
        }

        let position = known.max(offset + all.len() as u64);
        Ok(RestorePlan {
            known,
            owners: all,
            changes_state: position > known || !skipped.gaps.ptr_eq(&self.skipped.gaps),
            position,
            skipped,
        })
    }

    /// Repeating a command stores nothing twice. The reply is the position that the import has reached.
    pub(super) fn restore(
        &mut self,
        cx: &Context,
        batch: MessageImportBatch,
        state: &State,
    ) -> Result<Output, Refusal> {
        let exists = |owner: &ArchiveOwner| match owner {
            ArchiveOwner::User(name) => state.users.contains(name),
            ArchiveOwner::Room(address) => state.rooms.at(address).is_some(),
        };
        let plan = self.plan_restore(&batch, &cx.domain, cx.rules(), exists)?;

        let history = batch.history;
        let mut output = Output::default();
        for (restored, owners) in batch.messages.into_iter().zip(&plan.owners) {
            if owners.is_empty() {
                continue;
            }
            output.append(match restored.groupchat.clone() {
                Some(groupchat) => self.restore_room(cx, restored, groupchat, history, state),
                None => self.restore_user(cx, restored, owners),
            });
        }

        self.skipped = plan.skipped;
        self.restored = Some((batch.source, plan.position));
        output.reply = Some(Reply::Count(plan.position));
        Ok(output)
    }

    /// Only `owners` find the message. The other party may get a copy from another run.
    fn restore_user(
        &mut self,
        cx: &Context,
        restored: ImportedMessage,
        owners: &[ArchiveOwner],
    ) -> Output {
        let ImportedMessage {
            at,
            message,
            is_offline,
            ..
        } = restored;

        let id = self.last + 1;
        let is_owner = |user: &Localpart| owners.contains(&ArchiveOwner::User(user.clone()));
        let index_keys = match message.handling.is_transient {
            true => Vec::new(),
            false => {
                let archives = &mut self.archives;
                archives.assign_index_keys_for(&cx.domain, id, &message, is_owner)
            }
        };

        let recipient = message.to.bare.local_user(&cx.domain);
        let recipient = recipient.filter(|user| is_offline && is_owner(user));
        if let Some(user) = recipient {
            let offline = self.offline.entry(user).or_default();
            offline.push_back(id);
            if offline.len() > MAX_OFFLINE_MESSAGES {
                offline.pop_front();
            }
        }

        let (_id, output) = self.archive_imported(cx, at, message, None, index_keys);
        output
    }

    fn restore_room(
        &mut self,
        cx: &Context,
        restored: ImportedMessage,
        (speaker, text): (Jid, Box<str>),
        history: u32,
        state: &State,
    ) -> Output {
        let ImportedMessage { at, message, .. } = restored;
        let address = Address::of(&message.to.bare);
        let room = address.as_ref().and_then(|address| state.rooms.at(address));
        let (Some(address), Some(room), Some(nick)) =
            (&address, room, message.from.resource.clone())
        else {
            return Output::default();
        };

        let mut index_keys = index_keys(room, &message, &speaker.bare);
        let author = speaker.bare.local_user(&cx.domain);
        let author = author.filter(|user| state.users.contains(user));
        let author = author.map(|user| self.archives.assign_author_key(&user, self.last + 1));
        index_keys.extend(author);

        let (id, mut output) =
            self.archive_imported(cx, at, message, Some(speaker.clone()), index_keys);
        let message = GroupchatMessage {
            id,
            nick,
            from: speaker,
            body: text,
            at,
            author: author.filter(|_| cx.rules().tracks_all_authors()),
        };
        output.effects.push(Effect::RoomMessageRestored {
            address: address.clone(),
            message: Arc::new(message),
            history_size: history,
        });
        output
    }

    /// Appends an imported message to the archive and returns its number.
    fn archive_imported(
        &mut self,
        cx: &Context,
        at: Timestamp,
        message: Message,
        publisher: Option<Jid>,
        index_keys: Vec<IndexKey>,
    ) -> (u64, Output) {
        let backfilled = match cx.rules().backfills_imported_messages() {
            true => self.backfill.register(self.last + 1, at, self.times.last),
            false => None,
        };
        if backfilled.is_none() {
            self.times.force_trust(at);
        }

        let at = backfilled.unwrap_or(at);
        let cx = Context { at, ..cx.clone() };
        let super::Appended { id, put, .. } =
            self.archive(&cx, message, publisher, index_keys, None);
        let output = Output {
            table: vec![put],
            ..Output::default()
        };
        (id, output)
    }

    pub(super) fn import_records(&self) -> impl Iterator<Item = Record> {
        let gaps = self.skipped.gaps.iter();
        let gaps = gaps.map(|(owner, gap)| Record::Gap(*owner, *gap));
        let summary = Some(self.backfill.summary.clone());
        let summary = summary.filter(|summary| *summary != Summary::default());
        let ranges = self.backfill.ranges.iter();
        let ranges = ranges.map(|(start, end)| Record::BackfilledRange(*start, *end));
        gaps.chain(summary.map(Record::Backfill)).chain(ranges)
    }

    pub(super) fn load_import_record(&mut self, record: Record) {
        match record {
            Record::Gap(owner, gap) => {
                self.skipped.gaps.insert(owner, gap);
            }
            Record::Backfill(summary) => self.backfill.summary = summary,
            Record::BackfilledRange(start, end) => {
                self.backfill.ranges.insert(start, end);
            }
        }
    }
}
