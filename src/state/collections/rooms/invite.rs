//! Invitations that a room sends.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::Jid;
use hearth_base::stanza;

use super::Rooms;
use super::entity::{Entity, UserOrGroup, group_members};
use super::event::Cause;
use super::room::{Address, Room, check_affiliations};
use super::settings::Password;
use crate::affiliations::{Affiliate, Affiliation};
use crate::messages::{Handling, Message};
use crate::{Context, Effect, Exceeded, Output, Refusal, State};

/// The maximum number of users that can be invited at once.
pub(crate) const INVITATIONS_MAX: usize = 10_000;
/// From format 3 on, the maximum number of invitations that the rooms of one bulk request can send.
pub(crate) const BULK_INVITATIONS_MAX: usize = 250_000;
/// From format 3 on, the maximum total size of the invitations to one room. Both limits exceed the
/// budget, and only matter if a group has grown since the budget was checked.
pub(crate) const BYTES_MAX: usize = 128 << 20;

impl Rooms {
    /// Invites users and the members of groups, each once. A directly named user who blocks the
    /// inviter is skipped.
    pub(super) fn invite(
        &mut self,
        cx: &Context,
        state: &State,
        address: &Address,
        names: &[UserOrGroup],
        reason: Option<&str>,
        by: Option<(Jid, u64)>,
    ) -> Result<Output, Refusal> {
        let is_blocked = |jid: &Jid| {
            let by = by.as_ref();
            by.is_some_and(|(by, _)| state.rejects_invitations(cx, &jid.bare, by))
        };
        let mut to = BTreeSet::new();
        for name in names {
            match name.resolve(state)? {
                Entity::Jid(jid) if is_blocked(&jid) => {}
                Entity::Jid(jid) => drop(to.insert(jid)),
                Entity::Group(group) => to.extend(group_members(state, &group)),
            }
        }
        if cx.rules().has_one_delivery_path() {
            let mut accounts = BTreeSet::new();
            to.retain(|jid| accounts.insert(jid.bare.clone()));
        }
        let mut room = self.find(state, address)?;
        room.affiliations.follow_rules(cx);
        if let Some((_, serial)) = &by {
            check_inviter(&room, *serial)?;
        }
        let is_by_occupant = by.is_some();
        let by = by.map(|(jid, _)| jid);
        let mut output = invitations(cx, address, &room, to.clone(), reason, by.as_ref())?;
        let inviter = by.filter(|_| cx.rules().records_invitations());
        if let Some(inviter) = &inviter {
            for invitee in &to {
                room.remember_invitation(cx.at, &invitee.bare, &inviter.bare);
            }
        }
        if is_by_occupant && room.settings.members_only {
            let new = grant_membership(&mut room, to);
            check_affiliations(&room, room.affiliations.owners())?;
            let cause = Cause::default();
            self.commit(address, room, new, Vec::new(), &cause, &mut output);
        } else if inviter.is_some() {
            self.insert(address, room);
        }
        Ok(output)
    }
}

/// Makes the invitees of a members-only room members (XEP-0045 §9.5).
fn grant_membership(room: &mut Room, invited: BTreeSet<Jid>) -> Vec<Affiliate> {
    let all = &room.affiliations;
    let invited = invited.into_iter().map(|jid| jid.bare);
    // An invitation neither admits a whole domain nor lifts the ban of one.
    let invited = invited.filter(|jid| {
        (jid.has_node() || !all.covers_domains) && all.of_domain(jid) != Some(Affiliation::Outcast)
    });
    let invited = invited.map(Affiliate::User);
    let new = invited.filter(|affiliate| room.affiliations.of(affiliate).is_none());
    let new: Vec<Affiliate> = new.collect();
    for affiliate in &new {
        room.affiliations
            .grant(affiliate.clone(), Affiliation::Member);
    }
    new
}

/// Only admins and owners can invite to a members-only room, unless it allows all occupants to
/// (XEP-0045 §7.8.2).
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

/// Invites those who were granted an affiliation, naming it in the reason.
pub(super) fn new_affiliates<'a>(
    cx: &Context,
    address: &Address,
    room: &Room,
    state: &State,
    affiliation: Affiliation,
    affiliates: impl IntoIterator<Item = &'a Affiliate>,
) -> Result<Output, Refusal> {
    let mut to = Vec::new();
    for affiliate in affiliates {
        match affiliate {
            Affiliate::User(jid) => to.push(Jid::from(jid.clone())),
            Affiliate::Group(group) => to.extend(group_members(state, group)),
        }
    }
    let reason = format!("You are {} of room {}", affiliation.as_str(), address.room);
    invitations(cx, address, room, to, Some(&reason), None)
}

/// Sends a message from the room to a user, unless the user blocks the room. Format 1 does not
/// check that.
pub(super) fn offer(cx: &Context, message: Message) -> Effect {
    let message = Arc::new(message);
    if cx.rules().has_federation() && message.to.domain() != cx.domain.as_str() {
        Effect::MessageLeaving(message)
    } else if cx.rules().filters_messages_from_rooms() {
        Effect::MessageOffered(message)
    } else {
        Effect::MessageSent(message)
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
    let password = room.settings.required_password().map(Password::expose);
    let stanza: Arc<str> = stanza::invitation(&address.jid(), by, reason, password).into();
    for to in to {
        let count = output.effects.len();
        if count >= INVITATIONS_MAX
            || cx.rules().limits_invitation_volume() && count * stanza.len() > BYTES_MAX
        {
            return Err(Refusal::TooMany(Exceeded::Invitations));
        }
        if cx.rules().has_federation() || to.bare.local_user(&cx.domain).is_some() {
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
