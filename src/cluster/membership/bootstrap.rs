//! Cluster bootstrap: a node without data joins the cluster of its seeds, or creates it.
//!
//! Only the first of the sorted seeds may create a cluster. It waits until the expected number of
//! seeds report that they have no cluster, and none reports one. The expected number is more than
//! half of the seeds, so an existing cluster is always found.

use std::time::Duration;

use futures_util::future::join_all;
use hearth_base::ids::process;
use hearth_transport::cluster::{JoinRequest, ProbeRequest, ProbeResponse, join_response};
use hearth_transport::{DialFailure, Dialer, io_cause};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::admin::AdminError;
use super::copies::Twin;
use super::lineage::Lineage;
use crate::openraft_group::OpenraftGroup;
use crate::raft_group::{RaftClient, RaftMember};
use crate::rpc::client::{seed, within};

/// The timeout for probing a seed.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for a join request.
const JOIN_TIMEOUT: Duration = Duration::from_secs(20);
/// The delay before the seeds are probed again.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// How often to log what this node is waiting for.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SeedStatus {
    /// Carries the connection error.
    Unreachable(String),
    /// The seed has no cluster. Carries its seed list and the newest store format that it may
    /// write.
    NoCluster(String, u8),
    Member(Lineage),
    /// The seed is another process running as this node, in the same cluster.
    SameNode(Twin),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum BootstrapStep {
    CreateCluster,
    /// Join through these seeds, given as indexes into the seed list.
    Join(Vec<usize>),
    /// Probe again. The string says what is being waited for.
    Wait(String),
    /// Give up, because waiting does not help.
    Refuse(String),
}

#[derive(Clone, Debug)]
pub struct JoiningNode {
    pub uuid: Uuid,
    pub advertise: String,
    /// Sorted.
    pub seeds: Vec<String>,
    /// How many seeds must answer before a cluster is created.
    pub expect: usize,
    /// The newest store format that it knows.
    pub format: u8,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BootstrapOutcome {
    /// This node creates the cluster. If some seeds do not support its store format, it writes that of
    /// the previous release at least until it has `awaited` members; 0 if all support it.
    Founder { awaited: usize },
    Joined {
        cluster: Uuid,
        node: u64,
        predecessors: Vec<Uuid>,
    },
}

impl JoiningNode {
    /// Chooses the next step from the other seeds' probe results.
    pub(crate) fn next_step(&self, statuses: &[(usize, SeedStatus)]) -> BootstrapStep {
        if let Some(twin) = find_twin(statuses) {
            return BootstrapStep::Refuse(twin.refusal());
        }
        if let Err(reason) = self.check_one_cluster(statuses) {
            return BootstrapStep::Refuse(reason);
        }

        let seeds: Vec<usize> = members(statuses).map(|(seed, _)| seed).collect();
        if !seeds.is_empty() {
            return BootstrapStep::Join(seeds);
        }

        self.step_without_cluster(statuses)
    }

    /// No reachable seed is in a cluster, so this node creates one or waits.
    fn step_without_cluster(&self, statuses: &[(usize, SeedStatus)]) -> BootstrapStep {
        // The founder is the first of the seed list, so different lists could name two founders.
        let own_list = self.seeds.join(",");
        let mut reachable = 1; // this node
        for (seed, status) in statuses {
            let SeedStatus::NoCluster(seeds, _) = status else {
                continue;
            };
            if *seeds != own_list {
                return BootstrapStep::Wait(format!(
                    "{} has a different seed list: {seeds}",
                    self.seeds[*seed]
                ));
            }
            reachable += 1;
        }

        let founder = self.seeds.first();
        if founder != Some(&self.advertise) {
            let note = if self.seeds.contains(&self.advertise) {
                ""
            } else {
                ", which is not in the list of seeds"
            };
            let founder = founder.map_or("nobody", String::as_str);
            return BootstrapStep::Wait(format!(
                "{founder} to create the cluster, or for a seed that is already in a cluster; this node is {}{note}",
                self.advertise
            ));
        }

        if reachable >= self.expect {
            BootstrapStep::CreateCluster
        } else {
            BootstrapStep::Wait(format!("{} seeds; {reachable} are reachable", self.expect))
        }
    }

