//! Finds the message that a retraction refers to, and all its versions. It blocks on disk I/O.
//!
//! Authorship comes from the index keys of a message, which contain the number of the author's
//! archive. That number survives a rename and is never reused, unlike a nickname or a username.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;

use hearth_base::jid::{BareJid, Jid, Localpart};
use hearth_state::Mark;
use hearth_state::messages::{Archived, Handling, Message, TOGETHER_MAX, author_mark, room_mark};
use hearth_state::rooms::{Address, Room};
use hearth_store::Order;

use super::scan::Scan;
use super::version::Version;
use super::{Conversation, RetractionError};
use crate::archive::{Archive, ArchiveIds, Found};

/// How many messages apart the copies of one message can be.
const COPY_DISTANCE: usize = 2 * TOGETHER_MAX;

pub struct Search {
    pub archive: Archive,
    /// The secret from which stanza ids are derived.
    pub secret: String,
    pub conversation: Conversation,
    /// The requesting user.
    pub user: Localpart,
    pub jid: BareJid,
}

impl Search {
    /// The versions of the user's own message with this stanza id or client id.
    pub fn own_message(&self, id: &str) -> Result<Vec<Version>, RetractionError> {
        let marks = self.own_marks();
        let mut versions = match self.room_message(id)? {
            Some(found) => self.versions_of(found, &marks)?,
            None => self.with_client_id(id, &marks)?,
        };
        match versions.first() {
            Some(named) if !self.is_own(&named.found) => return Err(RetractionError::NotAuthor),
            Some(_) => versions.retain(|one| self.is_own(&one.found)),
            // The recipient may have a message that was never archived.
            None if matches!(self.conversation, Conversation::Chat(_)) => {}
            // Clients that compare only nicknames would hide another user's message.
            None => return Err(RetractionError::NotFound),
        }
        Ok(versions)
    }

    /// The versions of any occupant's message with this stanza id.
    pub fn any_message(&self, stanza_id: &str) -> Result<Vec<Version>, RetractionError> {
        let found = self.room_message(stanza_id)?;
        let found = found.ok_or(RetractionError::NotFound)?;
        // Format 1 recorded the author by address only.
        let by_address = || {
            let ((address, room), author) = (self.room()?, found.archived.publisher.as_ref()?);
            let author = Some(author.bare.as_str());
            Some(room_mark(&address.jid(), room.since, author))
        };
        let mark = author_mark(&found.marks).or_else(by_address);
        Ok(self.versions_of(found, mark.as_slice())?)
    }

    fn room(&self) -> Option<(&Address, &Room)> {
        let Conversation::Room(address) = &self.conversation else {
            return None;
        };
        let rooms = &self.archive.state.rooms;
        let room: &Room = rooms.get(&address.service, &address.room)?;
        Some((address, room))
    }

    /// The message with this stanza id, if it was sent to this room and not to an earlier one of the
    /// same name.
    fn room_message(&self, stanza_id: &str) -> io::Result<Option<Found>> {
        let messages = &self.archive.state.messages;
        let number = ArchiveIds::new(&self.secret, messages).number(stanza_id);
        let Some((number, (address, room))) = number.zip(self.room()) else {
            return Ok(None);
        };
        if !messages.archived().contains(&number) {
            return Ok(from_history(address, room, number));
        }
        let is_of_room = |found: &Found| {
            let mark = room_mark(&address.jid(), room.since, None);
            found.marks.contains(&mark) || found.archived.at >= room.created
        };
        let found = self.archive.get(number)?;
        Ok(found.filter(|found| self.is_in_conversation(found) && is_of_room(found)))
    }

    /// The index keys of the user's messages in the conversation.
    fn own_marks(&self) -> Vec<Mark> {
        let archives = &self.archive.state.messages.archives;
        let mut marks = vec![archives.written(&self.user)];
        match &self.conversation {
            Conversation::Room(_) => {}
            Conversation::Private(room) => marks.push(archives.mark(&self.user, Some(room))),
            // An index key has the JID that the other party had at the time, and either may be
            // renamed.
            Conversation::Chat(contact) => marks.extend([
                archives.mark(&self.user, Some(contact)),
                archives.mark(contact.node().unwrap_or_default(), Some(&self.jid)),
            ]),
        }
        marks
    }

    fn is_own(&self, found: &Found) -> bool {
        let archives = &self.archive.state.messages.archives;
        found.marks.contains(&archives.written(&self.user))
            || archives.has_written(&self.user, &found.archived.message, &found.marks)
    }

