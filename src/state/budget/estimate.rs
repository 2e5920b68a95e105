//! The cost of a proposal: its size, plus its amplification.
//!
//! The matches here and in the sibling modules have no wildcard, so a new command does not compile
//! until it has an estimate.

use hearth_base::jid::Domain;

use super::sizes::{ENVELOPE_BYTES, encoded_len, text_len};
use super::{Cost, accounts, messages, pubsub, rooms};
use crate::{
    Command, Part, Proposal, State, atomic, audit, communication_rules, federation, private,
    properties, sessions, vcards,
};

impl Cost {
    /// Estimates what `proposal` costs if it is applied to `state`.
    pub fn of(proposal: &Proposal, state: &State) -> Self {
        let size = encoded_len(proposal);
        Self::entry(size) + amplification(&proposal.command, size, &proposal.domain, state)
    }

    /// Estimates what one command adds to the cost of an atomic change.
    pub fn of_part(request: &Part, domain: &Domain, state: &State) -> Self {
        Self::entry(encoded_len(request)) + part(request, domain, state)
    }

    /// Replicating and decoding this many bytes, and storing them once.
    pub(super) fn entry(bytes: usize) -> Self {
        Self {
            entry_bytes: bytes,
            ..Self::stored(bytes)
        }
    }

    /// A list of short items with this encoded size. Each item is inserted into a few maps.
    pub(super) fn bulk(bytes: usize) -> Self {
        Self::work(bytes / 8)
    }
}

/// Checking a command of an atomic change, and writing its audit entry and its feed entry, in microseconds.
const PER_PART: usize = 100;

fn part(request: &Part, domain: &Domain, state: &State) -> Cost {
    let size = encoded_len(request);
    Cost::work(PER_PART)
        + Cost::stored(ENVELOPE_BYTES)
        + amplification(&request.command, size, domain, state)
}

/// What a command costs beyond its own `size`.
fn amplification(command: &Command, size: usize, domain: &Domain, state: &State) -> Cost {
    match command {
        Command::Atomic(atomic::Command::Apply(change)) => {
            change.requests.iter().map(|request| part(request, domain, state)).sum()
        }
        Command::Users(command) => accounts::users(command, size, domain, state),
        Command::Groups(command) => accounts::groups(command, size, state),
        Command::Rosters(command) => accounts::rosters(command, size, state),
        Command::Blocks(command) => accounts::blocks(command, domain, state),
        Command::Undeletions(command) => accounts::undeletion(command, size, state),
        Command::Rooms(command) => rooms::cost(command, size, state),
        Command::Messages(command) => messages::cost(command, size, state),
        Command::PubSub(command) => pubsub::cost(command, size, state),
        Command::Sessions(command) => sessions(command, state),
        Command::Federation(federation::Command::ReturnToSender((_, returned))) => {
            let errors = returned.iter().filter_map(|(_, error)| error.as_ref());
            let sessions = |to: &hearth_base::jid::Jid| messages::sessions_of(&to.bare, state);
            errors
                .map(|error| messages::from_server(error.stanza.len() + super::sizes::ENVELOPE_BYTES, sessions(&error.to)))
                .sum()
        }
        Command::Vcards(vcards::Command::SetWithItems(new)) => {
            pubsub::account_revision(&new.username, &new.vcard.revision, state)
        }
        Command::Private(private::Command::SetWithItems(new)) => {
            pubsub::account_revision(&new.username, &new.element.revision, state)
        }
        Command::Properties(
            properties::Command::Seed(new) | properties::Command::Delete { refill: new, .. },
        ) => Cost::work(5 * new.len()),
        Command::Properties(properties::Command::Edit(edits)) => Cost::work(5 * edits.len()),
        Command::Properties(properties::Command::Patch(values)) => Cost::work(5 * values.len()),
        Command::SharedBookmarks(crate::shared_bookmarks::Command::Patch(_)) => Cost::bulk(size),
        Command::CommunicationRules(command) => rules(command, domain, state),
        Command::Audit(audit::Command::ExtendReceipt(digests)) => Cost::work(digests.len()),
        Command::KnownNetworks(crate::known_networks::Command::Record(batch)) => Cost::work(5 * batch.logins.len()),
        // These change one record, or a list that has a small fixed limit.
        Command::Vcards(vcards::Command::Set { .. } | vcards::Command::Delete(_))
        | Command::Private(private::Command::Set { .. })
        | Command::Lockouts(_)
        | Command::Services(_)
        | Command::Properties(_)
        | Command::Audit(_)
        | Command::Logins(_)
        | Command::Keys(_)
        | Command::Identities(_)
        | Command::Certificates(_)
        | Command::SharedBookmarks(_)
        | Command::Changes(_)
        | Command::Webhooks(_)
        | Command::Devices(_)
        | Command::LoginTokens(_)
        | Command::Files(_)
        | Command::Components(_)
        | Command::Federation(_)
        // These do their work in slices. The lines of a job are checked when they are submitted.
        | Command::Nodes(_)
        | Command::Cleanups(_)
        | Command::Jobs(_) => Cost::default(),
    }
}

fn rules(command: &communication_rules::Command, domain: &Domain, state: &State) -> Cost {
    use communication_rules::Command::*;
    match command {
        AddPresumed((_, users)) | RemovePresumed((_, users)) => Cost::work(users.len()),
        Patch(edits) => Cost::work(5 * edits.len()) + rooms::denials(command, domain, state),
        Add(_) | Update(_) | Delete(_) | Replace(_) => rooms::denials(command, domain, state),
    }
}

fn sessions(command: &sessions::Command, state: &State) -> Cost {
    use sessions::Command::*;
    let broadcast = |bytes: usize| {
        Cost::stored(ENVELOPE_BYTES + bytes)
            + Cost::sent(ENVELOPE_BYTES + bytes, state.sessions.len())
    };
    match command {
        Broadcast(text) => broadcast(text_len(text)),
        Announce(new) => broadcast(text_len(&new.subject) + text_len(&new.text)),
        // A session must always be able to start, move and end. The limits on its presence, its rooms
        // and its unconfirmed messages bound what that costs.
        Open(_)
        | OpenGuest(_)
        | Presence { .. }
        | Detach { .. }
        | Resume { .. }
        | Close { .. }
        | SetCarbons { .. }
        | Kick { .. }
        | Touch(_)
        | Replace(_)
        | CloseReplaced(_)
        | RecordAcks(_)
        | Move(_)
        | CloseUnreachable(_)
        | ImportLastSeen(_) => Cost::default(),
    }
}
