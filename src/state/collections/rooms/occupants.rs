//! Occupant use cases: joining a room, sending messages and leaving (XEP-0045 §7).

use std::sync::Arc;

use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Jid, Resource};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::event::{Cause, HistoryRequest, LeaveReason, RoomEvent};
use super::lost::LostOccupant;
use super::room::{Address, GroupchatMessage, Occupant, Room, Subject};
use super::settings::{Password, Role, Settings};
use super::{ROOMS_MAX, Rooms, is_remote_sender};
use crate::affiliations::{Affiliate, Affiliation};
use crate::communication_rules::Target;
use crate::sessions::{EndReason, Session};
use crate::{Context, Exceeded, Output, Refusal, State};

/// The maximum number of sessions in a room, regardless of its settings.
pub(crate) const OCCUPANTS_MAX: usize = 10_000;
/// The maximum number of rooms that a session can be in.
pub(crate) const ROOMS_PER_SESSION_MAX: usize = 1_000;
/// The maximum number of messages in a room's history.
pub(crate) const HISTORY_MAX: usize = 100;
/// The maximum size of a message body, in bytes.
pub const BODY_MAX: usize = 32 * 1024;
/// The maximum size of an occupant's presence, in bytes.
pub(crate) const PRESENCE_MAX: usize = 4096;

/// The default role for an affiliation, or `None` if the user may not be in the room.
fn default_role(affiliation: Option<Affiliation>, room: &Room) -> Option<Role> {
    match affiliation {
        Some(Affiliation::Owner | Affiliation::Admin) => Some(Role::Moderator),
        Some(Affiliation::Member) => Some(Role::Participant),
        Some(Affiliation::Outcast) => None,
        None if room.settings.members_only => None,
        None if room.settings.moderated => Some(Role::Visitor),
        None => Some(Role::Participant),
    }
}

/// Like [`default_role`], with the reason why the user may not be in the room.
pub(super) fn entry_role(affiliation: Option<Affiliation>, room: &Room) -> Result<Role, Refusal> {
    default_role(affiliation, room).ok_or(match affiliation {
        Some(_) => Refusal::Banned,
        None => Refusal::MembersOnly,
    })
}

/// Applies new affiliations and settings to the occupants.
pub(super) fn refresh_occupants(room: &mut Room) -> Vec<RoomEvent> {
    let occupants: Vec<_> = room.occupants().into_iter().cloned().collect();
    let events = occupants.iter().filter_map(|old| refresh_one(room, old));
    events.collect()
}

fn refresh_one(room: &mut Room, old: &Occupant) -> Option<RoomEvent> {
    let user = &old.session.bare;
    let affiliation = room.affiliations.effective(user, &*old.groups);
    let new_role = default_role(affiliation, room);
    if new_role.is_some() && affiliation == old.affiliation {
        return None;
    }
    let occupant = Arc::new(Occupant {
        affiliation,
        role: new_role.unwrap_or(old.role),
        ..Occupant::clone(old)
    });
    if new_role.is_some() {
        room.occupants.insert(old.serial, Arc::clone(&occupant));
        return Some(RoomEvent::Changed(occupant));
    }
    room.occupants.remove(&old.serial);
    let reason = match (affiliation, old.affiliation) {
        (Some(_), _) => LeaveReason::Banned,
        (None, Some(_)) => LeaveReason::NoLongerMember,
        (None, None) => LeaveReason::MembersOnly,
    };
    Some(RoomEvent::Left(occupant, reason))
}

/// The nickname to assign to a user who requests `wanted` (XEP-0045 §7.2, §7.6).
fn nickname(
    room: &Room,
    user: &BareJid,
    wanted: Resource,
    existing: Option<&Arc<Occupant>>,
) -> Result<Resource, Refusal> {
    let settings = &room.settings;
    if existing.is_some_and(|old| old.nick == wanted) {
        return Ok(wanted);
    }
    let reserved = room.affiliations.nick(user);
    let reserved = reserved.filter(|_| settings.login_restricted_to_nickname);
    let is_wrong = reserved.is_some_and(|own| *own != wanted);
    if existing.is_some() && (!settings.can_change_nickname || is_wrong) {
        return Err(Refusal::NicknameFixed);
    }
    // A user who joins with another nickname than their reserved one gets the reserved one.
    let nick = match (existing, reserved) {
        (None, Some(reserved)) => reserved.clone(),
        _ => wanted,
    };
    match room.is_nick_taken(&nick, user) {
        true => Err(Refusal::NicknameTaken(nick.to_string())),
        false => Ok(nick),
    }
}

