//! Periodic maintenance of XMPP sessions, and fencing of sessions when the node loses quorum.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::ids;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_service::{Service, ServiceError, properties};
use hearth_state::sessions::{Activity, Session};
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText, StreamCondition, StreamError};
use tokio::runtime::Handle;
use tokio::time::Instant;

use super::clients::Client;
use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::server::Server;

/// How often sessions are checked. The API shows their last activity with up to this delay.
const SESSION_CHECK_INTERVAL: Duration = Duration::from_secs(10);
const ORPHAN_CHECK_INTERVAL: Duration = Duration::from_secs(5);
const RELAY_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of sessions in one log entry.
const ACTIVITY_BATCH_SIZE: usize = 1000;

/// Starts the worker of the XMPP server on its runtime.
pub(crate) fn start(server: &Arc<Server>, runtime: &Handle) {
    let _inside = runtime.enter();
    let workers = server.service.workers();

    let sessions = Arc::clone(server);
    let worker = Worker::per_node("xmpp-sessions").every(SESSION_CHECK_INTERVAL);
    workers.spawn(worker, move || check_sessions(Arc::clone(&sessions)));

    let orphans = Orphans {
        server: Arc::clone(server),
        seen: BTreeSet::new(),
    };
    workers.spawn(
        Worker::per_node("xmpp-orphans").every(ORPHAN_CHECK_INTERVAL),
        orphans,
    );

    let router = Arc::clone(&server.router);
    workers.spawn(
        Worker::per_node("xmpp-relay").every(RELAY_CHECK_INTERVAL),
        move || {
            router.bounce_unanswered_requests();
            std::future::ready(Ok(Next::Idle))
        },
    );

    runtime.spawn(report_acknowledgements(Arc::clone(server)));
}

/// Closes the sessions of this node that have no client, such as one that was opened after its request had
/// timed out.
struct Orphans {
    server: Arc<Server>,
    /// The serials that the last run found. A client that has just gone closes its own session, with what it
    /// has acknowledged.
    seen: BTreeSet<u64>,
}

impl Task for Orphans {
    async fn run(&mut self) -> RunResult {
        let seen_before = std::mem::take(&mut self.seen);
        let server = &self.server;
        let service = &server.service;

        let orphans = sessions_without_client(server);
        if orphans.is_empty() || server.node.is_stopping() {
            return Ok(Next::Idle);
        }

        // Without a quorum, no client could have closed its session since the last run.
        let state = service.read().await?;
        for orphan in orphans {
            let is_unchanged = state
                .sessions
                .latest(&orphan)
                .is_some_and(|now| now.node == orphan.node);
            if seen_before.contains(&orphan.serial)
                && is_unchanged
                && server.router.clients.get(orphan.stream).is_none()
            {
                let last = Activity {
                    jid: orphan.jid.clone(),
                    serial: orphan.serial,
                    active: orphan.active,
                    confirmed: 0,
                };
                service.sessions.close_session(last, false).await;
            }
            self.seen.insert(orphan.serial);
        }
        Ok(Next::Idle)
    }
}

fn sessions_without_client(server: &Server) -> Vec<Arc<Session>> {
    let state = server.service.local();
    state
        .sessions
        .iter()
        .filter(|session| session.node == server.service.own_node())
        .filter(|session| server.router.clients.get(session.stream).is_none())
        .cloned()
        .collect()
}

/// Replicates acknowledgements as soon as a client's report is due, ahead of the periodic check.
async fn report_acknowledgements(server: Arc<Server>) {
    loop {
        server.router.clients.report_due.notified().await;
        let due = server
            .router
            .clients
            .all()
            .into_iter()
            .filter(|client| client.is_report_due());
        let activity = due.filter_map(|client| client.take_activity()).collect();
        if let Err(error) = report_activity(&server, activity).await {
            tracing::debug!(%error, "cannot report the acknowledgements of clients");
        }
    }
}

async fn check_sessions(server: Arc<Server>) -> RunResult {
    let clients = server.router.clients.all();
    disconnect_idle(&server.service, &clients);

    let now = Instant::now();
    for client in &clients {
        client.outbox.check_progress(now);
        client.account();
    }

    server.presence.cache.clear();
    server.rosters.clear();

    let activity: Vec<_> = clients
        .iter()
        .filter_map(|client| client.take_activity())
        .collect();
    report_activity(&server, activity).await?;
    Ok(Next::Idle)
}

/// Replicates the clients' activity.
///
/// # Errors
/// The cluster is unavailable.
pub(crate) async fn report_activity(
    server: &Server,
    activity: Vec<Activity>,
) -> Result<(), ServiceError> {
    for batch in activity.chunks(ACTIVITY_BATCH_SIZE) {
        server
            .service
            .sessions
            .touch_sessions(batch.to_vec())
            .await?;
    }
    Ok(())
}

/// Pings clients that have been idle for half the idle timeout, and disconnects those that do not
/// respond. A detached session cannot respond, and has a timeout of its own.
fn disconnect_idle(service: &Service, clients: &[Arc<Client>]) {
    let state = service.local();
    let limit = properties::CLIENT_IDLE.get(&state);
    if limit <= 0 {
        return;
    }

    let is_detached = |client: &Client| {
        let session = client
            .session
            .get()
            .and_then(|(jid, _)| state.sessions.get(jid));
        session.is_some_and(|session| client.has(session) && session.detached.is_some())
    };

    for client in clients {
        let idle = client.idle_millis();
        if idle < limit / 2 || is_detached(client) {
            continue;
        }
        if idle >= limit {
            client.outbox.time_out();
        } else {
            client
                .outbox
                .push(Outgoing::to_client(Arc::new(ping(service))));
        }
    }
}

fn ping(service: &Service) -> StanzaText {
    let id = ids::random_uuid().unwrap_or_default().to_string();
    let ping = Element::new("iq", ns::CLIENT)
        .with_attr("type", "get")
        .with_attr("id", id)
        .with_attr("from", service.domain().as_str());
    StanzaText::new(ping.with_child(Element::new("ping", ns::PING)))
}

/// Ends all sessions when this node has been without quorum for too long. That happens before the
/// other nodes declare it down, so that no session appears to exist twice.
pub(crate) async fn end_sessions_on_quorum_loss(server: Arc<Server>) {
    loop {
        server.node.quorum_lost().await;
        let clients = server.router.clients.all().len();
        tracing::warn!(
            clients,
            "lost quorum: XMPP clients must connect to another node"
        );
        let error = StreamError::new(StreamCondition::SystemShutdown);
        server
            .router
            .clients
            .end_all(&error.with_text("this node has lost quorum; connect to another node"));

        server.service.lease().acquired().await;
    }
}
