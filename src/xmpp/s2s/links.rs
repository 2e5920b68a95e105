//! The links of this node, and the change of their owner.
//!
//! Events are not stored, and the cluster notices a dead owner only after some seconds. So the other
//! gateways keep what they would have sent in that time, and the new owner sends it.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::Duration;

use hearth_base::config::Config;
use hearth_base::jid::Domain;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_state::State;
use hearth_state::federation::LinkId;
use tokio::sync::Notify;
use tokio::task::AbortHandle;
use tokio::time::sleep;

use super::backlog::{Backlog, Pending};
use super::dial::Connector;
use super::recovery::Evictions;
use super::{outgoing, recovery};
use crate::connection::admission::Admission;
use crate::pubsub::RemoteInterests;
use crate::server::Server;
use crate::stanza_error::StanzaCondition;

/// The maximum number of links. The queues of further ones wait until one is closed.
const MAX_LINKS: usize = 2_000;
/// The maximum number of connections from one domain to one node.
const MAX_INCOMING: usize = 64;
/// The maximum number of stanzas that a gateway keeps for a takeover.
const MAX_STANDBY: usize = 20_000;
const UPKEEP_INTERVAL: Duration = Duration::from_secs(1);

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What the task of a link shares with the rest of the node.
pub(super) struct Link {
    pub id: LinkId,
    backlog: Mutex<Backlog>,
    /// Notified when there is something to write.
    pub changed: Notify,
    /// Notified when a user waits for the link, and when the peer has connected to us.
    pub wanted: Notify,
    pub peer_is_back: Notify,
    /// Whether either side may have missed something.
    pub needs_recovery: AtomicBool,
}

impl Link {
    pub(super) fn backlog(&self) -> MutexGuard<'_, Backlog> {
        lock(&self.backlog)
    }

    pub(super) fn request_recovery(&self) {
        self.needs_recovery.store(true, Ordering::Relaxed);
    }
}

pub(crate) struct Federation {
    /// Present if this node is a gateway.
    pub(super) connector: Option<Connector>,
    pub admission: Admission,
    pub interests: RemoteInterests,
    pub(super) evictions: Evictions,
    /// For the tasks of links.
    server: OnceLock<Weak<Server>>,
    /// The incarnation with which this node has announced itself.
    incarnation: AtomicU64,
    ownership: Mutex<Ownership>,
    /// How long it takes to replace a dead owner.
    takeover_time: Duration,
    incoming: Mutex<HashMap<Domain, usize>>,
    /// The idle links whose peer may have crashed.
    lost: Mutex<BTreeSet<LinkId>>,
}

enum Ownership {
    Standby(VecDeque<(LinkId, Pending)>),
    Owner(HashMap<LinkId, (Arc<Link>, AbortHandle)>),
}

/// Counts an incoming connection until it is dropped.
pub(super) struct IncomingGuard<'f>(&'f Federation, Domain);

impl Drop for IncomingGuard<'_> {
    fn drop(&mut self) {
        let mut incoming = lock(&self.0.incoming);
        match incoming.get_mut(&self.1) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(incoming.remove(&self.1)),
        }
    }
}

impl Federation {
    pub(crate) fn new(config: &Config, connector: Option<Connector>) -> Self {
        Self {
            connector,
            admission: Admission::new(&config.xmpp),
            interests: RemoteInterests::default(),
            evictions: Evictions::default(),
            server: OnceLock::new(),
            incarnation: AtomicU64::new(0),
            ownership: Mutex::new(Ownership::Standby(VecDeque::new())),
            takeover_time: Duration::from_millis(config.cluster.down_after_ms) * 2,
            incoming: Mutex::default(),
            lost: Mutex::default(),
        }
    }

    pub(super) fn server(&self) -> Option<Arc<Server>> {
        self.server.get()?.upgrade()
    }

