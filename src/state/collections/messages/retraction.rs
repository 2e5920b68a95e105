//! Replaces archived messages with tombstones (XEP-0424, XEP-0425).
//!
//! The state does not hold archived messages, so the proposer reads them, checks who wrote them, and
//! supplies the tombstones. Each one overwrites its message in the archive, which is the only copy
//! besides the history of a room.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid};
use serde::{Deserialize, Serialize};

use super::{Appended, Archived, Handling, Message, Messages, room_index_key};
use crate::quotas::{Quota, message_cost};
use crate::rooms::{Address, GroupchatMessage, default_nick};
use crate::{
    Context, Effect, Exceeded, IndexKey, Output, Refusal, State, Table, TablePut, encoding,
};

/// The maximum number of tombstones that one command can write.
pub const TOMBSTONES_MAX: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retraction {
    /// The session of the author or moderator.
    pub by: Jid,
    pub serial: u64,
    pub tombstones: Vec<Tombstone>,
    /// Present if the messages were sent to all occupants of a room.
    pub room: Option<RoomRetraction>,
}

/// A moderation by the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    pub tombstones: Vec<Tombstone>,
    pub room: RoomRetraction,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tombstone {
    /// The number of the message in the archive.
    pub message: u64,
    /// The archived message with its stanza replaced.
    pub archived: Archived,
    /// The message's index keys, which stay the same.
    pub index_keys: Vec<IndexKey>,
    /// Whether the message set the subject of its room.
    pub was_subject: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoomRetraction {
    pub address: Address,
    /// What the API and the console show in place of the text.
    pub placeholder: Box<str>,
    /// Only a moderator can have one sent.
    pub notice: Option<ModerationNotice>,
}

/// The message in which a room announces a moderation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModerationNotice {
    /// See [`Message::stanza`].
    pub stanza: Arc<str>,
    /// What the API and the console show for it.
    pub text: Box<str>,
    /// The number of messages that the room's history keeps.
    pub history: u32,
}

/// Whether two archive records are the same message, of which either may be the tombstone.
pub fn is_same_message(one: &[u8], other: &[u8]) -> bool {
    let envelope = |record: &[u8]| {
        let mut archived: Archived = encoding::decode(record).ok()?;
        archived.message.stanza = Arc::default();
        archived.original = None;
        Some(archived)
    };
    envelope(one).is_some_and(|one| Some(one) == envelope(other))
}

impl Messages {
    pub(super) fn retract(
        &mut self,
        cx: &Context,
        retraction: Retraction,
        state: &State,
    ) -> Result<Output, Refusal> {
        let Retraction {
            by,
            serial,
            tombstones,
            room,
        } = retraction;

        if !crate::rooms::is_remote_sender(cx, &by, serial) {
            state.sessions.current(&by, serial)?;
        }

        self.write_tombstones(cx, state, tombstones, room, Some(serial))
    }

    pub(super) fn remove(
        &mut self,
        cx: &Context,
        Removal { tombstones, room }: Removal,
        state: &State,
    ) -> Result<Output, Refusal> {
        self.write_tombstones(cx, state, tombstones, Some(room), None)
    }

    /// A message keeps its first tombstone, and an erased or purged message gets none. `serial` is
    /// the requesting session, or `None` for the server.
    pub(super) fn write_tombstones(
        &mut self,
        cx: &Context,
        state: &State,
        mut tombstones: Vec<Tombstone>,
        room: Option<RoomRetraction>,
        serial: Option<u64>,
    ) -> Result<Output, Refusal> {
        if tombstones.len() > TOMBSTONES_MAX {
            return Err(Refusal::TooMany(Exceeded::MessagesPerCommand));
        }

        tombstones.retain(|one| {
            one.message <= self.last
                && !self.retracted.contains(one.message)
                // A room's history can still have a message that was discarded for its age.
                && (!self.erased.contains(one.message) || one.message < self.unlisted.header.before)
        });

        let mut output = Output::default();
        if let Some(room) = room {
            let subjects = tombstones.iter().filter(|one| one.was_subject);
            output.effects.push(Effect::RoomMessagesRetracted {
                address: room.address.clone(),
                messages: tombstones.iter().map(|one| one.message).collect(),
                subjects: subjects.map(|one| one.archived.at).collect(),
                placeholder: room.placeholder,
            });
            if let Some(notice) = room.notice {
                output.append(self.announce_moderation(cx, state, room.address, serial, notice)?);
            }
        }

        for tombstone in tombstones {
            output.table.extend(self.overwrite(tombstone));
        }
        Ok(output)
    }

    /// Marks a message as retracted, and returns the write that replaces its record. `None` if it has
    /// no record any more, or has a tombstone already.
    fn overwrite(&mut self, mut tombstone: Tombstone) -> Option<TablePut> {
        let number = tombstone.message;
        let has_record = number > self.purged && !self.erased.contains(number);
        if !has_record || !self.retracted.insert(number) {
            return None;
        }

        if !self.keep_on_record(number) {
            tombstone.archived.original = None;
        }
        Some(TablePut {
            table: Table::Archive,
            key: number,
            value: encoding::record(&tombstone.archived),
            index_keys: tombstone.index_keys,
        })
    }

    /// Archives the notice as a message of the room itself. It counts as the moderator's for quotas,
    /// personal data and erasure.
    fn announce_moderation(
        &mut self,
        cx: &Context,
        state: &State,
        address: Address,
        serial: Option<u64>,
        notice: ModerationNotice,
    ) -> Result<Output, Refusal> {
        let jid = address.jid();
        let room = state.rooms.at(&address);
        let room = room.ok_or_else(|| Refusal::RoomNotFound(jid.to_string()))?;
        let server = BareJid::new(None, &cx.domain);
        let (nick, from) = match serial.map(|serial| room.moderator(serial)).transpose()? {
            Some(moderator) => (moderator.nick.clone(), moderator.session.clone()),
            None => (default_nick(&server)?, server.into()),
        };

        let message = Message {
            from: jid.clone().into(),
            to: jid.clone().into(),
            stanza: Arc::clone(&notice.stanza),
            handling: Handling::default(),
        };
        let mut index_keys = Vec::new();
        if room.settings.log_enabled || cx.rules().unlists_all_unarchived() {
            index_keys.push(room_index_key(&jid, room.since, None));
        }

        if let Some(user) = from.bare.local_user(&cx.domain) {
            let cost = message_cost(&message);
            let before = self.daily_usage(&user).bytes_at(cx.at);
            let after = before.saturating_add(cost);
            cx.quotas.check(Quota::MessageBytes, before, after)?;
            index_keys.push(self.archives.assign_author_key(&user, self.last + 1));
            self.charge(cx, user, cost);
        }

        let Appended { id, at, put } = self.archive(cx, message, None, index_keys, None);
        if !room.settings.log_enabled {
            self.unlist(cx, id);
        }

        let entry = GroupchatMessage {
            author: None,
            id,
            nick,
            from,
            body: notice.text,
            at,
        };
        Ok(Output {
            table: vec![put],
            ..Output::with_effect(Effect::RoomMessageModerated {
                address,
                notice: Arc::new(entry),
                stanza: notice.stanza,
                history_size: notice.history,
            })
        })
    }
}
