//! Messages: delivery, the archive (MAM), offline queues and unread counts.
//!
//! A message is stored once, in the archive, an on-disk table. The state holds only the numbers of
//! offline messages, so what a client receives at its next login cannot differ from the archive.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
mod archives;
mod backfill;
mod delivery;
mod erased;
mod erasure;
mod groupchat;
mod message;
mod metering;
mod restore;
mod retraction;
mod skipped;
#[cfg(test)]
mod tests;
mod times;

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

pub use archives::{Archives, archives_with, author_mark};
pub use backfill::{Backfill, Segment};
pub use erased::Erased;
pub use erasure::{ERASED_MAX, Erasure, Place};
pub use groupchat::room_mark;
use hearth_base::clock::Timestamp;
use hearth_base::formats::{self, Since};
use hearth_base::jid::{Jid, Localpart};
use imbl::{OrdMap, Vector};
pub use message::{Archived, Handling, Message, NewMessage, RoomText, Sent};
pub use restore::{Restoration, Restored};
pub use retraction::{
    ModerationNotice, Retraction, RoomRetraction, TOMBSTONES_MAX, Tombstone, is_same_message,
};
use serde::{Deserialize, Serialize};
pub use skipped::ArchiveOwner;
pub use times::{JUMP, Times};

use super::encoding::{self, DecodeError};
use super::quotas::{DailyUsage, Quota, message_cost};
use super::{
    Answer, Collection, Context, Effect, Event, Facts, Ledger, LedgerPut, Mark, Output, Question,
    Records, Refusal,
};

/// The maximum number of offline messages per user.
pub const WAITING_MAX: usize = 1_000;
/// The maximum number of messages in one command.
pub const TOGETHER_MAX: usize = 256;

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
    Restore(Restoration),
    /// Replaces messages with tombstones.
    #[serde(serialize_with = "Since::<3>::variant")]
    Retract(Box<Retraction>),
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
    pub times: Times,
    /// The newest message that clients may know by its number. Format 1 exposed all numbers.
    shown: Option<u64>,
    /// The numbers of each user's offline messages, oldest first.
    waiting: OrdMap<Localpart, Vector<u64>>,
    /// For each offline user who has been online before: the number of messages with a body
    /// received since going offline.
    unread: OrdMap<Localpart, u64>,
    restored: Option<restore::Progress>,
    pub skipped: skipped::Skipped,
    pub backfill: Backfill,
    /// For the daily quota.
    sent: OrdMap<Localpart, DailyUsage>,
}

#[derive(Serialize, Deserialize)]
enum Record {
    Ends {
        purged: u64,
        last: u64,
        /// See [`Times::last`].
        time: Timestamp,
        /// See [`Times::turns`].
        #[serde(with = "Since::<2>")]
        turns: VecDeque<u64>,
        /// See [`Times::trusted`].
        #[serde(with = "Since::<2>")]
        trusted: Option<Timestamp>,
        /// See [`Times::doubted`].
        #[serde(with = "Since::<2>")]
        doubted: Option<Timestamp>,
        /// See [`Messages::is_known_by_number`].
        #[serde(with = "Since::<2>")]
        shown: Option<u64>,
        #[serde(with = "Since::<2>")]
        restored: Option<restore::Progress>,
    },
    Waiting(Localpart, Vec<u64>),
    Unread(Localpart, u64),
    Archive(Localpart, u64),
    /// A page of [`Erased`].
    #[serde(serialize_with = "Since::<2>::variant")]
    Erased((u64, erased::Page)),
    #[serde(serialize_with = "Since::<3>::variant")]
    Sent((Localpart, DailyUsage)),
    /// A page of [`Messages::retracted`].
    #[serde(serialize_with = "Since::<3>::variant")]
    Retracted((u64, erased::Page)),
    #[serde(serialize_with = "Since::<3>::variant")]
    Import(restore::Record),
}

impl Messages {
    /// The number of messages with a body received since the user went offline. `None` if the user
    /// is online or never was.
    pub fn unread(&self, username: &str) -> Option<u64> {
        self.unread.get(username).copied()
    }

    /// The number of offline messages for the user.
    pub fn waiting(&self, username: &str) -> usize {
        self.waiting.get(username).map_or(0, Vector::len)
    }

    /// The range of message numbers in the archive, including erased messages.
    pub fn archived(&self) -> Range<u64> {
        self.purged + 1..self.last + 1
    }

    /// Whether clients may know this message by its number.
    pub fn is_known_by_number(&self, message: u64) -> bool {
        self.shown.is_none_or(|newest| message <= newest)
    }

    /// From this message on, [`Archives::written`] finds the messages that are not in their
    /// author's archive.
    pub fn first_signed(&self) -> u64 {
        self.shown.map_or(u64::MAX, |shown| shown + 1)
    }

