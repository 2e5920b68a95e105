//! Cost estimates for messages: each is stored once, and sent to every client that gets it or a
//! carbon copy.

use hearth_base::jid::{BareJid, Jid};

use super::sizes::{ENVELOPE_BYTES, encoded_len};
use super::{Budget, Cost, OverBudget};
use crate::State;
use crate::messages::{
    Command, MAX_GROUP_RECIPIENTS, NewMessage, Post, Recipient, RoomMessageKind, RoomRetraction,
};
use crate::rooms::Address;

/// Routing and archiving a message, in microseconds.
const ROUTING_MICROS: usize = 12;
/// Recording that one session must acknowledge it.
const PER_SESSION: usize = 3;
/// Overwriting a record of the archive, which rewrites its block.
const OVERWRITE_MICROS: usize = 50;
/// How many bytes the archive writes in a microsecond.
const ARCHIVE_BYTES_PER_MICRO: usize = 60;
/// How many communication rules are tried in a microsecond.
const RULES_PER_MICRO: usize = 40;
/// The size of a proposal without its messages: the sender, the domain and a few numbers.
const MAX_PROPOSAL_OVERHEAD: usize = 8 << 10;

pub(super) fn cost(command: &Command, size: usize, state: &State) -> Cost {
    match command {
        Command::Send { from, messages, .. } => {
            messages.iter().map(|new| send(from, new, state)).sum()
        }
        Command::Receive(inbound) => receive(&inbound.messages, state),
        Command::ReceiveRemote(inbound) => receive(&inbound.messages, state),
        Command::Push(_) => Cost::bulk(size),
        Command::Post(new) => {
            let retraction = new.retraction.as_ref();
            let retraction = retraction.map(|one| {
                retract(one.room.as_ref(), one.tombstones.len(), size, state) + Cost::stored(size)
            });
            post(new, state) + retraction.unwrap_or_default()
        }
        Command::Retract(one) => retract(one.room.as_ref(), one.tombstones.len(), size, state),
        Command::Remove(one) => retract(Some(&one.room), one.tombstones.len(), size, state),
        Command::Restore(_) => Cost::bulk(size),
        Command::Purge { .. }
        | Command::Erase(_)
        | Command::Withdraw(_)
        | Command::Unlist(_)
        | Command::UnlistBefore(_)
        | Command::ReleaseRetention(_)
        | Command::Discard(_) => Cost::default(),
    }
}

/// How many of a client's messages, from the first on, fit into one log entry.
///
/// # Errors
/// Not even the first message fits.
pub fn affordable_messages(
    from: &Jid,
    messages: &[NewMessage],
    state: &State,
) -> Result<usize, OverBudget> {
    let cost = |new| Cost::entry(encoded_len(new)) + send(from, new, state);
    affordable(messages.iter().map(cost))
}

/// Like [`affordable_messages`], for those of a component or another server.
///
/// # Errors
/// Not even the first message fits.
pub fn affordable_inbound(
    messages: &[(Jid, NewMessage)],
    state: &State,
) -> Result<usize, OverBudget> {
    let cost =
        |one: &(Jid, NewMessage)| Cost::entry(encoded_len(one)) + send(&one.0, &one.1, state);
    affordable(messages.iter().map(cost))
}

fn affordable(costs: impl ExactSizeIterator<Item = Cost>) -> Result<usize, OverBudget> {
    let (mut total, all) = (Cost::entry(MAX_PROPOSAL_OVERHEAD), costs.len());
    for (count, cost) in costs.enumerate() {
        // One more, so that rounding cannot make the sum less than the estimate of the whole entry.
        total = total + cost + Cost::work(1);
        match Budget::CLIENT.check(total) {
            Ok(()) => {}
            Err(over) if count == 0 => return Err(over),
            Err(_) => return Ok(count),
        }
    }
    Ok(all)
}

fn receive(messages: &[(Jid, NewMessage)], state: &State) -> Cost {
    let costs = messages.iter().map(|(from, new)| send(from, new, state));
    costs.sum()
}

fn send(from: &Jid, new: &NewMessage, state: &State) -> Cost {
    let to = &new.to.bare;
    let envelope = ENVELOPE_BYTES + from.bare.len() + to.len();
    let bytes = new.stanza.len() + envelope;
    let room = || Address::of(to).and_then(|at| state.rooms.get(&at.service, &at.room));
    let occupants = || room().map_or(0, |room| room.occupant_count());
    let delivery = match &new.room {
        None => to_sessions(
            bytes,
            sessions_of(to, state) + sessions_of(&from.bare, state),
        ),
        Some(RoomMessageKind::Body(_) | RoomMessageKind::Subject(_)) => {
            let asleep = occupants().min(state.messages.push.asleep());
            Cost::sent(bytes, occupants()) + Cost::work(asleep)
        }
        Some(RoomMessageKind::Private) => send_privately(&from.bare, &new.to, bytes, state),
    };
    Cost::work(ROUTING_MICROS + bytes / ARCHIVE_BYTES_PER_MICRO)
        + Cost::stored(envelope)
        + delivery
        + rule_matching(state)
}

