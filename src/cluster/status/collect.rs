//! Produces this node's status, and collects those of the other members.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use hearth_base::clock::{self, Timestamp};
use hearth_base::formats;
use hearth_base::memory::{self, Breakdown};
use hearth_base::scheduling_delay;
use hearth_base::telemetry::health::{Check, Finding, Findings, Runner, Severity};
use hearth_base::telemetry::metrics::process;
use hearth_base::telemetry::metrics::xmpp::CERTIFICATE_EXPIRY;
use hearth_base::telemetry::{Usage, recent};
use hearth_base::worker::{WorkerStatus, Workers};
use hearth_raft::NodeId;
use hearth_state::State;
use hearth_state::maintenance::Maintenance;
use hearth_state::nodes::Command as Nodes;
use hearth_transport::cluster as wire;
use hearth_transport::cluster::{StatusRequest, StatusResponse};
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use tokio::time::timeout;
use uuid::Uuid;

use super::absence::{self, Absence};
use super::capacity::{ConnectionLimits, ConnectionUsage};
use super::{MemberStatus, NodeReport, Overview};
use crate::raft_group::{GroupMember, RaftClient, RaftMember};
use crate::{Cluster, RaftCallError, local_node};

/// How long a node may take to respond.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// The extra time allowed when it has to compute a checksum.
const CHECKSUM_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout for committing a `PinState` entry, and again for applying it locally.
const PIN_TIMEOUT: Duration = Duration::from_secs(5);

fn role(state: ServerState) -> &'static str {
    match state {
        ServerState::Leader => "leader",
        ServerState::Follower => "follower",
        ServerState::Candidate => "candidate",
        ServerState::Learner => "learner",
        ServerState::Shutdown => "stopped",
    }
}

impl Cluster {
    /// The background tasks of this node.
    pub fn workers(&self) -> &Workers {
        self.group.node().workers()
    }

    /// Where this node reports the results of its own health checks.
    pub fn findings(&self) -> &Findings {
        self.group.node().findings()
    }

    /// Where this node's servers report how many connections they have and allow.
    pub fn connection_limits(&self) -> &ConnectionLimits {
        &self.connection_limits
    }

    /// This node's status. With `checksum_at`, it includes the checksum of the snapshot pinned at
    /// that index, unless this node does not reach the index within `limit`.
    pub(crate) async fn own_status(
        &self,
        checksum_at: Option<u64>,
        limit: Duration,
    ) -> StatusResponse {
        let checksum = match checksum_at {
            Some(index) => self.checksum(index, limit).await,
            None => None,
        };

        // In this order, so that a check which has just run is never listed without its finding.
        let unchecked = self.unchecked();
        let findings = self.findings().current();
        let workers = self.workers().statuses();

        let (unreachable, not_acknowledging) = (
            self.unreachable_members(),
            self.peers.not_acknowledging(self.group.now()),
        );
        let hosts = self
            .group
            .hosts()
            .all()
            .into_iter()
            .map(|(node, host)| wire::MemberHost { node, host });
        let announcements = self.incident_store.records().encode_announcements();
        let indexes = self.group.node().indexes();
        let metrics = self.group.node().raft().metrics();
        let metrics = metrics.borrow_watched();
        let identity = self.group.node().identity();
        let [disk_free, disk_size] = process::disk(&self.own.data_dir).unwrap_or_default();
        let [inodes_free, inodes_total] = process::inodes(&self.own.data_dir).unwrap_or_default();
        let memory = Breakdown::now();
        let connections = self.connection_limits.current();
        StatusResponse {
            uuid: identity.uuid.into_bytes().to_vec().into(),
            node: identity.node_id,
            version: hearth_base::version::with_commit(),
            oldest_format: self.own.formats.0.into(),
            newest_format: self.own.formats.1.into(),
            term: metrics.current_term,
            role: role(metrics.state).to_owned(),
            leader: metrics.current_leader.unwrap_or(0),
            last_log: indexes.last_log,
            committed: indexes.committed,
            applied: indexes.applied,
            checksum: checksum.map(|sum| sum.to_vec().into()),
            draining: self.own.is_draining(),
            memory: memory.resident.unwrap_or(0),
            memory_parts: memory.parts.into_iter().map(encode_memory_part).collect(),
            memory_limit: memory::available().unwrap_or(0) as u64,
            connections: connections.into_iter().map(encode_usage).collect(),
            disk_free,
            disk_size,
            disk_reserve: self.disk_reserve(disk_size),
            migration: self.storage.migration.load(Ordering::Relaxed),
            warnings: Vec::new(),
            clock_ahead: clock::ahead(),
            known_format: formats::NEWEST.into(),
            certificate_end: CERTIFICATE_EXPIRY.get().map(Timestamp::millis),
            certificate_overrides: self.own.certificate_overrides.clone(),
            findings: findings.into_iter().map(encode_finding).collect(),
            workers: workers.into_iter().map(encode_worker).collect(),
            in_contact: Some(self.group.has_lease()),
            flush_delay_ms: self
                .flush_delay()
                .as_millis()
                .try_into()
                .unwrap_or(u64::MAX),
            unreachable,
            scheduling_delay_micros: scheduling_delay::median()
                .map(|delay| delay.as_micros().try_into().unwrap_or(u64::MAX)),
            round_trips: self.peers.round_trips(),
            not_acknowledging,
            hosts: hosts.collect(),
            announcements,
            incidents: Vec::new(),
            observed: self.incident_store.observed(),
            config: self.own.config.clone(),
            inodes_free,
            inodes_total,
            zone: self.own.zone.clone(),
            unchecked: Some(unchecked),
            console_url: self.group.hosts().console_url(self.group.me()),
            process: hearth_base::ids::process().into_bytes().to_vec().into(),
            contacts: self.group.contacts().all(),
        }
    }

