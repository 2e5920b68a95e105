//! Periodic maintenance of XMPP sessions, and fencing of sessions when the node loses quorum.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::ids;
use hearth_base::worker::{Next, RunResult, Worker};
use hearth_service::{Service, ServiceError, properties};
use hearth_state::sessions::Activity;
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText, StreamCondition, StreamError};
use tokio::runtime::Handle;

use super::clients::Client;
use crate::delivery::outbox::Outgoing;
use crate::server::Server;

/// How often sessions are checked. The API shows their last activity with up to this delay.
const SESSION_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// The maximum number of sessions in one log entry.
const ACTIVITY_BATCH_SIZE: usize = 1000;

/// Starts the worker of the XMPP server on its runtime.
pub(crate) fn start(server: &Arc<Server>, runtime: &Handle) {
    let _inside = runtime.enter();
    let workers = server.service.workers();
    let sessions = Arc::clone(server);
    let worker = Worker::per_node("xmpp-sessions").every(SESSION_CHECK_INTERVAL);
    workers.spawn(worker, move || check_sessions(Arc::clone(&sessions)));
}

async fn check_sessions(server: Arc<Server>) -> RunResult {
    let clients = server.clients.all();
    disconnect_idle(&server.service, &clients);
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
    let is_detached = |client: &Client| {
        let session = client
            .session
            .get()
            .and_then(|(jid, _)| state.sessions.get(jid));
        session.is_some_and(|session| client.has(session) && session.detached.is_some())
    };
    if limit <= 0 {
        return;
    }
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
        server.quorum_lost().await;
        let clients = server.clients.all().len();
        tracing::warn!(
            clients,
            "lost quorum: XMPP clients must connect to another node"
        );
        let error = StreamError::new(StreamCondition::SystemShutdown);
        server
            .clients
            .end_all(&error.with_text("this node has lost quorum; connect to another node"));
        server.service.lease().acquired().await;
    }
}
