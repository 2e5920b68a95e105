//! Invitations that a room sends.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Rooms;
use super::entity::{Entity, UserOrGroup, people};
use super::event::Cause;
use super::grant::check;
use super::room::{Address, Room};
use super::settings::Password;
use crate::base::jid::Jid;
use crate::base::stanza;
use crate::state::affiliations::{Affiliate, Affiliation};
use crate::state::messages::{Handling, Message};
use crate::state::{Context, Effect, Facts, Output, Refusal};

/// How many people can be invited at once.
pub const INVITATIONS_MAX: usize = 10_000;
/// How many invitations the rooms of one bulk request can send, from format 3 on.
pub const BULK_INVITATIONS_MAX: usize = 250_000;
/// How many bytes the invitations to one room can have, from format 3 on. Both limits are beyond the
/// budget, and matter if a group has grown since that was checked.
const BYTES_MAX: usize = 128 << 20;

impl Rooms {
    /// Invites users, and everybody in groups, each once. Who blocks the inviter hears nothing.
    pub(super) fn invite(
        &mut self,
        cx: &Context,
        facts: &Facts,
        address: &Address,
        names: &[UserOrGroup],
        reason: Option<&str>,
        by: Option<(Jid, u64)>,
    ) -> Result<Output, Refusal> {
        let is_blocked = |jid: &Jid| {
            let by = by.as_ref();
            by.is_some_and(|(by, _)| facts.rejects_invitations(&jid.bare, by))
        };
        let mut to = BTreeSet::new();
        for name in names {
            match name.resolve(facts)? {
                Entity::Jid(jid) if is_blocked(&jid) => {}
                Entity::Jid(jid) => drop(to.insert(jid)),
                Entity::Group(group) => to.extend(people(facts, &group)),
            }
        }
        let mut room = self.find(facts, address)?;
        if let Some((_, serial)) = &by {
            check_inviter(&room, *serial)?;
        }
        let is_by_occupant = by.is_some();
        let by = by.map(|(jid, _)| jid);
        let mut output = invitations(cx, address, &room, to.clone(), reason, by.as_ref())?;
        if is_by_occupant && room.settings.members_only {
            let new = admit(&mut room, to);
            check(&room, room.affiliations.owners())?;
            let cause = Cause::default();
            self.commit(address, room, new, Vec::new(), &cause, &mut output);
        }
        Ok(output)
    }
}

/// Whoever is invited to a room for members becomes one (XEP-0045 §9.5).
fn admit(room: &mut Room, invited: BTreeSet<Jid>) -> Vec<Affiliate> {
    let invited = invited.into_iter().map(|jid| Affiliate::User(jid.bare));
    let new = invited.filter(|who| room.affiliations.of(who).is_none());
    let new: Vec<Affiliate> = new.collect();
    for who in &new {
        room.affiliations.grant(who.clone(), Affiliation::Member);
    }
    new
}

/// Only admins can invite to a room for members, unless its owners allow it to everybody (XEP-0045
/// §7.8.2).
fn check_inviter(room: &Room, serial: u64) -> Result<(), Refusal> {
    let inviter = room.occupant(serial).ok_or(Refusal::NotAnOccupant)?;
    let is_admin = matches!(
        inviter.affiliation,
        Some(Affiliation::Owner | Affiliation::Admin)
    );
    let settings = &room.settings;
    match is_admin || settings.can_occupants_invite || !settings.members_only {
        true => Ok(()),
        false => Err(Refusal::NotPrivileged),
    }
}

/// Invites those who were granted an affiliation, and tells them which.
pub(super) fn affiliated<'a>(
    cx: &Context,
    address: &Address,
    room: &Room,
    facts: &Facts,
    affiliation: Affiliation,
    affiliates: impl IntoIterator<Item = &'a Affiliate>,
) -> Result<Output, Refusal> {
    let mut to = Vec::new();
    for affiliate in affiliates {
        match affiliate {
            Affiliate::User(jid) => to.push(Jid::from(jid.clone())),
            Affiliate::Group(group) => to.extend(people(facts, group)),
        }
    }
    let reason = format!("You are {} of room {}", affiliation.as_str(), address.room);
    invitations(cx, address, room, to, Some(&reason), None)
}

/// Sends a message of the room to a user, unless he blocks the room. Format 1 does not ask for that.
pub(super) fn offer(cx: &Context, message: Message) -> Effect {
    let message = Arc::new(message);
    match cx.format {
        1 => Effect::MessageSent(message),
        _ => Effect::MessageOffered(message),
    }
}

fn invitations(
    cx: &Context,
    address: &Address,
    room: &Room,
    to: impl IntoIterator<Item = Jid>,
    reason: Option<&str>,
    by: Option<&Jid>,
) -> Result<Output, Refusal> {
    let mut output = Output::default();
    let reason = reason.filter(|reason| !reason.is_empty());
    let password = room.settings.needed_password().map(Password::expose);
    let stanza: Arc<str> = stanza::invitation(&address.jid(), by, reason, password).into();
    for to in to {
        let count = output.effects.len();
        if count >= INVITATIONS_MAX || cx.format >= 3 && count * stanza.len() > BYTES_MAX {
            return Err(Refusal::TooMany("invitations".into()));
        }
        if to.bare.local_user(&cx.domain).is_some() {
            let message = Message {
                from: address.jid().into(),
                to,
                stanza: Arc::clone(&stanza),
                handling: Handling {
                    is_transient: true,
                    ..Handling::default()
                },
            };
            output.effects.push(offer(cx, message));
        }
    }
    Ok(output)
}
