//! Delivers room events to the clients of this node, in log order.

use std::cell::LazyCell;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid, Resource};
use hearth_service::Service;
use hearth_service::rooms::{occupant_id, occupant_id_secret};
use hearth_state::rooms::{
    Address, Cause, GroupchatMessage, HistoryRequest, LeaveReason, Occupant, Room, RoomEvent,
    Settings,
};
use hearth_state::{Event, State};
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText};

use super::affiliation_notices::notice;
use super::current;
use super::occupant::{Presence, id_element, is_broadcast, sees_jids, shows_jids, status};
use crate::foundations::catch_up::{Change, OccupantKey, Topic, Update};
use crate::foundations::delivery::outbox::{Item, List, Outgoing};
use crate::foundations::delivery::stanzas::room_message;
use crate::foundations::routing::router::Router;

/// The context of a room event.
pub(crate) struct RoomEventContext<'e> {
    /// The states before and after the event's batch.
    pub before: &'e State,
    pub state: &'e State,
    pub address: &'e Address,
    /// The room after the event.
    pub room: &'e Arc<Room>,
    pub cause: &'e Cause,
    /// The index of the log entry.
    pub index: u64,
    /// The remaining events of the same log entry.
    pub later: &'e [(u64, Event)],
}

impl RoomEventContext<'_> {
    fn topic(&self, occupant: &Occupant, shows_jid: bool) -> Topic {
        Topic::Occupant(OccupantKey {
            room: self.address.clone(),
            nick: occupant.nick.clone(),
            user: occupant.session.bare.clone(),
            shows_jid,
        })
    }

    /// Whether a later event reports the same change for another client that shares this nickname.
    fn is_repeated_later(&self, occupant: &Occupant, is_gone: bool) -> bool {
        let is_same = |event: &Event| match event {
            Event::Room { address, event, .. } if address == self.address => match event {
                RoomEvent::Left(other, _) => is_gone && other.nick == occupant.nick,
                RoomEvent::Changed(other) => !is_gone && other.nick == occupant.nick,
                _ => false,
            },
            _ => false,
        };
        self.later.iter().any(|(_, event)| is_same(event))
    }
}

/// Details that are broadcast with an occupant's presence.
#[derive(Default)]
struct PresenceDetails<'a> {
    is_gone: bool,
    /// The occupant left voluntarily, so their unavailable presence may carry a status.
    has_leave_status: bool,
    /// The occupant has just joined.
    is_new: bool,
    /// MUC status codes.
    codes: &'a [u16],
    /// The new nickname, in a nickname change.
    new_nick: Option<&'a Resource>,
}

/// The forms of an occupant's presence. Each is serialized once, when its first recipient needs it.
#[derive(Default)]
struct PresenceForms {
    /// For the occupant's own clients.
    own: Option<Outgoing>,
    with_jid: Option<Outgoing>,
    without_jid: Option<Outgoing>,
}

impl PresenceForms {
    fn get(&mut self, presence: &Presence, sees_jid: bool, is_own: bool) -> &Outgoing {
        let form = match (is_own, sees_jid) {
            (true, _) => &mut self.own,
            (false, true) => &mut self.with_jid,
            (false, false) => &mut self.without_jid,
        };
        form.get_or_insert_with(|| presence.write(sees_jid, is_own).into())
    }
}

/// Sends what happens in rooms to the occupants that this node serves.
pub(crate) struct Rooms {
    service: Arc<Service>,
    router: Arc<Router>,
}

impl Rooms {
    pub(crate) fn new(router: &Arc<Router>) -> Self {
        Self {
            service: Arc::clone(&router.service),
            router: Arc::clone(router),
        }
    }

    /// Sends a stanza that bypasses the log to occupants on any node or server.
    pub(super) fn send_to_occupants(
        &self,
        state: &State,
        occupants: &[Arc<Occupant>],
        stanza: Element,
    ) {
        for remote in occupants.iter().filter(|one| one.is_remote()) {
            let stanza = stanza.clone().with_attr("to", remote.session.to_string());
            let _ = self.router.route(state, &remote.session, &stanza); // best effort
        }

        let sessions = occupants
            .iter()
            .filter_map(|one| state.sessions.get(&one.session));
        let sessions: Vec<_> = sessions.cloned().collect();
        self.router.deliver(&sessions, &Outgoing::from(stanza));
    }

