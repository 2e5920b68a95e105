//! The state shared by all XMPP connections of a node.

use std::sync::{Arc, Mutex, PoisonError};

use hearth_service::Service;
use hearth_state::sessions::Activity;
use tokio::runtime::Handle;
use tokio::sync::{Notify, watch};

use super::bosh::BoshSessions;
use super::components::Links;
use super::connection::admission::Admission;
use super::delivery::barrier::Barriers;
use super::delivery::directed::DirectedPresence;
use super::delivery::requests::Requests;
use super::presence::PresenceCache;
use super::pubsub::Interests;
use super::s2s::{Connector, Federation};
use super::session::clients::Clients;
use super::session::fairness::ListScheduler;
use super::sm::handover::Handovers;

pub(crate) struct Server {
    pub service: Arc<Service>,
    pub clients: Arc<Clients>,
    pub bosh: BoshSessions,
    /// The components that are connected to this node.
    pub links: Links,
    pub federation: Federation,
    pub requests: Requests,
    /// Notified when a push notification has become due.
    pub push_due: Notify,
    pub barriers: Barriers,
    pub directed: DirectedPresence,
    pub interests: Interests,
    pub presences: PresenceCache,
    pub handovers: Handovers,
    /// The port for HTTP file upload, if this node has one.
    pub files_port: Option<u16>,
    pub admission: Admission,
    pub component_admission: Admission,
    pub runtime: Handle,
    /// Schedules the clients that are being sent long lists.
    pub turns: ListScheduler,
    is_stopping: watch::Sender<bool>,
    /// The log index up to which events have been dispatched to this node's clients.
    dispatched: watch::Sender<u64>,
    /// The final activity of clients that were disconnected by the shutdown.
    final_activity: Mutex<Vec<Activity>>,
}

impl Server {
    pub(crate) fn new(
        service: Arc<Service>,
        files_port: Option<u16>,
        connector: Option<Connector>,
        runtime: Handle,
    ) -> Self {
        Self {
            admission: Admission::new(&service.config().xmpp),
            component_admission: Admission::new(&service.config().xmpp),
            turns: ListScheduler::new(service.config().xmpp.worker_threads()),
            federation: Federation::new(service.config(), connector),
            requests: Requests::default(),
            push_due: Notify::new(),
            service,
            clients: Arc::default(),
            bosh: BoshSessions::default(),
            links: Links::default(),
            barriers: Barriers::default(),
            directed: DirectedPresence::default(),
            interests: Interests::default(),
            presences: PresenceCache::default(),
            handovers: Handovers::default(),
            files_port,
            runtime,
            is_stopping: watch::Sender::new(false),
            dispatched: watch::Sender::new(0),
            final_activity: Mutex::default(),
        }
    }

    /// Records that all events up to this log index have been dispatched.
    pub(crate) fn set_dispatched(&self, index: u64) {
        self.dispatched.send_replace(index);
    }

    pub(crate) fn dispatched(&self) -> u64 {
        *self.dispatched.borrow()
    }

    /// Waits until everything that this node has applied has been dispatched, so that no response
    /// overtakes an earlier event.
    pub(crate) async fn wait_until_dispatched(&self) {
        let index = self.service.local().index;
        let mut dispatched = self.dispatched.subscribe();
        // The sender lives as long as the server.
        let _ = dispatched.wait_for(|dispatched| *dispatched >= index).await;
    }

    /// Whether the node is shutting down. The cluster then ends its sessions without a command for
    /// each.
    pub(crate) fn is_stopping(&self) -> bool {
        *self.is_stopping.borrow()
    }

    /// Stores a client's final activity, to be reported once all clients have disconnected.
    pub(crate) fn record_final_activity(&self, activity: Option<Activity>) {
        let mut all = self
            .final_activity
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        all.extend(activity);
    }

    pub(crate) fn final_activity(&self) -> Vec<Activity> {
        let mut all = self
            .final_activity
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        std::mem::take(&mut all)
    }

    /// Waits until the node starts to shut down.
    pub(crate) async fn stopped(&self) {
        // The sender lives as long as `self`.
        let _ = self.is_stopping.subscribe().wait_for(|stops| *stops).await;
    }

    /// Waits until this node has been without quorum for so long that the others will soon declare it
    /// down.
    pub(crate) async fn quorum_lost(&self) {
        let (lease, cluster) = (self.service.lease(), &self.service.config().cluster);
        let grace_ms = cluster.down_after_ms.saturating_sub(cluster.fence_after_ms) / 2;
        let grace = std::time::Duration::from_millis(grace_ms);
        loop {
            lease.lost().await;
            if tokio::time::timeout(grace, lease.acquired()).await.is_err() {
                return;
            }
        }
    }

    pub(crate) fn set_stopping(&self) {
        self.is_stopping.send_replace(true);
    }
}
