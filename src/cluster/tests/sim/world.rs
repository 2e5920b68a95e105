//! The hosts of a simulation: each has a disk and at most one process.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::formats;
use hearth_base::sync::Mutex;
use hearth_raft::{BOOTSTRAP_NODE_ID, MemberAddress, NodeId};
use hearth_transport::cluster::{JoinRequest, join_response};
use openraft::AsyncRuntime;
use uuid::Uuid;

use super::checker::Checker;
use super::clocks::WallClock;
use super::disk::Disk;
use super::net::Net;
use super::process::Process;
use super::rng::Rng;
use super::runtime::SimRuntime;
use super::server::{Server, Setup};
use crate::local_node::LocalNode;

/// The delay before a node retries a join request.
const JOIN_RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// The timeout for a join request.
const JOIN_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Clone)]
pub(crate) struct Host {
    pub number: usize,
    pub disk: Disk,
    pub wall_clock: WallClock,
    pub uuid: Uuid,
    pub zone: Option<String>,
    /// Its Raft id, after it has joined.
    pub node: Option<NodeId>,
    /// The newest format that its release reads.
    pub newest: u8,
    /// Whether the cluster has refused it.
    pub refused: bool,
    /// How often its process has started.
    starts: u64,
}

/// All hosts of a simulation and their network. Clones share the same state.
#[derive(Clone)]
pub(crate) struct World {
    pub net: Net,
    pub checker: Checker,
    pub rng: Rng,
    setup: Arc<Setup>,
    hosts: Arc<Mutex<Vec<Host>>>,
    /// Held while a process starts, so that a host never has two.
    starting: Arc<tokio::sync::Mutex<()>>,
}

impl World {
    pub(crate) fn new(rng: Rng, checker: Checker, setup: Setup) -> Self {
        Self {
            net: Net::new(rng.fork()),
            checker,
            rng,
            setup: Arc::new(setup),
            hosts: Arc::default(),
            starting: Arc::default(),
        }
    }

    pub(crate) fn hosts(&self) -> Vec<Host> {
        self.hosts.lock().clone()
    }

    fn with<T>(&self, host: usize, act: impl FnOnce(&mut Host) -> T) -> T {
        act(&mut self.hosts.lock()[host])
    }

    /// Adds a host whose release reads formats up to `newest`. It has not joined yet.
    pub(crate) fn add(&self, newest: u8, zone: Option<String>) -> usize {
        let mut hosts = self.hosts.lock();
        let number = hosts.len();
        let (disk, uuid) = (Disk::new(self.rng.fork()), self.rng.uuid());
        hosts.push(Host {
            number,
            disk,
            wall_clock: WallClock::default(),
            uuid,
            node: None,
            newest,
            zone,
            refused: false,
            starts: 0,
        });
        number
    }

    /// Creates the cluster on this host.
    pub(crate) async fn bootstrap(&self, host: usize) {
        self.assign_id(host, BOOTSTRAP_NODE_ID);
        self.start(host).await;
        let address = self.address(&self.hosts()[host]);
        self.net.at(host).unwrap().bootstrap(address).await;
    }

    fn assign_id(&self, host: usize, number: NodeId) {
        let Host { uuid, newest, .. } = self.with(host, |host| {
            host.node = Some(number);
            host.clone()
        });
        self.checker.id_assigned(number, uuid);
        self.checker.runs_release(host, number, newest);
    }

    /// A host's address changes on every third start.
    fn address(&self, host: &Host) -> MemberAddress {
        MemberAddress {
            uuid: host.uuid,
            host_port: format!("h{}:{}", host.number, host.starts / 3),
        }
    }

    /// Sends join requests until the host has joined, and starts it. Returns false if the cluster
    /// refuses it.
    pub(crate) async fn join(&self, host: usize) -> bool {
        loop {
            let all = self.net.all();
            if !all.is_empty() {
                let (me, via) = (self.hosts()[host].clone(), Arc::clone(self.rng.pick(&all)));
                match self.request_join(&me, via.process.host).await {
                    Some(join_response::Result::Joined(joined)) => {
                        self.assign_id(host, joined.node);
                        self.start(host).await;
                        return true;
                    }
                    Some(join_response::Result::Refused(reason)) => {
                        self.checker.trace(format!("{host} is refused: {reason}"));
                        self.checker.count("refused");
                        self.with(host, |host| host.refused = true);
                        return false;
                    }
                    None => {}
                }
            }
            SimRuntime::sleep(JOIN_RETRY_INTERVAL).await;
        }
    }

