//! Finds the messages of a user to erase, and the references to them in the state.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Localpart};
use hearth_state::messages::{ERASED_MAX, Erasure, Place, archives_with};
use hearth_state::rooms::Address;
use tokio::sync::mpsc::Sender;

use super::Messages;
use crate::archive::{Archive, Found};

pub struct Search {
    pub archive: Archive,
    pub username: Localpart,
    pub jid: BareJid,
    /// Whether to include messages that the user sent and others have.
    pub with_written: bool,
    pub batches: Sender<Vec<Erasure>>,
}

/// The times of sent messages that only the sender's archive lists, by recipient and sender.
type Unshared = BTreeMap<(Localpart, BareJid), BTreeSet<Timestamp>>;

/// A search in progress.
struct Course<'s> {
    search: &'s Search,
    /// Archive owners by archive number.
    owners: BTreeMap<u64, &'s Localpart>,
    batch: Vec<Erasure>,
    counts: Messages,
}

impl Search {
    /// Runs the search. Blocks on disk I/O.
    ///
    /// # Errors
    /// Reading from disk failed, or the receiver of the batches was dropped.
    pub fn run(&self) -> io::Result<Messages> {
        let archives = &self.archive.state.messages.archives;
        let mut course = Course {
            search: self,
            owners: archives
                .iter()
                .map(|(user, number)| (number, user))
                .collect(),
            batch: Vec::new(),
            counts: Messages::default(),
        };
        course.search_archive()?;
        course.search_waiting()?;
        if self.with_written {
            let said = course.search_histories()?;
            course.search_elsewhere(&said)?;
        }
        course.pass_on()?;
        Ok(course.counts)
    }
}

impl Course<'_> {
    fn search_archive(&mut self) -> io::Result<()> {
        let Search {
            archive, username, ..
        } = self.search;
        let may_have_copies =
            self.search.with_written && !archive.state.messages.backfill.is_empty();
        let mut unshared = Unshared::new();
        for found in archive.of(username) {
            let found = found?;
            let is_shared = self.owners(&found).any(|owner| owner != username);
            let message = &found.archived.message;
            let archives = &archive.state.messages.archives;
            if !is_shared {
                if may_have_copies
                    && archives.has_written(username, message, &found.marks)
                    && let Some(recipient) = message.to.bare.localpart()
                {
                    let times = unshared.entry((recipient, message.from.bare.clone()));
                    times.or_default().insert(found.archived.at);
                }
                self.counts.own += 1;
                self.take(&found)?;
            } else if self.search.with_written
                && archives.has_written(username, message, &found.marks)
            {
                self.counts.written += 1;
                self.take(&found)?;
            }
        }
        self.search_copies(&unshared)
    }

    /// An import stores a message twice if its sender and its recipient got it in different runs.
    fn search_copies(&mut self, unshared: &Unshared) -> io::Result<()> {
        let Search {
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
                    self.take(&found)?;
                }
            }
        }
        Ok(())
    }

    /// Finds offline messages that are in no archive.
    fn search_waiting(&mut self) -> io::Result<()> {
        let archive = &self.search.archive;
        for id in archive.state.messages.waiting_for(&self.search.username) {
            if let Some(found) = archive.get(id)?
                && self.owners(&found).next().is_none()
            {
                self.counts.own += 1;
                self.take(&found)?;
            }
        }
        Ok(())
    }

    /// Finds the user's messages in room histories, which may outlive their archive entries.
    fn search_histories(&mut self) -> io::Result<BTreeSet<u64>> {
        let mut said = BTreeSet::new();
        for (address, room) in self.search.archive.state.rooms.iter() {
            let own = room.history.iter();
            for one in own.filter(|one| one.from.bare == self.search.jid) {
                said.insert(one.id);
                self.counts.written += 1;
                self.add(one.id, Some(Place::History(address.clone())))?;
            }
        }
        Ok(said)
    }

    fn search_elsewhere(&mut self, said: &BTreeSet<u64>) -> io::Result<()> {
        let Search {
            archive,
            username,
            jid,
            ..
        } = self.search;
        for found in archive.written_elsewhere(username, jid) {
            let found = found?;
            if !said.contains(&found.id) {
                self.counts.written += 1;
                self.take(&found)?;
            }
        }
        Ok(())
    }

    /// The users who have the message in their archives.
    fn owners(&self, found: &Found) -> impl Iterator<Item = &Localpart> {
        archives_with(&found.marks).filter_map(|number| self.owners.get(&number).copied())
    }

    fn take(&mut self, found: &Found) -> io::Result<()> {
        self.add(found.id, self.place(found))
    }

    fn place(&self, found: &Found) -> Option<Place> {
        let state = &self.search.archive.state;
        let message = &found.archived.message;
        let name = message.to.bare.localpart()?;
        let is_waiting = |user: &&Localpart| state.messages.is_waiting(user, found.id);
        if let Some(user) = self.owners(found).chain([&name]).find(is_waiting) {
            return Some(Place::Waiting {
                user: user.clone(),
                has_body: message.handling.has_body,
            });
        }
        let address = Address {
            service: message.to.bare.to_domain(),
            room: name,
        };
        let room = state.rooms.get(&address.service, &address.room)?;
        if room.history.iter().any(|one| one.id == found.id) {
            return Some(Place::History(address));
        }
        let at = found.archived.at;
        let subject = room.subject.as_ref().filter(|subject| subject.at == at)?;
        (subject.by == message.from.resource).then_some(Place::Subject(address, at))
    }

    fn add(&mut self, message: u64, place: Option<Place>) -> io::Result<()> {
        self.batch.push(Erasure { message, place });
        match self.batch.len() < ERASED_MAX {
            true => Ok(()),
            false => self.pass_on(),
        }
    }

    fn pass_on(&mut self) -> io::Result<()> {
        let batch = std::mem::take(&mut self.batch);
        let sent = self.search.batches.blocking_send(batch);
        sent.map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}
