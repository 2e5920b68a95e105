//! This node's identity as announced to its peers, and the encoding of node commands as log
//! entries.

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use hearth_actors::Views;
use hearth_base::clock::Timestamp;
use hearth_base::jid::Domain;
use hearth_state::nodes::Command as Nodes;
use hearth_state::{Authority, Command, LogEntry, Proposal, RequestId, State};
use hearth_transport::cluster::SharedConfig;
use uuid::Uuid;

use super::raft_group::{RaftCallError, RaftClient};

const DOMAIN: &str = "xmpp.domain";

#[derive(Clone, Debug)]
pub struct LocalNode {
    pub uuid: Uuid,
    pub host: String,
    pub address: Option<IpAddr>,
    pub zone: Option<String>,
    /// The XMPP domain, if it is known at startup. The state lacks it until the bootstrap or the
    /// repair of `xmpp.domain` has finished.
    pub domain: Option<Domain>,
    /// The oldest and the newest store format that this node may use.
    pub formats: (u8, u8),
    pub data_dir: PathBuf,
    /// The keys of its configuration that take precedence over the cluster certificate.
    pub certificate_overrides: Vec<String>,
    /// The keys of its configuration that affect the whole cluster.
    pub config: Option<SharedConfig>,
    /// If this process has created the cluster, the number of members that it expects.
    pub founding_members: usize,
    /// Whether this node is draining. A draining node must not become the leader again.
    pub draining: Arc<AtomicBool>,
    /// Whether its disk has stalled. Then it must not become the leader either.
    pub is_stalled: Arc<AtomicBool>,
}

impl LocalNode {
    pub(crate) fn newest_format(&self) -> u8 {
        let (_, newest) = self.formats;
        newest
    }

    pub fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Relaxed)
    }

    pub(crate) fn may_lead(&self) -> bool {
        !self.is_draining() && !self.is_stalled.load(Ordering::Relaxed)
    }

    /// The command that announces that a process of this node has started.
    pub(crate) fn up(&self) -> Nodes {
        Nodes::Up {
            node: self.uuid,
            host: self.host.clone(),
            address: self.address,
        }
    }
}

/// Encodes a command in the cluster's current store format.
pub(crate) fn encode<G: RaftClient>(
    group: &G,
    views: &Views,
    id: Uuid,
    command: Nodes,
) -> Result<Bytes, RaftCallError> {
    let state = views.load();
    encode_entry(
        group,
        id,
        command,
        state.nodes.format(),
        stored_domain(&state),
    )
}

/// Encodes the command that raises the store format. It stores the first administrator's JID, so it
/// needs [`LocalNode::domain`].
pub(crate) fn encode_raise<G: RaftClient>(
    group: &G,
    views: &Views,
    format: u8,
    domain: Option<Domain>,
) -> Result<Bytes, RaftCallError> {
    let domain = domain.unwrap_or_else(|| stored_domain(&views.load()));
    encode_entry(
        group,
        Uuid::new_v4(),
        Nodes::RaiseFormat(format),
        format,
        domain,
    )
}

fn stored_domain(state: &State) -> Domain {
    state
        .properties
        .value(DOMAIN)
        .and_then(|domain| Domain::parse(domain).ok())
        .unwrap_or_else(Domain::localhost)
}

fn encode_entry<G: RaftClient>(
    group: &G,
    id: Uuid,
    command: Nodes,
    format: u8,
    domain: Domain,
) -> Result<Bytes, RaftCallError> {
    let command = Command::Nodes(command);
    let proposal = Proposal {
        id: Some(RequestId(id)),
        fingerprint: None,
        at: Timestamp::now(),
        domain,
        audit: None,
        command,
        precondition: None,
        authority: Authority::Full,
        quotas: Default::default(),
        credential: None,
    };

    let entry = LogEntry {
        format,
        proposed_after: group.applied(),
        proposal,
    };
    let bytes = entry
        .encode()
        .map_err(|error| RaftCallError::Stopped(error.to_string()))?;
    Ok(bytes.into())
}
