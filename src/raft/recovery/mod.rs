//! Disaster recovery: turns one surviving node into a new cluster after quorum is permanently lost.
//!
//! The new cluster gets a new id, so old nodes that come back are rejected and cannot vote in it.
//! Entries that only the lost nodes had are gone, so the operator should choose the survivor with
//! the longest log.
//!
//! The submodules hold the other offline tools: listing log entries, skipping one, and saving what is readable of a damaged store.

mod entries;
mod losses;
mod rewind;
mod salvage;
mod skip;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use hearth_base::config::Store;
use hearth_store::engine::{Engine, Keyspace, Op, Order};
use openraft::EntryPayload;
use openraft::impls::BasicNode;
use uuid::Uuid;

pub use self::salvage::{Salvage, salvage};
use super::codec;
use super::data_dir::{DataDir, OpenError};
use super::divergence_guard;
use super::identity::{Identity, RewindCause};
use super::log_store::{META_IDENTITY, META_RECOVERED};
use super::types::{LogId, Membership, NodeId};

/// How many entries are read at a time.
const READ_BATCH: usize = 512;

/// The data directory of a node that is not running.
pub struct StoppedNode {
    dir: PathBuf,
    data: DataDir,
    members: Membership,
    /// An earlier recovery changed the log but not yet the identity file.
    is_half_recovered: bool,
    /// The entry that the interrupted recovery was skipping, if it was a skip.
    unfinished_skip: Option<u64>,
}