    fn purge(&mut self, before: u64) {
        let purged = before.min(self.last + 1).saturating_sub(1);
        if purged <= self.purged {
            return;
        }
        self.purged = purged;
        self.times.forget(purged + 1);
        self.backfill.forget_before(purged + 1);
        self.erased.forget_before(purged + 1);
        self.retracted.forget_before(purged + 1);
        let is_old = |messages: &Vector<u64>| messages.front().is_some_and(|id| *id <= purged);
        let old = self.waiting.iter().filter(|(_, messages)| is_old(messages));
        let old: Vec<Localpart> = old.map(|(user, _)| user.clone()).collect();
        for user in old {
            self.drop_waiting(&user, |message| message <= purged);
        }
    }

    fn drop_waiting(&mut self, user: &Localpart, is_dropped: impl Fn(u64) -> bool) {
        let Some(messages) = self.waiting.remove(user) else {
            return;
        };
        let left = messages.into_iter().filter(|message| !is_dropped(*message));
        let left: Vector<u64> = left.collect();
        if !left.is_empty() {
            self.waiting.insert(user.clone(), left);
        }
    }

    fn send(
        &mut self,
        cx: &Context,
        from: &Jid,
        serial: u64,
        messages: Vec<NewMessage>,
        history: u32,
        facts: &Facts,
    ) -> Result<Output, Refusal> {
        let sender = facts.session(from).filter(|one| one.serial == serial);
        let sender = sender.ok_or_else(|| Refusal::SessionNotFound(from.to_string()))?;
        if messages.len() > TOGETHER_MAX {
            return Err(Refusal::TooMany("messages in one command".into()));
        }
        let mut output = Output::default();
        let mut last = sender.last_message;
        let username = from.node().unwrap_or_default();
        let sent_before = self.daily_usage(username).bytes_at(cx.at);
        let mut sent_today = sent_before;
        for new in messages {
            if new.number <= last {
                continue;
            }
            last = new.number;
            let message = Message {
                from: from.clone(),
                to: new.to.clone(),
                stanza: Arc::clone(&new.stanza),
                handling: new.handling,
            };
            let total = sent_today.saturating_add(message_cost(&message));
            let allowed = facts.quotas.check(Quota::MessageBytes, sent_today, total);
            let sent = allowed.and_then(|()| match new.room {
                Some(_) => self.send_to_room(cx, facts, sender, &new, history),
                None => self.deliver(cx, &message, facts),
            });
            match sent {
                Ok(mut delivered) => {
                    sent_today = total;
                    self.sign(cx, from, &new, &mut delivered.ledger);
                    output.append(delivered);
                }
                Err(refusal) => output.events.push(Event::MessageRefused {
                    session: Arc::clone(sender),
                    message: Arc::new(message),
                    refusal,
                }),
            }
        }
        if let Some(user) = from.bare.localpart() {
            self.charge(cx, user, sent_today - sent_before);
        }
        if last > sender.last_message {
            output.effects.push(Effect::MessagesAccepted {
                from: from.clone(),
                last,
            });
        }
        Ok(output)
    }

    /// Appends a message to the archive. Returns its number, its timestamp and the write.
    fn archive(
        &mut self,
        cx: &Context,
        message: Message,
        publisher: Option<Jid>,
        marks: Vec<Mark>,
    ) -> (u64, Timestamp, LedgerPut) {
        if cx.format >= 2 {
            self.shown.get_or_insert(self.last);
        }
        self.last += 1;
        let at = match cx.format {
            1 => self.times.next_in_order(cx.at),
            _ if self.backfill.contains(self.last) => cx.at,
            _ => self.times.next(self.last, cx.at),
        };
        let archived = Archived {
            at,
            message,
            publisher,
        };
        let put = LedgerPut {
            ledger: Ledger::Archive,
            key: self.last,
            value: encoding::record(&archived),
            marks,
        };
        (self.last, at, put)
    }

    /// Indexes a message by author if it is not in the author's own archive.
    fn sign(&mut self, cx: &Context, author: &Jid, new: &NewMessage, ledger: &mut [LedgerPut]) {
        let is_public = matches!(new.room, Some(RoomText::Body(_) | RoomText::Subject(_)));
        let is_hidden = new.handling.is_transient && new.handling.has_body;
        let author = author.bare.local_user(&cx.domain);
        if let (true, Some(author)) = (cx.format >= 2 && (is_public || is_hidden), author) {
            for put in ledger {
                put.marks.push(self.archives.sign(&author, put.key));
            }
        }
    }

    fn delete(&mut self, username: &Localpart) {
        self.archives.delete(username);
        self.waiting.remove(username);
        self.unread.remove(username);
        self.sent.remove(username);
    }

    fn rename(&mut self, from: &Localpart, to: &Localpart) {
        self.archives.rename(from, to);
        if let Some(messages) = self.waiting.remove(from) {
            self.waiting.insert(to.clone(), messages);
        }
        if let Some(sent) = self.sent.remove(from) {
            self.sent.insert(to.clone(), sent);
        }
        if let Some(unread) = self.unread.remove(from) {
            self.unread.insert(to.clone(), unread);
        }
    }
}

impl Collection for Messages {
    type Command = Command;