/// Trying the communication rules for one message.
fn rule_matching(state: &State) -> Cost {
    Cost::work(
        state
            .communication_rules
            .list()
            .len()
            .div_ceil(RULES_PER_MICRO),
    )
}

/// The occupant is searched for, and the sender's archive gets a copy.
fn send_privately(from: &BareJid, to: &Jid, bytes: usize, state: &State) -> Cost {
    let room = Address::of(&to.bare).and_then(|at| state.rooms.get(&at.service, &at.room));
    let named = room.zip(to.resource.as_ref());
    let named = named.map_or(0, |(room, nick)| room.with_nick(nick).count());
    let remote = room.into_iter().flat_map(|room| room.remote_occupants());
    let remote = remote.filter(|one| to.resource.as_ref() == Some(&one.nick));
    Cost::work(ROUTING_MICROS + room.map_or(0, |room| room.occupant_count()) / 25)
        + from_server(bytes, 0) * remote.count()
        + Cost::stored(bytes)
        + to_sessions(bytes, named + sessions_of(from, state))
}

fn post(post: &Post, state: &State) -> Cost {
    let bytes = post.stanza.len() + ENVELOPE_BYTES + post.caller.len() + 2 * post.from.len();
    let own = sessions_of(&post.from, state);
    let to_user = |name: &str, sessions| {
        from_server(bytes + name.len(), own + sessions) + rule_matching(state)
    };
    match &post.to {
        Recipient::User(user) => to_user(user, state.sessions.of(user).count()),
        Recipient::Group(name) => {
            let members = state.groups.get(name).into_iter();
            let members = members.flat_map(|group| group.members());
            let members = members.take(MAX_GROUP_RECIPIENTS);
            members
                .map(|jid| to_user(jid, sessions_of(jid, state)))
                .sum()
        }
        Recipient::Room(to) => {
            let room = state.rooms.get(&to.address.service, &to.address.room);
            let occupants = room.map_or(0, |room| room.occupant_count());
            let bytes = bytes + 2 * to.address.jid().len();
            from_server(bytes, 0) + Cost::work(occupants / 8) + Cost::sent(bytes, occupants)
        }
        Recipient::Occupant((address, nick)) => {
            let to = Jid::new(address.jid(), Some(nick.clone()));
            let bytes = bytes + 2 * (to.bare.len() + nick.len());
            from_server(bytes, 0) + send_privately(&post.from, &to, bytes, state)
        }
        Recipient::Foreign(to) | Recipient::OwnArchive(to) => to_user(&to.to_string(), 0),
        Recipient::Nobody => from_server(bytes, 0),
    }
}

fn retract(room: Option<&RoomRetraction>, tombstones: usize, size: usize, state: &State) -> Cost {
    let broadcast = room.map(|one| {
        let room = state.rooms.get(&one.address.service, &one.address.room);
        let occupants = room.map_or(0, |room| room.occupant_count());
        let notice = one.notice.as_ref().map_or(0, |notice| notice.stanza.len());
        // The notice, and the removal of the subject.
        Cost::stored(ENVELOPE_BYTES)
            + Cost::sent(ENVELOPE_BYTES + notice, occupants)
            + Cost::sent(ENVELOPE_BYTES, occupants)
    });
    let work = ROUTING_MICROS + OVERWRITE_MICROS * tombstones + size / ARCHIVE_BYTES_PER_MICRO;
    Cost::work(work) + broadcast.unwrap_or_default()
}

/// A message that the server writes, such as an invitation, to a user with this many sessions.
pub(super) fn from_server(bytes: usize, sessions: usize) -> Cost {
    Cost::work(2 * ROUTING_MICROS + bytes / ARCHIVE_BYTES_PER_MICRO)
        + Cost::stored(bytes)
        + to_sessions(bytes, sessions)
}

fn to_sessions(bytes: usize, sessions: usize) -> Cost {
    Cost::work(PER_SESSION * sessions) + Cost::sent(bytes, sessions)
}

pub(super) fn sessions_of(user: &BareJid, state: &State) -> usize {
    state.sessions.of_jid(user).count()
}