    pub(crate) fn deliver_room_event(&self, at: &RoomEventContext, event: &RoomEvent) {
        match event {
            RoomEvent::Entered {
                occupant,
                history,
                is_renamed,
            } => {
                self.send_join_sequence(at, occupant, *history, *is_renamed);
                let entering = PresenceDetails {
                    is_new: true,
                    ..PresenceDetails::default()
                };
                self.broadcast_occupant_presence(at, occupant, &entering);
            }
            RoomEvent::Changed(occupant) if at.is_repeated_later(occupant, false) => {}
            RoomEvent::Changed(occupant) => {
                self.broadcast_occupant_presence(at, occupant, &PresenceDetails::default());
            }
            RoomEvent::NickChanged { before, after } => {
                // The old nickname leaves with status 303, and then the new one appears (§7.6).
                let old = PresenceDetails {
                    is_gone: true,
                    codes: &[303],
                    new_nick: Some(&after.nick),
                    ..PresenceDetails::default()
                };
                self.broadcast_occupant_presence(at, before, &old);
                self.broadcast_occupant_presence(at, after, &PresenceDetails::default());
            }
            RoomEvent::Left(occupant, reason) => {
                let leaving = PresenceDetails {
                    is_gone: true,
                    has_leave_status: *reason == LeaveReason::Left,
                    codes: leave_codes(*reason),
                    ..PresenceDetails::default()
                };
                self.broadcast_occupant_presence(at, occupant, &leaving);
            }

            RoomEvent::Message {
                message,
                stanza,
                is_transient,
            } => self.broadcast_groupchat(at, message, stanza, *is_transient),
            RoomEvent::Moderated { message, stanza } => {
                self.broadcast_moderation(at, *message, stanza)
            }
            RoomEvent::SubjectChanged(text) => {
                let subject = Element::new("subject", ns::CLIENT);
                let subject = subject.with_text(text.as_deref().unwrap_or_default());
                self.broadcast_to_room(at, message(at.address).with_child(subject));
            }

            RoomEvent::AffiliationChanged(user) => self.broadcast_affiliation(at, user),
            RoomEvent::Configured(before) => {
                self.broadcast_status_codes(at, &config_change_codes(before, &at.room.settings))
            }
            // Status 104 makes clients fetch the new avatar (XEP-0486 §3.2).
            RoomEvent::AvatarChanged => self.broadcast_status_codes(at, &[104]),
            RoomEvent::Destroyed(occupants) => {
                for occupant in occupants.iter().filter(|one| self.serves(one)) {
                    self.push(at, occupant, destroyed(at, occupant).into());
                }
            }
            RoomEvent::Created => {}
        }
    }

    /// Whether the occupant's client is connected to this node, or may be reached through it.
    pub(super) fn serves(&self, occupant: &Occupant) -> bool {
        occupant.node == self.service.own_node() || occupant.is_remote() && self.router.is_gateway
    }