fn is_full(room: &Room, affiliation: Option<Affiliation>) -> bool {
    let (count, limit) = (room.occupants.len(), room.settings.max_users as usize);
    let is_privileged = matches!(affiliation, Some(Affiliation::Owner | Affiliation::Admin));
    count >= OCCUPANTS_MAX || (limit > 0 && count >= limit && !is_privileged)
}

/// A session's request to join a room, or to change its nickname or presence there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinRequest {
    pub session: Jid,
    /// The serial of the session.
    pub serial: u64,
    pub nick: Resource,
    /// See [`Occupant::presence`].
    pub presence: Arc<str>,
    pub password: Option<Password>,
    /// The settings with which to create the room if it does not exist.
    pub create: Option<Box<Settings>>,
    pub history: HistoryRequest,
    /// Whether this only changes the nickname or presence of an occupant. Format 1 does not make
    /// this distinction.
    #[serde(with = "Since::<2>")]
    pub is_update: bool,
}

impl Rooms {
    pub(super) fn enter(
        &mut self,
        cx: &Context,
        state: &State,
        address: &Address,
        mut request: JoinRequest,
    ) -> Result<Output, Refusal> {
        let session = state.sessions.get(&request.session);
        let endpoint = match session.filter(|session| session.serial == request.serial) {
            Some(session) => (session.node, session.stream),
            None if is_remote_sender(cx, &request.session, request.serial) => {
                if !self.is_inside(address, request.serial) {
                    self.remote.check_capacity(request.session.domain())?;
                }
                request.create = None;
                (Uuid::nil(), 0)
            }
            None => return Err(Refusal::SessionNotFound(request.session.to_string())),
        };
        if request.presence.len() > PRESENCE_MAX {
            return Err(Refusal::TooMany(Exceeded::PresenceBytes));
        }
        if request.is_update && !self.is_inside(address, request.serial) {
            return Err(Refusal::NotAnOccupant);
        }
        if cx.rules().removes_denied_occupants() {
            state.check_communication(cx, &request.session.bare, Target::Room(&address.jid()))?;
        }
        let (create, history) = (request.create.take(), request.history);
        let is_update = request.is_update;
        let wanted = request.nick.clone();
        let mut created = Vec::new();
        let mut room = match (self.find(state, address), create) {
            (Err(Refusal::RoomNotFound(_)), Some(settings)) => {
                created.push(Affiliate::User(request.session.bare.clone()));
                self.create(cx, address, *settings, &created[0])?
            }
            (found, _) => found?,
        };
        let groups = state.groups.of(&request.session.bare).cloned().collect();
        let before = room.occupants.get(&request.serial).cloned();
        let occupant = Arc::new(self.admit(cx, &room, endpoint, request, groups)?);
        self.check_lost(address, &occupant)?;
        self.remove_lost(address, &occupant.nick);
        room.occupants
            .insert(occupant.serial, Arc::clone(&occupant));
        self.by_session.insert(occupant.serial, address.clone());
        self.set_abandoned(address, &mut room, None);
        for affiliate in created {
            self.by_affiliate.insert(affiliate, address.clone());
        }
        self.insert(address, room);
        let joins =
            before.is_none() || cx.rules().tells_joins_from_presence_updates() && !is_update;
        let renamed = before.filter(|before| before.nick != occupant.nick);
        let is_same = renamed.is_none();
        let renamed = renamed.map(|before| RoomEvent::NickChanged {
            before,
            after: Arc::clone(&occupant),
        });
        let last = match joins {
            true => Some(RoomEvent::Entered {
                is_renamed: occupant.nick != wanted,
                occupant,
                history,
            }),
            false => is_same.then_some(RoomEvent::Changed(occupant)),
        };
        Ok(self.events(address, renamed.into_iter().chain(last)))
    }

