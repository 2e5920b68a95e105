//! The `[cluster]` section: membership, addresses and failure detection.

use std::net::SocketAddr;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::formats;

/// The settings of a cluster member. Without `listen` the node is standalone.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Cluster {
    /// Address and port for connections from other nodes. The node also connects to others from
    /// this address, unless it is `0.0.0.0` or `[::]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
    /// The address at which other nodes reach this one, `host:port`. Absent: `listen`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub advertise: Option<String>,
    /// Nodes to contact when joining, `host:port` each. Use the same list on every node. The
    /// alphabetically first one creates the cluster.
    pub seeds: Vec<String>,
    /// How many seeds must be running before the cluster is created: more than half of them.
    pub bootstrap_expect: usize,
    /// The site or availability zone of this node. Voters are spread over the zones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// A file with the cluster secret. The environment variable `HEARTH_CLUSTER_SECRET` takes
    /// precedence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_file: Option<PathBuf>,
    /// A file with another secret that other nodes may use, while the secret is rotated. The environment variable
    /// `HEARTH_CLUSTER_ACCEPTED_SECRET` takes precedence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accepted_secret_file: Option<PathBuf>,
    /// Milliseconds without a heartbeat after which a node is declared down and its sessions end.
    pub down_after_ms: u64,
    /// Milliseconds without a quorum after which a node stops serving. It must be less than
    /// `down_after_ms`, so that no node is declared down while it still serves.
    pub fence_after_ms: u64,
    /// How many milliseconds the senior member must be healthy before leadership is transferred to
    /// it.
    pub transfer_after_ms: u64,
    /// In a cluster with zones, the seconds that a voter must be down outside maintenance before a
    /// learner takes its seat.
    pub swap_after_s: u64,
    /// Seconds without a heartbeat after which a node is removed from the cluster, provided that
    /// three voters remain and a majority of them stores every uploaded file. 0: never.
    pub remove_after_s: u64,
    /// The newest storage format that this node may write. 0: the newest that it knows. Set that of
    /// the previous release if you may have to downgrade. Older formats are refused.
    pub format: u8,
}

impl Default for Cluster {
    fn default() -> Self {
        Self {
            listen: None,
            advertise: None,
            seeds: Vec::new(),
            bootstrap_expect: 1,
            zone: None,
            secret_file: None,
            accepted_secret_file: None,
            down_after_ms: 5000,
            fence_after_ms: 3000,
            transfer_after_ms: 10_000,
            swap_after_s: 600,
            remove_after_s: 0,
            format: 0,
        }
    }
}

impl Cluster {
    /// Checks the name of a zone. Every Kubernetes label value that is not empty is valid.
    ///
    /// # Errors
    /// What the name must be.
    pub fn check_zone(name: &str) -> Result<(), &'static str> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        match (1..=63).contains(&name.len()) && name.bytes().all(is_allowed) {
            true => Ok(()),
            false => Err("a name of 1 to 63 ASCII letters, digits, hyphens, underscores or dots"),
        }
    }

    /// The address for other nodes, if this node is not standalone.
    pub fn advertised(&self) -> Option<String> {
        self.advertise
            .clone()
            .or_else(|| self.listen.map(|listen| listen.to_string()))
    }

    /// The newest storage format that this node may write.
    pub fn newest_format(&self) -> u8 {
        match self.format {
            0 => formats::NEWEST,
            format => format.min(formats::NEWEST),
        }
    }

    /// The seeds in order, without duplicates. Without seeds it is this node alone.
    pub fn sorted_seeds(&self) -> Vec<String> {
        let mut seeds = if self.seeds.is_empty() {
            self.advertised().into_iter().collect()
        } else {
            self.seeds.clone()
        };
        seeds.sort();
        seeds.dedup();
        seeds
    }
}