    /// The occupants whose clients are connected to this node.
    fn local_occupants<'r>(&self, room: &'r Room) -> impl Iterator<Item = &'r Arc<Occupant>> {
        room.iter()
            .filter(|one| one.node == self.service.own_node())
    }

    pub(super) fn push(&self, at: &RoomEventContext, occupant: &Occupant, outgoing: Outgoing) {
        self.push_item(at, occupant, Item::Stanza(outgoing));
    }

    fn push_item(&self, at: &RoomEventContext, occupant: &Occupant, item: Item) {
        if occupant.is_remote() {
            self.router.send_from_event(
                at.state,
                at.index,
                &at.address.jid(),
                &occupant.session,
                item,
            );
        } else if let Some(client) = self.router.clients.get(occupant.stream) {
            client.outbox.push_item(item);
        }
    }

    /// Sends a message from the log to the occupants on this node. Every other node does the same for
    /// its own, and occupants at other servers get it from the queue of their link.
    fn broadcast_to_local_occupants(&self, at: &RoomEventContext, text: StanzaText) {
        let outgoing = Outgoing::to_client(Arc::new(text));
        for one in self.local_occupants(at.room) {
            self.push(at, one, outgoing.clone());
        }
    }

    fn broadcast_to_room(&self, at: &RoomEventContext, stanza: Element) {
        let outgoing = Outgoing::from(stanza);
        for occupant in at.room.iter().filter(|one| self.serves(one)) {
            self.push(at, occupant, outgoing.clone());
        }
    }

    fn broadcast_status_codes(&self, at: &RoomEventContext, codes: &[u16]) {
        for code in codes {
            self.broadcast_to_room(at, status_message(at.address, *code));
        }
    }

    /// Broadcasts an occupant's presence to the room and to the occupant, who may have left.
    fn broadcast_occupant_presence(
        &self,
        at: &RoomEventContext,
        occupant: &Occupant,
        details: &PresenceDetails,
    ) {
        let secret = occupant_id_secret(at.state);
        let id = occupant_id(&secret, &at.address.jid(), &occupant.session.bare);
        let presence = Presence {
            address: at.address,
            occupant,
            id: &id,
            is_available: !details.is_gone,
            payload: match !details.is_gone || details.has_leave_status {
                true => &occupant.presence,
                false => "",
            },
            codes: details.codes,
            new_nick: details.new_nick,
            cause: at.cause,
        };

        if details.is_gone && self.serves(occupant) {
            self.push(at, occupant, presence.write(true, true).into());
        }
        // While another client of the user holds the nickname, the others see no departure.
        let stays = || at.room.with_nick(&occupant.nick).next().is_some();
        if details.is_gone && (stays() || at.is_repeated_later(occupant, true)) {
            return;
        }

        let mut forms = PresenceForms::default();
        let updates = [false, true].map(|sees_jid| {
            LazyCell::new(move || self.journal_update(at, occupant, details, sees_jid))
        });

        // A leaving client was notified above. A joining one gets its own presence at the end of
        // the occupant list.
        let skip_self = details.is_gone || details.is_new;
        let served = at.room.iter().filter(|one| self.serves(one));
        for recipient in served.filter(|one| !skip_self || one.serial != occupant.serial) {
            let is_own =
                recipient.session.bare == occupant.session.bare && recipient.nick == occupant.nick;
            if !is_own && !is_broadcast(at.room, occupant) {
                continue;
            }

            let sees_jid = sees_jids(at.room, recipient);
            let outgoing = forms.get(&presence, sees_jid, is_own);
            if is_own || recipient.is_remote() {
                self.push(at, recipient, outgoing.clone());
            } else if let Some(client) = self.router.clients.get(recipient.stream) {
                client
                    .outbox
                    .push_update(&updates[usize::from(sees_jid)], outgoing.clone());
            }
        }
    }

    /// The change of an occupant's presence, for the clients that catch up on it later.
    /// A client that is behind sees a change of nickname as a departure and an arrival.
    fn journal_update(
        &self,
        at: &RoomEventContext,
        occupant: &Occupant,
        details: &PresenceDetails,
        sees_jid: bool,
    ) -> Update {
        let rooms = &at.before.rooms;
        let nick = &occupant.nick;
        let user = &occupant.session.bare;
        let room = rooms.get(&at.address.service, &at.address.room);
        let old_affiliation =
            room.and_then(|room| room.affiliations.effective(user, at.before.groups.of(user)));
        let was_taken = || {
            room.is_some_and(|room| room.with_nick(nick).next().is_some())
                || rooms.lost_occupant(at.address, nick).is_some()
        };

        let change = match details.is_gone {
            _ if sees_jid && old_affiliation != occupant.affiliation => Change::Lasting,
            true => Change::Removed,
            false if was_taken() => Change::Modified,
            false => Change::Added,
        };

        let topic = at.topic(occupant, sees_jid);
        let update = self.router.journal.update(at.state, topic, change);
        update.with_details(!details.codes.is_empty() && details.new_nick.is_none())
    }

    fn broadcast_groupchat(
        &self,
        at: &RoomEventContext,
        message: &GroupchatMessage,
        stanza: &str,
        is_transient: bool,
    ) {
        let from = Jid::new(at.address.jid(), Some(message.nick.clone()));
        let secret = occupant_id_secret(at.state);
        let author_id = occupant_id(&secret, &from.bare, &message.from.bare);

        // Moderators need a stanza id for every message with a body, even one that is not archived.
        let stanza_id = self.service.archive.ids(at.state).of(message.id);
        let stanza_id = (!is_transient || !message.body.is_empty()).then_some(stanza_id);
        let text = room_message(&from, stanza, stanza_id, &[id_element(&author_id)]);

        self.introduce_author(at, message);
        self.broadcast_to_local_occupants(at, text);
    }

    /// Sends the author's presence to the clients that have missed it. They need it to tell who has the nickname.
    fn introduce_author(&self, at: &RoomEventContext, message: &GroupchatMessage) {
        let mut holders = at.room.with_nick(&message.nick);
        let Some(author) =
            holders.find(|one| one.session == message.from && is_broadcast(at.room, one))
        else {
            return;
        };

        // Indexed by whether the recipient sees real JIDs. `None` if no client has missed that form.
        let forms = [false, true].map(|sees_jid| {
            let entry = self.router.journal.missed(&at.topic(author, sees_jid))?;
            let write =
                move || Outgoing::from(current::available(at.state, at.address, author, sees_jid));
            Some((entry, LazyCell::new(write)))
        });

        for one in self.local_occupants(at.room) {
            if let Some((entry, presence)) = &forms[usize::from(sees_jids(at.room, one))]
                && let Some(client) = self.router.clients.get(one.stream)
            {
                client
                    .outbox
                    .push_if_unseen(entry, at.state.index, || Outgoing::clone(presence));
            }
        }
    }

    fn broadcast_moderation(&self, at: &RoomEventContext, notice: u64, stanza: &str) {
        let id = self.service.archive.ids(at.state).of(notice);
        let text = room_message(&at.address.jid().into(), stanza, Some(id), &[]);
        self.broadcast_to_local_occupants(at, text);
    }

    /// Announces an affiliation change of a user who is not in the room to the occupants who may
    /// see real JIDs.
    fn broadcast_affiliation(&self, at: &RoomEventContext, user: &BareJid) {
        let affiliation = hearth_service::rooms::affiliation(at.state, at.room, user);
        let outgoing = Outgoing::from(notice(at, user, affiliation));

        let here = at.room.iter().filter(|one| self.serves(one));
        for occupant in here.filter(|one| sees_jids(at.room, one)) {
            self.push(at, occupant, outgoing.clone());
        }
    }

    /// Sends the join sequence to a client, as of this event (§7.2.2): the occupants' presence, its
    /// self-presence, the history, and the subject.
    fn send_join_sequence(
        &self,
        at: &RoomEventContext,
        own: &Arc<Occupant>,
        history: HistoryRequest,
        is_renamed: bool,
    ) {
        if !self.serves(own) {
            return;
        }

        if let Some(client) = self.router.clients.get(own.stream) {
            client.outbox.enter_room(&at.address.jid(), at.state.index);
        }
        self.push_item(at, own, Item::List(self.presences(at, own, is_renamed)));

        let message_ids = requested_history(at, history);
        if !message_ids.is_empty() {
            self.push_item(at, own, Item::History(message_ids));
        }

        self.push(at, own, subject(at).into());
    }

    /// The presence of all occupants, ending with the client's self-presence.
    fn presences(&self, at: &RoomEventContext, own: &Arc<Occupant>, is_renamed: bool) -> List {
        // The list is generated as the client reads it, so it owns everything that it needs.
        let address = at.address.clone();
        let room = Arc::clone(at.room);
        let own = Arc::clone(own);
        let jid = address.jid();
        let sees_jid = sees_jids(&room, &own);
        let secret = occupant_id_secret(at.state);

        let others: Vec<_> = room
            .iter()
            .filter(|one| one.serial != own.serial && is_broadcast(&room, one))
            .cloned()
            .collect();
        let codes = self_presence_codes(&room, is_renamed);

        let all = others.into_iter().chain([Arc::clone(&own)]);
        Box::new(all.map(move |occupant| {
            let id = occupant_id(&secret, &jid, &occupant.session.bare);
            let is_own = occupant.serial == own.serial;
            let presence = Presence {
                address: &address,
                occupant: &occupant,
                id: &id,
                is_available: true,
                payload: &occupant.presence,
                codes: if is_own { &codes } else { &[] },
                new_nick: None,
                cause: &Cause::default(),
            };
            Outgoing::from(presence.write(sees_jid, is_own))
        }))
    }
}

