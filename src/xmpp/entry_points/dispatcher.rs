//! Dispatches state machine events to the clients on this node, in log order.
//!
//! It never waits for a client, because the node cannot apply entries while the dispatcher is
//! blocked.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use hearth_service::properties::FEDERATION_IS_OPEN;
use hearth_service::{Update, Updates};
use hearth_state::sessions::{EndReason, Session};
use hearth_state::{Event, State};
use hearth_xml::{StanzaText, StreamCondition, StreamError};

use crate::entry_points::components;
use crate::foundations::catch_up::Change;
use crate::foundations::catch_up::groups::record_group_changes;
use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::delivery::{PushId, stanzas};
use crate::foundations::server::Server;
use crate::foundations::sm::handover;
use crate::protocols::muc::affiliation_notices;
use crate::protocols::muc::events::RoomEventContext;
use crate::protocols::presence::Transition;
use crate::protocols::{blocking, message, presence, roster};

/// After this many events, the clients on the same thread get a turn to write what was queued for them.
const EVENTS_PER_TURN: usize = 128;

/// Whether the dispatcher has work for a batch of log entries. It does not get the other batches, so
/// this must cover everything that it reads from the state without an event.
pub fn needs_dispatch(before: &State, after: &State, events: &[(u64, Event)]) -> bool {
    let link_owner = |state: &State| state.link_owner().map(|owner| owner.incarnation);
    let has_work = |(_, event): &(u64, Event)| match event {
        Event::UserCreated(_) => false,
        Event::PropertyChanged(_) => {
            FEDERATION_IS_OPEN.get(before) != FEDERATION_IS_OPEN.get(after)
        }
        _ => true,
    };
    events.iter().any(has_work)
        || link_owner(before) != link_owner(after)
        || before.pubsub.payloads().end != after.pubsub.payloads().end
        || affiliation_notices::are_due(before, after)
}

/// Dispatches events until the node stops.
pub(crate) async fn run(server: Arc<Server>, mut updates: Updates) {
    mark_dispatched(&server, &server.service.local());

    while let Some(update) = updates.queue.recv().await {
        match update {
            Update::Applied {
                events,
                before,
                state,
            } => {
                dispatch_events(&server, &before, &state, &events).await;
                mark_dispatched(&server, &state);
            }
            Update::Replaced(state) => reset_after_snapshot(&server, &state),
        }
    }
}

/// Records that all events up to this state have been dispatched.
fn mark_dispatched(server: &Server, state: &State) {
    let next_payload = state.pubsub.payloads().end;
    server.pubsub.interests.lock().set_next(next_payload);
    server.node.set_dispatched(state.index);
}

/// Ends all sessions, because the events of the entries that a snapshot has replaced are missing.
fn reset_after_snapshot(server: &Server, state: &State) {
    tracing::warn!("this node installed a snapshot, so its XMPP clients must reconnect");
    let error = StreamError::new(StreamCondition::Reset)
        .with_text("this node has resynchronized with its cluster; please reconnect");
    server.router.clients.end_all(&error);
    server.pubsub.interests.lock().clear();

    server.router.components.wake_all();
    server.federation.follow_link_owner(state);
    server.node.set_dispatched(state.index);
}

/// Dispatches the events of one batch of log entries to clients, components and other servers.
async fn dispatch_events(server: &Server, before: &State, state: &State, events: &[(u64, Event)]) {
    server.federation.follow_link_owner(state);
    server.federation.follow_domain_rules(before, state, events);
    record_group_changes(&server.router, [before, state], events);

    let states = Transition {
        before,
        after: state,
    };
    let changes_contacts = events
        .iter()
        .any(|(_, event)| matches!(event, Event::Regrouped(_) | Event::RosterChanged { .. }));

    for (at, (index, event)) in events.iter().enumerate() {
        if at % EVENTS_PER_TURN == EVENTS_PER_TURN - 1 {
            tokio::task::yield_now().await;
        }

        let id = PushId { index: *index, at };
        dispatch_event(server, states, event, id, &events[at + 1..]);

        // The broadcast of unavailable presence goes by the state after the batch, so it misses
        // the contacts that the same batch has removed.
        if let Event::SessionEnded { session, .. } = event
            && changes_contacts
            && session.presence.available
        {
            server
                .presence
                .notify_former_watchers(before, state, session);
        }
        if let Event::SharedBookmarksChanged(change) = event {
            server.pubsub.notify_shared_bookmarks(before, state, change);
        }

        components::notify_components(&server.router, before, state, event);
        server
            .federation
            .notify_servers(before, state, (*index, event));
        server.presence.apply_privacy_lists(states, event);
    }

    affiliation_notices::send(&server.rooms, before, state);
}

