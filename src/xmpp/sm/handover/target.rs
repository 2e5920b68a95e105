//! The new node's side of a handover: proposes the move, then waits for the state from the old
//! node.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use hearth_base::jid::Jid;
use hearth_service::ServiceError;
use hearth_service::rosters::visibility::watched;
use hearth_state::sessions::{self, Named};
use tokio::time::sleep;
use uuid::Uuid;

use super::Word;
use super::record::Record;
use crate::connection::channel::Stop;
use crate::presence::unavailable;
use crate::pubsub::due;
use crate::server::Server;
use crate::session::Session;
use crate::session::clients::{Bound, Client, Listed};
use crate::session::progress::Progress;

/// How long to wait for the session state from the old node.
const PATIENCE: Duration = Duration::from_secs(5);

/// Resolves if an incoming session ends with an error. Never resolves if it moves on to another
/// node first.
async fn over(client: &Client) {
    if !matches!(client.outbox.ended().await, Stop::Error(_)) {
        std::future::pending::<()>().await;
    }
}

impl Server {
    /// Takes over a session from another node, so that its client can resume it here. `None` if
    /// that fails, in which case the session may have ended.
    pub async fn take_over(
        self: &Arc<Self>,
        session: &Arc<sessions::Session>,
    ) -> Option<Arc<Client>> {
        // Spawned, because the caller may be cancelled in the meantime.
        let taking = Arc::clone(self).take(Arc::clone(session));
        self.runtime.spawn(taking).await.ok().flatten()
    }

    /// Takes over a session from a node that is shutting down.
    pub(super) fn rescue(self: &Arc<Self>, from: Uuid, named: Named) {
        let server = Arc::clone(self);
        self.runtime.spawn(async move {
            let _place = server.handovers.places.acquire().await;
            let state = server.service.local();
            let session = state.sessions.get(&named.jid);
            let is_it =
                |one: &&Arc<sessions::Session>| one.serial == named.serial && one.node == from;
            if let Some(session) = session.filter(is_it).filter(|_| !server.is_stopping()) {
                Arc::clone(&server).take(Arc::clone(session)).await;
            }
        });
    }

    async fn take(self: Arc<Self>, session: Arc<sessions::Session>) -> Option<Arc<Client>> {
        let (stream, jid) = (session.stream, session.jid.clone());
        let listed = self.clients.add_moving(&session)?;
        let whole = self.handovers.whole(stream);
        let moved = self.service.move_session(&session).await;
        let arrived = match &moved {
            Ok(()) => tokio::select! {
                biased;
                whole = whole => whole.ok(),
                () = over(&listed) => None,
                () = self.service.lost(session.node) => None,
                () = sleep(PATIENCE) => None,
            },
            Err(_) => None,
        };
        self.handovers.forget(stream);
        let record = arrived.and_then(|whole| Record::decode(&whole));
        match (record, moved) {
            (Some(record), _) => Some(self.go_on(&session, listed, record).await),
            // The session has already moved on, and the next node will end it.
            (None, Ok(())) if listed.departure.get().is_some() => None,
            (None, Ok(())) => {
                // It is unknown what the client has received. Its messages remain in the replicated
                // state.
                self.service.lose_session(jid, session.serial).await;
                None
            }
            (None, Err(error)) => {
                if matches!(error, ServiceError::Unavailable(_)) {
                    self.service.abandon_session(jid, stream).await;
                }
                None
            }
        }
    }

    /// Restores the session on this node, detached until its client resumes it.
    async fn go_on(
        self: &Arc<Self>,
        session: &sessions::Session,
        listed: Listed,
        mut record: Record,
    ) -> Arc<Client> {
        // Events are only dispatched to the client once the dispatcher has seen the move.
        self.all_told().await;
        let client = Arc::clone(&listed);
        let (interest, shown) = (record.interest.take(), std::mem::take(&mut record.shown));
        let mut progress = record.unpack(&client);
        let own = &session.jid.bare;
        let restore = |interest| self.interests.lock().restore(own, client.stream, interest);
        let restored = interest.map(restore).transpose();
        let gained = restored.unwrap_or_else(|interest| {
            progress.interest = Some(interest);
            None
        });
        if let Some(gained) = gained.flatten() {
            let people = Box::new(watched(&self.service.local(), own));
            let missed = due(&self.service, own, gained, people);
            client.outbox.push_notifications(Box::new(missed));
        }
        shown
            .iter()
            .for_each(|sender| self.keep_shown(sender, &client));
        self.begin_asleep(session, listed, progress);
        let arrived = Word::Arrived(client.stream);
        self.tell_node_of(session.node, &arrived).await;
        client
    }

    /// Restores directed presence from a sender that may have gone offline in the meantime.
    fn keep_shown(&self, sender: &Jid, client: &Client) {
        self.directed.add(sender, client.stream, &self.clients);
        if self.service.local().sessions.get(sender).is_none() {
            self.directed.remove(sender, client.stream);
            client.outbox.push(unavailable(sender).into());
        }
    }

    fn begin_asleep(
        self: &Arc<Self>,
        session: &sessions::Session,
        client: Listed,
        progress: Progress,
    ) {
        let bound = Bound {
            client,
            jid: session.jid.clone(),
            serial: session.serial,
        };
        let Some(user) = session.jid.bare.localpart() else {
            return; // every session has a user
        };
        // The client's address is set when it resumes.
        let nowhere = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
        let session = Session::new(Arc::clone(self), user, nowhere, bound);
        self.runtime.spawn(session.run(None, progress));
    }
}