/// The numbers of the newest messages that a joining client has asked for, oldest first.
fn requested_history(at: &RoomEventContext, request: HistoryRequest) -> Vec<u64> {
    let newest_first = at.room.retained_history(&at.state.messages).rev();
    let mut message_ids: Vec<u64> = newest_first
        .filter(|message| message.at >= request.since)
        .take(request.max_messages as usize)
        .map(|message| message.id)
        .collect();
    message_ids.reverse();
    message_ids
}

/// The status codes for a joining client: the room is non-anonymous (100), it has just been created
/// (201), or the service has changed the requested nickname (210).
fn self_presence_codes(room: &Room, is_renamed: bool) -> Vec<u16> {
    let codes = [
        shows_jids(room).then_some(100),
        room.is_locked.then_some(201),
        is_renamed.then_some(210),
    ];
    codes.into_iter().flatten().collect()
}

/// The status codes that say why an occupant has left.
fn leave_codes(reason: LeaveReason) -> &'static [u16] {
    match reason {
        LeaveReason::Left => &[],
        LeaveReason::NodeGone | LeaveReason::Unreachable => &[333],
        LeaveReason::Kicked => &[307],
        LeaveReason::Banned => &[301],
        LeaveReason::NoLongerMember => &[321],
        LeaveReason::MembersOnly => &[322],
    }
}

