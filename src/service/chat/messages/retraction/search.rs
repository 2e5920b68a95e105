//! Finds the message that a retraction refers to, and all its versions. It blocks on disk I/O.
//!
//! Authorship comes from the index keys of a message, which contain the number of the author's
//! archive. That number survives a rename and is never reused, unlike a nickname or a username.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;

use hearth_base::jid::{BareJid, Jid, Localpart};
use hearth_state::IndexKey;
use hearth_state::messages::{
    Archived, Handling, MAX_MESSAGES_PER_COMMAND, Message, find_author_key, room_index_key,
};
use hearth_state::rooms::{Address, Room};
use hearth_store::Order;

use super::version::Version;
use super::{Conversation, RetractionError};
use crate::chat::archive::scan::Scan;
use crate::chat::archive::{Archive, ArchiveIds, IndexedMessage, Resolver, Stored};

/// How many messages apart the copies of one message can be.
const COPY_DISTANCE: usize = 2 * MAX_MESSAGES_PER_COMMAND;

pub(crate) struct RetractionSearch {
    pub archive: Archive,
    /// The secret from which stanza ids are derived.
    pub secret: String,
    pub conversation: Conversation,
    /// The requesting user, or `None` for the server and for a user of another server.
    pub user: Option<Localpart>,
    pub jid: BareJid,
    pub domain: hearth_base::jid::Domain,
}