    fn is_inside(&self, address: &Address, serial: u64) -> bool {
        let room = self.at(address);
        room.is_some_and(|room| room.occupant(serial).is_some())
    }

    /// Builds a locked room for a user who creates it by joining (XEP-0045 §10.1).
    fn create(
        &self,
        cx: &Context,
        address: &Address,
        settings: Settings,
        owner: &Affiliate,
    ) -> Result<Room, Refusal> {
        if self.retired.contains(address) {
            return Err(Refusal::RoomForbidden(address.room.to_string()));
        }
        if self.len() >= ROOMS_MAX {
            return Err(Refusal::TooMany(Exceeded::Rooms));
        }
        let mut room = Room::new(cx.at, cx.index);
        room.settings = Arc::new(settings);
        room.is_locked = true;
        room.affiliations.grant(owner.clone(), Affiliation::Owner);
        Ok(room)
    }

    /// Decides whether a session may join, and with which role and nickname. For an existing
    /// occupant, this changes the nickname or presence.
    fn admit(
        &self,
        cx: &Context,
        room: &Room,
        (node, stream): (Uuid, u64),
        request: JoinRequest,
        groups: Box<[Arc<str>]>,
    ) -> Result<Occupant, Refusal> {
        let user = &request.session.bare;
        let affiliation = room.affiliations.effective(user, &*groups);
        let by_affiliation = entry_role(affiliation, room)?;
        let existing = room.occupants.get(&request.serial);
        if existing.is_none() {
            self.check_entry(room, &request, affiliation)?;
        }
        let nick = nickname(room, user, request.nick, existing)?;
        Ok(Occupant {
            session: request.session,
            serial: request.serial,
            node,
            stream,
            nick,
            affiliation,
            role: existing.map_or(by_affiliation, |occupant| occupant.role),
            groups,
            entered: existing.map_or(cx.index, |occupant| occupant.entered),
            presence: request.presence,
        })
    }

    /// The checks that only apply to sessions that are not in the room yet.
    fn check_entry(
        &self,
        room: &Room,
        request: &JoinRequest,
        affiliation: Option<Affiliation>,
    ) -> Result<(), Refusal> {
        if room.is_locked && affiliation != Some(Affiliation::Owner) {
            return Err(Refusal::room_locked());
        }
        let password = room.settings.required_password();
        if password.is_some() && password != request.password.as_ref() {
            return Err(Refusal::WrongPassword);
        }
        if is_full(room, affiliation) {
            return Err(Refusal::RoomFull);
        }
        if self.by_session.get(&request.serial).count() >= ROOMS_PER_SESSION_MAX {
            return Err(Refusal::TooMany(Exceeded::RoomsPerSession));
        }
        Ok(())
    }

    pub(super) fn leave(
        &mut self,
        cx: &Context,
        state: &State,
        address: &Address,
        leaving: (u64, Arc<str>),
        reason: LeaveReason,
    ) -> Result<Output, Refusal> {
        let room = self.find(state, address)?;
        self.remove_occupant(cx, address, room, leaving, reason)
    }

    /// Removes ended sessions from every room.
    pub(super) fn leave_all(
        &mut self,
        cx: &Context,
        sessions: &[Arc<Session>],
        reason: EndReason,
    ) -> Output {
        let reason = match reason {
            EndReason::NodeGone => LeaveReason::NodeGone,
            _ => LeaveReason::Left,
        };
        let mut output = Output::default();
        for serial in sessions.iter().map(|session| session.serial) {
            let rooms: Vec<Address> = self.by_session.get(&serial).cloned().collect();
            for address in rooms {
                let leaving = (serial, Arc::default());
                if let Some(room) = self.copy(&address)
                    // Cannot fail: the index only lists rooms that the session is in.
                    && let Ok(left) = self.remove_occupant(cx, &address, room, leaving, reason)
                {
                    output.append(left);
                }
            }
        }
        output
    }

