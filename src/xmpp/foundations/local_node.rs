//! What every task of the XMPP server needs to know about its node: whether it stops, whether it has a quorum, and how far
//! its clients have been notified.

use std::sync::Arc;

use hearth_service::{LastUpdate, Service};
use tokio::runtime::Handle;
use tokio::sync::watch;

pub(crate) struct LocalNode {
    service: Arc<Service>,
    /// The runtime that serves connections.
    pub runtime: Handle,
    is_stopping: watch::Sender<bool>,
    /// The log index up to which events have been dispatched to this node's clients.
    dispatched: watch::Sender<u64>,
    last_update: LastUpdate,
}

impl LocalNode {
    pub(crate) fn new(service: &Arc<Service>, runtime: Handle, last_update: LastUpdate) -> Self {
        Self {
            service: Arc::clone(service),
            runtime,
            is_stopping: watch::Sender::new(false),
            dispatched: watch::Sender::new(0),
            last_update,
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
        // The dispatcher does not get the entries after the last update.
        let index = self.service.local().index.min(self.last_update.index());
        let mut dispatched = self.dispatched.subscribe();
        // The sender lives as long as the server.
        let _ = dispatched.wait_for(|dispatched| *dispatched >= index).await;
    }

    /// Whether the node is shutting down. The cluster then ends its sessions without a command for
    /// each.
    pub(crate) fn is_stopping(&self) -> bool {
        *self.is_stopping.borrow()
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
