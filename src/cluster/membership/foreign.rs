//! Keeps comparing this node's cluster id with those of its seeds and members.
//!
//! Another cluster is only reported, and neither side stops: nothing distinguishes a real recovery
//! from a drill with a backup, which must not stop the live cluster. A probe informs both ends,
//! because a node that has founded a cluster by mistake knows no address of the others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_base::telemetry::health::{Check, Severity};
use hearth_base::worker::{Next, RunResult, Worker};
use hearth_transport::cluster::ProbeRequest;
use uuid::Uuid;

use super::lineage::Lineage;
use crate::Cluster;
use crate::raft_group::{RaftClient, RaftMember};

const INTERVAL: Duration = Duration::from_secs(4);
/// How long a foreign node counts after the last contact, so that a lost probe does not end the finding.
const EXPIRY: Duration = Duration::from_secs(11);
const MAX_SIGHTINGS: usize = 64;
/// The longest DNS name with a port, in bytes.
const MAX_ADDRESS_LENGTH: usize = 260;
/// How many clusters a finding describes, and how many addresses of each.
const MAX_LISTED: usize = 3;

/// Which end has sent the probe. The two are kept apart because a node that was started with a copy
/// of a member's configuration advertises an address at which the member answers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Direction {
    Outgoing,
    Incoming,
}

struct Sighting {
    lineage: Lineage,
    at: Duration,
}

/// The nodes of other clusters with which this node has recently had contact. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct ForeignNodes(Arc<Mutex<Sightings>>);

type Sightings = BTreeMap<(String, Direction), Sighting>;

impl ForeignNodes {
    fn record(&self, address: &str, direction: Direction, lineage: Lineage, at: Duration) {
        let mut sightings = self.lock();
        let key = (address.to_owned(), direction);
        if sightings.len() < MAX_SIGHTINGS || sightings.contains_key(&key) {
            sightings.insert(key, Sighting { lineage, at });
        }
    }

    /// The node at this address has answered, and is not foreign.
    fn forget(&self, address: &str) {
        self.lock()
            .remove(&(address.to_owned(), Direction::Outgoing));
    }

    /// Drops expired sightings, and describes the others.
    fn finding(&self, own: &Lineage, now: Duration) -> Option<String> {
        let mut sightings = self.lock();
        sightings.retain(|_, sighting| now.saturating_sub(sighting.at) <= EXPIRY);

        let mut clusters = BTreeMap::new();
        for ((address, _), Sighting { lineage, .. }) in sightings.iter() {
            let (known, addresses) = clusters
                .entry(lineage.cluster)
                .or_insert((lineage, BTreeSet::new()));
            // Nodes that joined before 0.5 know no predecessors.
            if lineage.predecessors.len() > known.predecessors.len() {
                *known = lineage;
            }
            addresses.insert(address.clone());
        }

        let described = clusters.into_values().map(|(other, addresses)| {
            format!(
                "another cluster, {}, runs at {}: {}",
                other.cluster,
                abridged(addresses.into_iter().collect(), ", "),
                own.relation_to(other)
            )
        });
        let described: Vec<String> = described.collect();

        (!described.is_empty()).then(|| {
            format!(
                "{}; keep all data directories, and see \"Two clusters\" on the manual's page \"Quorum loss\"",
                abridged(described, "; ")
            )
        })
    }

    fn lock(&self) -> MutexGuard<'_, Sightings> {
        self.0.lock()
    }
}

fn abridged(mut items: Vec<String>, separator: &str) -> String {
    let omitted = items.len().saturating_sub(MAX_LISTED);
    items.truncate(MAX_LISTED);
    items.extend((omitted > 0).then(|| format!("and {omitted} more")));
    items.join(separator)
}

impl Cluster {
    pub(crate) fn start_identity_check(&self, seeds: Vec<String>, advertise: String) {
        let worker = Worker::per_node("cluster-identity").every(INTERVAL);
        let cluster = self.clone();
        self.workers().spawn(worker, move || {
            cluster
                .clone()
                .compare_cluster_ids(seeds.clone(), advertise.clone())
        });
    }

