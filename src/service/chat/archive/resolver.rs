//! Follows the references between archived messages: from a correction, a reaction, a reply or a
//! retraction to the message that it names, and from a message to its updates. All functions block.
//!
//! Clients name a message by the id that its sender chose, which is neither unique nor secret. A reference
//! means the latest earlier message with that id in the same conversation, and only the author can correct
//! or retract it.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;

use hearth_base::jid::Domain;
use hearth_state::messages::{Purpose, Reference};
use hearth_store::Order;
use hearth_xml::ns;

use super::scan::{self, Scan};
use super::stored::Stored;
use super::{Archive, ArchiveIds};

/// How many messages of a conversation are searched for a client id.
const DISTANCE_MAX: usize = 2_000;
/// How many messages are searched for the updates of one that has no purpose, because they have no keys.
const LEGACY_DISTANCE_MAX: usize = 250;
/// How many messages are read to find the updates of one.
const READS_MAX: usize = 20_000;
/// How many corrections of a message can have reactions of their own.
const VERSIONS_MAX: usize = 20;

pub(crate) struct Resolver<'a> {
    pub archive: &'a Archive,
    pub domain: &'a Domain,
    pub ids: ArchiveIds<'a>,
    reads: Cell<usize>,
    /// The number of the first version, for each version that has been followed back.
    firsts: RefCell<BTreeMap<u64, u64>>,
}

/// A search for the updates of one message.
pub(crate) struct Updates<'a> {
    resolver: &'a Resolver<'a>,
    original: &'a Stored,
    /// The value of [`Resolver::reads`] at which the search ends.
    reads_max: usize,
    legacy: Vec<(Purpose, u64)>,
    /// The numbers of the original and of the corrections that have been found.
    pub versions: BTreeSet<u64>,
    /// The ids by which those can be named.
    names: Vec<String>,
}

impl<'a> Resolver<'a> {
    pub(crate) fn new(archive: &'a Archive, domain: &'a Domain) -> Self {
        let state = &archive.state;
        Self {
            archive,
            domain,
            ids: ArchiveIds::new(state.properties.cluster_key(), &state.messages),
            reads: Cell::new(0),
            firsts: RefCell::default(),
        }
    }

    /// How many messages it has read.
    pub(crate) fn reads(&self) -> usize {
        self.reads.get()
    }

    fn archived(&self) -> Range<u64> {
        self.archive.state.messages.archived()
    }

    pub(crate) fn get(&self, number: u64) -> io::Result<Option<Stored>> {
        self.reads.set(self.reads() + 1);
        Ok(self.archive.get(number)?.map(Stored::from))
    }

    /// The message with this archive id, in whichever archive.
    pub(crate) fn by_id(&self, id: &str) -> io::Result<Option<Stored>> {
        let number = self
            .ids
            .number(id)
            .filter(|number| self.archived().contains(number));
        number.map_or(Ok(None), |number| self.get(number))
    }

    /// The ids by which other messages can name one.
    pub(crate) fn names(&self, one: &Stored) -> Vec<String> {
        let client_ids = one.content().client_ids().map(str::to_owned);
        client_ids.chain([self.ids.of(one.id())]).collect()
    }

    /// The id by which a marker (XEP-0333) or a retraction (XEP-0424) names a message: the stanza id in a room, and
    /// elsewhere the `id` attribute.
    pub(crate) fn name(&self, one: &Stored) -> String {
        let id = one.content().0.attr("id").filter(|_| !one.is_groupchat());
        id.map_or_else(|| self.name_in_reply(one), str::to_owned)
    }

    /// Like [`Self::name`], but a reply prefers the origin id (XEP-0461).
    pub(crate) fn name_in_reply(&self, one: &Stored) -> String {
        let client_id = one
            .content()
            .client_ids()
            .next()
            .filter(|_| !one.is_groupchat());
        client_id.map_or_else(|| self.ids.of(one.id()), str::to_owned)
    }

