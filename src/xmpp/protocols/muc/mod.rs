//! Multi-user chat (MUC, XEP-0045).
//!
//! Every node has all occupants and messages, in the same order. So each node notifies its own
//! clients from the log, and no node owns a room.

mod affiliation_lists;
pub(crate) mod affiliation_notices;
mod appointments;
mod approvals;
mod configuration;
pub(crate) mod current;
mod disco;
pub(crate) mod events;
pub(crate) mod history;
mod invitations;
mod messages;
mod moderation;
mod occupant;
mod presence;
mod registration;
mod remote;
mod requests;
mod retraction;
mod search;
mod vcard;

use std::sync::Arc;

use hearth_base::jid::{Jid, Resource};
use hearth_service::rooms;
use hearth_state::blocks::StanzaKind;
use hearth_state::rooms::{Address, Occupant, Room};
use hearth_state::{State, sessions};
use hearth_xml::{Element, StreamCondition, StreamError, ns};
pub(crate) use occupant::occupant_id_of;
pub(crate) use presence::{leave_all, not_an_occupant};

use crate::foundations::delivery::submission::MessageOutcome;
use crate::foundations::reach::Contact;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::blocking::check_recipient;
use crate::protocols::message::remove_forged;

/// Handles a stanza to a chat service. It is the `number`th stanza of its sender.
pub(crate) async fn handle_stanza(
    sender: &Sender,
    to: Jid,
    mut stanza: Element,
    number: u64,
) -> Result<MessageOutcome, StreamError> {
    if sender.is_foreign() && stanza.attr("type") == Some("error") && stanza.name() != "iq" {
        remote::handle_bounce(sender, &to, &stanza).await;
        return Ok(MessageOutcome::Done(None));
    }

    Ok(match stanza.name() {
        "message" => {
            remove_forged(&mut stanza, &sender.jid, sender.service().domain());
            // Another server may add these for its own rooms, but not for ours.
            stanza.retain_children(|child| !matches!(child.namespace(), ns::MAM | ns::OCCUPANT_ID));
            messages::send(sender, to, stanza, number).await
        }
        "iq" => MessageOutcome::Done(requests::handle_iq(sender, &to, &stanza).await),
        "presence" => {
            let set = presence::set(sender, &to, &stanza).await;
            MessageOutcome::Done(
                set.err()
                    .and_then(|error| presence::refusal(&stanza, error)),
            )
        }
        _ => return Err(StreamCondition::UnsupportedStanzaType.into()),
    })
}

/// Whether another of the sender's sessions receives a carbon of a message. For a MUC private
/// message, only sessions that are in the room under the same nickname do (XEP-0280 §6.1).
pub(crate) fn receives_carbon(
    state: &State,
    to: &Jid,
    from: &Jid,
    other: &sessions::Session,
) -> bool {
    let room = Address::of(&to.bare).and_then(|at| state.rooms.get(&at.service, &at.room));
    let Some(room) = room else {
        return true;
    };
    let own = room.iter().find(|one| one.session == *from);
    let other = room.occupant(other.serial);
    own.zip(other)
        .is_some_and(|(own, other)| own.nick == other.nick)
}

/// Whether anyone can join.
fn is_open(room: &Room) -> bool {
    room.check_access(None, false).is_ok()
}

/// See [`rooms::may_read`].
fn may_read(sender: &Sender, state: &State, address: &Address, room: &Room) -> bool {
    let domain = sender.service().domain();
    let user = &sender.jid.bare;
    let is_occupant = room.occupant(sender.serial).is_some();
    rooms::may_read(state, domain, (&address.jid(), room), user, is_occupant)
}

fn address(to: &Jid) -> Result<Address, StanzaError> {
    Ok(Address::of(&to.bare).ok_or(StanzaCondition::ServiceUnavailable)?)
}

/// Parses a nickname. Blank ones are rejected, because they would be invisible (§17.1).
fn nickname(text: &str) -> Option<Resource> {
    let nick = Resource::parse(text).ok();
    nick.filter(|nick| !nick.trim().is_empty())
}

impl Sender {
    /// The client's occupant JID, if it is in the room.
    fn occupant_jid(&self, state: &State, address: &Address) -> Option<Jid> {
        let room = state.rooms.get(&address.service, &address.room)?;
        let occupant = room.occupant(self.serial)?;
        Some(Jid::new(address.jid(), Some(occupant.nick.clone())))
    }

    /// The sessions of the occupant `to`, for a stanza from this client's occupant JID `own`.
    /// Neither side may block the other's occupant JID (XEP-0191), and the privacy lists of all
    /// those sessions must allow this kind of stanza.
    fn recipient_occupants(
        &self,
        state: &State,
        room: &Room,
        own: &Jid,
        to: &Jid,
        kind: StanzaKind,
    ) -> Result<Vec<Arc<Occupant>>, StanzaError> {
        let nick = to.resource.as_deref().unwrap_or_default();
        let recipient_occupants: Vec<_> = room.with_nick(nick).cloned().collect();
        if recipient_occupants.is_empty() {
            return Err(StanzaCondition::ItemNotFound.into());
        }

        for occupant in &recipient_occupants {
            self.check_reach(&occupant.session.bare, Contact::Request)?;
        }
        check_recipient(self, to)?;

        let allows = |one: &Arc<Occupant>| {
            state.privacy_allows(self.service().domain(), &one.session, own, kind)
        };
        match recipient_occupants.iter().all(allows) {
            true => Ok(recipient_occupants),
            false => Err(StanzaCondition::ServiceUnavailable.into()),
        }
    }
}