    fn questions(command: &Command) -> Vec<Question> {
        let (from, messages) = match command {
            Command::Send { from, messages, .. } => (from, messages),
            Command::Retract(retraction) => return retraction.questions(),
            Command::Purge { .. } | Command::Erase(_) => return Vec::new(),
            Command::Restore(restoration) => return restore::questions(restoration),
        };
        let (to_rooms, to_users): (Vec<_>, Vec<_>) =
            messages.iter().partition(|new| new.room.is_some());
        let rooms = to_rooms
            .iter()
            .filter_map(|new| groupchat::address(&new.to));
        let users = to_users.iter().filter_map(|new| new.to.bare.localpart());
        let about = |user: Localpart| [Question::User(user.clone()), Question::SessionsOf(user)];
        let blocks = to_users
            .iter()
            .map(|new| Question::privacy(&new.to.bare, &from.bare));
        let questions = users.flat_map(about).chain(blocks);
        let questions = questions.chain(rooms.map(Question::Room));
        questions.chain([Question::Session(from.clone())]).collect()
    }

    fn answer(&self, question: &Question) -> Answer {
        match question {
            Question::DailyUsage(user) => Answer::DailyUsage(self.daily_usage(user)),
            _ => Answer::Unknown,
        }
    }

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        facts: &Facts,
    ) -> Result<Output, Refusal> {
        match command {
            Command::Send {
                from,
                serial,
                messages,
                history,
            } => self.send(cx, &from, serial, messages, history, facts),
            Command::Purge { before } => {
                self.purge(before);
                Ok(Output::default())
            }
            Command::Retract(retraction) => self.retract(cx, *retraction, facts),
            Command::Erase(erasures) => self.erase(erasures),
            Command::Restore(restoration) => self.restore(cx, restoration, facts),
        }
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::MessageRouted {
                user,
                message,
                recipients,
                copied,
                author,
            } if !recipients.is_empty() || self.waiting(&user) < WAITING_MAX => {
                let clients = (recipients, copied);
                let mut output = self.store(cx, &user, Message::clone(&message), clients);
                let marks = output.ledger.iter_mut().map(|put| &mut put.marks);
                marks.for_each(|marks| marks.extend(author));
                return output;
            }
            Effect::SessionAvailable(session) => return self.welcome(cx, session),
            Effect::SessionsEnded { departures, .. } => return self.keep(cx, departures),
            Effect::MessagesReceived { user, messages } => {
                self.drop_waiting(&user, |message| messages.contains(&message))
            }
            Effect::MessagesCharged { user, bytes } => self.charge(cx, user, bytes),
            Effect::UserDeleted(name) => self.delete(&name),
            Effect::UserRenamed { from, to } => self.rename(&from, &to),
            _ => {}
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        let ends = std::iter::once(Record::Ends {
            purged: self.purged,
            last: self.last,
            time: self.times.last,
            turns: self.times.turns.clone(),
            trusted: (formats::current() >= 2).then_some(self.times.trusted),
            doubted: self.times.doubted,
            shown: self.shown,
            restored: self.restored,
        });
        let waiting = self.waiting.iter().map(|(username, messages)| {
            Record::Waiting(username.clone(), messages.iter().copied().collect())
        });
        let unread = self.unread.iter();
        let unread = unread.map(|(username, count)| Record::Unread(username.clone(), *count));
        let archives = self.archives.iter();
        let archives = archives.map(|(username, number)| Record::Archive(username.clone(), number));
        let erased = self.erased.pages();
        let erased = erased.map(|(number, page)| Record::Erased((number, page.clone())));
        let records = ends.chain(waiting).chain(unread).chain(archives);
        let sent = self.sent.iter();
        let sent = sent.map(|(username, usage)| Record::Sent((username.clone(), *usage)));
        let records = records.chain(erased).chain(sent);
        let retracted = self.retracted.pages();
        let retracted = retracted.map(|(number, page)| Record::Retracted((number, page.clone())));
        let records = records.chain(retracted);
        let records = records.chain(self.import_records().map(Record::Import));
        Box::new(records.map(|record| encoding::record(&record)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        match encoding::decode(record)? {
            Record::Ends {
                purged,
                last,
                time,
                turns,
                trusted,
                doubted,
                shown,
                restored,
            } => {
                (self.purged, self.last, self.shown) = (purged, last, shown);
                self.restored = restored;
                self.times = Times {
                    last: time,
                    turns,
                    trusted: trusted.unwrap_or(time),
                    doubted,
                };
            }
            Record::Waiting(username, messages) => {
                self.waiting.insert(username, messages.into());
            }
            Record::Unread(username, count) => {
                self.unread.insert(username, count);
            }
            Record::Sent((username, usage)) => drop(self.sent.insert(username, usage)),
            Record::Import(record) => self.load_import_record(record),
            Record::Archive(username, number) => self.archives.restore(username, number),
            Record::Retracted((number, page)) => self.retracted.restore(number, page),
            Record::Erased((number, page)) => self.erased.restore(number, page),
        }
        Ok(())
    }
}