    /// In a chat this includes what an earlier account with the user's name has sent.
    fn is_in_conversation(&self, found: &Found) -> bool {
        let Message { from, to, .. } = &found.archived.message;
        match &self.conversation {
            Conversation::Room(address) => {
                found.archived.publisher.is_some() && to.bare == address.jid()
            }
            Conversation::Private(room) => {
                (from.bare == *room) != (to.bare == *room) && self.is_own(found)
            }
            Conversation::Chat(contact) => {
                let archives = &self.archive.state.messages.archives;
                let received = archives.mark(contact.node().unwrap_or_default(), Some(&from.bare));
                from.domain() == self.jid.domain()
                    && (from.bare == self.jid || self.is_own(found))
                    && (to.bare == *contact || found.marks.contains(&received))
            }
        }
    }

    fn archived(&self) -> Range<u64> {
        self.archive.state.messages.archived()
    }

    fn next(&self, scan: &mut Scan) -> io::Result<Option<Version>> {
        while let Some(found) = scan.read()? {
            if self.is_in_conversation(&found) {
                return Ok(Some(Version::new(found)));
            }
        }
        Ok(None)
    }

    /// All versions of a message, beginning with that message.
    fn versions_of(&self, found: Found, marks: &[Mark]) -> io::Result<Vec<Version>> {
        let named = Version::new(found);
        let corrected = named.corrects().map(str::to_owned);
        let older = self.archived().start..named.number();
        let mut older = Scan::new(&self.archive, marks, older, Order::Descending);
        let mut versions = vec![named];
        self.add_earlier(&mut versions, corrected, &mut older)?;
        self.add_corrections(&mut versions, marks)?;
        Ok(versions)
    }

    /// All versions and copies of the latest message with this client id.
    fn with_client_id(&self, id: &str, marks: &[Mark]) -> Result<Vec<Version>, RetractionError> {
        let mut older = Scan::new(&self.archive, marks, self.archived(), Order::Descending);
        let mut versions = Vec::new();
        self.add_earlier(&mut versions, Some(id.to_owned()), &mut older)?;
        if versions.is_empty() && older.is_exhausted() {
            return Err(RetractionError::TooOld);
        }
        older.limit(COPY_DISTANCE);
        while let Some(one) = self.next(&mut older)? {
            if versions.last().is_some_and(|last| one.is_copy_of(last)) {
                versions.push(one);
            }
        }
        self.add_corrections(&mut versions, marks)?;
        Ok(versions)
    }

    /// Follows the client id `wanted` back to the original message. A correction names the original,
    /// or with some clients the previous correction.
    fn add_earlier(
        &self,
        versions: &mut Vec<Version>,
        mut wanted: Option<String>,
        older: &mut Scan,
    ) -> io::Result<()> {
        while let Some(id) = wanted.clone()
            && let Some(one) = self.next(older)?
        {
            if one.client_ids().any(|own| own == id) || one.corrects() == Some(id.as_str()) {
                wanted = one.corrects().map(str::to_owned);
                versions.push(one);
            }
        }
        Ok(())
    }

    /// Adds the corrections that follow the oldest of the versions.
    fn add_corrections(&self, versions: &mut Vec<Version>, marks: &[Mark]) -> io::Result<()> {
        let known: BTreeSet<u64> = versions.iter().map(Version::number).collect();
        let Some(oldest) = known.first() else {
            return Ok(());
        };
        let ids = versions.iter();
        let ids = ids.flat_map(|one| one.client_ids().chain(one.corrects()));
        let mut ids: BTreeSet<String> = ids.map(str::to_owned).collect();
        let newer = self.archived().start.max(oldest + 1)..self.archived().end;
        let mut newer = Scan::new(&self.archive, marks, newer, Order::Ascending);
        while let Some(one) = self.next(&mut newer)? {
            if known.contains(&one.number()) {
                continue;
            }
            if one.corrects().is_some_and(|id| ids.contains(id)) {
                ids.extend(one.client_ids().map(str::to_owned));
                versions.push(one);
            } else {
                // The client has reused an id, which refers to the new message from here on.
                for id in one.client_ids() {
                    ids.remove(id);
                }
            }
        }
        Ok(())
    }
}

/// A message that has expired from the archive but is still in its room's history. It has no index
/// keys, so only a moderator can remove it.
fn from_history(address: &Address, room: &Room, number: u64) -> Option<Found> {
    let entry = room.history.iter().find(|entry| entry.id == number)?;
    let message = Message {
        from: Jid::new(address.jid(), Some(entry.nick.clone())),
        to: address.jid().into(),
        stanza: "<message/>".into(),
        handling: Handling::default(),
    };
    let archived = Archived {
        at: entry.at,
        message,
        publisher: Some(entry.from.clone()),
    };
    Some(Found {
        id: number,
        archived,
        marks: Vec::new(),
    })
}