/// The status codes that announce a configuration change (§10.2.1).
fn config_change_codes(before: &Settings, now: &Settings) -> Vec<u16> {
    let mut codes = Vec::new();
    if before.log_enabled != now.log_enabled {
        codes.push(if now.log_enabled { 170 } else { 171 });
    }
    if before.can_anyone_discover_jid != now.can_anyone_discover_jid {
        codes.push(if now.can_anyone_discover_jid {
            172
        } else {
            173
        });
    }

    // Status 104 stands for any other change.
    let explained = Settings {
        log_enabled: now.log_enabled,
        can_anyone_discover_jid: now.can_anyone_discover_jid,
        ..before.clone()
    };
    if explained != *now {
        codes.push(104);
    }
    codes
}

/// A message from the room itself.
fn message(address: &Address) -> Element {
    Element::new("message", ns::CLIENT)
        .with_attr("type", "groupchat")
        .with_attr("from", address.jid().to_string())
}

pub(super) fn status_message(address: &Address, code: u16) -> Element {
    let x = Element::new("x", ns::MUC_USER).with_child(status(code));
    message(address).with_child(x)
}

/// The subject is always sent, even if it is empty (§7.2.15).
fn subject(at: &RoomEventContext) -> Element {
    let element = Element::new("subject", ns::CLIENT);
    let Some(subject) = &at.room.subject else {
        return message(at.address).with_child(element);
    };

    let by = subject.by.clone();
    let from = Jid::new(at.address.jid(), by).to_string();
    let delay = Element::new("delay", ns::DELAY)
        .with_attr("from", at.address.jid().to_string())
        .with_attr("stamp", subject.at.to_stamp());
    let text = element.with_text(&*subject.text);
    let message = message(at.address).with_attr("from", from);
    message.with_child(text).with_child(delay)
}

/// The presence that tells an occupant that the room has been destroyed (§10.9).
fn destroyed(at: &RoomEventContext, occupant: &Occupant) -> Element {
    let item = Element::new("item", ns::MUC_USER)
        .with_attr("affiliation", "none")
        .with_attr("role", "none");

    let reason = at.cause.reason.as_deref();
    let reason = reason.map(|text| Element::new("reason", ns::MUC_USER).with_text(text));
    let alternative = at.cause.alternative.as_ref().map(ToString::to_string);
    let password = at.cause.password.as_ref();
    let password =
        password.map(|one| Element::new("password", ns::MUC_USER).with_text(one.expose()));
    let destroy = Element::new("destroy", ns::MUC_USER)
        .with_optional_attr("jid", alternative)
        .with_children(password)
        .with_children(reason);

    let x = Element::new("x", ns::MUC_USER);
    let from = Jid::new(at.address.jid(), Some(occupant.nick.clone()));
    Element::new("presence", ns::CLIENT)
        .with_attr("type", "unavailable")
        .with_attr("from", from.to_string())
        .with_child(x.with_child(item).with_child(destroy))
}