    /// Records the node that a session has moved to. Other occupants are not notified.
    pub(super) fn relocate(&mut self, session: &Session) -> Output {
        let serial = session.serial;
        let rooms: Vec<Address> = self.by_session.get(&serial).cloned().collect();
        for address in rooms {
            if let Some(mut room) = self.copy(&address)
                && let Some(old) = room.occupants.get(&serial)
            {
                let occupant = Occupant {
                    node: session.node,
                    ..Occupant::clone(old)
                };
                room.occupants.insert(serial, Arc::new(occupant));
                self.insert(&address, room);
            }
        }
        Output::default()
    }

    /// A non-persistent room is destroyed when its last occupant leaves. If that occupant was lost
    /// with its node, the room waits for it to rejoin.
    fn remove_occupant(
        &mut self,
        cx: &Context,
        address: &Address,
        mut room: Room,
        (serial, presence): (u64, Arc<str>),
        reason: LeaveReason,
    ) -> Result<Output, Refusal> {
        let occupant = room
            .occupants
            .remove(&serial)
            .ok_or(Refusal::NotAnOccupant)?;
        let occupant = Arc::new(Occupant {
            presence,
            ..Occupant::clone(&occupant)
        });
        self.by_session.remove(&serial, address);
        let should_destroy = room.occupants.is_empty() && !room.settings.persistent;
        if should_destroy && reason == LeaveReason::NodeGone {
            self.set_abandoned(address, &mut room, Some(cx.at));
        }
        let should_destroy = should_destroy && room.abandoned.is_none();
        let may_return = cx.rules().lets_lost_occupants_return() && reason == LeaveReason::NodeGone;
        let may_return = may_return && Self::is_departure_visible(&room, &occupant);
        self.insert(address, room);
        if may_return {
            self.add_lost(LostOccupant {
                address: address.clone(),
                since: cx.at,
                occupant,
            });
            return Ok(Output::default());
        }
        let mut output = self.events(address, [RoomEvent::Left(occupant, reason)]);
        if should_destroy {
            output.append(self.remove_and_notify(address, Cause::default()));
        }
        Ok(output)
    }

    /// Records a groupchat message or a subject change, which is already archived.
    pub(super) fn record_message(
        &mut self,
        address: &Address,
        event: RoomEvent,
        is_subject: bool,
        history_limit: u32,
    ) -> Output {
        let (Some(mut room), RoomEvent::Message { message, .. }) = (self.copy(address), &event)
        else {
            return Output::default();
        };
        if is_subject {
            let subject = Subject {
                text: message.body.clone(),
                at: message.at,
                by: Some(message.nick.clone()),
                author: message.author,
            };
            room.subject = (!subject.text.is_empty()).then(|| Arc::new(subject));
        }
        let message = Some(message).filter(|_| !is_subject);
        push_history(&mut room, message, history_limit);
        self.insert(address, room);
        self.events(address, [event])
    }

    /// Destroys rooms whose occupants were lost with their node and have not rejoined.
    pub(super) fn expire(&mut self, before: hearth_base::clock::Timestamp) -> Output {
        let is_old = |(since, _): &&(hearth_base::clock::Timestamp, Address)| *since < before;
        let old = self.abandoned.iter().take_while(is_old);
        let old: Vec<Address> = old.map(|(_, address)| address.clone()).collect();
        let mut output = Output::default();
        for address in old {
            output.append(self.remove_and_notify(&address, Cause::default()));
        }
        output
    }
}

/// Appends a message to the history, and trims it to `history_limit` messages.
pub(super) fn push_history(
    room: &mut Room,
    message: Option<&Arc<GroupchatMessage>>,
    history_limit: u32,
) {
    // Blank messages are delivered to occupants, but not kept in the history.
    let message = message.filter(|message| !message.body.trim().is_empty());
    room.history.extend(message.cloned());
    let history_limit = (history_limit as usize).min(HISTORY_MAX);
    while room.history.len() > history_limit {
        room.history.pop_front();
    }
}

/// A user's effective affiliation with a room, direct or through a group.
pub fn affiliation(state: &State, room: &Room, user: &BareJid) -> Option<Affiliation> {
    room.affiliations.effective(user, state.groups.of(user))
}
