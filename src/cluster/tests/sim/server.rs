//! A process with all the cluster code, as production starts it.

use std::sync::Arc;
use std::time::Duration;

use hearth_raft::{BOOTSTRAP_NODE_ID, NodeId};
use hearth_transport::cluster::{JoinRequest, JoinResponse};
use openraft::{AsyncRuntime, Config, SnapshotPolicy};

use super::disk::Disk;
use super::link::Links;
use super::machine::{Machine, MachineDeps};
use super::process::{CLUSTER, Process};
use super::runtime::SimRuntime;
use super::types::Raft;
use crate::liveness::announcement::Announcer;
use crate::liveness::failover::FastFailover;
use crate::liveness::heartbeat::HeartbeatSender;
use crate::liveness::shutdown::GracefulShutdown;
use crate::membership::admin::{AdminError, MembershipAdmin};
use crate::membership::plan::Timeouts;
use crate::membership::reconciler::Reconciler;
use crate::raft_group::{RaftClient, RaftMember};
use crate::{Proposer, Reads};

/// The seeds that a node contacts when it knows no other address.
const SEEDS: [&str; 3] = ["h0", "h1", "h2"];
/// How long a membership change may take.
const ADMIN_RPC_TIMEOUT: Duration = Duration::from_secs(15);

pub(crate) struct Server {
    pub process: Process,
    pub proposer: Proposer<Process>,
    pub reads: Reads<Process>,
    /// The address at which other nodes reach it.
    pub advertise: String,
    pub admin: MembershipAdmin<Process>,
}

/// The settings that all nodes share.
#[derive(Clone, Debug)]
pub(crate) struct Setup {
    /// How long a majority lease is valid.
    pub fence_after: Duration,
    pub timeouts: Timeouts,
    /// The number of log entries between snapshots.
    pub snapshot_after: u64,
    /// How many entries before a snapshot are kept.
    pub retained_entries: u64,
}

impl Setup {
    /// The production settings, except that snapshots are triggered by entry count.
    fn raft(&self) -> Config {
        let config = hearth_raft::raft_config(&CLUSTER.to_string()).unwrap();
        Config {
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_after),
            max_in_snapshot_log_to_keep: self.retained_entries,
            purge_batch_size: self.retained_entries.clamp(1, 1024),
            ..config
        }
    }
}

impl Server {
    /// Starts a process on this disk. Others reach it at `advertise`.
    pub(crate) async fn start(
        process: Process,
        disk: &Disk,
        setup: &Setup,
        advertise: String,
    ) -> Arc<Self> {
        let store = disk.open(process.running.clone());
        let parts = MachineDeps {
            host: process.host,
            store: store.clone(),
            views: process.views.clone(),
            progress: process.progress.clone(),
            running: process.running.clone(),
            checker: process.checker.clone(),
        };
        let links = Links {
            net: process.net.clone(),
            from: process.host,
            peer_addresses: process.peer_addresses.clone(),
        };
        let raft = Raft::new(
            process.id,
            Arc::new(setup.raft()),
            links,
            store,
            Machine::new(parts),
        )
        .await
        .unwrap();
        process.set_raft(raft);
        let (views, heartbeats) = (process.views.clone(), process.heartbeats.clone());
        let admin = MembershipAdmin::new(process.clone(), views.clone(), heartbeats.clone());
        let announcer = Announcer {
            group: process.clone(),
            views: views.clone(),
            admin: admin.clone(),
            own: process.own.clone(),
            advertise: advertise.clone(),
            seeds: SEEDS.map(str::to_owned).to_vec(),
            incarnation: process.incarnation.clone(),
        };
        let heartbeat_sender = HeartbeatSender {
            group: process.clone(),
            announcer: announcer.clone(),
            clocks: heartbeats.clocks.clone(),
            stopped: process.stopped.clone(),
        };
        let reconciler = Reconciler {
            group: process.clone(),
            views: views.clone(),
            heartbeats,
            admin: admin.clone(),
            own: process.own.clone(),
            file_guard: None,
        };
        let failover = FastFailover {
            group: process.clone(),
            views: views.clone(),
            suspicion: process.suspicion.clone(),
        };
        process.spawn(process.clone().track_addresses());
        process.spawn_while_staying(heartbeat_sender.run(setup.fence_after));
        process.spawn_while_staying(announcer.run());
        process.spawn_while_staying(reconciler.run(setup.timeouts));
        process.spawn_while_staying(failover.run());
        process.spawn_while_staying(super::clocks::record(process.clone()));
        let (proposer, reads) = (
            Proposer::new(process.clone(), views.clone()),
            Reads::new(process.clone(), views),
        );
        let server = Arc::new(Self {
            process,
            proposer,
            reads,
            advertise,
            admin,
        });
        server.process.net.register(&server);
        server
    }