impl RetractionSearch {
    /// The versions of the user's own message with this stanza id or client id.
    pub(crate) fn own_message(&self, id: &str) -> Result<Vec<Version>, RetractionError> {
        let index_keys = self.own_index_keys();
        let mut versions = match self.room_message(id)? {
            Some(found) => self.versions_of(found, &index_keys)?,
            None => self.with_client_id(id, &index_keys)?,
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
    pub(crate) fn any_message(&self, stanza_id: &str) -> Result<Vec<Version>, RetractionError> {
        let found = self.room_message(stanza_id)?;
        let found = found.ok_or(RetractionError::NotFound)?;

        // Format 1 recorded the author by address only.
        let by_address = || {
            let (address, room) = self.room()?;
            let author = found.archived.publisher.as_ref()?;
            let author = Some(author.bare.as_str());
            Some(room_index_key(&address.jid(), room.since, author))
        };
        let index_key = find_author_key(&found.index_keys).or_else(by_address);
        Ok(self.versions_of(found, index_key.as_slice())?)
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
    fn room_message(&self, stanza_id: &str) -> io::Result<Option<IndexedMessage>> {
        let messages = &self.archive.state.messages;
        let number = ArchiveIds::new(&self.secret, messages).number(stanza_id);
        let Some((number, (address, room))) = number.zip(self.room()) else {
            return Ok(None);
        };
        if !messages.archived().contains(&number) || messages.erased.contains(number) {
            return Ok(from_history(address, room, number));
        }

        let is_of_room = |found: &IndexedMessage| {
            let index_key = room_index_key(&address.jid(), room.since, None);
            found.index_keys.contains(&index_key) || found.archived.at >= room.created
        };
        let found = self.archive.get(number)?;
        Ok(found.filter(|found| self.is_in_conversation(found) && is_of_room(found)))
    }

    /// The index keys of the user's messages in the conversation.
    fn own_index_keys(&self) -> Vec<IndexKey> {
        let archives = &self.archive.state.messages.archives;
        let Some(user) = &self.user else {
            return self.remote_index_key().into_iter().collect();
        };
        let mut index_keys = vec![archives.author_key(user)];
        match &self.conversation {
            Conversation::Room(_) => {}
            Conversation::Private(room) => index_keys.push(archives.index_key(user, Some(room))),
            // An index key has the JID that the other party had at the time, and either may be
            // renamed.
            Conversation::Chat(contact) => {
                index_keys.push(archives.index_key(user, Some(contact)));
                index_keys.extend(self.contact_index_key(contact, &self.jid));
            }
        }
        index_keys
    }

    /// A user of another server has no archive here, so this is a key of the room's or the recipient's.
    fn remote_index_key(&self) -> Option<IndexKey> {
        if let Conversation::Chat(contact) = &self.conversation {
            return self.contact_index_key(contact, &self.jid);
        }
        let (address, room) = self.room()?;
        Some(room_index_key(&address.jid(), room.since, Some(&self.jid)))
    }

    /// The index key of the messages with `peer` in the archive of a contact, who must be local.
    fn contact_index_key(&self, contact: &BareJid, peer: &BareJid) -> Option<IndexKey> {
        let name = contact.local_user(&self.domain)?;
        let archives = &self.archive.state.messages.archives;
        Some(archives.index_key(&name, Some(peer)))
    }

    fn is_own(&self, found: &IndexedMessage) -> bool {
        if self.jid.domain() != self.domain.as_str() {
            let author = found.archived.publisher.as_ref();
            return author.unwrap_or(&found.archived.message.from).bare == self.jid;
        }
        let archives = &self.archive.state.messages.archives;
        self.user.as_ref().is_some_and(|user| {
            found.index_keys.contains(&archives.author_key(user))
                || archives.is_author(user, &found.archived.message, &found.index_keys)
        })
    }

    /// In a chat this includes what an earlier account with the user's name has sent.
    fn is_in_conversation(&self, found: &IndexedMessage) -> bool {
        let Message { from, to, .. } = &found.archived.message;
        match &self.conversation {
            Conversation::Room(address) => {
                found.archived.publisher.is_some() && to.bare == address.jid()
            }
            Conversation::Private(room) => {
                (from.bare == *room) != (to.bare == *room) && self.is_own(found)
            }
            Conversation::Chat(contact) => {
                let received = self.contact_index_key(contact, &from.bare);
                from.domain() == self.jid.domain()
                    && (from.bare == self.jid || self.is_own(found))
                    && (to.bare == *contact
                        || received.is_some_and(|key| found.index_keys.contains(&key)))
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
    fn versions_of(
        &self,
        found: IndexedMessage,
        index_keys: &[IndexKey],
    ) -> io::Result<Vec<Version>> {
        let named = Version::new(found);
        let corrected = named.corrects().map(str::to_owned);
        let older = self.archived().start..named.number();
        let mut older = Scan::new(&self.archive, index_keys, older, Order::Descending);
        let mut versions = vec![named];
        self.add_earlier(&mut versions, corrected, &mut older)?;
        self.add_corrections(&mut versions, index_keys)?;
        Ok(versions)
    }

    /// All versions and copies of the latest message with this client id.
    fn with_client_id(
        &self,
        id: &str,
        index_keys: &[IndexKey],
    ) -> Result<Vec<Version>, RetractionError> {
        let mut older = Scan::new(
            &self.archive,
            index_keys,
            self.archived(),
            Order::Descending,
        );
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

        self.add_corrections(&mut versions, index_keys)?;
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
    fn add_corrections(
        &self,
        versions: &mut Vec<Version>,
        index_keys: &[IndexKey],
    ) -> io::Result<()> {
        let known: BTreeSet<u64> = versions.iter().map(Version::number).collect();
        let Some(oldest) = known.first() else {
            return Ok(());
        };

        let ids = versions.iter();
        let ids = ids.flat_map(|one| one.client_ids().chain(one.corrects()));
        let mut ids: BTreeSet<String> = ids.map(str::to_owned).collect();

        let newer = self.archived().start.max(oldest + 1)..self.archived().end;
        let mut newer = Scan::new(&self.archive, index_keys, newer, Order::Ascending);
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

        if newer.is_exhausted() {
            self.add_indexed_corrections(versions, *oldest)?;
        }
        Ok(())
    }

    /// Adds the corrections that are too far from the original for a scan.
    fn add_indexed_corrections(
        &self,
        versions: &mut Vec<Version>,
        original: u64,
    ) -> io::Result<()> {
        let Some(original) = self.archive.get(original)?.map(Stored::from) else {
            return Ok(());
        };
        let resolver = Resolver::new(&self.archive, &self.domain);
        let known: BTreeSet<u64> = versions.iter().map(Version::number).collect();
        let indexed = resolver.updates(&original, true)?.versions;
        for number in indexed.difference(&known) {
            versions.extend(self.archive.get(*number)?.map(Version::new));
        }
        Ok(())
    }
}

/// A message that has expired from the archive but is still in its room's history. It has no index
/// keys, so only a moderator can remove it.
fn from_history(address: &Address, room: &Room, number: u64) -> Option<IndexedMessage> {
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
        feed: None,
        original: None,
    };
    Some(IndexedMessage {
        id: number,
        archived,
        index_keys: Vec::new(),
    })
}