    /// A version of the message that `later` means by `name`. For its author, that can be an earlier correction
    /// with the same reference, which is closer than the original and expires later.
    fn named(&self, later: &Stored, name: &str, is_own: bool) -> io::Result<Option<Stored>> {
        let fits = |one: &Stored| {
            one.precedes(later)
                && (!is_own || one.author(self.domain) == later.author(self.domain))
                && (self.names(one).iter().any(|own| own == name)
                    || is_own && one.content().corrects() == Some(name))
                && one.content().is_message()
        };
        let references = later.content().archive_references().take(2);
        for id in references.chain([name]) {
            if let Some(one) = self.by_id(id)?.filter(fits) {
                return Ok(Some(one));
            }
        }
        // Anybody could choose the client id of somebody else's message in a room.
        if later.is_groupchat() && !is_own {
            return Ok(None);
        }
        let (index_keys, older) = (later.sender_keys(), self.archived().start..later.id());
        let mut older = Scan::new(self.archive, &index_keys, older, Order::Descending);
        older.limit(match later.content().retracts() {
            Some(_) => scan::MESSAGES_MAX,
            None => DISTANCE_MAX,
        });
        let is_escaped = name.contains(|c: char| c.is_control() || "&<>'\"".contains(c));
        while let Some(one) = older.read()?.map(Stored::from) {
            self.reads.set(self.reads() + 1);
            if (is_escaped || one.message().stanza.contains(name)) && fits(&one) {
                return Ok(Some(one));
            }
        }
        Ok(None)
    }

    /// The first version of the message that `later` means by `name`. A correction names the original, or
    /// with some clients the previous correction.
    fn first_version(
        &self,
        later: &Stored,
        name: &str,
        is_own: bool,
    ) -> io::Result<Option<Stored>> {
        let reads_max = self.reads() + READS_MAX;
        let Some(mut one) = self.named(later, name, is_own)? else {
            return Ok(None);
        };
        let (mut firsts, mut followed) = (self.firsts.borrow_mut(), Vec::new());
        while !firsts.contains_key(&one.id())
            && self.reads() < reads_max
            && let Some(name) = one.content().corrects()
            && let Some(earlier) = self.named(&one, name, true)?
        {
            followed.push(one.id());
            one = earlier;
        }
        let first = *firsts.entry(one.id()).or_insert(one.id());
        firsts.extend(followed.into_iter().map(|number| (number, first)));
        match first == one.id() {
            true => Ok(Some(one)),
            false => self.get(first),
        }
    }

    /// The message that a correction, a reaction or a retraction is about. A correction without one is a
    /// message of its own, as in clients.
    pub(crate) fn original(&self, update: &Stored) -> io::Result<Option<Stored>> {
        let content = update.content();
        let (name, is_own) = match update.purpose() {
            Purpose::Correction(_) => (content.corrects(), true),
            Purpose::Reaction(_) => (content.reacts_to(), false),
            _ => (
                content.retracts(),
                !update.is_moderation_notice(self.domain),
            ),
        };
        name.map_or(Ok(None), |name| self.first_version(update, name, is_own))
    }

    /// The message that this one replies to (XEP-0461).
    pub(crate) fn replied_to(&self, reply: &Stored) -> io::Result<Option<Stored>> {
        let name = reply.content().child_id("reply", ns::REPLY);
        name.map_or(Ok(None), |name| self.first_version(reply, name, false))
    }

    /// Finds the corrections of a message: all of them, or only the newest ones.
    pub(crate) fn updates<'s>(
        &'s self,
        original: &'s Stored,
        all: bool,
    ) -> io::Result<Updates<'s>> {
        let mut updates = Updates {
            resolver: self,
            original,
            reads_max: if all {
                usize::MAX
            } else {
                self.reads() + READS_MAX
            },
            legacy: self.legacy_updates(original)?,
            versions: BTreeSet::from([original.id()]),
            names: self.names(original),
        };
        // It is itself a correction, of a message that has expired.
        updates
            .names
            .extend(original.content().corrects().map(str::to_owned));
        updates.find_corrections(if all { usize::MAX } else { VERSIONS_MAX })?;
        Ok(updates)
    }

    /// The corrections and reactions that have no purpose either, and closely follow a message.
    fn legacy_updates(&self, original: &Stored) -> io::Result<Vec<(Purpose, u64)>> {
        let is_legacy = |one: &Stored| one.message().handling.purpose == Purpose::Unknown;
        if !is_legacy(original) {
            return Ok(Vec::new());
        }
        let (index_keys, newer) = (
            original.conversation_keys(),
            original.id() + 1..self.archived().end,
        );
        let mut newer = Scan::new(self.archive, &index_keys, newer, Order::Ascending);
        newer.limit(LEGACY_DISTANCE_MAX);
        let mut found = Vec::new();
        while let Some(one) = newer.read()?.map(Stored::from).filter(is_legacy) {
            self.reads.set(self.reads() + 1);
            let stanza = &one.message().stanza;
            if stanza.contains(ns::CORRECT) || stanza.contains(ns::REACTIONS) {
                found.push((one.purpose(), one.id()));
            }
        }
        Ok(found)
    }
}

