//! The new node's side of a handover: proposes the move, then waits for the state from the old
//! node.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::addresses::ClientAddress;
use hearth_base::jid::{BareJid, Jid};
use hearth_base::panics::{Protocol, contain};
use hearth_service::rosters::visibility::watched;
use hearth_state::State;
use hearth_state::sessions::{self, SessionRef};
use tokio::time::sleep;
use uuid::Uuid;

use super::record::HandoverRecord;
use super::{HandoverMessage, report_lost, send_handover_message};
use crate::foundations::catch_up::position::PositionRecord;
use crate::foundations::connection::channel::StreamEnd;
use crate::foundations::delivery::stanzas::unavailable;
use crate::foundations::server::Server;
use crate::foundations::session::Session;
use crate::foundations::session::clients::{BoundClient, Client, RegisteredClient};
use crate::foundations::session::progress::InFlight;
use crate::protocols::pubsub::interest::Interest;
use crate::protocols::pubsub::notifications::due;

/// How long to wait for the session state from the old node.
const STATE_TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);

/// Resolves if an incoming session ends with an error. Never resolves if it moves on to another
/// node first.
async fn session_ended(client: &Client) {
    if !matches!(client.outbox.ended().await, StreamEnd::Error(_)) {
        std::future::pending::<()>().await;
    }
}

/// Takes over a session from another node, so that its client can resume it here. `None` if
/// that fails, in which case the session may have ended.
pub(crate) async fn take_over(
    server: &Arc<Server>,
    session: &Arc<sessions::Session>,
) -> Option<Arc<Client>> {
    // Spawned, because the caller may be cancelled in the meantime.
    let taking = move_session_here(Arc::clone(server), Arc::clone(session));
    let task = server.node.runtime.spawn(contain(Protocol::Client, taking));
    task.await.ok()?.ok()?
}

/// Takes over a session from a node that is shutting down.
pub(super) fn accept_offer(server: &Arc<Server>, from: Uuid, named: SessionRef) {
    let runtime = &server.node.runtime;
    let server = Arc::clone(server);
    runtime.spawn(async move {
        let _permit = server.handovers.takeover_permits.acquire().await;

        let state = server.service.local();
        let Some(session) = state.sessions.get(&named.jid) else {
            return;
        };
        let is_offered_session = session.serial == named.serial && session.node == from;
        if !is_offered_session || server.node.is_stopping() {
            return;
        }

        let taking = move_session_here(Arc::clone(&server), Arc::clone(session));
        let _ = contain(Protocol::Client, taking).await; // a panic has been recorded
    });
}

async fn move_session_here(
    server: Arc<Server>,
    session: Arc<sessions::Session>,
) -> Option<Arc<Client>> {
    // The old node sends the state as soon as it applies the move, so be ready before proposing it.
    let registered = server.router.clients.add_moving(&session)?;
    let encoded = server.handovers.expect_session(session.stream);

    let moved = server.service.sessions.move_session(&session).await;
    if moved.is_err() {
        server.handovers.forget(session.stream);
        return None;
    }

    let arrived = tokio::select! {
        biased;
        encoded = encoded => encoded.ok(),
        () = session_ended(&registered) => None,
        () = server.service.messages.wait_unreachable(session.node) => None,
        () = sleep(STATE_TRANSFER_TIMEOUT) => None,
    };
    server.handovers.forget(session.stream);
    if let Some(record) = arrived.and_then(|encoded| HandoverRecord::decode(&encoded)) {
        return Some(restore_session(&server, &session, registered, record).await);
    }

    // The session has already moved on, and the next node will end it.
    if registered.departure.get().is_some() {
        return None;
    }

    // It is unknown what the client has received. Its messages remain in the replicated state.
    report_lost(&session.jid, "its state did not arrive from its last node");
    let sessions = &server.service.sessions;
    sessions
        .lose_session(session.jid.clone(), session.serial)
        .await;
    None
}

/// Restores the session on this node, detached until its client resumes it.
async fn restore_session(
    server: &Arc<Server>,
    session: &sessions::Session,
    registered: RegisteredClient,
    mut record: HandoverRecord,
) -> Arc<Client> {
    // Events are only dispatched to the client once the dispatcher has seen the move.
    server.node.wait_until_dispatched().await;

    let client = Arc::clone(&registered);
    let interest = record.interest.take();
    let directed_senders = std::mem::take(&mut record.directed_senders);
    let (mut progress, position) = record.unpack(&client, &server.handovers.texts);

    let user = &session.jid.bare;
    let state = server.service.local();
    restore_position(server, &state, user, &client, position);
    if let Some(interest) = interest {
        restore_interest(server, &state, user, &client, interest, &mut progress);
    }
    for sender in &directed_senders {
        restore_directed_presence(server, sender, &client);
    }

    spawn_detached(server, session, registered, progress);
    let arrived = HandoverMessage::Arrived(client.stream);
    send_handover_message(server, session.node, &arrived).await;
    client
}

/// Restores what the client has yet to catch up on, including the rest of its contacts' presence.
fn restore_position(
    server: &Server,
    state: &Arc<State>,
    user: &BareJid,
    client: &Client,
    mut position: PositionRecord,
) {
    if let Some(next) = position.next_contact.take() {
        let contacts = server.presence.contacts(state, user);
        let remaining = contacts.skip_while(move |contact| *contact < next);
        client.outbox.send_presence_of(Box::new(remaining));
    }

    client
        .outbox
        .edit_position(|here| here.restore(&server.router.journal, position, state.index));
}

/// Restores the client's interest in PubSub notifications, and queues those that it has missed. If
/// the client is not registered for notifications, its session keeps the interest.
fn restore_interest(
    server: &Server,
    state: &Arc<State>,
    user: &BareJid,
    client: &Client,
    interest: Interest,
    progress: &mut InFlight,
) {
    let interests = &server.pubsub.interests;
    let restored = interests.lock().restore(user, client.stream, interest);
    match restored {
        Ok(Some(gained)) => {
            let publishers = Box::new(watched(state, server.service.domain(), user));
            let missed = due(&server.service, user, gained, publishers);
            client.outbox.push_notifications(Box::new(missed));
        }
        Ok(None) => {}
        Err(interest) => progress.interest = Some(interest),
    }
}

/// Restores directed presence from a sender that may have gone offline in the meantime.
fn restore_directed_presence(server: &Server, sender: &Jid, client: &Client) {
    server
        .router
        .directed
        .add(sender, client.stream, &server.router.clients);
    if server.service.local().sessions.get(sender).is_none() {
        server.router.directed.remove(sender, client.stream);
        client.outbox.push(unavailable(sender).into());
    }
}

fn spawn_detached(
    server: &Arc<Server>,
    session: &sessions::Session,
    client: RegisteredClient,
    progress: InFlight,
) {
    let bound = BoundClient {
        client,
        jid: session.jid.clone(),
        serial: session.serial,
    };
    let Some(user) = session.to_username() else {
        return; // every session has a user
    };

    // The client's address is set when it resumes.
    let session = Session::new(Arc::clone(server), user, ClientAddress::Absent, bound);
    session.spawn(None, progress);
}
