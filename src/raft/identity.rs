//! The node's identity, stored in `node.json` in its data directory.
//!
//! A node id is tied to one log for the lifetime of the cluster. A node that lost its log but kept
//! its id could contradict its earlier votes. The log therefore holds a fingerprint of the
//! identity, and the two must match.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use hearth_base::clock::Timestamp;
use hearth_base::ids::random_uuid;
use serde::{Deserialize, Serialize};
use uuid::{Builder, Uuid, Version};

use super::types::NodeId;

pub(crate) const IDENTITY_FILE: &str = "node.json";

const FORMAT: u32 = 1;

/// The content of `node.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The version of the data directory's format.
    pub format: u32,
    pub cluster_id: Uuid,
    /// The Raft node id. Never reused.
    pub node_id: NodeId,
    /// The id that clients and operators see.
    pub uuid: Uuid,
    /// When the file was created. Informational only.
    pub created: String,
    /// The clusters that this one was recovered or restored from, the most recent first. They only
    /// explain a conflict between two clusters, so they are not part of the fingerprint.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub predecessors: Vec<Uuid>,
    /// Set on the node that a restore or a recovery has made the first of its cluster. It records that in the log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rewind: Option<Rewind>,
}

/// How a cluster has lost the end of its history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rewind {
    pub cause: RewindCause,
    /// The time up to which data has survived, if that is known.
    pub survived_until: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RewindCause {
    Restore,
    Recovery,
}

impl Identity {
    /// Older predecessors are forgotten.
    pub const MAX_PREDECESSORS: usize = 32;

    /// The first node of a new cluster.
    ///
    /// # Errors
    /// The system's random number generator failed.
    pub fn bootstrap(node_id: NodeId) -> io::Result<Self> {
        let uuid = || random_uuid().map_err(io::Error::other);
        Ok(Self {
            format: FORMAT,
            cluster_id: uuid()?,
            node_id,
            uuid: uuid()?,
            created: Timestamp::now().to_stamp(),
            predecessors: Vec::new(),
            rewind: None,
        })
    }

    /// A node that has joined an existing cluster.
    pub fn joined(cluster_id: Uuid, node_id: NodeId, uuid: Uuid) -> Self {
        Self {
            format: FORMAT,
            cluster_id,
            node_id,
            uuid,
            created: Timestamp::now().to_stamp(),
            predecessors: Vec::new(),
            rewind: None,
        }
    }

    /// The form of the identity that is stored in the log.
    pub fn fingerprint(&self) -> Bytes {
        let node_id = self.node_id.to_be_bytes();
        [
            &self.uuid.as_bytes()[..],
            self.cluster_id.as_bytes(),
            &node_id,
        ]
        .concat()
        .into()
    }

    /// The same node in the cluster that a fingerprint names. `None` if the fingerprint is that of
    /// another node.
    pub(crate) fn in_cluster_of(&self, fingerprint: &[u8]) -> Option<Self> {
        let cluster_id = Uuid::from_slice(fingerprint.get(16..32)?).ok()?;
        Some(self.in_successor(cluster_id)).filter(|identity| identity.fingerprint() == fingerprint)
    }

    /// Whether a restore or a recovery has created the cluster with this id. The version of the UUID
    /// records that, so that all members know it in any store format.
    pub fn has_inherited_data(cluster_id: Uuid) -> bool {
        matches!(
            cluster_id.get_version(),
            Some(Version::Custom | Version::Sha1)
        )
    }

    /// The same node in a new cluster that inherits the data of another.
    ///
    /// # Errors
    /// The system's random number generator failed.
    pub(crate) fn in_new_cluster(&self) -> io::Result<Self> {
        Ok(self.in_successor(inheriting_cluster_id()?))
    }

    /// The first node of a new cluster that inherits the data of `source`, if that is known.
    ///
    /// # Errors
    /// The system's random number generator failed.
    pub(crate) fn restored(node_id: NodeId, source: Option<Uuid>) -> io::Result<Self> {
        Ok(Self {
            cluster_id: inheriting_cluster_id()?,
            predecessors: Vec::from_iter(source),
            ..Self::bootstrap(node_id)?
        })
    }

    /// The same node in a cluster that succeeds its current one.
    pub(crate) fn in_successor(&self, cluster_id: Uuid) -> Self {
        let mut predecessors = [&[self.cluster_id], &self.predecessors[..]].concat();
        predecessors.truncate(Self::MAX_PREDECESSORS);
        Self {
            cluster_id,
            predecessors,
            rewind: None,
            ..self.clone()
        }
    }

    pub(crate) fn rewound(self, cause: RewindCause, survived_until: Option<Timestamp>) -> Self {
        let rewind = Rewind {
            cause,
            survived_until,
        };
        Self {
            rewind: Some(rewind),
            ..self
        }
    }

    /// Reads the file in `dir`, if there is one. Blocks.
    ///
    /// # Errors
    /// The disk failed, or the file is corrupt or has an unknown format.
    pub fn read(dir: &Path) -> io::Result<Option<Self>> {
        let path = dir.join(IDENTITY_FILE);
        let text = match fs::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => {
                let text = format!("{}: {error}", path.display());
                return Err(io::Error::new(error.kind(), text));
            }
        };
        let identity: Self = serde_json::from_slice(&text).map_err(|e| {
            io::Error::new(io::ErrorKind::InvalidData, format!("{IDENTITY_FILE}: {e}"))
        })?;
        if identity.format != FORMAT {
            let text = format!(
                "{IDENTITY_FILE}: format {} is not known to this release",
                identity.format
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        Ok(Some(identity))
    }

    /// Replaces the file in `dir` durably and atomically. Blocks.
    ///
    /// # Errors
    /// The disk failed.
    pub fn write(&self, dir: &Path) -> io::Result<()> {
        let temp: PathBuf = dir.join("node.json.tmp");
        let mut file = File::create(&temp)?;
        file.write_all(&serde_json::to_vec_pretty(self).map_err(io::Error::other)?)?;
        file.sync_all()?;
        fs::rename(temp, dir.join(IDENTITY_FILE))?;
        File::open(dir)?.sync_all()
    }
}

/// See [`Identity::has_inherited_data`].
fn inheriting_cluster_id() -> io::Result<Uuid> {
    let random = random_uuid().map_err(io::Error::other)?;
    Ok(Builder::from_custom_bytes(random.into_bytes()).into_uuid())
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::expect_used)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_round_trips() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(Identity::read(dir.path()).unwrap(), None);
        let identity = Identity::bootstrap(7).unwrap();
        identity.write(dir.path()).unwrap();
        assert_eq!(Identity::read(dir.path()).unwrap(), Some(identity));
    }

    #[test]
    fn each_recovery_records_its_predecessor_even_if_it_was_interrupted() {
        let first = Identity::bootstrap(7).unwrap();
        let second = first.in_new_cluster().unwrap();
        let third = second.in_new_cluster().unwrap();
        assert_eq!(third.predecessors, [second.cluster_id, first.cluster_id]);
        assert_eq!(second.in_cluster_of(&third.fingerprint()), Some(third));
        let last = (0..100).fold(first, |identity, _| identity.in_new_cluster().unwrap());
        assert_eq!(last.predecessors.len(), Identity::MAX_PREDECESSORS);
    }

    #[test]
    fn an_unknown_format_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let identity = Identity {
            format: 2,
            ..Identity::bootstrap(7).unwrap()
        };
        identity.write(dir.path()).unwrap();
        assert!(
            Identity::read(dir.path())
                .unwrap_err()
                .to_string()
                .contains("format 2")
        );
    }
}
