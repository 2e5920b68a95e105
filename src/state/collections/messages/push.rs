//! Push registrations (XEP-0357), and which of them are due a notification.
//!
//! They are part of the messages' collection, so the entry that delivers a message also decides whom it
//! wakes. A registration has one mark instead of a queue, so a burst becomes one notification.

use std::fmt;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Jid, Localpart, Resource};
use hearth_base::stanza::is_urgent;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use super::Message;
use crate::limit::Limit;
use crate::rooms::Room;
use crate::sessions::{Departure, EndReason, Session, SessionRef};
use crate::{Context, Event, Exceeded, Output, Refusal, State};

/// The maximum number of registrations per account. A new one then replaces the oldest.
const MAX_REGISTRATIONS: Limit = Limit {
    real: 16,
    reduced: 3,
};
/// The maximum size of a registration's node and options, in bytes.
pub const MAX_TARGET_BYTES: usize = 4096;
/// A registration ends after this many rejections in a row. A push service also rejects notifications
/// because of its own faults.
const MAX_REJECTIONS: u8 = 16;
/// The maximum number of results in one command.
pub const MAX_RESULTS: usize = 500;

/// Where notifications are published. The node and the options are credentials.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    pub service: Jid,
    pub node: Arc<str>,
    /// The client's form, as canonical XML.
    pub options: Option<Arc<str>>,
}

impl fmt::Debug for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Target({}, ***)", self.service)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    /// The log index at which it was created.
    pub id: u64,
    pub target: Arc<Target>,
    pub created: Timestamp,
    /// The resource and the serial of the device's last session.
    resource: Option<Resource>,
    session: u64,
    /// Whether that session has a connection.
    pub is_connected: bool,
    pub rejections: u8,
    pub due: Option<Due>,
}

/// The newest reason to wake a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Due {
    /// The index of its log entry.
    pub index: u64,
    /// The number of the message in the archive, if there is one.
    pub message: Option<u64>,
}

/// What became of a notification.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PushResult {
    pub user: Localpart,
    pub id: u64,
    /// See [`Due::index`]. A later reason stays due.
    pub index: u64,
    pub is_rejected: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Replaces a registration with the same service and node.
    Enable(SessionRef, Target),
    /// Removes the registrations at a service: all, or that of one node.
    Disable(Localpart, Jid, Option<Arc<str>>),
    Delete(Localpart, u64),
    /// The node of the session with this serial has a reason to wake it that is not in the log.
    Wake(Localpart, u64),
    Record(Vec<PushResult>),
}

#[derive(Clone, Debug, Default)]
pub struct Push {
    by_user: OrdMap<Localpart, Arc<Vec<Registration>>>,
    /// The users with a registration that is due. Derived, like `asleep`.
    due: OrdSet<Localpart>,
    /// The users of the registered sessions that have no connection, by serial.
    asleep: OrdMap<u64, Localpart>,
}

impl Push {
    pub fn of(&self, user: &str) -> &[Registration] {
        self.by_user.get(user).map_or(&[], |all| all)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Localpart, &Arc<Vec<Registration>>)> {
        self.by_user.iter()
    }

    /// The registrations that are due a notification.
    pub fn due(&self) -> impl Iterator<Item = (&Localpart, &Registration, Due)> {
        self.due.iter().flat_map(|user| {
            let all = self.of(user).iter();
            all.filter_map(move |one| Some((user, one, one.due?)))
        })
    }

    /// Whether this session of a user can be woken.
    pub fn is_enabled(&self, user: &str, serial: u64) -> bool {
        self.of(user).iter().any(|one| one.session == serial)
    }

    pub(crate) fn asleep(&self) -> usize {
        self.asleep.len()
    }

    pub(super) fn set(&mut self, user: &Localpart, new: Vec<Registration>) {
        for old in self.by_user.remove(user).iter().flat_map(|all| all.iter()) {
            self.asleep.remove(&old.session);
        }
        for one in new.iter().filter(|one| !one.is_connected) {
            self.asleep.insert(one.session, user.clone());
        }
        match new.iter().any(|one| one.due.is_some()) {
            true => self.due.insert(user.clone()),
            false => self.due.remove(user),
        };
        if !new.is_empty() {
            self.by_user.insert(user.clone(), Arc::new(new));
        }
    }

    /// Changes the selected registrations of a user. Returns whether there were any.
    fn update(
        &mut self,
        user: &Localpart,
        is_selected: impl Fn(&Registration) -> bool,
        change: impl FnMut(&mut Registration),
    ) -> bool {
        let has_match = self.of(user).iter().any(&is_selected);
        if has_match {
            let mut all = self.of(user).to_vec();
            let selected = all.iter_mut().filter(|one| is_selected(one));
            selected.for_each(change);
            self.set(user, all);
        }
        has_match
    }

    /// Removes the selected registrations of a user. Returns whether there were any.
    pub(super) fn remove(
        &mut self,
        user: &Localpart,
        is_selected: impl Fn(&Registration) -> bool,
    ) -> bool {
        let has_match = self.of(user).iter().any(&is_selected);
        if has_match {
            let kept = self.of(user).iter().filter(|one| !is_selected(one));
            self.set(user, kept.cloned().collect());
        }
        has_match
    }

    fn wake(
        &mut self,
        cx: &Context,
        user: &Localpart,
        message: Option<u64>,
        is_selected: impl Fn(&Registration) -> bool,
    ) -> Option<Event> {
        let index = cx.index;
        let mark = |one: &mut Registration| one.due = Some(Due { index, message });
        self.update(user, is_selected, mark)
            .then_some(Event::PushDue)
    }