    fn unchecked(&self) -> wire::UncheckedList {
        let is_leader = self.group.leader() == Some(self.group.me());
        let mut checks = self.workers().unchecked(is_leader);
        checks.extend(
            Check::ALL
                .iter()
                .filter(|check| check.runner() == Runner::Leader && !is_leader),
        );

        let checks = checks.iter().map(|check| check.name().to_owned()).collect();
        wire::UncheckedList { checks }
    }

    async fn checksum(&self, index: u64, limit: Duration) -> Option<[u8; 32]> {
        timeout(limit, self.group.wait_applied(index)).await.ok()?;
        let state = self.pinned_snapshots.get(index)?;
        tokio::task::spawn_blocking(move || state.checksum())
            .await
            .ok()
    }

    /// Asks every member for its status. With `checksums`, each also sends the checksum of its
    /// state at one log index, so that they can be compared.
    pub fn overview(&self, checksums: bool) -> BoxFuture<'_, Overview> {
        Box::pin(async move {
            let pinned_index = if checksums {
                timeout(PIN_TIMEOUT, self.mark())
                    .await
                    .ok()
                    .and_then(Result::ok)
            } else {
                None
            };
            let retention = self.views.load().nodes.retention();
            let mut responses = self.collect_statuses(pinned_index).await;
            for response in responses.values_mut() {
                self.incident_store.records().merge_status(response);
                self.group
                    .hosts()
                    .set_console_url(response.node, response.console_url.take());
                for known in std::mem::take(&mut response.hosts) {
                    self.group.hosts().learn(known.node, known.host);
                }
            }
            let last = responses
                .values()
                .map(|own| own.last_log)
                .max()
                .unwrap_or(0);
            let mut members = self.members();
            self.explain_absences(&mut members, &mut responses);
            for member in &mut members {
                if let Some(own) = responses.get_mut(&member.id) {
                    member.zone = own.zone.take();
                }
                member.report = responses
                    .remove(&member.id)
                    .map(|own| report(own, last, pinned_index));
            }
            let misses_this_node = |member: &&MemberStatus| {
                member
                    .report
                    .as_ref()
                    .is_some_and(|report| report.unreachable.contains(&self.group.me()))
            };
            self.peers.set_failing_callers(
                members
                    .iter()
                    .filter(misses_this_node)
                    .map(|member| member.uuid)
                    .collect(),
            );
            members.sort_by_key(|member| member.incarnation.unwrap_or(u64::MAX));
            let identity = self.group.node().identity();
            let StatusResponse {
                role,
                term,
                leader,
                committed,
                applied,
                ..
            } = self.own_status(None, STATUS_TIMEOUT).await;
            let (leader, format) = (
                Some(leader).filter(|leader| *leader > 0),
                self.views.load().nodes.format(),
            );
            let overview = Overview {
                cluster: identity.cluster_id,
                queried_node: identity.node_id,
                role,
                term,
                leader,
                committed,
                applied,
                format,
                retention,
                leader_zone: self
                    .views
                    .load()
                    .properties
                    .leader_zone()
                    .map(str::to_owned),
                members,
            };
            self.retention_plan.send_replace(overview.retention_plan());
            overview
        })
    }

    /// Gives each member without a status the reason that follows from what all the others know.
    fn explain_absences(
        &self,
        members: &mut [MemberStatus],
        responses: &mut BTreeMap<NodeId, StatusResponse>,
    ) {
        let contacts = self.group.contacts();
        let mut known_to_others = Vec::new();
        for response in responses.values_mut() {
            if response.node == self.group.me() {
                // This status is older than the outcome of the requests for the others.
                response.contacts = contacts.all();
            } else {
                contacts.record_status(response, Timestamp::now());
                known_to_others.extend_from_slice(&response.contacts);
            }
        }

        for member in members
            .iter_mut()
            .filter(|member| !responses.contains_key(&member.id))
        {
            member.absence = contacts.explain(member.id, &known_to_others);
        }
    }

    /// A member's recent warnings, oldest first; `None` if it does not respond.
    pub async fn warnings(&self, of: NodeId) -> Option<Vec<String>> {
        if of == self.group.me() {
            return Some(recent::warnings());
        }
        let request = StatusRequest {
            warnings: true,
            ..StatusRequest::default()
        };
        let (calls, address) = (self.group.peer_client().ok()?, self.group.address_of(of)?);
        let response = calls
            .status(of, &address, request, STATUS_TIMEOUT)
            .await
            .ok()?;
        Some(response.warnings)
    }

    /// Writes a `PinState` entry to the log, which makes every node pin a snapshot of its state at that
    /// index.
    async fn mark(&self) -> Result<u64, RaftCallError> {
        let payload =
            local_node::encode(&self.group, &self.views, Uuid::new_v4(), Nodes::PinState)?;
        self.group.write_via_leader(payload).await
    }

    /// The snapshot pinned at this log index, if any. Reading it keeps it pinned.
    pub fn pinned_snapshot(&self, index: u64) -> Option<Arc<State>> {
        self.pinned_snapshots.read(index)
    }

    /// The snapshot at this log index, if it was pinned recently enough for a new listing to share
    /// it.
    pub fn recent_pinned_snapshot(&self, index: u64) -> Option<Arc<State>> {
        self.pinned_snapshots.get_recent(index)
    }

    /// Pins a new snapshot on every node. `None` if the log write fails or times out.
    pub fn pin_snapshot(&self) -> BoxFuture<'_, Option<Arc<State>>> {
        Box::pin(async move {
            let cluster = self.clone();
            let mark = move |_| {
                let cluster = cluster.clone();
                async move { cluster.mark().await.ok() }
            };
            let marked = timeout(PIN_TIMEOUT, self.pin_query.join(&self.group, mark));
            let index = marked.await.ok().flatten().flatten()?;
            timeout(PIN_TIMEOUT, self.group.wait_applied(index))
                .await
                .ok()?;
            self.pinned_snapshots.get(index)
        })
    }

    /// The statuses of the members that answer this node, that another one passes on, or that they have sent themselves. So
    /// all nodes get the same statuses as long as they are connected in any direction.
    async fn collect_statuses(&self, checksum_at: Option<u64>) -> BTreeMap<NodeId, StatusResponse> {
        let members = self.group.members();
        let ids: Vec<NodeId> = members.iter().map(|member| member.id).collect();
        let incidents_digest = Some(self.incident_store.records().digest());
        let plain = members
            .iter()
            .map(|member| self.exchange_statuses(member, incidents_digest));
        let direct: Vec<_> = join_all(plain.collect::<Vec<_>>())
            .await
            .into_iter()
            .flatten()
            .collect();
        let mut further = Vec::new();
        for &id in &ids {
            let has_answered = direct.iter().any(|response| response.node == id);
            let can_relay = |other: &&StatusResponse| {
                other.node != self.group.me()
                    && other.in_contact.is_some()
                    && !other.unreachable.contains(&id)
            };
            // A checksum may take long, so only the nodes that have answered are asked for one.
            if has_answered && checksum_at.is_some() {
                further.push(self.request_status(
                    id,
                    StatusRequest {
                        checksum_at,
                        incidents_digest,
                        ..StatusRequest::default()
                    },
                ));
            } else if !has_answered && let Some(via) = direct.iter().find(can_relay) {
                further.push(self.request_status(
                    via.node,
                    StatusRequest {
                        relay_to: Some(id),
                        incidents_digest,
                        ..StatusRequest::default()
                    },
                ));
            }
        }
        let further = join_all(further).await.into_iter().flatten();
        let (now, applied) = (self.group.now(), self.group.applied());
        let pushed = ids
            .into_iter()
            .filter_map(|id| self.peers.pushed.get(id, now, applied))
            .filter(|status| !self.group.contacts().has_exited(status));
        // A later status of a node replaces an earlier one.
        let all = pushed.chain(direct).chain(further);
        all.map(|response| (response.node, response)).collect()
    }

    async fn exchange_statuses(
        &self,
        member: &GroupMember,
        incidents_digest: Option<u32>,
    ) -> Option<StatusResponse> {
        let mut request = StatusRequest {
            incidents_digest,
            ..StatusRequest::default()
        };
        if member
            .address
            .as_ref()
            .is_some_and(|at| self.peers.is_failing_caller(at.uuid))
        {
            let mut own = self.own_status(None, STATUS_TIMEOUT).await;
            own.incidents = self.incident_store.records().encode();
            request.caller = Some(own);
        }
        self.request_status(member.id, request).await
    }

    pub(crate) async fn request_status(
        &self,
        id: NodeId,
        request: StatusRequest,
    ) -> Option<StatusResponse> {
        if id == self.group.me() {
            return Some(self.own_status(request.checksum_at, PIN_TIMEOUT).await);
        }
        let limit = STATUS_TIMEOUT
            + request
                .checksum_at
                .map_or(Duration::ZERO, |_| CHECKSUM_TIMEOUT);
        let (calls, address) = (self.group.peer_client().ok()?, self.group.address_of(id)?);

        // A relayed request and a checksum can fail although this member answers.
        if request.relay_to.is_some() || request.checksum_at.is_some() {
            return calls.status(id, &address, request, limit).await.ok();
        }

        let response = absence::request_status(calls, id, &address, request, limit).await;
        let failure = response.as_ref().err().cloned();
        self.group
            .contacts()
            .record_call(id, failure, Timestamp::now());
        response.ok()
    }

    /// A node's planned maintenance, unless that came with a restore or a recovery.
    pub fn maintenance(&self, node: Uuid) -> Option<Maintenance> {
        let maintenance = self.views.load().nodes.maintenance(node).copied();
        maintenance.filter(|one| one.cluster == self.group.cluster())
    }

    /// All members by id, without their reports.
    pub fn members(&self) -> Vec<MemberStatus> {
        self.remember_hosts();
        let members = self.group.members();
        let mut names = self.group.hosts().names(&members);
        let status =
            |member: GroupMember| self.member(names.remove(&member.id).unwrap_or_default(), member);
        members.into_iter().map(status).collect()
    }

    fn member(
        &self,
        name: String,
        GroupMember { id, address, voter }: GroupMember,
    ) -> MemberStatus {
        let uuid = address
            .as_ref()
            .map_or(self.own.uuid, |address| address.uuid);
        let nodes = &self.views.load().nodes;
        let up = nodes
            .iter()
            .enumerate()
            .find(|(_, member)| member.node == uuid);
        MemberStatus {
            id,
            name,
            uuid,
            address: address.map(|address| address.host_port),
            host: up.map(|(_, member)| member.host.clone()),
            seniority: up.map(|(seniority, _)| seniority + 1),
            incarnation: up.map(|(_, member)| member.incarnation),
            joined: up.map(|(_, member)| member.joined),
            voter,
            zone: nodes.zone(uuid).map(str::to_owned),
            report: None,
            absence: None,
            maintenance: self.maintenance(uuid),
            console_url: self.group.hosts().console_url(id),
        }
    }
}

