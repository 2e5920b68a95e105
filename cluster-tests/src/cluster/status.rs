//! Waits until the nodes of a cluster report what a test expects.

use std::time::Duration;

use serde_json::Value;

use super::{Cluster, WAIT_TIMEOUT};
use crate::rest::BASE;
use crate::wait::wait_for;

/// The timeout for a status request. The node queries all others, some of which may be down.
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum number of voters.
const MAX_VOTERS: usize = 5;

impl Cluster {
    /// The status of the cluster, as this node sees it.
    ///
    /// # Errors
    /// The node does not answer in time, or not with 200.
    pub fn status(&self, node: usize) -> Result<Value, String> {
        let response = self.client(node).timeout(STATUS_TIMEOUT).try_absolute(
            "GET",
            "/hearth/v1/cluster",
            None,
        );
        match response {
            Ok(response) if response.status == 200 => Ok(response.value()),
            Ok(response) => Err(format!(
                "node {node} answers {}: {}",
                response.status,
                response.text()
            )),
            Err(error) => Err(format!("node {node}: {error}")),
        }
    }

    /// Waits until a node itself reports another cluster, as critical and with these words.
    pub fn wait_for_foreign_cluster(&self, node: usize, words: &str) {
        wait_for(words, WAIT_TIMEOUT, || {
            let status = self.status(node)?;
            let mut findings = status["health"]["findings"]
                .as_array()
                .into_iter()
                .flatten();
            let is_reported = findings.any(|one| {
                one["check"] == "foreign_cluster"
                    && one["severity"] == "critical"
                    && one["node"] == status["nodeId"]
                    && one["message"]
                        .as_str()
                        .is_some_and(|text| text.contains(words))
            });
            is_reported
                .then_some(())
                .ok_or(status["health"].to_string())
        });
    }

    /// The leader that all these nodes report.
    ///
    /// # Errors
    /// They report no leader, or different ones.
    pub fn leader(&self, asked: &[usize]) -> Result<usize, String> {
        let statuses = asked
            .iter()
            .map(|node| self.status(*node))
            .collect::<Result<Vec<_>, _>>()?;
        let first = &statuses[0]["leader"];
        if first.is_null() || statuses.iter().any(|status| status["leader"] != *first) {
            return Err(format!(
                "leaders {:?}",
                statuses
                    .iter()
                    .map(|status| &status["leader"])
                    .collect::<Vec<_>>()
            ));
        }
        let nodes = statuses[0]["nodes"].as_array().ok_or("no nodes")?;
        let found = nodes
            .iter()
            .find(|node| node["id"] == *first)
            .ok_or_else(|| format!("no node {first} in {nodes:?}"))?;
        self.number(found)
            .ok_or_else(|| format!("{found} is none of the nodes of this test"))
    }

    /// The number of the node that an entry of a status describes.
    pub fn number(&self, entry: &Value) -> Option<usize> {
        let address = entry["address"].as_str()?;
        (0..self.members.len()).find(|node| self.advertised(*node) == address)
    }

    /// Waits until all running nodes have the same checksum of the state at one index.
    pub fn wait_for_equal_checksums(&self) {
        let asked = (0..self.members.len())
            .find(|node| self.runs(*node))
            .expect("a node runs");
        wait_for("equal checksums", WAIT_TIMEOUT, || {
            let response =
                self.client(asked)
                    .absolute("GET", "/hearth/v1/cluster?checksum=true", None);
            let sums: Vec<_> = response.value()["nodes"]
                .as_array()
                .into_iter()
                .flatten()
                .map(|node| node["checksum"].clone())
                .collect();
            let reported: Vec<_> = sums.iter().filter(|sum| !sum.is_null()).collect();
            assert!(
                reported.windows(2).all(|two| two[0] == two[1]),
                "states differ: {}",
                response.text()
            );
            if reported.len() == self.running().len() {
                Ok(())
            } else {
                Err(response.text())
            }
        });
    }

    /// The nodes that run.
    pub fn running(&self) -> Vec<usize> {
        (0..self.members.len())
            .filter(|node| self.runs(*node))
            .collect()
    }

    /// Waits until all running nodes agree on the leader and the members, and each has applied what any
    /// had applied by then. Under traffic, they may never report the same last entry.
    pub fn wait_until_settled(&self) {
        let (running, mut target) = (self.running(), None);
        wait_for("the running nodes to agree", WAIT_TIMEOUT, || {
            let applied = self
                .check_agreement(&running)
                .inspect_err(|_| target = None)?;
            let newest = *target.get_or_insert(applied.iter().copied().max().unwrap_or(0));
            if applied.iter().all(|index| *index >= newest) {
                Ok(())
            } else {
                Err(format!(
                    "applied of {running:?} is {applied:?}, not {newest}"
                ))
            }
        });
    }

    /// A node that restarts quickly may still be listed as up with its old incarnation when it
    /// serves again.
    fn is_ready(&self, node: usize) -> Result<(), String> {
        let response = self.client(node).timeout(STATUS_TIMEOUT).try_absolute(
            "GET",
            &format!("{BASE}/system/readiness"),
            None,
        );
        match response {
            Ok(response) if response.status == 200 => Ok(()),
            Ok(response) => Err(format!("node {node} is not ready: {}", response.text())),
            Err(error) => Err(format!("node {node}: {error}")),
        }
    }

    /// The same as [`Cluster::wait_until_settled`] for these nodes, without waiting.
    ///
    /// Returns the last entry that each has applied, or what they do not agree on.
    fn check_agreement(&self, nodes: &[usize]) -> Result<Vec<u64>, String> {
        let statuses = nodes
            .iter()
            .map(|node| self.status(*node))
            .collect::<Result<Vec<_>, _>>()?;
        nodes.iter().try_for_each(|node| self.is_ready(*node))?;
        for field in ["clusterId", "leader", "voters", "learners", "senior"] {
            let values: Vec<_> = statuses.iter().map(|status| &status[field]).collect();
            if values
                .iter()
                .any(|value| *value != values[0] || (field != "learners" && value.is_null()))
            {
                return Err(format!("{field} of {nodes:?} is {values:?}"));
            }
        }
        let count = |status: &Value, kind: &str| status[kind].as_array().map_or(0, Vec::len);
        let up = |status: &Value| {
            status["nodes"].as_array().map_or(0, |all| {
                all.iter().filter(|node| node["up"] == true).count()
            })
        };
        let (voters, all) = (
            count(&statuses[0], "voters"),
            count(&statuses[0], "voters") + count(&statuses[0], "learners"),
        );
        let whole = voters == all.min(MAX_VOTERS)
            && statuses.iter().all(|status| up(status) == nodes.len());
        if whole && all >= nodes.len() {
            let applied = |status: &Value| status["applied"].as_u64().ok_or(status.to_string());
            statuses.iter().map(applied).collect()
        } else {
            Err(format!(
                "{voters} voters of {all} members, not all up: {}",
                statuses[0]
            ))
        }
    }
}
