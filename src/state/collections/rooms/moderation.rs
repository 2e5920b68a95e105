//! Moderator, admin and owner use cases: changing roles, affiliations and settings (XEP-0045 §8 to
//! §10).

use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid, Resource};
use serde::{Deserialize, Serialize};

use super::event::{Cause, LeaveReason, RoomEvent};
use super::occupants::affiliation;
use super::room::{Address, Occupant, Room, check_affiliations};
use super::settings::{Role, Settings};
use super::{Rooms, invite};
use crate::affiliations::{Affiliate, Affiliation};
use crate::diff::difference;
use crate::{Context, Output, Refusal, State};

/// One change that an occupant requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub action: ModerationAction,
    pub reason: Option<Box<str>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ModerationAction {
    /// `None` removes the occupant from the room.
    Role(Resource, Option<Role>),
    Affiliation(BareJid, Option<Affiliation>),
    /// Reserves a nickname for a user with an affiliation, or releases it.
    Nickname(BareJid, Option<Resource>),
}

/// Orders affiliations by privilege.
fn rank(affiliation: Option<Affiliation>) -> u8 {
    match affiliation {
        Some(Affiliation::Owner) => 3,
        Some(Affiliation::Admin) => 2,
        Some(Affiliation::Member) => 1,
        None | Some(Affiliation::Outcast) => 0,
    }
}

impl Rooms {
    /// Applies all changes atomically.
    pub(super) fn moderate(
        &mut self,
        cx: &Context,
        state: &State,
        address: &Address,
        (by, serial): (&Jid, u64),
        changes: Vec<Change>,
    ) -> Result<Output, Refusal> {
        let mut room = self.find(state, address)?;
        room.affiliations.follow_rules(cx);
        let actor = room.occupant(serial).cloned();
        let own = affiliation(state, &room, &by.bare);
        let owners = room.affiliations.owners();
        let (mut affiliates, mut events) = (Vec::new(), Vec::new());
        let mut invited = Vec::new();
        let mut cause = Cause {
            actor: actor.as_ref().map(|actor| actor.nick.clone()),
            ..Cause::default()
        };
        for change in changes {
            cause.reason = change.reason.map(Into::into).or(cause.reason);
            match change.action {
                ModerationAction::Role(nick, role) => {
                    let actor = actor.as_ref().ok_or(Refusal::NotPrivileged)?;
                    events.extend(set_role(cx, &mut room, actor, &nick, role)?);
                }
                ModerationAction::Affiliation(user, affiliation) => {
                    check_affiliation(cx, &room, (&by.bare, own), &user, affiliation)?;
                    let user = Affiliate::User(user);
                    if room.affiliations.of(&user).is_none() && room.settings.members_only {
                        invited.push(user.clone());
                    }
                    match affiliation {
                        Some(affiliation) => {
                            room.affiliations.grant(user.clone(), affiliation);
                        }
                        None => {
                            room.affiliations.revoke(&user);
                        }
                    }
                    affiliates.push(user);
                }
                ModerationAction::Nickname(user, nick) => {
                    let old = room.affiliations.of(&Affiliate::User(user.clone()));
                    check_affiliation(cx, &room, (&by.bare, own), &user, old)?;
                    if let Some(nick) = nick.as_ref().filter(|nick| room.is_nick_taken(nick, &user))
                    {
                        return Err(Refusal::NicknameTaken(nick.to_string()));
                    }
                    room.affiliations.reserve(&user, nick);
                }
            }
        }
        check_affiliations(&room, owners)?;
        let mut output = invite_new_members(cx, address, &room, state, &invited)?;
        self.commit(address, room, affiliates, events, &cause, &mut output);
        Ok(output)
    }

    /// An owner changes the settings, which also unlocks a new room.
    pub(super) fn configure(
        &mut self,
        cx: &Context,
        state: &State,
        address: &Address,
        by: Option<&BareJid>,
        settings: Settings,
    ) -> Result<Output, Refusal> {
        let mut room = match by {
            Some(by) => self.find_as_owner(state, address, by)?,
            None => self.find(state, address)?,
        };
        let changes = difference(
            cx.rules(),
            &room.settings.audit_values(),
            &settings.audit_values(),
        );
        room.settings = Arc::new(settings);
        room.modified = self.modification_time(cx, address, &room);
        room.is_locked = false;
        let mut output = Output {
            changes,
            ..Output::default()
        };
        self.commit(
            address,
            room,
            Vec::new(),
            Vec::new(),
            &Cause::default(),
            &mut output,
        );
        Ok(output)
    }

