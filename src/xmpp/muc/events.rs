//! Delivers room events to the clients of this node, in log order.

use std::cell::LazyCell;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid, Resource};
use hearth_service::Service;
use hearth_service::rooms::{occupant_id, occupant_id_secret};
use hearth_state::affiliations::Affiliation;
use hearth_state::rooms::{
    Address, Cause, GroupchatMessage, HistoryRequest, LeaveReason, Occupant, Room, RoomEvent,
    Settings,
};
use hearth_state::{Event, State};
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText};

use super::current;
use super::occupant::{
    Presence, actor_and_reason, id_element, is_broadcast, sees_jids, shows_jids, status,
};
use crate::catch_up::{Change, OccupantKey, Topic, Update};
use crate::delivery::outbox::{Item, List, Outgoing};
use crate::delivery::stanzas::room_message;
use crate::routing::router::Router;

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
                    codes: codes(*reason),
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
            RoomEvent::AffiliationChanged(user, affiliation) => {
                self.broadcast_affiliation(at, user, *affiliation);
            }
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
    fn serves(&self, occupant: &Occupant) -> bool {
        occupant.node == self.service.own_node() || occupant.is_remote() && self.router.is_gateway
    }

    fn push(&self, at: &RoomEventContext, occupant: &Occupant, outgoing: Outgoing) {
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

    /// Sends an archived message to the local occupants. Remote ones get it from the queue of their link.
    fn broadcast_archived(&self, at: &RoomEventContext, text: StanzaText) {
        let outgoing = Outgoing::to_client(Arc::new(text));
        for one in at
            .room
            .iter()
            .filter(|one| one.node == self.service.own_node())
        {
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
            let x = Element::new("x", ns::MUC_USER).with_child(status(*code));
            self.broadcast_to_room(at, message(at.address).with_child(x));
        }
    }

    /// Broadcasts an occupant's presence to the room and to the occupant, who may have left.
    fn broadcast_occupant_presence(
        &self,
        at: &RoomEventContext,
        occupant: &Occupant,
        appearance: &PresenceDetails,
    ) {
        let secret = occupant_id_secret(at.state);
        let id = occupant_id(&secret, &at.address.jid(), &occupant.session.bare);
        let presence = Presence {
            address: at.address,
            occupant,
            id: &id,
            is_available: !appearance.is_gone,
            payload: match !appearance.is_gone || appearance.has_leave_status {
                true => &occupant.presence,
                false => "",
            },
            codes: appearance.codes,
            new_nick: appearance.new_nick,
            cause: at.cause,
        };
        if appearance.is_gone && self.serves(occupant) {
            self.push(at, occupant, presence.write(true, true).into());
        }
        // While another client of the user holds the nickname, the others see no departure.
        let stays = || at.room.with_nick(&occupant.nick).next().is_some();
        if appearance.is_gone && (stays() || at.is_repeated_later(occupant, true)) {
            return;
        }
        let mut written: [Option<Outgoing>; 3] = [None, None, None];
        let updates = [false, true]
            .map(|sees_jid| LazyCell::new(move || self.update(at, occupant, appearance, sees_jid)));
        let others = at.room.iter().filter(|one| self.serves(one));
        // A leaving client was notified above. A joining one gets its own presence at the end of
        // the occupant list.
        let skip_self = appearance.is_gone || appearance.is_new;
        for one in others.filter(|one| !skip_self || one.serial != occupant.serial) {
            let is_own = one.session.bare == occupant.session.bare && one.nick == occupant.nick;
            if !is_own && !is_broadcast(at.room, occupant) {
                continue;
            }
            let sees_jid = sees_jids(at.room, one);
            let kind = if is_own { 2 } else { usize::from(sees_jid) };
            let outgoing =
                written[kind].get_or_insert_with(|| presence.write(sees_jid, is_own).into());
            if is_own || one.is_remote() {
                self.push(at, one, outgoing.clone());
            } else if let Some(client) = self.router.clients.get(one.stream) {
                client.outbox.push_update(&updates[kind], outgoing.clone());
            }
        }
    }

    /// A client that is behind sees a change of nickname as a departure and an arrival.
    fn update(
        &self,
        at: &RoomEventContext,
        occupant: &Occupant,
        appearance: &PresenceDetails,
        sees_jid: bool,
    ) -> Update {
        let (rooms, nick, user) = (&at.before.rooms, &occupant.nick, &occupant.session.bare);
        let room = rooms.get(&at.address.service, &at.address.room);
        let affiliation =
            room.and_then(|room| room.affiliations.effective(user, at.before.groups.of(user)));
        let was_taken = || {
            room.is_some_and(|room| room.with_nick(nick).next().is_some())
                || rooms.lost_occupant(at.address, nick).is_some()
        };
        let change = match appearance.is_gone {
            _ if sees_jid && affiliation != occupant.affiliation => Change::Lasting,
            true => Change::Removed,
            false if was_taken() => Change::Modified,
            false => Change::Added,
        };
        let topic = at.topic(occupant, sees_jid);
        let update = self.router.journal.update(at.state, topic, change);
        update.with_details(!appearance.codes.is_empty() && appearance.new_nick.is_none())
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
        let id = occupant_id(&secret, &from.bare, &message.from.bare);
        let in_archive = self.service.archive.ids(at.state).of(message.id);
        // Moderators need a stanza id for every message with a body, even one that is not archived.
        let in_archive = (!is_transient || !message.body.is_empty()).then_some(in_archive);
        let text = room_message(&from, stanza, in_archive, &[id_element(&id)]);
        self.introduce_author(at, message);
        self.broadcast_archived(at, text);
    }

    /// Sends the author's presence to the clients that have missed it. They need it to tell who has the nickname.
    fn introduce_author(&self, at: &RoomEventContext, message: &GroupchatMessage) {
        let mut holders = at.room.with_nick(&message.nick);
        let Some(author) =
            holders.find(|one| one.session == message.from && is_broadcast(at.room, one))
        else {
            return;
        };
        let forms = [false, true].map(|sees_jid| {
            let entry = self.router.journal.missed(&at.topic(author, sees_jid))?;
            let write =
                move || Outgoing::from(current::available(at.state, at.address, author, sees_jid));
            Some((entry, LazyCell::new(write)))
        });
        for one in at
            .room
            .iter()
            .filter(|one| one.node == self.service.own_node())
        {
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
        self.broadcast_archived(at, text);
    }

    /// Announces an affiliation change of a user who is not in the room to the occupants who may
    /// see real JIDs.
    fn broadcast_affiliation(
        &self,
        at: &RoomEventContext,
        user: &BareJid,
        affiliation: Option<Affiliation>,
    ) {
        let item = Element::new("item", ns::MUC_USER)
            .with_attr(
                "affiliation",
                affiliation.map_or("none", Affiliation::as_str),
            )
            .with_attr("jid", user.to_string())
            .with_attr("role", "none")
            .with_children(actor_and_reason(at.cause));
        let x = Element::new("x", ns::MUC_USER).with_child(item);
        let message =
            Element::new("message", ns::CLIENT).with_attr("from", at.address.jid().to_string());
        let outgoing = Outgoing::from(message.with_child(x));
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
        let message_ids = at
            .room
            .history
            .iter()
            .rev()
            .filter(|one| one.at >= history.since);
        let mut message_ids: Vec<u64> = message_ids
            .take(history.max_messages as usize)
            .map(|one| one.id)
            .collect();
        message_ids.reverse();
        if !message_ids.is_empty() {
            self.push_item(at, own, Item::History(message_ids));
        }
        self.push(at, own, subject(at).into());
    }

    /// The presence of all occupants, ending with the client's self-presence.
    fn presences(&self, at: &RoomEventContext, own: &Arc<Occupant>, is_renamed: bool) -> List {
        let (address, room, own) = (at.address.clone(), Arc::clone(at.room), Arc::clone(own));
        let (jid, sees_jid) = (address.jid(), sees_jids(&room, &own));
        let secret = occupant_id_secret(at.state);
        let others: Vec<_> = room
            .iter()
            .filter(|one| one.serial != own.serial && is_broadcast(&room, one))
            .cloned()
            .collect();
        let flags = [
            (shows_jids(&room), 100),
            (room.is_locked, 201),
            (is_renamed, 210),
        ];
        let codes: Vec<u16> = flags
            .iter()
            .filter(|(is_set, _)| *is_set)
            .map(|(_, code)| *code)
            .collect();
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

fn codes(reason: LeaveReason) -> &'static [u16] {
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
    let is_log = before.log_enabled != now.log_enabled;
    let log = is_log.then_some(if now.log_enabled { 170 } else { 171 });
    let is_open = now.can_anyone_discover_jid;
    let addresses = before.can_anyone_discover_jid != is_open;
    let addresses = addresses.then_some(if is_open { 172 } else { 173 });
    let others = Settings {
        log_enabled: now.log_enabled,
        can_anyone_discover_jid: is_open,
        ..before.clone()
    };
    let others = (others != *now).then_some(104);
    log.into_iter().chain(addresses).chain(others).collect()
}

/// A message from the room itself.
fn message(address: &Address) -> Element {
    Element::new("message", ns::CLIENT)
        .with_attr("type", "groupchat")
        .with_attr("from", address.jid().to_string())
}

/// The subject is always sent, even if it is empty (§7.2.15).
fn subject(at: &RoomEventContext) -> Element {
    let (room, element) = (at.room, Element::new("subject", ns::CLIENT));
    let Some(subject) = &room.subject else {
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