    /// Creates the cluster, unless it exists.
    pub(crate) async fn bootstrap(&self, address: hearth_raft::MemberAddress) {
        let first = std::collections::BTreeMap::from([(BOOTSTRAP_NODE_ID, address.node())]);
        let _ = self.process.raft().initialize(first).await; // fails if already initialized
    }

    /// Stops the process gracefully, as SIGTERM does. It may die meanwhile.
    pub(crate) async fn stop_gracefully(&self) {
        let process = &self.process;
        let (group, views, admin, own) = (
            process.clone(),
            process.views.clone(),
            self.admin.clone(),
            process.own.clone(),
        );
        let leaving = GracefulShutdown {
            group,
            views,
            admin,
            own,
        };
        let left = async {
            process.running.until(true).await;
            leaving.resign_leadership().await;
            process.staying.set(false);
            let incarnation = *process.incarnation.borrow();
            if let Some(incarnation) = incarnation
                && leaving.announce_stop(incarnation).await
            {
                process
                    .checker
                    .announced_stop(process.host, (process.own.uuid, incarnation));
            }
        };
        tokio::select! {
            biased;
            () = process.alive.until(false) => {}
            () = left => {}
        }
    }

    /// Kills the process. Writes that were not synced are lost.
    pub(crate) fn kill(&self, disk: &Disk) {
        self.process.alive.set(false);
        disk.crash();
        let raft = self.process.raft().clone();
        drop(SimRuntime::spawn(
            async move { drop(raft.shutdown().await) },
        ));
    }

    /// Handles a join request, as [`crate::ClusterService`] does.
    pub(crate) async fn join_here(
        self: Arc<Self>,
        request: JoinRequest,
    ) -> Result<JoinResponse, String> {
        let process = &self.process;
        process
            .peer_addresses()
            .report(request.node, &request.address);
        match process.leader() {
            Some(leader) if leader == process.id => self
                .admin
                .handle_join(request)
                .await
                .map_err(|error| error.to_string()),
            Some(leader) if !request.forwarded => {
                let host = process.host_of(leader).ok_or("unknown host")?;
                let request = JoinRequest {
                    forwarded: true,
                    ..request
                };
                let response = process
                    .net
                    .call_within(ADMIN_RPC_TIMEOUT, process.host, host, move |server| {
                        server.join(request.clone())
                    })
                    .await;
                response.ok_or("no answer")?
            }
            _ => Err("no leader is known".to_owned()),
        }
    }

    /// `join_here` as a boxed future. It calls itself on another host, so its size would otherwise
    /// be infinite.
    pub(crate) fn join(
        self: Arc<Self>,
        request: JoinRequest,
    ) -> futures_util::future::BoxFuture<'static, Result<JoinResponse, String>> {
        Box::pin(self.join_here(request))
    }

    /// Removes a node, as the leader does. `None` if this process dies meanwhile.
    pub(crate) async fn remove_node(&self, node: NodeId) -> Option<Result<(), AdminError>> {
        let done = async {
            self.process.running.until(true).await;
            self.admin.remove_node(node).await
        };
        tokio::select! {
            biased;
            () = self.process.alive.until(false) => None,
            done = done => Some(done),
        }
    }
}
