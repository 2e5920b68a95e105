//! The new node's side of a handover: proposes the move, then waits for the state from the old
//! node.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use hearth_base::jid::Jid;
use hearth_base::panics::{Protocol, contain};
use hearth_service::rosters::visibility::watched;
use hearth_state::sessions::{self, SessionRef};
use tokio::time::sleep;
use uuid::Uuid;

use super::record::HandoverRecord;
use super::{HandoverMessage, report_lost, send_handover_message};
use crate::connection::channel::StreamEnd;
use crate::delivery::stanzas::unavailable;
use crate::pubsub::notifications::due;
use crate::server::Server;
use crate::session::Session;
use crate::session::clients::{BoundClient, Client, RegisteredClient};
use crate::session::progress::InFlight;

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
    let (runtime, server) = (&server.node.runtime, Arc::clone(server));
    runtime.spawn(async move {
        let _permit = server.handovers.takeover_permits.acquire().await;
        let state = server.service.local();
        let session = state.sessions.get(&named.jid);
        let is_match =
            |one: &&Arc<sessions::Session>| one.serial == named.serial && one.node == from;
        if let Some(session) = session
            .filter(is_match)
            .filter(|_| !server.node.is_stopping())
        {
            let taking = move_session_here(Arc::clone(&server), Arc::clone(session));
            let _ = contain(Protocol::Client, taking).await; // a panic has been recorded
        }
    });
}

async fn move_session_here(
    server: Arc<Server>,
    session: Arc<sessions::Session>,
) -> Option<Arc<Client>> {
    let (stream, jid) = (session.stream, session.jid.clone());
    let registered = server.router.clients.add_moving(&session)?;
    let encoded = server.handovers.expect_session(stream);
    let moved = server.service.sessions.move_session(&session).await;
    let arrived = match &moved {
        Ok(()) => tokio::select! {
            biased;
            encoded = encoded => encoded.ok(),
            () = session_ended(&registered) => None,
            () = server.service.messages.wait_unreachable(session.node) => None,
            () = sleep(STATE_TRANSFER_TIMEOUT) => None,
        },
        Err(_) => None,
    };
    server.handovers.forget(stream);
    let record = arrived.and_then(|encoded| HandoverRecord::decode(&encoded));
    match (record, moved) {
        (Some(record), _) => Some(restore_session(&server, &session, registered, record).await),
        // The session has already moved on, and the next node will end it.
        (None, Ok(())) if registered.departure.get().is_some() => None,
        (None, Ok(())) => {
            report_lost(&jid, "its state did not arrive from its last node");
            // It is unknown what the client has received. Its messages remain in the replicated
            // state.
            server
                .service
                .sessions
                .lose_session(jid, session.serial)
                .await;
            None
        }
        (None, Err(_)) => None,
    }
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
    let (interest, directed_senders) = (
        record.interest.take(),
        std::mem::take(&mut record.directed_senders),
    );
    let (mut progress, mut position) = record.unpack(&client, &server.handovers.texts);
    let (own, state) = (&session.jid.bare, server.service.local());
    if let Some(next) = position.next_contact.take() {
        let contacts = server.presence.contacts(&state, own);
        client
            .outbox
            .send_presence_of(Box::new(contacts.skip_while(move |one| *one < next)));
    }
    client
        .outbox
        .edit_position(|here| here.restore(&server.router.journal, position, state.index));
    let restore = |interest| {
        server
            .pubsub
            .interests
            .lock()
            .restore(own, client.stream, interest)
    };
    let restored = interest.map(restore).transpose();
    let gained = restored.unwrap_or_else(|interest| {
        progress.interest = Some(interest);
        None
    });
    if let Some(gained) = gained.flatten() {
        let publishers = Box::new(watched(&state, server.service.domain(), own));
        let missed = due(&server.service, own, gained, publishers);
        client.outbox.push_notifications(Box::new(missed));
    }
    directed_senders
        .iter()
        .for_each(|sender| restore_directed_presence(server, sender, &client));
    spawn_detached(server, session, registered, progress);
    let arrived = HandoverMessage::Arrived(client.stream);
    send_handover_message(server, session.node, &arrived).await;
    client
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
    let unspecified = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
    let session = Session::new(Arc::clone(server), user, unspecified, bound);
    session.spawn(None, progress);
}