impl Updates<'_> {
    /// The numbers of the messages that may have this purpose, newest first.
    fn candidates(&self, purpose: Purpose) -> io::Result<Vec<u64>> {
        let (resolver, original) = (self.resolver, &self.original.found);
        let newer = original.id + 1..resolver.archived().end;
        let key = purpose.index_key(&original.archived, &original.index_keys);
        let mut found = match (key, self.original.second_archive_key()) {
            // The copies of a message to a group have one id, and so their updates can have one key.
            (Some(key), Some(archive)) => {
                scan::with_both_keys(resolver.archive, [key, archive], newer, READS_MAX)?
            }
            (Some(key), None) => {
                resolver
                    .archive
                    .index
                    .find(key, newer, Order::Descending, READS_MAX)?
            }
            (None, _) => Vec::new(),
        };
        let legacy = self.legacy.iter().rev().filter(|(own, _)| *own == purpose);
        found.extend(legacy.map(|(_, number)| *number));
        Ok(found)
    }

    fn get(&self, number: u64) -> io::Result<Option<Stored>> {
        match self.resolver.reads() < self.reads_max {
            true => self.resolver.get(number),
            false => Ok(None),
        }
    }

    fn is_meant(&self, later: &Stored, name: Option<&str>, is_own: bool) -> io::Result<bool> {
        let named = name.map_or(Ok(None), |name| {
            self.resolver.first_version(later, name, is_own)
        })?;
        Ok(named.is_some_and(|one| one.id() == self.original.id()))
    }

    /// Finds up to `limit` corrections for each name.
    fn find_corrections(&mut self, limit: usize) -> io::Result<()> {
        let (domain, mut at) = (self.resolver.domain, 0);
        let author = self.original.author(domain);
        while let Some(name) = self.names.get(at) {
            let mut left = limit;
            for number in self.candidates(Purpose::Correction(Reference::of(name)))? {
                if left > 0
                    && !self.versions.contains(&number)
                    && let Some(one) = self.get(number)?.filter(|one| one.author(domain) == author)
                    && self.is_meant(&one, one.content().corrects(), true)?
                {
                    left -= 1;
                    self.versions.insert(number);
                    self.names.extend(self.resolver.names(&one));
                }
            }
            at += 1;
        }
        Ok(())
    }

    /// The newest correction.
    pub(crate) fn latest(&self) -> io::Result<Option<Stored>> {
        let latest = self
            .versions
            .last()
            .filter(|number| **number != self.original.id());
        latest.map_or(Ok(None), |number| self.resolver.get(*number))
    }

    /// Visits the newest reaction message of each sender, which replaces their earlier ones. The newest
    /// comes first.
    pub(crate) fn for_each_reaction(&self, mut visit: impl FnMut(&Stored)) -> io::Result<()> {
        let mut numbers = BTreeSet::new();
        for name in &self.names {
            numbers.extend(self.candidates(Purpose::Reaction(Reference::of(name)))?);
        }
        let mut senders = BTreeSet::new();
        for number in numbers.into_iter().rev() {
            let Some(one) = self.get(number)? else {
                continue;
            };
            let sender = one.author(self.resolver.domain);
            if !senders.contains(&sender)
                && self.is_meant(&one, one.content().reacts_to(), false)?
            {
                senders.insert(sender);
                visit(&one);
            }
        }
        Ok(())
    }
}
