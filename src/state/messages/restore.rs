//! Messages that another server has had: they come into the archive with their old times, and some
//! still wait for their recipients.
//!
//! The archive is in the order of its times. So they come sorted, and before all others.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::groupchat::{address, marks};
use super::{Message, Messages, TOGETHER_MAX, WAITING_MAX};
use crate::base::clock::Timestamp;
use crate::base::jid::{Jid, Localpart};
use crate::state::audit::ImportId;
use crate::state::rooms::GroupchatMessage;
use crate::state::{Context, Effect, Facts, Mark, Output, Question, Refusal, Reply};

/// A part of what another server has had.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restoration {
    /// A digest of all its messages.
    pub source: ImportId,
    /// How many of them come before these.
    pub before: u64,
    pub messages: Vec<Restored>,
    /// How many messages the history of a room keeps.
    pub history: u32,
}

/// A message of another server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    pub at: Timestamp,
    pub message: Message,
    /// Whether the recipient has not got it yet.
    pub waits: bool,
    /// If it was said to everybody in a room: by whom, by the real JID, and the text.
    pub said: Option<(Jid, Box<str>)>,
}

/// Messages of which other server are in the archive, and how many.
pub type Progress = (ImportId, u64);

impl Restored {
    /// Its sender and its recipient, as far as they can have accounts here.
    fn users(&self) -> impl Iterator<Item = Localpart> {
        let people = [&self.message.from, &self.message.to];
        people.into_iter().filter_map(|jid| jid.bare.localpart())
    }

    fn questions(&self) -> Vec<Question> {
        match &self.said {
            Some((speaker, _)) => {
                let room = address(&self.message.to).map(Question::Room);
                let speaker = speaker.bare.localpart().map(Question::User);
                room.into_iter().chain(speaker).collect()
            }
            None => self.users().map(Question::User).collect(),
        }
    }
}

pub(super) fn questions(restoration: &Restoration) -> Vec<Question> {
    let messages = restoration.messages.iter();
    messages.flat_map(Restored::questions).collect()
}

impl Messages {
    /// How many messages of this server are in the archive.
    pub fn restored(&self, source: &ImportId) -> u64 {
        let own = self.restored.filter(|(known, _)| known == source);
        own.map_or(0, |(_, count)| count)
    }

    /// How many messages a new run of this import skips. If earlier runs stored nothing, because
    /// the accounts were missing, it starts over.
    pub fn resume_position(&self, source: &ImportId, format: u8) -> u64 {
        match format >= 3 && self.last == 0 {
            true => 0,
            false => self.restored(source),
        }
    }

    /// Whether messages of this server can come into the archive.
    pub fn can_restore(&self, source: &ImportId) -> bool {
        self.last == 0 || self.restored.is_some_and(|(known, _)| known == *source)
    }

    /// Those that are there already are left out, so a repetition does no harm. The answer is how
    /// many are there now.
    pub(super) fn restore(
        &mut self,
        cx: &Context,
        restoration: Restoration,
        facts: &Facts,
    ) -> Result<Output, Refusal> {
        let Restoration {
            source,
            before,
            messages,
            history,
        } = restoration;
        if !self.can_restore(&source) {
            return Err(Refusal::ArchiveInUse);
        }
        if messages.len() > TOGETHER_MAX {
            return Err(Refusal::TooMany("messages in one command".into()));
        }
        let known = match before {
            0 => self.resume_position(&source, cx.format),
            _ => self.restored(&source),
        };
        let again = known
            .checked_sub(before)
            .ok_or(Refusal::MessagesMissing)?
            .min(messages.len() as u64);
        let new = known + messages.len() as u64 - again;
        let mut output = Output::default();
        let skipped = usize::try_from(again).unwrap_or(usize::MAX);
        for restored in messages.into_iter().skip(skipped) {
            output.append(match restored.said.clone() {
                Some((speaker, text)) => {
                    self.restore_room(cx, restored, (speaker, text), history, facts)
                }
                None => self.restore_user(cx, restored, facts),
            });
        }
        self.restored = Some((source, new));
        output.reply = Some(Reply::Count(new));
        Ok(output)
    }

    /// Only those who have an account find it. Others will have their names one day.
    fn restore_user(&mut self, cx: &Context, restored: Restored, facts: &Facts) -> Output {
        let Restored {
            at, message, waits, ..
        } = restored;
        let id = self.last + 1;
        let has_account = |user: &Localpart| facts.user(user).is_some();
        let marks = match message.handling.is_transient {
            true => Vec::new(),
            false => {
                let archives = &mut self.archives;
                archives.marks_for(&cx.domain, id, &message, has_account)
            }
        };
        let recipient = message.to.bare.local_user(&cx.domain);
        let recipient = recipient.filter(|user| waits && has_account(user));
        if marks.is_empty() && recipient.is_none() {
            return Output::default();
        }
        if let Some(user) = recipient {
            let waiting = self.waiting.entry(user).or_default();
            waiting.push_back(id);
            if waiting.len() > WAITING_MAX {
                waiting.pop_front();
            }
        }
        self.put_back(cx, at, message, None, marks).1
    }

    fn restore_room(
        &mut self,
        cx: &Context,
        restored: Restored,
        (speaker, text): (Jid, Box<str>),
        history: u32,
        facts: &Facts,
    ) -> Output {
        let Restored { at, message, .. } = restored;
        let address = address(&message.to);
        let room = address.as_ref().and_then(|address| facts.room(address));
        let (Some(address), Some(room), Some(nick)) =
            (&address, room, message.from.resource.clone())
        else {
            return Output::default();
        };
        let mut marks = marks(room, &message, &speaker.bare);
        let author = speaker.bare.local_user(&cx.domain);
        if let Some(author) = author.filter(|user| facts.user(user).is_some()) {
            marks.push(self.archives.sign(&author, self.last + 1));
        }
        let (id, mut output) = self.put_back(cx, at, message, Some(speaker.clone()), marks);
        let message = GroupchatMessage {
            id,
            nick,
            from: speaker,
            body: text,
            at,
        };
        output.effects.push(Effect::RoomMessageRestored {
            address: address.clone(),
            message: Arc::new(message),
            keep: history,
        });
        output
    }

    /// Puts a message of old into the archive; its number there.
    fn put_back(
        &mut self,
        cx: &Context,
        at: Timestamp,
        message: Message,
        publisher: Option<Jid>,
        marks: Vec<Mark>,
    ) -> (u64, Output) {
        self.times.vouch(at);
        let cx = Context { at, ..cx.clone() };
        let (id, _, put) = self.archive(&cx, message, publisher, marks);
        let output = Output {
            ledger: vec![put],
            ..Output::default()
        };
        (id, output)
    }
}