    /// Records a probe from a node whose certificate names `cluster`.
    pub(crate) fn observe_probe(&self, cluster: Uuid, probe: &ProbeRequest) {
        let has_address = (1..=MAX_ADDRESS_LENGTH).contains(&probe.address.len());
        if has_address && cluster != self.group.cluster() {
            let lineage = Lineage::decode(cluster, &probe.predecessors);
            let now = self.group.now();
            self.foreign_nodes
                .record(&probe.address, Direction::Incoming, lineage, now);
        }
    }

    async fn compare_cluster_ids(self, seeds: Vec<String>, advertise: String) -> RunResult {
        let Ok(calls) = self.group.peer_client() else {
            return Ok(Next::Idle);
        };
        let own = Lineage::of(self.group.node().identity());

        let addresses = self.addresses_to_probe(seeds, &advertise);
        let request = ProbeRequest {
            address: advertise,
            predecessors: own.encode_predecessors(),
            ..ProbeRequest::default()
        };
        let probes = addresses
            .iter()
            .map(|at| calls.probe_with(at, request.clone()));
        let responses = join_all(probes).await;

        let now = self.group.now();
        for (at, response) in addresses.iter().zip(responses) {
            let Ok(response) = response else { continue };
            match Lineage::of_probed(&response).filter(|other| other.cluster != own.cluster) {
                Some(other) => self
                    .foreign_nodes
                    .record(at, Direction::Outgoing, other, now),
                None => self.foreign_nodes.forget(at),
            }
        }

        self.report_foreign_clusters(&own, now);
        Ok(Next::Idle)
    }

    /// The addresses of the seeds and of the other members.
    fn addresses_to_probe(&self, seeds: Vec<String>, advertise: &str) -> BTreeSet<String> {
        self.group
            .members()
            .into_iter()
            .filter(|member| member.id != self.group.me())
            .filter_map(|member| Some(member.address?.host_port))
            .chain(seeds)
            .filter(|at| at != advertise)
            .collect()
    }

    fn report_foreign_clusters(&self, own: &Lineage, now: Duration) {
        let findings = self.findings();
        let Some(message) = self.foreign_nodes.finding(own, now) else {
            return findings.clear(Check::ForeignCluster);
        };

        // A node that is still waiting for its log has no status in which to show it.
        if !findings.has(Check::ForeignCluster) {
            tracing::warn!(cluster = %own.cluster, "{message}");
        }
        findings.report(Check::ForeignCluster, Severity::Critical, message);
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::membership::lineage::tests::lineage;

    const START: Duration = Duration::ZERO;

    #[test]
    fn the_finding_outlasts_a_lost_probe_and_ends_with_the_conflict() {
        let (nodes, own) = (ForeignNodes::default(), lineage(1, &[]));
        nodes.record("a:1", Direction::Outgoing, lineage(2, &[]), START);
        assert!(nodes.finding(&own, INTERVAL * 2).is_some());
        nodes.forget("a:1");
        assert_eq!(nodes.finding(&own, INTERVAL * 2), None);
    }

    #[test]
    fn a_caller_that_advertises_a_members_address_counts_until_it_is_silent() {
        let (nodes, own) = (ForeignNodes::default(), lineage(1, &[]));
        nodes.record("a:1", Direction::Incoming, lineage(2, &[1]), START);
        nodes.forget("a:1");
        assert!(nodes.finding(&own, INTERVAL).is_some());
        assert_eq!(nodes.finding(&own, INTERVAL * 3), None);
    }

    #[test]
    fn a_cluster_is_described_once_with_what_any_of_its_nodes_knows() {
        let nodes = ForeignNodes::default();
        nodes.record("b:1", Direction::Outgoing, lineage(2, &[1]), START);
        for port in 100..300 {
            nodes.record(
                &format!("a:{port}"),
                Direction::Incoming,
                lineage(2, &[]),
                START,
            );
        }
        let finding = nodes.finding(&lineage(1, &[]), START).unwrap();
        let expected = "at a:100, a:101, a:102, and 61 more: that cluster is the successor";
        assert!(finding.contains(expected), "{finding}");
    }
}
