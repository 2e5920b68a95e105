//! Encodes Raft's records: entries, votes, log ids and snapshot metadata.
//!
//! The stored structs are our own, so a new release of openraft cannot change the stored bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use bytes::Bytes;
use hearth_store::engine::damaged;
use openraft::EntryPayload;
use openraft::impls::BasicNode;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::types::{
    Entry, LeaderId, LogId, Membership, Payload, SnapshotMeta, StoredMembership, Vote,
};

/// A log id as it is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredLogId {
    term: u64,
    node: u64,
    index: u64,
}

impl From<LogId> for StoredLogId {
    fn from(id: LogId) -> Self {
        Self {
            term: id.leader_id.term,
            node: id.leader_id.node_id,
            index: id.index,
        }
    }
}

impl From<StoredLogId> for LogId {
    fn from(at: StoredLogId) -> Self {
        Self {
            leader_id: LeaderId {
                term: at.term,
                node_id: at.node,
            },
            index: at.index,
        }
    }
}

/// A membership as it is stored: the voter sets (two during joint consensus) and every member's
/// address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredMembers {
    voters: Vec<BTreeSet<u64>>,
    nodes: BTreeMap<u64, String>,
}

impl From<&Membership> for StoredMembers {
    fn from(membership: &Membership) -> Self {
        let nodes = membership
            .nodes()
            .map(|(id, node)| (*id, node.addr.clone()))
            .collect();
        Self {
            voters: membership.get_joint_config().clone(),
            nodes,
        }
    }
}

impl TryFrom<StoredMembers> for Membership {
    type Error = io::Error;

    fn try_from(members: StoredMembers) -> io::Result<Self> {
        if members.voters.is_empty() && members.nodes.is_empty() {
            return Ok(Self::default());
        }
        let nodes: BTreeMap<u64, BasicNode> = members
            .nodes
            .into_iter()
            .map(|(id, addr)| (id, BasicNode::new(addr)))
            .collect();
        Self::new(members.voters, nodes).map_err(damaged)
    }
}

/// A membership with the id of its log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredMembersAt {
    at: Option<StoredLogId>,
    members: StoredMembers,
}

impl From<&StoredMembership> for StoredMembersAt {
    fn from(stored: &StoredMembership) -> Self {
        Self {
            at: stored.log_id().map(StoredLogId::from),
            members: StoredMembers::from(stored.membership()),
        }
    }
}

impl TryFrom<StoredMembersAt> for StoredMembership {
    type Error = io::Error;

    fn try_from(stored: StoredMembersAt) -> io::Result<Self> {
        Ok(Self::new(
            stored.at.map(LogId::from),
            stored.members.try_into()?,
        ))
    }
}

#[derive(Serialize, Deserialize)]
struct StoredVote {
    term: u64,
    node: u64,
    committed: bool,
}

#[derive(Serialize, Deserialize)]
enum StoredPayload {
    Blank,
    Proposal(Bytes),
    Members(StoredMembers),
}

#[derive(Serialize, Deserialize)]
struct StoredEntry {
    at: StoredLogId,
    content: StoredPayload,
}

#[derive(Serialize, Deserialize)]
struct StoredSnapshotMeta {
    last: Option<StoredLogId>,
    membership: StoredMembersAt,
}

pub(crate) fn encode_meta(meta: &SnapshotMeta) -> io::Result<Bytes> {
    encode(&StoredSnapshotMeta {
        last: meta.last_log_id.map(StoredLogId::from),
        membership: StoredMembersAt::from(&meta.last_membership),
    })
}

pub(crate) fn decode_meta(bytes: &[u8]) -> io::Result<SnapshotMeta> {
    let StoredSnapshotMeta { last, membership } = decode(bytes)?;
    Ok(SnapshotMeta {
        last_log_id: last.map(LogId::from),
        last_membership: StoredMembership::try_from(membership)?,
    })
}

fn encode(record: &impl Serialize) -> io::Result<Bytes> {
    postcard::to_stdvec(record)
        .map(Bytes::from)
        .map_err(io::Error::other)
}

/// Trailing bytes count as corruption.
fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    match postcard::take_from_bytes(bytes) {
        Ok((record, [])) => Ok(record),
        Ok((_, rest)) => Err(damaged(format_args!(
            "{} trailing bytes in a record",
            rest.len()
        ))),
        Err(error) => Err(damaged(error)),
    }
}

pub(crate) fn encode_log_id(id: LogId) -> io::Result<Bytes> {
    encode(&StoredLogId::from(id))
}

pub(crate) fn decode_log_id(bytes: &[u8]) -> io::Result<LogId> {
    decode::<StoredLogId>(bytes).map(LogId::from)
}

pub(crate) fn encode_vote(vote: &Vote) -> io::Result<Bytes> {
    encode(&StoredVote {
        term: vote.leader_id.term,
        node: vote.leader_id.node_id,
        committed: vote.committed,
    })
}

pub(crate) fn decode_vote(bytes: &[u8]) -> io::Result<Vote> {
    let vote: StoredVote = decode(bytes)?;
    Ok(Vote {
        leader_id: LeaderId {
            term: vote.term,
            node_id: vote.node,
        },
        committed: vote.committed,
    })
}

pub(crate) fn encode_entry(entry: &Entry) -> io::Result<Bytes> {
    let content = match &entry.payload {
        EntryPayload::Blank => StoredPayload::Blank,
        EntryPayload::Normal(payload) => StoredPayload::Proposal(payload.0.clone()),
        EntryPayload::Membership(membership) => {
            StoredPayload::Members(StoredMembers::from(membership))
        }
    };
    encode(&StoredEntry {
        at: entry.log_id.into(),
        content,
    })
}

/// Decodes the entry that was stored under `index`.
pub(crate) fn decode_entry(index: u64, bytes: &[u8]) -> io::Result<Entry> {
    let stored: StoredEntry = decode(bytes)?;
    if stored.at.index != index {
        return Err(damaged(format_args!(
            "entry {} is stored under {index}",
            stored.at.index
        )));
    }
    let payload = match stored.content {
        StoredPayload::Blank => EntryPayload::Blank,
        StoredPayload::Proposal(bytes) => EntryPayload::Normal(Payload(bytes)),
        StoredPayload::Members(members) => EntryPayload::Membership(members.try_into()?),
    };
    Ok(Entry {
        log_id: stored.at.into(),
        payload,
    })
}
