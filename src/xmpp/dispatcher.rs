//! Dispatches state machine events to the clients on this node, in log order.
//!
//! It never waits for a client, because the node cannot apply entries while the dispatcher is
//! blocked.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use hearth_service::{Update, Updates};
use hearth_state::sessions::{EndReason, Session};
use hearth_state::{Event, State};
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText, StreamCondition, StreamError};

use crate::delivery::PushId;
use crate::delivery::outbox::Outgoing;
use crate::delivery::stanzas;
use crate::muc::RoomEventContext;
use crate::presence;
use crate::presence::Transition;
use crate::server::Server;

/// After this many events, the clients on the same thread get a turn to write what was queued for them.
const EVENTS_PER_TURN: usize = 128;

/// Dispatches events until the node stops.
pub(crate) async fn run(server: Arc<Server>, mut updates: Updates) {
    let state = server.service.local();
    server
        .interests
        .lock()
        .set_next(state.pubsub.payloads().end);
    server.set_dispatched(state.index);
    let mut before = state;
    while let Some(update) = updates.recv().await {
        match update {
            Update::Applied { events, state } => {
                server.dispatch_events(&before, &state, &events).await;
                server
                    .interests
                    .lock()
                    .set_next(state.pubsub.payloads().end);
                server.set_dispatched(state.index);
                before = state;
            }
            Update::Replaced(state) => {
                tracing::warn!(
                    "this node installed a snapshot, so its XMPP clients must reconnect"
                );
                let error = StreamError::new(StreamCondition::Reset);
                server.clients.end_all(
                    &error.with_text(
                        "this node has resynchronized with its cluster; please reconnect",
                    ),
                );
                server.interests.lock().clear();
                server.links.wake_all();
                server.follow_link_owner(&state);
                server.set_dispatched(state.index);
                before = state;
            }
        }
    }
}

impl Server {
    async fn dispatch_events(&self, before: &State, state: &State, events: &[(u64, Event)]) {
        self.follow_link_owner(state);
        self.follow_domain_rules(before, state, events);
        for (at, (index, event)) in events.iter().enumerate() {
            if at % EVENTS_PER_TURN == EVENTS_PER_TURN - 1 {
                tokio::task::yield_now().await;
            }
            let id = PushId { index: *index, at };
            self.dispatch_event(state, event, id, &events[at + 1..]);
            self.notify_components(before, state, event);
            self.notify_servers(before, state, (*index, event));
            self.apply_privacy_lists(
                Transition {
                    before,
                    after: state,
                },
                event,
            );
        }
    }

    fn dispatch_event(&self, state: &State, event: &Event, id: PushId, later: &[(u64, Event)]) {
        match event {
            Event::SessionReplaced(session) => {
                if let Some(client) = self.local_client(session) {
                    client.is_replaced.store(true, Ordering::Relaxed);
                    client.outbox.end(StreamCondition::Conflict);
                }
            }
            Event::SessionMoved { before, session } => self.relocate(before, session),
            Event::SessionEnded { session, reason } => {
                self.end_session(session, *reason);
                self.unregister_interest(session);
                let unavailable = stanzas::unavailable(&session.jid);
                self.end_directed_presence(&session.jid, &unavailable);
                if session.presence.available {
                    self.broadcast_presence(state, session, unavailable);
                }
            }
            Event::PresenceChanged { before, session }
                if before.presence.available || session.presence.available =>
            {
                let presence = presence::write(state, session);
                if !session.presence.available {
                    self.end_directed_presence(&session.jid, &presence);
                }
                match (before.presence.available, session.presence.available) {
                    (false, true) => self.register_interest(state, session),
                    (true, false) => self.unregister_interest(session),
                    _ => {}
                }
                self.broadcast_presence(state, final_form(state, session, later), presence);
            }
            Event::RosterChanged {
                owner,
                contact,
                previous: had,
            } => {
                self.push_roster_item(state, owner, contact, id, later);
                self.notify_subscription_change(state, owner, contact, *had);
            }
            Event::Subscription {
                from,
                to,
                stanza,
                children,
            } => self.deliver_subscription(state, (from, to), *stanza, children.as_deref()),
            Event::Regrouped(regrouping) => self.notify_group_change(state, regrouping, id),
            Event::BlocksChanged {
                owner,
                blocked,
                unblocked,
            } => self.push_blocklist_changes(state, owner, (blocked, unblocked), id),
            Event::PrivacyChanged { owner, edited } => {
                self.push_privacy_lists(state, owner, edited, id)
            }
            Event::Message(sent) => self.deliver_message(state, sent),
            Event::OfflineMessagesReady { session, messages } => {
                self.deliver_offline_messages(session, messages)
            }
            Event::MessageRefused {
                session,
                message,
                refusal,
            } => self.bounce_message(session, message, refusal),
            Event::Room {
                address,
                room,
                event,
                cause,
            } => {
                let at = RoomEventContext {
                    state,
                    address,
                    room,
                    cause,
                    index: id.index,
                    later: &later[..later.partition_point(|(index, _)| *index == id.index)],
                };
                self.deliver_room_event(&at, event);
            }
            Event::PubSub(notice) => self.dispatch_pubsub_event(state, notice, id, later),
            Event::VcardChanged(user) => self.notify_vcard_change(state, user, id, later),
            Event::AvatarChanged(user) => self.broadcast_avatar_change(state, user),
            Event::PushDue => self.push_due.notify_one(),
            Event::Broadcast { subject, text } => self.broadcast(subject.as_deref(), text),
            _ => {}
        }
    }

    fn end_session(&self, session: &Arc<Session>, reason: EndReason) {
        let Some(client) = self.local_client(session) else {
            return;
        };
        let _ = client.ended.set(Arc::clone(session)); // a session ends only once
        client.outbox.end(match reason {
            EndReason::NotAuthorized => StreamCondition::NotAuthorized,
            EndReason::Conflict => StreamCondition::Conflict,
            EndReason::Closed | EndReason::NodeGone => StreamCondition::Reset,
        });
    }

    /// A headline message from the server to its clients.
    pub(crate) fn announcement(&self, subject: Option<&str>, text: &str) -> Outgoing {
        let subject = subject.map(|text| Element::new("subject", ns::CLIENT).with_text(text));
        let message = Element::new("message", ns::CLIENT)
            .with_attr("from", self.service.domain().as_str())
            .with_attr("type", "headline")
            .with_children(subject)
            .with_child(Element::new("body", ns::CLIENT).with_text(text));
        Outgoing::new(Arc::new(StanzaText::new(message)))
    }

    /// Sends an announcement to every session, available or not.
    fn broadcast(&self, subject: Option<&str>, text: &str) {
        let outgoing = self.announcement(subject, text);
        let all = self.clients.all().into_iter();
        for client in all.filter(|one| one.is_local.load(Ordering::Relaxed)) {
            client.outbox.push(outgoing.clone());
        }
    }
}

/// A session as it is at the end of the batch, or as it was when it ended. All its presence in the batch
/// then passes the same privacy list, so nobody sees it arrive without seeing it leave.
fn final_form<'s>(
    state: &'s State,
    session: &'s Session,
    later: &'s [(u64, Event)],
) -> &'s Session {
    let ended = || {
        later.iter().find_map(|(_, event)| match event {
            Event::SessionEnded { session: ended, .. } if ended.serial == session.serial => {
                Some(ended)
            }
            _ => None,
        })
    };
    let last = state.sessions.latest(session).or_else(ended);
    last.map_or(session, |last| last)
}