    pub(super) fn count_incoming(&self, peer: &Domain) -> Option<IncomingGuard<'_>> {
        let mut incoming = lock(&self.incoming);
        let count = incoming.entry(peer.clone()).or_default();
        (*count < MAX_INCOMING).then(|| {
            *count += 1;
            IncomingGuard(self, peer.clone())
        })
    }

    pub(super) fn incarnation(&self) -> u64 {
        self.incarnation.load(Ordering::Relaxed)
    }

    pub(super) fn is_owner(&self) -> bool {
        matches!(*lock(&self.ownership), Ownership::Owner(_))
    }

    pub(super) fn links(&self) -> Vec<Arc<Link>> {
        match &*lock(&self.ownership) {
            Ownership::Owner(links) => links.values().map(|(link, _)| Arc::clone(link)).collect(),
            Ownership::Standby(_) => Vec::new(),
        }
    }

    /// Calls `change` with a link, which is started if necessary, and wakes it. `None` if this node is not
    /// the owner, or has too many links.
    pub(super) fn with_link<T>(&self, id: &LinkId, change: impl FnOnce(&Link) -> T) -> Option<T> {
        self.change_link(&mut lock(&self.ownership), id, change)
    }

    fn change_link<T>(
        &self,
        ownership: &mut Ownership,
        id: &LinkId,
        change: impl FnOnce(&Link) -> T,
    ) -> Option<T> {
        let Ownership::Owner(links) = ownership else {
            return None;
        };
        if !links.contains_key(id) && links.len() < MAX_LINKS {
            let server = self.server()?;
            let link = Arc::new(Link {
                id: id.clone(),
                backlog: Mutex::new(Backlog::new(id)),
                changed: Notify::new(),
                wanted: Notify::new(),
                peer_is_back: Notify::new(),
                needs_recovery: AtomicBool::new(false),
            });
            let task = server
                .runtime
                .spawn(outgoing::run(Arc::clone(&server), Arc::clone(&link)));
            links.insert(id.clone(), (link, task.abort_handle()));
        }
        let (link, _) = links.get(id)?;
        let changed = change(link);
        link.changed.notify_one();
        Some(changed)
    }

    /// Queues what an event has caused, or keeps it for a takeover.
    pub(super) fn push_event(&self, id: LinkId, pending: Pending) {
        match &mut *lock(&self.ownership) {
            Ownership::Standby(kept) => {
                kept.drain(..kept.len().saturating_sub(MAX_STANDBY - 1));
                kept.push_back((id, pending));
            }
            owner => self.push_as_owner(owner, &id, pending),
        }
    }

    fn push_as_owner(&self, ownership: &mut Ownership, id: &LinkId, pending: Pending) {
        self.change_link(ownership, id, |link| {
            let mut backlog = link.backlog();
            backlog.push(pending);
            if !backlog.overflowed.is_empty() {
                link.request_recovery();
            }
        });
    }

    /// Removes a link, unless it has got work meanwhile.
    pub(super) fn retire(&self, id: &LinkId, has_work: impl FnOnce() -> bool) -> bool {
        let mut ownership = lock(&self.ownership);
        let is_done = !has_work();
        if let (true, Ownership::Owner(links)) = (is_done, &mut *ownership) {
            links.remove(id);
        }
        is_done
    }

    /// Ends the backoff of the links to a server that has connected to us.
    pub(crate) fn retry_now(&self, domain: &Domain) {
        for link in self.links().iter().filter(|link| link.id.remote == *domain) {
            link.peer_is_back.notify_one();
        }
    }

    /// A link that is open notices the crash of its peer by itself.
    pub(crate) fn note_lost(&self, link: LinkId) {
        let is_idle = matches!(&*lock(&self.ownership), Ownership::Owner(links) if !links.contains_key(&link));
        let mut lost = lock(&self.lost);
        if is_idle && lost.len() < MAX_LINKS {
            lost.insert(link);
        }
    }

    pub(crate) async fn wait_until_closed(&self) {
        self.admission.wait_for_logins().await;
        while !self.links().is_empty() || !lock(&self.incoming).is_empty() {
            sleep(Duration::from_millis(10)).await;
        }
    }
}

impl Server {
    pub(crate) fn is_gateway(&self) -> bool {
        self.federation.connector.is_some()
    }

    /// Takes the links over or gives them up. The dispatcher calls it before the events of each batch, so
    /// the new owner sees the sessions of the old one end.
    pub(crate) fn follow_link_owner(&self, state: &State) {
        let (federation, owner) = (&self.federation, state.link_owner());
        let is_owner = owner.is_some_and(|owner| owner.incarnation == federation.incarnation());
        let mut ownership = lock(&federation.ownership);
        match (&mut *ownership, is_owner) {
            (Ownership::Standby(kept), true) => {
                let kept = std::mem::take(kept);
                *ownership = Ownership::Owner(HashMap::new());
                for (id, pending) in kept {
                    federation.push_as_owner(&mut ownership, &id, pending);
                }
                drop(ownership);
                tracing::info!("this node now owns the links to other servers");
                self.start_queued_links(state);
                if let Some(server) = federation.server() {
                    self.runtime
                        .spawn(async move { recovery::request_for_all(&server) });
                }
            }
            (Ownership::Owner(links), false) => {
                links.values().for_each(|(_, task)| task.abort());
                *ownership = Ownership::Standby(VecDeque::new());
                drop(ownership);
                federation.interests.clear();
            }
            _ => {}
        }
    }

    fn start_queued_links(&self, state: &State) {
        for (id, _) in state.federation.queues.iter() {
            self.federation.with_link(id, |_| ());
        }
    }

    fn expire_backlogs(&self) {
        let federation = &self.federation;
        if let Ownership::Standby(kept) = &mut *lock(&federation.ownership) {
            let old =
                kept.partition_point(|(_, one)| one.since.elapsed() > federation.takeover_time);
            kept.drain(..old);
        }
        for link in federation.links() {
            let expired = link.backlog().expire();
            for stanza in expired {
                self.return_routed(&stanza, &StanzaCondition::RemoteServerTimeout.into());
            }
        }
    }
}

pub(super) fn start(server: &Arc<Server>) {
    let _ = server.federation.server.set(Arc::downgrade(server)); // a server starts once
    server
        .runtime
        .spawn(recovery::evict_occupants(Arc::clone(server)));
    let upkeep = Upkeep(Arc::clone(server));
    let worker = Worker::per_node("federation").every(UPKEEP_INTERVAL);
    server.service.workers().spawn(worker, upkeep);
}

/// Keeps this node announced as a gateway or as none, and its links in line with the state.
struct Upkeep(Arc<Server>);

impl Task for Upkeep {
    async fn run(&mut self) -> RunResult {
        let (server, service) = (&self.0, &self.0.service);
        if !service.lease().is_valid() || server.is_stopping() {
            return Ok(Next::Skipped);
        }
        if !server.is_gateway() {
            service.federation.announce(None).await?;
            return Ok(Next::Idle);
        }
        server.expire_backlogs();
        let lost = std::mem::take(&mut *lock(&server.federation.lost));
        recovery::request_for(server, &lost);
        server.start_queued_links(&service.local());
        let own = service.federation.own_gateway().await?;
        server
            .federation
            .incarnation
            .store(own.incarnation, Ordering::Relaxed);
        service.federation.announce(Some(own)).await?;
        Ok(Next::Idle)
    }
}
