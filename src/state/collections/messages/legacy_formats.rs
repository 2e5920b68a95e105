//! Rules for messages that apply only to log entries of older formats.

use std::sync::Arc;

use hearth_base::clock::Timestamp;

use super::groupchat::occupant_jid;
use super::times::ArchiveClock;
use super::{Handling, Message, Messages, NewMessage};
use crate::nodes::RetentionLimits;
use crate::rooms::{Address, Occupant, Room};
use crate::{Effect, Output, Refusal};

impl Messages {
    /// The part of these limits whose shortening is delayed before format 8: those of the archive, while it has a record.
    pub(super) fn limits_of_record(&self, limits: RetentionLimits) -> RetentionLimits {
        match self.has_record() && !self.archived().is_empty() {
            true => RetentionLimits {
                days: limits.days,
                messages: limits.messages,
                ..RetentionLimits::default()
            },
            false => RetentionLimits::default(),
        }
    }
}

impl ArchiveClock {
    /// The rule of format 1: timestamps never go back, whatever the clocks say.
    pub(super) fn next_in_order(&mut self, at: Timestamp) -> Timestamp {
        self.last = self.last.max(at);
        self.trusted = self.last;
        self.last
    }
}

/// In format 1, private messages are not archived.
pub(super) fn send_unarchived(
    address: &Address,
    room: &Room,
    serial: u64,
    new: &NewMessage,
) -> Result<Output, Refusal> {
    let speaker = room.private_sender(serial)?;
    let nick = new.to.resource.as_ref().ok_or(Refusal::NotAnOccupant)?;
    let message = |to: &Arc<Occupant>| Message {
        from: occupant_jid(address, speaker),
        to: to.session.clone(),
        stanza: Arc::clone(&new.stanza),
        handling: Handling {
            is_transient: true,
            is_private: true,
            ..new.handling
        },
    };
    let messages = room.with_nick(nick).map(message);
    let effects: Vec<_> = messages
        .map(|one| Effect::MessageArrived(Arc::new(one)))
        .collect();
    if effects.is_empty() {
        return Err(Refusal::NotAnOccupant);
    }
    Ok(Output {
        effects,
        ..Output::default()
    })
}