/// `last` is the highest log index of any member.
fn report(own: StatusResponse, last: u64, pinned_index: Option<u64>) -> NodeReport {
    NodeReport {
        version: own.version,
        formats: [own.oldest_format, own.newest_format],
        known_format: own.known_format,
        last_log: own.last_log,
        applied: own.applied,
        lag: last.saturating_sub(own.applied),
        draining: own.draining,
        memory: own.memory,
        memory_limit: own.memory_limit,
        connections: own.connections.into_iter().map(decode_usage).collect(),
        memory_parts: own
            .memory_parts
            .into_iter()
            .map(|part| (part.name, part.bytes))
            .collect(),
        disk: [own.disk_free, own.disk_size],
        disk_reserve: own.disk_reserve,
        migration: own.migration,
        clock_ahead: own.clock_ahead,
        certificate_expiry: own.certificate_end.map(Timestamp),
        certificate_overrides: own.certificate_overrides,
        checksum: pinned_index.zip(own.checksum),
        findings: own.findings.into_iter().map(decode_finding).collect(),
        workers: own.workers.into_iter().map(decode_worker).collect(),
        in_contact: own.in_contact,
        flush_delay: Duration::from_millis(own.flush_delay_ms),
        scheduling_delay: own.scheduling_delay_micros.map(Duration::from_micros),
        unreachable: own.unreachable,
        failed_calls: own.contacts.iter().filter_map(Absence::of_link).collect(),
        round_trips: own
            .round_trips
            .iter()
            .map(|trip| (trip.node, Duration::from_micros(trip.micros)))
            .collect(),
        not_acknowledging: own.not_acknowledging,
        config: own.config,
        observed: own.observed,
        inodes: [own.inodes_free, own.inodes_total],
        unchecked: own.unchecked.unwrap_or_default().checks,
    }
}