    pub(super) fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        let mut output = Output::default();
        match command {
            Command::Enable(session, target) => self.enable(cx, &session, target, state)?,
            Command::Disable(user, service, node) => {
                self.remove(&user, |Registration { target, .. }| {
                    target.service == service && node.as_ref().is_none_or(|one| *one == target.node)
                });
            }
            Command::Delete(user, id) => {
                if !self.remove(&user, |one| one.id == id) {
                    return Err(Refusal::PushRegistrationNotFound(id));
                }
            }
            Command::Wake(user, serial) => {
                let woken = self.wake(cx, &user, None, |one| one.session == serial);
                output.events.extend(woken);
            }
            Command::Record(results) if results.len() > MAX_RESULTS => {
                return Err(Refusal::TooMany(Exceeded::PushResults));
            }
            Command::Record(results) => results.iter().for_each(|result| self.record(result)),
        }
        Ok(output)
    }

    fn enable(
        &mut self,
        cx: &Context,
        SessionRef { jid, serial }: &SessionRef,
        target: Target,
        state: &State,
    ) -> Result<(), Refusal> {
        let user = state.sessions.current(jid, *serial)?.to_username();
        let user = user.ok_or_else(|| Refusal::SessionNotFound(jid.to_string()))?;
        let size = target.node.len() + target.options.as_ref().map_or(0, |form| form.len());
        if size > MAX_TARGET_BYTES {
            return Err(Refusal::TooMany(Exceeded::PushRegistrationBytes));
        }

        // A registration that is enabled again keeps its id, and becomes the newest.
        let mut all = self.of(&user).to_vec();
        let is_same = |one: &Registration| {
            one.target.service == target.service && one.target.node == target.node
        };
        let old = all.iter().position(is_same).map(|at| all.remove(at));
        let (id, created) = old.map_or((cx.new_id(), cx.at), |old| (old.id, old.created));

        all.drain(..all.len().saturating_sub(MAX_REGISTRATIONS.get() - 1));
        all.push(Registration {
            id,
            target: Arc::new(target),
            created,
            resource: jid.resource.clone(),
            session: *serial,
            is_connected: true,
            rejections: 0,
            due: None,
        });
        self.set(&user, all);
        Ok(())
    }

    fn record(&mut self, result: &PushResult) {
        let is_answered = |one: &Registration| one.id == result.id && one.due.is_some();
        self.update(&result.user, is_answered, |one| {
            one.due.take_if(|due| due.index <= result.index);
            one.rejections = match result.is_rejected {
                true => one.rejections.saturating_add(1),
                false => 0,
            };
        });
        self.remove(&result.user, |one| one.rejections >= MAX_REJECTIONS);
    }

    /// Wakes the recipient's devices that have no connection. A private message wakes only the
    /// sessions that get it.
    pub(super) fn on_message(
        &mut self,
        cx: &Context,
        (number, message): (u64, &Message),
        recipients: &[Arc<Session>],
    ) -> Option<Event> {
        if self.asleep.is_empty() {
            return None;
        }

        let user = message.to.bare.local_user(&cx.domain)?;
        let is_for_all = !message.handling.is_private || recipients.is_empty();
        self.wake(cx, &user, Some(number), |one| {
            !one.is_connected
                && (is_for_all || recipients.iter().any(|to| to.serial == one.session))
                && is_urgent(&message.stanza)
        })
    }

    /// Wakes the sleeping occupants of a room, apart from the author's own devices.
    pub(super) fn on_groupchat(
        &mut self,
        cx: &Context,
        (number, stanza): (u64, &str),
        room: &Room,
        author: &BareJid,
    ) -> Option<Event> {
        if self.asleep.is_empty() || !is_urgent(stanza) {
            return None;
        }

        let mut event = None;
        for occupant in room.iter().filter(|one| one.session.bare != *author) {
            if let Some(user) = self.asleep.get(&occupant.serial).cloned() {
                let is_new =
                    |one: &Registration| one.session == occupant.serial && one.due.is_none();
                event = self.wake(cx, &user, Some(number), is_new).or(event);
            }
        }
        event
    }

    /// Follows a session's connection. A device that logs in again with the same resource keeps its
    /// registration.
    pub(super) fn on_session(&mut self, session: &Session) {
        if self.of(session.username()).is_empty() {
            return;
        }
        if let Some(user) = session.to_username() {
            let is_own = |one: &Registration| one.resource == session.jid.resource;
            self.update(&user, is_own, |one| {
                one.session = session.serial;
                one.is_connected = session.detached.is_none();
                one.due.take_if(|_| one.is_connected);
            });
        }
    }

    /// A device is woken if it has lost its node, so that it returns before its rooms give it up, or
    /// if messages were on their way to it.
    pub(super) fn on_sessions_ended(
        &mut self,
        cx: &Context,
        (sessions, reason): (&[Arc<Session>], EndReason),
        departures: &[Departure],
    ) -> Option<Event> {
        let mut event = None;
        for session in sessions {
            let is_enabled = self.is_enabled(session.username(), session.serial);
            let Some(user) = is_enabled.then(|| session.to_username()).flatten() else {
                continue;
            };

            let has_missed = |one: &Departure| one.user == user && !one.unconfirmed.is_empty();
            let wakes = match reason {
                EndReason::NodeGone => true,
                EndReason::Closed => {
                    session.detached.is_none() && departures.iter().any(has_missed)
                }
                EndReason::Conflict | EndReason::NotAuthorized => false,
            };

            let is_own = |one: &Registration| one.session == session.serial;
            self.update(&user, is_own, |one| one.is_connected = false);
            event = self
                .wake(cx, &user, None, |one| wakes && is_own(one))
                .or(event);
        }
        event
    }

    pub(super) fn on_devices_revoked(&mut self, user: &Localpart, sessions: &[u64]) {
        self.remove(user, |one| sessions.contains(&one.session));
    }
}