    /// A server administrator changes the role of occupants, or kicks them.
    pub(super) fn set_roles(
        &mut self,
        cx: &Context,
        state: &State,
        address: &Address,
        nicks: &[Resource],
        (role, reason): (Option<Role>, Option<Box<str>>),
    ) -> Result<Output, Refusal> {
        let mut room = self.find(state, address)?;
        let mut events = Vec::new();
        for nick in nicks {
            let named: Vec<_> = room.with_nick(nick).cloned().collect();
            let first = named.first().ok_or(Refusal::NotAnOccupant)?;
            if has_role(cx, first, role) {
                continue;
            }
            if role.is_some() && rank(first.affiliation) >= 2 {
                return Err(Refusal::NotAllowed);
            }
            events.extend(change_role(&mut room, named, role));
        }
        let cause = Cause {
            reason: reason.map(Into::into),
            ..Cause::default()
        };
        let mut output = Output::default();
        self.commit(address, room, Vec::new(), events, &cause, &mut output);
        Ok(output)
    }

    /// Returns a copy of the room if this user owns it.
    pub(super) fn find_as_owner(
        &self,
        state: &State,
        address: &Address,
        by: &BareJid,
    ) -> Result<Room, Refusal> {
        let room = self.find(state, address)?;
        match affiliation(state, &room, by) {
            Some(Affiliation::Owner) => Ok(room),
            _ => Err(Refusal::NotPrivileged),
        }
    }
}

/// Invites the users who gained access to a members-only room (§9.5).
fn invite_new_members(
    cx: &Context,
    address: &Address,
    room: &Room,
    state: &State,
    new: &[Affiliate],
) -> Result<Output, Refusal> {
    let mut output = Output::default();
    for affiliate in new {
        if let Some(affiliation) = room.affiliations.of(affiliate)
            && affiliation != Affiliation::Outcast
        {
            output.append(invite::new_affiliates(
                cx,
                address,
                room,
                state,
                affiliation,
                [affiliate],
            )?);
        }
    }
    Ok(output)
}

/// Whether an occupant already has this role, so that the change is a no-op. In format 1, such a
/// request is refused for owners and admins.
fn has_role(cx: &Context, occupant: &Occupant, role: Option<Role>) -> bool {
    cx.rules().accepts_unchanged_roles() && role == Some(occupant.role)
}

/// Changes the role of all occupants with a nickname, or kicks them.
fn set_role(
    cx: &Context,
    room: &mut Room,
    actor: &Occupant,
    nick: &Resource,
    role: Option<Role>,
) -> Result<Vec<RoomEvent>, Refusal> {
    if actor.role != Role::Moderator {
        return Err(Refusal::NotPrivileged);
    }
    let named: Vec<_> = room.with_nick(nick).cloned().collect();
    let first = named.first().ok_or(Refusal::NotAnOccupant)?;
    if has_role(cx, first, role) {
        return Ok(Vec::new());
    }
    // Owners and admins are always moderators, and cannot be kicked by someone with a lower
    // affiliation.
    let target = rank(first.affiliation);
    if target >= 2 && (role.is_some() || target > rank(actor.affiliation)) {
        return Err(Refusal::NotAllowed);
    }
    let concerns_moderators = first.role == Role::Moderator || role == Some(Role::Moderator);
    if concerns_moderators && role.is_some() && rank(actor.affiliation) < 2 {
        return Err(Refusal::NotPrivileged);
    }
    Ok(change_role(room, named, role))
}

fn change_role(room: &mut Room, named: Vec<Arc<Occupant>>, role: Option<Role>) -> Vec<RoomEvent> {
    let mut events = Vec::new();
    for old in named {
        let Some(role) = role else {
            room.occupants.remove(&old.serial);
            events.push(RoomEvent::Left(old, LeaveReason::Kicked));
            continue;
        };
        let occupant = Occupant::clone(&old);
        let occupant = Arc::new(Occupant { role, ..occupant });
        room.occupants
            .insert(occupant.serial, Arc::clone(&occupant));
        events.push(RoomEvent::Changed(occupant));
    }
    events
}

fn check_affiliation(
    cx: &Context,
    room: &Room,
    (by, own): (&BareJid, Option<Affiliation>),
    user: &BareJid,
    new: Option<Affiliation>,
) -> Result<(), Refusal> {
    let old = room.affiliations.of(&Affiliate::User(user.clone()));
    let old = old.or_else(|| room.affiliations.of_domain(user));
    // Admins can only manage members and outcasts (XEP-0045 §9).
    let is_admin_or_owner = |affiliation| rank(affiliation) >= 2;
    let is_allowed = match own {
        Some(Affiliation::Owner) => true,
        Some(Affiliation::Admin) => !is_admin_or_owner(old) && !is_admin_or_owner(new),
        _ => false,
    };
    let bans = new == Some(Affiliation::Outcast);
    // In format 1, admins get only the generic refusal for missing privileges.
    let is_admin = cx.rules().explains_refused_bans() && own == Some(Affiliation::Admin);
    match () {
        () if bans && user == by && (is_allowed || is_admin) => Err(Refusal::OwnBan),
        () if bans && is_admin && !is_allowed => Err(Refusal::NotAllowed),
        () if !is_allowed => Err(Refusal::NotPrivileged),
        () => Ok(()),
    }
}