/// Notifies this node's clients of one event. `later` has the remaining events of the batch.
fn dispatch_event(
    server: &Server,
    states: Transition<'_>,
    event: &Event,
    id: PushId,
    later: &[(u64, Event)],
) {
    let state = states.after;
    match event {
        Event::SessionReplaced(session) => {
            if let Some(client) = server.router.local_client(session) {
                client.is_replaced.store(true, Ordering::Relaxed);
                client.outbox.end(StreamCondition::Conflict);
            }
        }
        Event::SessionMoved { before, session } => handover::relocate(server, before, session),
        Event::SessionEnded { session, reason } => {
            end_session(server, session, *reason);
            announce_session_end(server, state, session);
        }
        Event::PresenceChanged { before, session }
            if before.presence.available || session.presence.available =>
        {
            announce_presence(server, state, before, session, later);
        }

        Event::RosterChanged {
            owner,
            contact,
            previous,
        } => {
            roster::push_roster_item(
                &server.router,
                [states.before, state],
                owner,
                contact,
                id,
                later,
            );
            server
                .presence
                .notify_subscription_change(state, owner, contact, *previous);
        }
        Event::Subscription {
            from,
            to,
            stanza,
            children,
        } => server
            .presence
            .deliver_subscription(state, (from, to), *stanza, children.as_deref()),
        Event::BlocksChanged {
            owner,
            blocked,
            unblocked,
        } => {
            blocking::push_blocklist_changes(&server.router, state, owner, (blocked, unblocked), id)
        }
        Event::PrivacyChanged { owner, edited } => {
            blocking::push_privacy_lists(&server.router, state, owner, edited, id)
        }

        Event::Message(sent) => message::deliver_message(&server.router, state, sent),
        Event::OfflineMessagesReady { session, messages } => {
            message::deliver_offline_messages(&server.router, session, messages)
        }
        Event::MessageRefused {
            session,
            message,
            refusal,
        } => message::bounce_message(&server.router, session, message, refusal),
        Event::Room {
            address,
            room,
            event,
            cause,
        } => {
            let same_entry = later.partition_point(|(index, _)| *index == id.index);
            let context = RoomEventContext {
                before: states.before,
                state,
                address,
                room,
                cause,
                index: id.index,
                later: &later[..same_entry],
            };
            server.rooms.deliver_room_event(&context, event);
        }

        Event::PubSub(notice) => server
            .pubsub
            .dispatch_pubsub_event(state, notice, id, later),
        Event::VcardChanged(user) => server.pubsub.notify_vcard_change(state, user, id, later),
        Event::AvatarChanged(user) => server.presence.broadcast_avatar_change(state, user),
        Event::PushDue => server.push_due.notify_one(),
        Event::Broadcast { subject, text } => broadcast(server, subject.as_deref(), text),
        _ => {}
    }
}

/// Ends the stream of a session that the cluster has ended, if its client is on this node.
fn end_session(server: &Server, session: &Arc<Session>, reason: EndReason) {
    let Some(client) = server.router.local_client(session) else {
        return;
    };
    let _ = client.ended.set(Arc::clone(session)); // a session ends only once
    client.outbox.end(match reason {
        EndReason::NotAuthorized => StreamCondition::NotAuthorized,
        EndReason::Conflict => StreamCondition::Conflict,
        EndReason::Closed | EndReason::NodeGone => StreamCondition::Reset,
    });
}

/// Sends unavailable presence to everybody who has seen the session available.
fn announce_session_end(server: &Server, state: &State, session: &Arc<Session>) {
    server.pubsub.unregister_interest(session);

    let unavailable = stanzas::unavailable(&session.jid);
    server
        .presence
        .end_directed_presence(&session.jid, &unavailable);
    if session.presence.available {
        server
            .presence
            .broadcast_presence(state, session, unavailable, Change::Removed);
    }
}

/// Broadcasts the new presence of a session that is available, or was `before`.
fn announce_presence(
    server: &Server,
    state: &State,
    before: &Session,
    session: &Arc<Session>,
    later: &[(u64, Event)],
) {
    let presence = presence::write(state, session);
    if !session.presence.available {
        server
            .presence
            .end_directed_presence(&session.jid, &presence);
    }

    let change = match (before.presence.available, session.presence.available) {
        (false, _) => {
            server.pubsub.register_interest(state, session);
            Change::Added
        }
        (true, false) => {
            server.pubsub.unregister_interest(session);
            Change::Removed
        }
        (true, true) => Change::Modified,
    };

    let session = at_end_of_batch(state, session, later);
    server
        .presence
        .broadcast_presence(state, session, presence, change);
}

/// Sends an announcement to every session, available or not.
fn broadcast(server: &Server, subject: Option<&str>, text: &str) {
    let announcement = stanzas::announcement(server.service.domain(), subject, text);
    let outgoing = Outgoing::new(StanzaText::new(announcement).into());

    let all = server.router.clients.all().into_iter();
    for client in all.filter(|one| one.is_local.load(Ordering::Relaxed)) {
        client.outbox.push(outgoing.clone());
    }
}

/// A session as it is at the end of the batch, or as it was when it ended. All its presence in the batch
/// then passes the same privacy list, so nobody sees it arrive without seeing it leave.
fn at_end_of_batch<'s>(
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
