//! The real sender and recipient of a record. All functions block.
//!
//! A private message in a room has a record for each side, which knows the other side only by nickname. A search lists one
//! of them, with the real addresses from both.

use std::io;

use hearth_base::jid::{BareJid, Jid, Resource};
use hearth_state::messages::{MAX_MESSAGES_PER_COMMAND, Purpose, archives_with, author_archive};

use crate::chat::archive::{Resolver, Stored};

/// Before format 4, the senders' records of a whole command came before the recipients'.
const LEGACY_COPY_DISTANCE: u64 = 2 * MAX_MESSAGES_PER_COMMAND as u64;

pub(super) struct Party {
    /// The bare JID at the time, or the occupant JID if the real one is unknown.
    pub jid: Jid,
    /// The archive number of a local user.
    pub archive: Option<u64>,
}

pub(super) struct Parties {
    pub from: Party,
    pub to: Party,
    pub room: Option<BareJid>,
    /// The sender's nickname in the room.
    pub nick: Option<Resource>,
}

impl Parties {
    /// `None` if no archive lists the record, or if its other copy stands for it.
    pub(super) fn of(one: &Stored, resolver: &Resolver) -> io::Result<Option<Self>> {
        if !is_in_an_archive(one) {
            return Ok(None);
        }
        let (message, sender) = (one.message(), author(one));
        let is_note = message.from.bare == message.to.bare;
        let recipient =
            archives_with(&one.found.index_keys).find(|number| is_note || Some(*number) != sender);
        let (mut from, mut to) = (bare(&message.from), bare(&message.to));
        let (mut room, mut nick) = (None, None);
        if let Some(publisher) = &one.found.archived.publisher {
            from = bare(publisher);
            (room, nick) = (Some(message.to.bare.clone()), message.from.resource.clone());
        } else if is_occupant(one, &message.from, resolver) {
            let sent = other_copy(one, false, resolver)?;
            from = sent.map_or_else(|| message.from.clone(), |sent| bare(&sent.message().from));
            (room, nick) = (
                Some(message.from.bare.clone()),
                message.from.resource.clone(),
            );
        } else if is_occupant(one, &message.to, resolver) {
            room = Some(message.to.bare.clone());
            (to, nick) = match other_copy(one, true, resolver)? {
                Some(received) if is_in_an_archive(&received) => return Ok(None),
                Some(remote) => (
                    bare(&remote.message().to),
                    remote.message().from.resource.clone(),
                ),
                None => (message.to.clone(), None),
            };
        }
        let party = |jid, archive| Party { jid, archive };
        Ok(Some(Self {
            from: party(from, sender),
            to: party(to, recipient),
            room,
            nick,
        }))
    }
}

/// Before format 5, a message that was not archived was not unlisted, and only lacked the keys of an archive.
fn is_in_an_archive(one: &Stored) -> bool {
    match one.is_groupchat() {
        true => !one.sender_keys().is_empty(),
        false => archives_with(&one.found.index_keys).next().is_some(),
    }
}

fn bare(jid: &Jid) -> Jid {
    jid.bare.clone().into()
}

fn author(one: &Stored) -> Option<u64> {
    author_archive(one.message(), &one.found.index_keys)
}

fn is_occupant(one: &Stored, jid: &Jid, resolver: &Resolver) -> bool {
    jid.resource.is_some()
        && (resolver.archive.state.services.get(jid.domain()).is_some()
            || one.party(jid, resolver.domain) == *jid)
}

/// The other record of a private message. The recipient's directly precedes the sender's.
fn other_copy(one: &Stored, is_senders: bool, resolver: &Resolver) -> io::Result<Option<Stored>> {
    let is_copy = |other: &Stored| match is_senders {
        true => are_copies(one, other),
        false => are_copies(other, one),
    };
    let neighbour = |distance: u64, is_earlier: bool| {
        resolver.get(match is_earlier {
            true => one.id().saturating_sub(distance),
            false => one.id() + distance,
        })
    };
    let adjacent = neighbour(1, is_senders)?.filter(is_copy);
    if adjacent.is_some() || one.message().handling.purpose != Purpose::Unknown {
        return Ok(adjacent);
    }
    for distance in 1..=LEGACY_COPY_DISTANCE {
        match neighbour(distance, !is_senders)? {
            Some(other) if other.found.archived.at != one.found.archived.at => break,
            Some(other) if is_copy(&other) => return Ok(Some(other)),
            _ => {}
        }
    }
    Ok(None)
}

fn are_copies(sent: &Stored, received: &Stored) -> bool {
    !sent.is_groupchat()
        && !received.is_groupchat()
        && sent.found.archived.at == received.found.archived.at
        && sent.message().to.bare == received.message().from.bare
        && sent.message().stanza == received.message().stanza
        && author(received).is_none_or(|number| Some(number) == author(sent))
}