impl StoppedNode {
    /// Opens the directory without changing it. Blocks.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub fn open(dir: &Path) -> Result<Self, OpenError> {
        let cache_bytes = Store::default().page_cache_bytes();
        Self::open_with(dir, &Engine::Sled { cache_bytes })
    }

    /// [`StoppedNode::open`] with another log engine.
    pub(super) fn open_with(dir: &Path, engine: &Engine) -> Result<Self, OpenError> {
        let identity_missing = || OpenError::IdentityMissing(dir.to_owned());

        // A recovery writes the new identity to the log first, and to the identity file afterwards.
        // If it was interrupted in between, the identity in the log counts.
        let mut is_half_recovered = false;
        let mut unfinished_skip = None;
        let data = DataDir::open_as(dir, engine, |saved, log| {
            let (saved, in_log) = saved
                .zip(log.identity.as_deref())
                .ok_or_else(identity_missing)?;
            is_half_recovered = log.old_identity.as_ref() == Some(&saved.fingerprint());
            unfinished_skip = log
                .skipped
                .filter(|index| skip::identity_after_skip(&saved, *index).fingerprint() == in_log);

            let identity = if is_half_recovered {
                saved.in_cluster_of(in_log)
            } else {
                Some(saved).filter(|saved| saved.fingerprint() == in_log)
            };
            identity.ok_or_else(identity_missing)
        })?;

        let members = newest_membership(&data).map_err(|error| OpenError::disk(dir, error))?;
        let is_only_voter = members.voter_ids().eq([data.identity.node_id]);
        if is_half_recovered && unfinished_skip.is_none() && !is_only_voter {
            return Err(identity_missing());
        }

        Ok(Self {
            dir: dir.to_owned(),
            data,
            members,
            is_half_recovered,
            unfinished_skip,
        })
    }

    /// The error for starting one repair while another is half done.
    fn unfinished_error(&self) -> OpenError {
        match self.unfinished_skip {
            Some(index) => OpenError::NothingToRecover(format!(
                "skipping entry {index} was interrupted: run `hearth recover --skip-entry {index} --yes` again"
            )),
            None => OpenError::HalfRecovered(self.dir.clone()),
        }
    }

    pub fn identity(&self) -> &Identity {
        &self.data.identity
    }

    /// The voters, as far as this node knows.
    pub fn voters(&self) -> Vec<NodeId> {
        self.members.voter_ids().collect()
    }

    /// The last entry of the log, or of the snapshot if that reaches further.
    pub fn last(&self) -> Option<LogId> {
        let log = self.data.log.last();
        let snapshot = snapshot_end(&self.data);
        if log.map(|id| id.index) < snapshot.map(|id| id.index) {
            snapshot
        } else {
            log
        }
    }

    /// Closes the directory.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn close(self) -> Result<(), OpenError> {
        self.data
            .writer
            .stop()
            .await
            .map_err(|error| OpenError::disk(&self.dir, error))
    }

    /// Makes this node the only voter of a new cluster and returns the cluster's id. Everything in
    /// its log is kept. A recovery that was interrupted is completed.
    ///
    /// # Errors
    /// The node is the only voter already, or has no data; or the disk failed.
    pub async fn recover(self) -> Result<Uuid, OpenError> {
        let disk = |error| OpenError::disk(&self.dir, error);
        let survived_until = self.data_until();
        let changed = self.change_log().await;
        self.data.writer.stop().await.map_err(disk)?;

        let identity = changed?.rewound(RewindCause::Recovery, survived_until);
        divergence_guard::clear(&self.dir).map_err(disk)?;
        identity.write(&self.dir).map_err(disk)?;
        Ok(identity.cluster_id)
    }

    /// Writes the new membership and the new identity to the log, in one batch.
    async fn change_log(&self) -> Result<Identity, OpenError> {
        let identity = self.identity();
        if self.unfinished_skip.is_some() {
            return Err(self.unfinished_error());
        }
        if self.is_half_recovered {
            return Ok(identity.clone());
        }

        let me = identity.node_id;
        if self.voters() == [me] {
            return Err(OpenError::NothingToRecover(format!(
                "node {me} is the only voter and needs no recovery: start it"
            )));
        }
        let last = self.last().ok_or_else(|| {
            OpenError::NothingToRecover(format!("node {me} has no data to recover"))
        })?;

        self.write_sole_membership(last)
            .await
            .map_err(|error| OpenError::disk(&self.dir, error))
    }

    /// Makes this node the only voter after the entry `last`, and returns its identity in the new cluster.
    async fn write_sole_membership(&self, last: LogId) -> io::Result<Identity> {
        let old = self.identity();
        let new = old.in_new_cluster()?;

        let me = old.node_id;
        let address = self.members.get_node(&me).cloned();
        let voters = BTreeMap::from([(me, address.unwrap_or_else(|| BasicNode::new("")))]);

        let mut ops = self.data.log.force_membership(&voters, me, last)?;
        ops.push(put_identity(META_IDENTITY, &new));
        ops.push(put_identity(META_RECOVERED, old));
        self.data.writer.write(ops).await?;
        Ok(new)
    }
}

fn put_identity(key: u64, identity: &Identity) -> Op {
    Op::Put {
        space: Keyspace::Meta,
        key,
        value: identity.fingerprint(),
    }
}

fn snapshot_end(data: &DataDir) -> Option<LogId> {
    data.snapshots
        .newest()
        .and_then(|snapshot| snapshot.meta.last_log_id)
}

/// The newest membership in the log after the snapshot, or else that of the snapshot.
fn newest_membership(data: &DataDir) -> io::Result<Membership> {
    let mut indexes = snapshot_end(data).map_or(0, |id| id.index + 1)..u64::MAX;
    loop {
        let entries = data.reader.range(
            Keyspace::Log,
            indexes.clone(),
            Order::Descending,
            READ_BATCH,
        )?;
        let Some((first, _)) = entries.last() else {
            return Ok(data
                .snapshots
                .newest()
                .map(|snapshot| snapshot.meta.last_membership.membership().clone())
                .unwrap_or_default());
        };

        indexes.end = *first;
        for (index, bytes) in &entries {
            if let EntryPayload::Membership(members) = codec::decode_entry(*index, bytes)?.payload {
                return Ok(members);
            }
        }
    }
}
