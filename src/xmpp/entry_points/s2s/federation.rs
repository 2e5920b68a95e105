//! This node's part in federation: its incoming connections, and the tasks of the links while it owns them.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hearth_base::jid::Domain;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_service::Service;
use hearth_service::domains::check_link;
use hearth_state::State;
use hearth_state::federation::LinkId;
use tokio::time::sleep;

use super::dial::Connector;
use super::recovery::Evictions;
use super::{outgoing, recovery};
use crate::foundations::connection::admission::Admission;
use crate::foundations::local_node::LocalNode;
use crate::foundations::routing::links::MAX_LINKS;
use crate::foundations::routing::router::Router;
use crate::foundations::stanza_error::StanzaCondition;
use crate::protocols::pubsub::notifier::Notifier;

/// The maximum number of connections from one domain to one node.
const MAX_INCOMING: usize = 64;
const UPKEEP_INTERVAL: Duration = Duration::from_secs(1);

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}

pub(crate) struct Federation {
    pub(super) service: Arc<Service>,
    pub(super) node: Arc<LocalNode>,
    pub(super) router: Arc<Router>,
    pub(super) pubsub: Arc<Notifier>,
    /// Present if this node is a gateway.
    pub(super) connector: Option<Connector>,
    pub admission: Admission,
    pub(super) evictions: Evictions,
    /// The incarnation with which this node has announced itself.
    incarnation: AtomicU64,
    incoming: Mutex<HashMap<Domain, usize>>,
    /// The idle links whose peer may have crashed.
    lost: Mutex<BTreeSet<LinkId>>,
}

/// Counts an incoming connection until it is dropped.
pub(super) struct IncomingGuard<'f> {
    federation: &'f Federation,
    peer: Domain,
}

impl Drop for IncomingGuard<'_> {
    fn drop(&mut self) {
        let mut incoming = lock(&self.federation.incoming);
        match incoming.get_mut(&self.peer) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(incoming.remove(&self.peer)),
        }
    }
}

impl Federation {
    pub(crate) fn new(
        router: &Arc<Router>,
        pubsub: &Arc<Notifier>,
        connector: Option<Connector>,
    ) -> Self {
        Self {
            service: Arc::clone(&router.service),
            node: Arc::clone(&router.node),
            router: Arc::clone(router),
            pubsub: Arc::clone(pubsub),
            connector,
            admission: Admission::new(&router.service.config().xmpp),
            evictions: Evictions::default(),
            incarnation: AtomicU64::new(0),
            incoming: Mutex::default(),
            lost: Mutex::default(),
        }
    }

    /// Whether the rules allow all stanzas on a link, and not only the IQs of push notifications.
    pub(super) fn is_allowed(&self, state: &State, link: &LinkId) -> bool {
        check_link(state, self.service.domain(), link, false).is_ok()
    }

    /// `None` if the peer already has the maximum number of connections to this node.
    pub(super) fn count_incoming(&self, peer: &Domain) -> Option<IncomingGuard<'_>> {
        let mut incoming = lock(&self.incoming);
        let count = incoming.entry(peer.clone()).or_default();
        (*count < MAX_INCOMING).then(|| {
            *count += 1;
            IncomingGuard {
                federation: self,
                peer: peer.clone(),
            }
        })
    }

    pub(super) fn incarnation(&self) -> u64 {
        self.incarnation.load(Ordering::Relaxed)
    }

    /// Ends the backoff of the links to a server that has connected to us.
    pub(super) fn retry_now(&self, domain: &Domain) {
        for link in self
            .router
            .links
            .all()
            .iter()
            .filter(|link| link.id.remote == *domain)
        {
            link.peer_is_back.notify_one();
        }
    }

    /// Schedules the recovery of a link whose peer has dropped its connection to us. Only an idle link needs that, because an
    /// open one notices the crash of its peer by itself.
    pub(super) fn note_lost(&self, link: LinkId) {
        let is_idle = self.router.links.is_idle(&link);
        let mut lost = lock(&self.lost);
        if is_idle && lost.len() < MAX_LINKS {
            lost.insert(link);
        }
    }

    pub(crate) async fn wait_until_closed(&self) {
        self.admission.wait_for_logins().await;
        while !self.router.links.all().is_empty() || !lock(&self.incoming).is_empty() {
            sleep(Duration::from_millis(10)).await;
        }
    }

    /// Takes the links over or gives them up. The dispatcher calls it before the events of each batch, so the new owner
    /// sees the sessions of the old one end.
    pub(crate) fn follow_link_owner(self: &Arc<Self>, state: &State) {
        let is_owner = state
            .link_owner()
            .is_some_and(|owner| owner.incarnation == self.incarnation());
        if !self.router.links.set_owner(is_owner) {
            return;
        }

        if !is_owner {
            return self.pubsub.remote.clear();
        }

        tracing::info!("this node now owns the links to other servers");
        self.start_queued_links(state);
        let federation = Arc::clone(self);
        self.node
            .runtime
            .spawn(async move { recovery::request_for_all(&federation) });
    }

    /// Opens each link that has a queue, which starts its task. Does nothing unless this node owns the links.
    fn start_queued_links(&self, state: &State) {
        for (id, _) in state.federation.queues.iter() {
            self.router.links.with_link(id, |_| ());
        }
    }

    /// Drops what this gateway has kept for a takeover that has not come, and returns the routed stanzas that have waited for
    /// their link too long.
    fn expire_backlogs(&self) {
        let takeover_time = Duration::from_millis(self.service.config().cluster.down_after_ms) * 2;
        self.router.links.expire_standby(takeover_time);

        for link in self.router.links.all() {
            let expired = link.backlog().expire();
            for stanza in expired {
                self.router
                    .return_routed(&stanza, &StanzaCondition::RemoteServerTimeout.into());
            }
        }
    }
}

pub(super) fn start(federation: &Arc<Federation>) {
    let runtime = &federation.node.runtime;
    runtime.spawn(run_links(Arc::clone(federation)));
    runtime.spawn(recovery::evict_occupants(Arc::clone(federation)));
    let worker = Worker::per_node("federation").every(UPKEEP_INTERVAL);
    federation
        .service
        .workers()
        .spawn(worker, Upkeep(Arc::clone(federation)));
}

async fn run_links(federation: Arc<Federation>) {
    let start = |link| tokio::spawn(outgoing::run(Arc::clone(&federation), link)).abort_handle();
    federation.router.links.start_tasks(start).await;
}

/// Keeps this node announced as a gateway or as none, and its links in line with the state.
struct Upkeep(Arc<Federation>);

impl Task for Upkeep {
    async fn run(&mut self) -> RunResult {
        let federation = &self.0;
        let service = &federation.service;
        if !service.lease().is_valid() || federation.node.is_stopping() {
            return Ok(Next::Skipped);
        }
        if !federation.router.is_gateway {
            service.federation.announce(None).await?;
            return Ok(Next::Idle);
        }

        federation.expire_backlogs();
        let lost = std::mem::take(&mut *lock(&federation.lost));
        recovery::request_for(federation, &lost);
        federation.start_queued_links(&service.local());

        // Stored before the announcement, because `follow_link_owner` compares it with the owner that results from that.
        let own = service.federation.own_gateway().await?;
        federation
            .incarnation
            .store(own.incarnation, Ordering::Relaxed);
        service.federation.announce(Some(own)).await?;
        Ok(Next::Idle)
    }
}
