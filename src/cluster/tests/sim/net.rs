//! The simulated network: function calls that take time, get lost, arrive twice or find no server.
//!
//! Each direction of each link has its own faults.

use std::collections::HashMap;
use std::future::{self, Future};
use std::sync::Arc;
use std::time::Duration;

use hearth_base::sync::{Mutex, MutexGuard};
use hearth_raft::NodeId;
use openraft::AsyncRuntime;
use tokio::sync::oneshot;
use uuid::Uuid;

use super::rng::Rng;
use super::runtime::SimRuntime;
use super::server::Server;

/// The latency of a message, in milliseconds.
const LATENCY_MS: std::ops::Range<u64> = 0..2;
/// The latency of a delayed message.
const SLOW_LATENCY_MS: std::ops::Range<u64> = 5..400;

/// The faults of one direction of a link. A number n affects one in n messages; 0 disables the
/// fault.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Faults {
    /// Drops every message silently.
    pub cut: bool,
    /// Drops calls but not responses, as a stateful firewall does.
    pub drops_calls: bool,
    /// Delays every response to an append, so that the leader learns of commits late.
    pub delays_acknowledgements: bool,
    /// Is added to the latency of every message.
    pub delay: Duration,
    pub lost: u64,
    pub late: u64,
    pub duplicated: u64,
}

#[derive(Default)]
struct LinkTable {
    faults: HashMap<(usize, usize), Faults>,
    /// The server that runs on each host.
    servers: HashMap<usize, Arc<Server>>,
    /// The host on which each node last ran.
    last_hosts: HashMap<NodeId, usize>,
}

/// The simulated network. Clones share the same state.
#[derive(Clone)]
pub(crate) struct Net {
    links: Arc<Mutex<LinkTable>>,
    rng: Rng,
}

impl Net {
    pub(crate) fn new(rng: Rng) -> Self {
        Self {
            links: Arc::default(),
            rng,
        }
    }

    fn links(&self) -> MutexGuard<'_, LinkTable> {
        self.links.lock()
    }

    /// Routes calls for the server's host to this server.
    pub(crate) fn register(&self, server: &Arc<Server>) {
        let mut links = self.links();
        links
            .servers
            .insert(server.process.host, Arc::clone(server));
        links
            .last_hosts
            .insert(server.process.id, server.process.host);
    }

    /// Removes the server of a host. Calls to it fail.
    pub(crate) fn disconnect(&self, host: usize) -> Option<Arc<Server>> {
        self.links().servers.remove(&host)
    }

    /// Whether the last host of this node refuses connections. It may never return, so apply a
    /// timeout.
    pub(crate) async fn refuses_connections(&self, from: usize, node: NodeId) -> bool {
        let Some(home) = self.links().last_hosts.get(&node).copied() else {
            return false;
        };
        self.transmit_call(from, home).await;
        let refused = self.at(home).is_none();
        self.transmit(home, from).await;
        refused
    }

    pub(crate) fn at(&self, host: usize) -> Option<Arc<Server>> {
        self.links().servers.get(&host).cloned()
    }

    /// All servers, by host.
    pub(crate) fn all(&self) -> Vec<Arc<Server>> {
        let mut all: Vec<_> = self.links().servers.values().cloned().collect();
        all.sort_by_key(|server| server.process.host);
        all
    }

    /// The host of this node, if the address is the current one.
    pub(crate) fn host_at(&self, node: NodeId, at: &str) -> Option<usize> {
        self.all()
            .iter()
            .find(|server| server.process.id == node && server.advertise == at)
            .map(|server| server.process.host)
    }

    /// The host with this name, whatever its port.
    pub(crate) fn host_named(&self, name: &str) -> Option<usize> {
        self.all()
            .iter()
            .find(|server| server.advertise.split(':').next() == Some(name))
            .map(|server| server.process.host)
    }

    pub(crate) fn of(&self, uuid: Uuid) -> Option<Arc<Server>> {
        self.all()
            .into_iter()
            .find(|server| server.process.own.uuid == uuid)
    }

    /// Sets the faults of one direction of a link.
    pub(crate) fn set(&self, from: usize, to: usize, faults: Faults) {
        self.links().faults.insert((from, to), faults);
    }

    /// Removes all faults.
    pub(crate) fn heal(&self) {
        self.links().faults.clear();
    }

    /// Whether a call and its response get through.
    pub(crate) fn carries_calls(&self, from: usize, to: usize) -> bool {
        let outward = self.faults(from, to);
        !outward.cut && !outward.drops_calls && !self.faults(to, from).cut
    }

    /// Waits for the extra latency of the response to an append.
    pub(crate) async fn delay_acknowledgement(&self, from: usize, to: usize) {
        if self.faults(from, to).delays_acknowledgements {
            SimRuntime::sleep(self.rng.time(SLOW_LATENCY_MS)).await;
        }
    }

    async fn transmit_call(&self, from: usize, to: usize) {
        if self.faults(from, to).drops_calls {
            return future::pending().await;
        }
        self.transmit(from, to).await;
    }

    fn faults(&self, from: usize, to: usize) -> Faults {
        self.links()
            .faults
            .get(&(from, to))
            .copied()
            .unwrap_or_default()
    }

    /// Waits for the latency of a message. It never returns if the message is lost.
    async fn transmit(&self, from: usize, to: usize) {
        self.wait_unpaused(from).await;
        let faults = self.faults(from, to);
        if faults.cut || self.rng.one_in(faults.lost) {
            return future::pending().await;
        }
        let range = if self.rng.one_in(faults.late) {
            SLOW_LATENCY_MS
        } else {
            LATENCY_MS
        };
        SimRuntime::sleep(self.rng.time(range) + faults.delay).await;
        if self.faults(from, to).cut {
            return future::pending().await;
        }
        self.wait_unpaused(to).await;
    }

    /// Waits while the process of a host is paused: it neither sends nor receives.
    async fn wait_unpaused(&self, host: usize) {
        if let Some(server) = self.at(host) {
            server.process.running.until(true).await;
        }
    }

    /// Calls a function on another host. `None` if no server runs there, or if it dies meanwhile.
    /// It may never return, so apply a timeout.
    pub(crate) async fn call<T, W, F>(&self, from: usize, to: usize, work: W) -> Option<T>
    where
        T: Send + 'static,
        W: Fn(Arc<Server>) -> F + Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let response = {
            let duplicated = self.rng.one_in(self.faults(from, to).duplicated);
            self.transmit_call(from, to).await;
            let server = self.at(to)?;
            if duplicated {
                server.process.spawn(drop_output(work(Arc::clone(&server))));
            }
            let (sender, response) = oneshot::channel();
            let working = work(Arc::clone(&server));
            server
                .process
                .spawn(async move { drop(sender.send(working.await)) });
            response
        };
        let response = response.await.ok()?;
        self.transmit(to, from).await;
        Some(response)
    }

    /// Like [`Net::call`], with a timeout.
    pub(crate) async fn call_within<T, W, F>(
        &self,
        limit: Duration,
        from: usize,
        to: usize,
        work: W,
    ) -> Option<T>
    where
        T: Send + 'static,
        W: Fn(Arc<Server>) -> F + Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        SimRuntime::timeout(limit, self.call(from, to, work))
            .await
            .ok()
            .flatten()
    }
}

async fn drop_output<T>(work: impl Future<Output = T>) {
    drop(work.await);
}