fn encode_memory_part((name, bytes): (&str, u64)) -> wire::MemoryPart {
    let name = name.to_owned();
    wire::MemoryPart { name, bytes }
}

fn encode_usage(connections: ConnectionUsage) -> wire::ConnectionUsage {
    let (kind, Usage { used, limit }) = (connections.kind, connections.usage);
    wire::ConnectionUsage { kind, used, limit }
}

fn decode_usage(connections: wire::ConnectionUsage) -> ConnectionUsage {
    let wire::ConnectionUsage { kind, used, limit } = connections;
    let usage = Usage { used, limit };
    ConnectionUsage { kind, usage }
}

fn encode_finding(finding: Finding) -> wire::HealthFinding {
    wire::HealthFinding {
        check: finding.check,
        severity: finding.severity as u32,
        message: finding.message,
        is_for_cluster: finding.is_for_cluster,
    }
}

fn decode_finding(finding: wire::HealthFinding) -> Finding {
    Finding {
        check: finding.check,
        severity: Severity::from_level(finding.severity),
        message: finding.message,
        is_for_cluster: finding.is_for_cluster,
    }
}

fn encode_worker(worker: WorkerStatus) -> wire::WorkerStatus {
    let (last_error_at, last_error) = worker.last_error.unzip();
    wire::WorkerStatus {
        name: worker.name,
        leader_only: worker.leader_only,
        last_run: worker.last_run.map(Timestamp::millis),
        last_error,
        last_error_at: last_error_at.map(Timestamp::millis),
        failing_since: worker.failing_since.map(Timestamp::millis),
    }
}

fn decode_worker(worker: wire::WorkerStatus) -> WorkerStatus {
    WorkerStatus {
        name: worker.name,
        leader_only: worker.leader_only,
        last_run: worker.last_run.map(Timestamp),
        last_error: worker.last_error_at.map(Timestamp).zip(worker.last_error),
        failing_since: worker.failing_since.map(Timestamp),
    }
}