    async fn request_join(&self, host: &Host, via: usize) -> Option<join_response::Result> {
        let (uuid, address) = (
            host.uuid.into_bytes().to_vec().into(),
            self.address(host).host_port,
        );
        let request = JoinRequest {
            uuid,
            address,
            format: host.newest.into(),
            ..JoinRequest::default()
        };
        let response = self
            .net
            .call_within(JOIN_TIMEOUT, host.number, via, move |server| {
                server.join(request.clone())
            })
            .await;
        response?.ok()?.result
    }

    /// Starts the process of a host that has joined, unless it is already running.
    pub(crate) async fn start(&self, host: usize) {
        let _guard = self.starting.lock().await;
        let me = self.hosts()[host].clone();
        let Some(id) = me.node.filter(|_| self.net.at(host).is_none()) else {
            return;
        };
        self.checker.trace(format!("{host} starts"));
        let own = LocalNode {
            is_stalled: std::sync::Arc::default(),
            data_dir: std::path::PathBuf::new(),
            uuid: me.uuid,
            host: format!("h{host}"),
            address: None,
            zone: me.zone.clone(),
            domain: None,
            formats: (formats::OLDEST, me.newest),
            certificate_overrides: Vec::new(),
            config: None,
            founding_members: 0,
            draining: Arc::default(),
        };
        let process = Process::new(
            host,
            id,
            own,
            me.wall_clock.clone(),
            self.net.clone(),
            self.checker.clone(),
        );
        Server::start(process, &me.disk, &self.setup, self.address(&me).host_port).await;
        self.with(host, |host| host.starts += 1);
    }

    pub(crate) async fn start_all(&self) {
        for host in self.hosts() {
            self.start(host.number).await;
        }
    }

    /// Kills the process of a host. Writes that were not synced are lost.
    pub(crate) fn crash(&self, host: usize) {
        if let Some(server) = self.net.disconnect(host) {
            self.checker.count("crashes");
            server.kill(&self.hosts()[host].disk);
        }
    }

    /// Stops the process of a host gracefully.
    pub(crate) async fn stop_gracefully(&self, host: usize) {
        let Some(server) = self.net.at(host) else {
            return;
        };
        self.checker.trace(format!("{host} leaves"));
        self.checker.count("graceful stops");
        server.stop_gracefully().await;
        if self
            .net
            .at(host)
            .is_some_and(|other| Arc::ptr_eq(&other, &server))
        {
            self.net.disconnect(host);
            server.kill(&self.hosts()[host].disk);
        }
    }

    /// Empties the disk of a host. It comes back as a new node that has to join.
    pub(crate) async fn wipe(&self, host: usize) {
        let _guard = self.starting.lock().await;
        self.crash(host);
        self.checker.trace(format!("{host} is wiped"));
        self.checker.wiped(host);
        let (disk, uuid) = (Disk::new(self.rng.fork()), self.rng.uuid());
        self.with(host, |host| {
            *host = Host {
                disk,
                uuid,
                node: None,
                // The checks of zones expect every host back, and an old release could be refused.
                newest: host.zone.as_ref().map_or(host.newest, |_| formats::NEWEST),
                starts: 0,
                ..host.clone()
            }
        });
    }

    /// Restarts a host with a release that reads formats up to `newest`.
    pub(crate) async fn upgrade(&self, host: usize, newest: u8) {
        self.stop_gracefully(host).await;
        // Another fault may have started the old release again meanwhile.
        self.crash(host);

        self.with(host, |host| host.newest = newest);
        if let Some(node) = self.hosts()[host].node {
            self.checker.runs_release(host, node, newest);
        }
        self.start(host).await;
    }
}
