//! Finds the messages of a user to erase, and the references to them in the state.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Localpart};
use hearth_state::messages::{Erasure, MAX_ERASURES_PER_COMMAND, MessageLocation, archives_with};
use hearth_state::rooms::Address;
use tokio::sync::mpsc::Sender;

use super::MessageCounts;
use crate::chat::archive::{Archive, IndexedMessage};

pub(crate) struct ErasureSearch {
    pub archive: Archive,
    pub username: Localpart,
    pub jid: BareJid,
    /// Whether to include messages that the user sent and others have.
    pub include_sent: bool,
    pub batches: Sender<Vec<Erasure>>,
}

/// The times of sent messages that only the sender's archive lists, by recipient and sender.
type Unshared = BTreeMap<(Localpart, BareJid), BTreeSet<Timestamp>>;

/// A search in progress.
struct SearchRun<'s> {
    search: &'s ErasureSearch,
    /// Archive owners by archive number.
    owners: BTreeMap<u64, &'s Localpart>,
    batch: Vec<Erasure>,
    counts: MessageCounts,
}

impl ErasureSearch {
    /// Runs the search. Blocks on disk I/O.
    ///
    /// # Errors
    /// Reading from disk failed, or the receiver of the batches was dropped.
    pub(crate) fn run(&self) -> io::Result<MessageCounts> {
        let archives = &self.archive.state.messages.archives;
        let mut run = SearchRun {
            search: self,
            owners: archives
                .iter()
                .map(|(user, number)| (number, user))
                .collect(),
            batch: Vec::new(),
            counts: MessageCounts::default(),
        };

        run.search_archive()?;
        run.search_offline()?;
        if self.include_sent {
            let history_ids = run.search_histories()?;
            run.search_elsewhere(&history_ids)?;
        }

        run.flush()?;
        Ok(run.counts)
    }
}

impl SearchRun<'_> {
    fn search_archive(&mut self) -> io::Result<()> {
        let ErasureSearch {
            archive, username, ..
        } = self.search;
        let may_have_copies =
            self.search.include_sent && !archive.state.messages.backfill.is_empty();

        let mut unshared = Unshared::new();
        for found in archive.of(username) {
            let found = found?;
            let is_shared = self.owners(&found).any(|owner| owner != username);
            let message = &found.archived.message;
            let archives = &archive.state.messages.archives;

            if !is_shared {
                if may_have_copies
                    && archives.is_author(username, message, &found.index_keys)
                    && let Some(recipient) =
                        message.to.bare.local_user(&self.search.jid.to_domain())
                {
                    let times = unshared.entry((recipient, message.from.bare.clone()));
                    times.or_default().insert(found.archived.at);
                }
                self.counts.own += 1;
                self.add_found(&found)?;
            } else if self.search.include_sent
                && archives.is_author(username, message, &found.index_keys)
            {
                self.counts.written += 1;
                self.add_found(&found)?;
            }
        }

        self.search_copies(&unshared)
    }

    /// An import stores a message twice if its sender and its recipient got it in different runs.
    fn search_copies(&mut self, unshared: &Unshared) -> io::Result<()> {
        let ErasureSearch {
            archive, username, ..
        } = self.search;
        for ((recipient, sender), times) in unshared {
            for found in archive.conversation(recipient, sender) {
                let found = found?;
                if found.archived.message.from.bare == *sender
                    && times.contains(&found.archived.at)
                    && self.owners(&found).all(|owner| owner != username)
                {
                    self.counts.written += 1;
                    self.add_found(&found)?;
                }
            }
        }
        Ok(())
    }

    /// Finds offline messages that are in no archive.
    fn search_offline(&mut self) -> io::Result<()> {
        let archive = &self.search.archive;
        for id in archive
            .state
            .messages
            .offline_messages(&self.search.username)
        {
            if let Some(found) = archive.get(id)?
                && self.owners(&found).next().is_none()
            {
                self.counts.own += 1;
                self.add_found(&found)?;
            }
        }
        Ok(())
    }

    /// Finds the user's messages in the histories and subjects of rooms, which may outlive their archive entries.
    fn search_histories(&mut self) -> io::Result<BTreeSet<u64>> {
        let mut history_ids = BTreeSet::new();
        let ErasureSearch {
            archive,
            username,
            jid,
            ..
        } = self.search;
        for text in archive.state.room_texts_by(username, jid) {
            history_ids.extend(text.message);
            self.counts.written += u64::from(text.message.is_some());
            self.add(text.message.unwrap_or_default(), Some(text.location))?;
        }
        Ok(history_ids)
    }

    fn search_elsewhere(&mut self, history_ids: &BTreeSet<u64>) -> io::Result<()> {
        let ErasureSearch {
            archive,
            username,
            jid,
            ..
        } = self.search;
        for found in archive.written_elsewhere(username, jid) {
            let found = found?;
            // A recorded message with a storage hint is in the user's archive too.
            let is_counted = found.archived.message.handling.is_transient
                && self.owners(&found).any(|owner| owner == username);
            if !history_ids.contains(&found.id) && !is_counted {
                self.counts.written += 1;
                self.add_found(&found)?;
            }
        }
        Ok(())
    }

    /// The users who have the message in their archives.
    fn owners(&self, found: &IndexedMessage) -> impl Iterator<Item = &Localpart> {
        archives_with(&found.index_keys).filter_map(|number| self.owners.get(&number).copied())
    }

    fn add_found(&mut self, found: &IndexedMessage) -> io::Result<()> {
        self.add(found.id, self.locate(found))
    }

    fn locate(&self, found: &IndexedMessage) -> Option<MessageLocation> {
        let state = &self.search.archive.state;
        let message = &found.archived.message;
        let recipient = message.to.bare.local_user(&self.search.jid.to_domain());
        let is_waiting = |user: &&Localpart| state.messages.is_queued_offline(user, found.id);
        if let Some(user) = self.owners(found).chain(&recipient).find(is_waiting) {
            return Some(MessageLocation::Offline {
                user: user.clone(),
                has_body: message.handling.has_body,
            });
        }

        let address = Address::of(&message.to.bare)?;
        let room = state.rooms.get(&address.service, &address.room)?;
        if room.history.iter().any(|one| one.id == found.id) {
            return Some(MessageLocation::History(address));
        }

        let at = found.archived.at;
        let subject = room.subject.as_ref().filter(|subject| subject.at == at)?;
        (subject.by == message.from.resource).then_some(MessageLocation::Subject(address, at))
    }

    fn add(&mut self, message: u64, location: Option<MessageLocation>) -> io::Result<()> {
        self.batch.push(Erasure { message, location });
        match self.batch.len() < MAX_ERASURES_PER_COMMAND {
            true => Ok(()),
            false => self.flush(),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        let batch = std::mem::take(&mut self.batch);
        let sent = self.search.batches.blocking_send(batch);
        sent.map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}