    /// A node that does not know its own cluster cannot choose between two.
    pub(crate) fn check_one_cluster(&self, statuses: &[(usize, SeedStatus)]) -> Result<(), String> {
        let mut clusters =
            members(statuses).map(|(seed, lineage)| (&self.seeds[seed], lineage.cluster));
        let Some((at, cluster)) = clusters.next() else {
            return Ok(());
        };

        clusters.find(|(_, other)| *other != cluster).map_or(Ok(()), |(other_at, other)| {
            Err(format!(
                "the seeds belong to two clusters, {cluster} at {at} and {other} at {other_at}; run `hearth cluster status` on both"
            ))
        })
    }

    /// Probes the seeds until this node has joined a cluster or may create one.
    ///
    /// # Errors
    /// A permanent failure, with its reason.
    pub async fn form(&self, dialer: &Dialer) -> Result<BootstrapOutcome, String> {
        let mut last_logged: Option<Instant> = None;
        loop {
            let statuses = self.probe_seeds(dialer, None).await;
            let waiting = match self.next_step(&statuses) {
                BootstrapStep::CreateCluster => {
                    let awaited = self.awaited_members(&statuses);
                    return Ok(BootstrapOutcome::Founder { awaited });
                }
                BootstrapStep::Refuse(reason) => return Err(reason),
                BootstrapStep::Wait(what) => what,
                BootstrapStep::Join(seeds) => match self.join(dialer, &seeds).await {
                    Ok((cluster, node)) => {
                        return Ok(BootstrapOutcome::Joined {
                            cluster,
                            node,
                            predecessors: predecessors_of(cluster, &statuses),
                        });
                    }
                    Err(AdminError::Refused(reason)) => return Err(reason),
                    Err(AdminError::Temporary(reason)) => {
                        format!("the cluster to add this node ({reason})")
                    }
                },
            };

            if last_logged.is_none_or(|last_logged| last_logged.elapsed() > LOG_INTERVAL) {
                last_logged = Some(Instant::now());
                let silent: Vec<String> = statuses
                    .iter()
                    .filter_map(|(seed, status)| unreachable_reason(&self.seeds[*seed], status))
                    .collect();
                tracing::info!(silent = silent.join("; "), "waiting for {waiting}");
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// How many members a new cluster must have before it writes the format of this node.
    fn awaited_members(&self, statuses: &[(usize, SeedStatus)]) -> usize {
        let formats = statuses.iter().filter_map(|(_, status)| match status {
            SeedStatus::NoCluster(_, format) => Some(*format),
            _ => None,
        });
        let formats: Vec<u8> = formats.collect();
        match formats.iter().all(|format| *format >= self.format) {
            true => 0,
            false => formats.len() + 1,
        }
    }

    /// Checks that no other process runs as this node at the address in its own log, which need not be a seed. That is
    /// also this node's address if a machine was cloned with its configuration.
    /// A copy that won an election would displace the original, so none is started in the meantime.
    pub async fn verify_recorded_address(
        &self,
        dialer: &Dialer,
        group: &OpenraftGroup,
    ) -> Result<(), Twin> {
        let Some(recorded) = group.address_of(group.me()) else {
            return Ok(());
        };

        let raft = group.node().raft();
        raft.runtime_config().elect(false);
        if let SeedStatus::SameNode(twin) = self
            .probe(dialer, &recorded.host_port, Some(group.cluster()))
            .await
        {
            return Err(twin);
        }
        raft.runtime_config().elect(true);
        Ok(())
    }

    /// Checks that no seed is another process running as this node. A seed of another cluster does
    /// not keep a node with data from starting; the running node reports it.
    pub async fn verify_seeds(&self, dialer: &Dialer, own: Uuid) -> Result<(), Twin> {
        let statuses = self.probe_seeds(dialer, Some(own)).await;
        find_twin(&statuses).cloned().map_or(Ok(()), Err)
    }

    /// `own` is this node's cluster, if it has one.
    pub(crate) async fn probe_seeds(
        &self,
        dialer: &Dialer,
        own: Option<Uuid>,
    ) -> Vec<(usize, SeedStatus)> {
        let others = self
            .seeds
            .iter()
            .enumerate()
            .filter(|(_, at)| **at != self.advertise);
        join_all(others.map(|(seed, at)| async move { (seed, self.probe(dialer, at, own).await) }))
            .await
    }

    /// Whether the seed is another process with this node's UUID. It may also be this very process
    /// under another address, or a recovered copy, which keeps the UUID in another cluster.
    fn is_same_node(&self, response: &ProbeResponse, own: Option<Uuid>) -> bool {
        let process = process();
        response.uuid == self.uuid.as_bytes()[..]
            && own.is_none_or(|own| response.cluster.as_deref() == Some(own.as_bytes()))
            && !response.process.is_empty()
            && response.process != process.as_bytes()[..]
    }

    async fn probe(&self, dialer: &Dialer, at: &str, own: Option<Uuid>) -> SeedStatus {
        let request = ProbeRequest {
            seeds: self.seeds.join(","),
            ..ProbeRequest::default()
        };

        match within(PROBE_TIMEOUT, seed(dialer, at).probe(request)).await {
            Ok(response) if self.is_same_node(&response, own) => SeedStatus::SameNode(Twin {
                address: at.to_owned(),
                is_up: response.is_up,
            }),
            Ok(response) if response.cluster.is_some() => Lineage::of_probed(&response)
                .map_or_else(
                    || SeedStatus::Unreachable("its cluster id is malformed".to_owned()),
                    SeedStatus::Member,
                ),
            Ok(ProbeResponse { seeds, format, .. }) => {
                SeedStatus::NoCluster(seeds, u8::try_from(format).unwrap_or(u8::MAX))
            }
            Err(status) => SeedStatus::Unreachable(cause(&status)),
        }
    }

    /// Tries the seeds until one knows the leader, which adds this node. Returns the cluster id and
    /// the node id.
    async fn join(&self, dialer: &Dialer, seeds: &[usize]) -> Result<(Uuid, u64), AdminError> {
        let mut errors = Vec::new();
        for via in seeds.iter().map(|seed| &self.seeds[*seed]) {
            match self.join_at(dialer, via).await {
                Err(AdminError::Temporary(reason)) => errors.push(format!("{via}: {reason}")),
                joined_or_refused => return joined_or_refused,
            }
        }
        Err(AdminError::Temporary(errors.join("; ")))
    }

    async fn join_at(&self, dialer: &Dialer, via: &str) -> Result<(Uuid, u64), AdminError> {
        let uuid = self.uuid.into_bytes().to_vec().into();
        let request = JoinRequest {
            uuid,
            address: self.advertise.clone(),
            format: self.format.into(),
            ..JoinRequest::default()
        };
        let response = within(JOIN_TIMEOUT, seed(dialer, via).join(request))
            .await
            .map_err(|status| AdminError::Temporary(status.message().to_owned()))?;

        match response.result {
            Some(join_response::Result::Joined(joined)) => {
                let cluster = Uuid::from_slice(&joined.cluster)
                    .map_err(|error| AdminError::Refused(error.to_string()))?;
                Ok((cluster, joined.node))
            }
            Some(join_response::Result::Refused(reason)) => Err(AdminError::Refused(reason)),
            None => Err(AdminError::Temporary("the response is empty".to_owned())),
        }
    }
}

fn find_twin(statuses: &[(usize, SeedStatus)]) -> Option<&Twin> {
    statuses.iter().find_map(|(_, status)| match status {
        SeedStatus::SameNode(twin) => Some(twin),
        _ => None,
    })
}

/// The seeds that belong to a cluster.
fn members(statuses: &[(usize, SeedStatus)]) -> impl Iterator<Item = (usize, &Lineage)> {
    statuses.iter().filter_map(|(seed, status)| match status {
        SeedStatus::Member(lineage) => Some((*seed, lineage)),
        _ => None,
    })
}

/// The longest list of predecessors that a seed in `cluster` reports. Seeds that joined before 0.5
/// know none.
fn predecessors_of(cluster: Uuid, statuses: &[(usize, SeedStatus)]) -> Vec<Uuid> {
    members(statuses)
        .filter(|(_, lineage)| lineage.cluster == cluster)
        .map(|(_, lineage)| lineage.predecessors.clone())
        .max_by_key(Vec::len)
        .unwrap_or_default()
}

/// The innermost error. The outer ones only say that a connection failed.
fn cause(status: &tonic::Status) -> String {
    let mut error: &dyn std::error::Error = status;
    while let Some(inner) = error.source() {
        error = inner;
    }

    let reason = error.to_string();
    if io_cause(status).map(DialFailure::of) == Some(DialFailure::OtherSecret) {
        format!("{reason}; does it have the same secret?")
    } else {
        reason
    }
}

fn unreachable_reason(at: &str, status: &SeedStatus) -> Option<String> {
    if let SeedStatus::Unreachable(reason) = status {
        Some(format!("{at}: {reason}"))
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::lineage::tests::lineage;

    fn blank(advertise: &str) -> JoiningNode {
        let seeds = ["a:1", "b:1", "c:1"].map(str::to_owned).to_vec();
        JoiningNode {
            uuid: Uuid::nil(),
            advertise: advertise.to_owned(),
            seeds,
            expect: 3,
            format: 2,
        }
    }

    fn same() -> SeedStatus {
        SeedStatus::NoCluster("a:1,b:1,c:1".to_owned(), 2)
    }

    fn unreachable_seed() -> SeedStatus {
        SeedStatus::Unreachable("refused".to_owned())
    }

    #[test]
    fn only_the_first_seed_creates_a_cluster_and_only_with_enough_others() {
        assert_eq!(
            blank("a:1").next_step(&[(1, same()), (2, same())]),
            BootstrapStep::CreateCluster
        );
        assert!(matches!(
            blank("a:1").next_step(&[(1, same()), (2, unreachable_seed())]),
            BootstrapStep::Wait(_)
        ));
        let two = JoiningNode {
            expect: 2,
            ..blank("a:1")
        };
        assert_eq!(
            two.next_step(&[(1, same()), (2, unreachable_seed())]),
            BootstrapStep::CreateCluster
        );
        assert!(matches!(
            blank("b:1").next_step(&[(0, same()), (2, same())]),
            BootstrapStep::Wait(_)
        ));
        assert!(matches!(
            blank("d:1").next_step(&[(0, same()), (1, same()), (2, same())]),
            BootstrapStep::Wait(_)
        ));
    }

    #[test]
    fn a_founder_waits_for_seeds_that_do_not_know_its_format() {
        let old = SeedStatus::NoCluster("a:1,b:1,c:1".to_owned(), 0);
        let node = blank("a:1");
        assert_eq!(node.awaited_members(&[(1, same()), (2, same())]), 0);
        assert_eq!(node.awaited_members(&[(1, same()), (2, old.clone())]), 3);
        assert_eq!(
            node.awaited_members(&[(1, unreachable_seed()), (2, old)]),
            2
        );
    }

    #[test]
    fn a_known_cluster_is_joined_and_never_created_again() {
        let cluster = SeedStatus::Member(lineage(1, &[]));
        assert_eq!(
            blank("a:1").next_step(&[(1, same()), (2, cluster.clone())]),
            BootstrapStep::Join(vec![2])
        );
        assert_eq!(
            blank("d:1").next_step(&[
                (0, unreachable_seed()),
                (1, cluster.clone()),
                (2, cluster.clone())
            ]),
            BootstrapStep::Join(vec![1, 2])
        );
        assert!(matches!(
            blank("a:1").next_step(&[(1, SeedStatus::Member(lineage(2, &[]))), (2, cluster)]),
            BootstrapStep::Refuse(_)
        ));
    }

    #[test]
    fn another_process_of_this_node_is_a_reason_to_stop() {
        let statuses = [
            (
                1,
                SeedStatus::SameNode(Twin {
                    address: "b:1".to_owned(),
                    is_up: true,
                }),
            ),
            (2, SeedStatus::Member(lineage(1, &[]))),
        ];
        assert!(
            matches!(blank("a:1").next_step(&statuses), BootstrapStep::Refuse(reason) if reason.contains("at b:1"))
        );
    }

    #[test]
    fn a_recovered_copy_of_this_node_is_no_duplicate() {
        let bytes = |id: u128| id.to_be_bytes().to_vec().into();
        let copy = ProbeResponse {
            cluster: Some(bytes(1)),
            uuid: bytes(0),
            process: bytes(9),
            ..ProbeResponse::default()
        };
        assert!(blank("a:1").is_same_node(&copy, Some(Uuid::from_u128(1))));
        assert!(!blank("a:1").is_same_node(&copy, Some(Uuid::from_u128(2))));
    }

    #[test]
    fn seeds_with_different_lists_create_nothing() {
        let other = SeedStatus::NoCluster("a:1,b:1".to_owned(), 2);
        assert!(
            matches!(blank("a:1").next_step(&[(1, other), (2, same())]), BootstrapStep::Wait(reason) if reason.contains("different seed list"))
        );
    }
}
