//! Cluster administration and monitoring. This file has status, leadership transfer, node removal
//! and compaction.
//!
//! ```text
//! diagnostics     what a bug report needs, without secrets
//! health          liveness and readiness probes
//! health_checks   health checks for operators
//! integrity       scrubs, and accepted losses
//! limits          health checks for limits that an installation reaches with age
//! listeners       probes this node's ports
//! maintenance     drains nodes, one at a time if asked, and notices their return
//! notifications   tells operators about incidents
//! silences        mutes the notifications about a check or a node
//! reliability     health checks for crashes, panics, elections, server errors, backups and redundancy
//! time            records cluster time, and warns when it has jumped or no majority agrees on it
//! tolerance       notices when the voters tolerate less than they once did
//! metrics         Prometheus metrics
//! nodes           cluster status in the terms of Openfire's API
//! ```

pub mod diagnostics;
mod disk_gauges;
pub mod health;
mod health_checks;
mod integrity;
mod limits;
pub mod listeners;
pub mod maintenance;
mod metrics;
pub mod nodes;
pub mod notifications;
mod reliability;
pub mod silences;
mod time;
mod tolerance;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_cluster::AdminError;
// Protocol crates do not depend on the crates below the service layer.
use hearth_cluster::Compaction;
pub use hearth_cluster::{
    Absence, AbsenceReason, ConnectionUsage, MemberStatus, NodeReport, Overview, RelayError,
    Unavailable, Upgrade, ZoneReport, ZoneStatus, checksums, health_report, history, incidents,
    restart,
};
pub use hearth_raft::{Damage, NodeId};
use hearth_state::Command;
use hearth_state::audit::Command as Audit;
use tokio::time::{Instant, timeout_at};
use uuid::Uuid;

use self::health::Health;
use self::history::{NodeHistory, Recording, Window};
use self::notifications::{Delivery, Notifier};
use crate::automation::feed::Feed;
use crate::chat::messages::MessageManager;
use crate::common::backend::Request;
use crate::common::properties;
use crate::operations::certificates::CertificateManager;
use crate::operations::retention::RetentionManager;
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// How long a compaction is waited for, which is less than a request to the API may take.
const COMPACTION_TIMEOUT: Duration = Duration::from_secs(25);

impl From<AdminError> for ServiceError {
    fn from(error: AdminError) -> Self {
        match error {
            AdminError::Refused(reason) => Invalid::Cluster(reason).into(),
            AdminError::Temporary(reason) => Self::Temporary(reason),
        }
    }
}

/// Administers the cluster, and reports the health and metrics of this node.
pub struct ClusterManager {
    backend: Arc<Backend>,
    certificates: Arc<CertificateManager>,
    feed: Arc<Feed>,
    retention: Arc<RetentionManager>,
    disk_gauges: Arc<disk_gauges::DiskGauges>,
    health: Health,
    notifier: Arc<Notifier>,
    startup_values: properties::Values,
    /// As the `backup` check last saw them.
    backup_followers:
        Arc<hearth_base::sync::Mutex<Vec<crate::operations::backup::followers::FollowerStatus>>>,
}

impl ClusterManager {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        certificates: &Arc<CertificateManager>,
        feed: &Arc<Feed>,
        messages: &Arc<MessageManager>,
        retention: &Arc<RetentionManager>,
    ) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            certificates: Arc::clone(certificates),
            feed: Arc::clone(feed),
            retention: Arc::clone(retention),
            disk_gauges: Arc::default(),
            health: Health::new(backend.cluster.connection_limits().clone()),
            notifier: Notifier::new(backend, messages),
            startup_values: properties::startup_values(&backend.local()),
            backup_followers: Arc::default(),
        })
    }

    /// The status of all members. With `checksums`, each node hashes its whole state at the same
    /// log index.
    pub async fn overview(&self, checksums: bool) -> Overview {
        self.check_pending_restart();
        let overview = self.backend.cluster.overview(checksums).await;
        overview.without_stale_roles()
    }

    /// The member with this id, name, address or UUID. Any number counts as an id.
    ///
    /// # Errors
    /// [`Invalid::Cluster`] lists the names if there is no such member.
    pub fn find_node(&self, text: &str) -> Result<NodeId, ServiceError> {
        let members = self.backend.cluster.members();
        let named = members.iter().find(|member| {
            member.name.eq_ignore_ascii_case(text)
                || member.address.as_deref() == Some(text)
                || text.parse() == Ok(member.uuid)
        });
        text.parse()
            .ok()
            .or(named.map(|member| member.id))
            .ok_or_else(|| {
                let names: Vec<&str> = members.iter().map(|member| member.name.as_str()).collect();
                Invalid::Cluster(format!(
                    "there is no node of that name; the nodes are {}",
                    names.join(", ")
                ))
                .into()
            })
    }

    /// Like [`Self::find_node`], but a host name that a dead member shares with its replacement means the dead one.
    ///
    /// # Errors
    /// See [`Self::find_node`].
    pub fn find_node_to_remove(&self, text: &str) -> Result<NodeId, ServiceError> {
        self.find_node(text)
            .or_else(|error| self.backend.cluster.replaced_member(text).ok_or(error))
    }

    /// The display name of a member.
    pub fn node_name(&self, node: NodeId) -> String {
        self.backend.cluster.name_of(node)
    }

    /// The display name of each member, by its UUID.
    pub fn node_names(&self) -> BTreeMap<Uuid, String> {
        let members = self.backend.cluster.members().into_iter();
        members.map(|member| (member.uuid, member.name)).collect()
    }

    /// Sends a test notification from this node to each of its recipients.
    ///
    /// # Errors
    /// [`Invalid::Cluster`] if it has none.
    pub async fn test_notifications(&self) -> Result<Vec<Delivery>, ServiceError> {
        let deliveries = self.notifier.test().await;
        let unset = "this node has no recipients; set webhook_url or xmpp under [notifications] in its configuration";
        match deliveries.is_empty() {
            true => Err(Invalid::Cluster(unset.to_owned()).into()),
            false => Ok(deliveries),
        }
    }

    /// A node's recent warnings, oldest first; `None` if it does not respond.
    pub async fn node_warnings(&self, node: NodeId) -> Option<Vec<String>> {
        self.backend.cluster.warnings(node).await
    }

    /// The metrics history of one member or of all. Empty if there is no such member.
    pub async fn history(&self, window: Window, node: Option<NodeId>) -> Vec<NodeHistory> {
        self.backend.cluster.history(window, node).await
    }

    /// The incidents that overlap a period, oldest first. It needs no quorum.
    pub async fn incidents(&self, start: Timestamp, end: Timestamp) -> Vec<incidents::Incident> {
        self.backend.cluster.incidents(start, end).await
    }

    /// The metrics history of this node, from memory. `None` if it is turned off.
    pub fn own_history(&self, window: Window) -> Option<Recording> {
        self.backend.cluster.own_history(window)
    }

    /// Transfers leadership to a voter, or to the most up-to-date one. Returns the new leader.
    ///
    /// # Errors
    /// [`Invalid::Cluster`] if there is no such voter; [`ServiceError::Temporary`].
    pub async fn transfer_leadership(
        &self,
        caller: &Caller,
        to: Option<NodeId>,
    ) -> Result<NodeId, ServiceError> {
        let leader = self.backend.cluster.transfer_leadership(to, false).await?;
        let name = self.node_name(leader);
        self.write_audit_entry(
            caller,
            format!("transferred leadership to node {leader} ({name})"),
        )
        .await?;
        Ok(leader)
    }

    /// Removes a node from the cluster permanently. Without `force`, a removal that would leave
    /// uploaded files on too few nodes is refused.
    ///
    /// # Errors
    /// [`Invalid::Cluster`] if there is no such node, or it is the leader. [`ServiceError::Temporary`]
    /// for temporary failures, including when the other nodes would have no quorum without it.
    pub async fn remove_node(
        &self,
        caller: &Caller,
        node: NodeId,
        force: bool,
    ) -> Result<(), ServiceError> {
        let mut what = format!(
            "removed node {node} ({}) from the cluster",
            self.node_name(node)
        );
        if force {
            what.push_str(" without checking the uploaded files");
        }
        // A removed node can no longer write, so a node that removes itself writes the audit entry
        // first.
        if self.backend.cluster.group().node().identity().node_id == node {
            self.write_audit_entry(caller, what).await?;
            return Ok(self.backend.cluster.remove_node(node, force, false).await?);
        }
        self.backend.cluster.remove_node(node, force, false).await?;
        self.write_audit_entry(caller, what).await
    }

    /// Removes expired, deleted, erased and replaced data from the disks of all nodes. `index` waits for the compaction that an earlier call has begun.
    ///
    /// # Errors
    /// [`ServiceError::Temporary`] names the nodes that have failed.
    pub async fn compact(
        &self,
        caller: &Caller,
        index: Option<u64>,
    ) -> Result<Compaction, ServiceError> {
        self.write_audit_entry(caller, "began to compact the stores of all nodes")
            .await?;
        let deadline = Instant::now() + COMPACTION_TIMEOUT;
        let mut expired = Ok(());
        if index.is_none() {
            let unfinished =
                "not all expired data has been deleted yet; repeat the compaction to continue";
            let expiry = timeout_at(deadline, Box::pin(self.retention.expire_all())).await;
            expired = expiry.map_err(|_| ServiceError::Temporary(unfinished.to_owned()))?;
        }
        let compaction = self.backend.cluster.compact_all(index, deadline).await?;
        expired.map_err(|error| {
            ServiceError::Temporary(format!("expired data cannot be deleted: {error}"))
        })?;
        Ok(compaction)
    }

    /// Writes an audit entry without changing anything else.
    pub(crate) async fn write_audit_entry(
        &self,
        caller: &Caller,
        what: impl Into<String>,
    ) -> Result<(), ServiceError> {
        self.backend
            .execute(Request::audited(
                caller,
                AuditText::new(what),
                Command::Audit(Audit::WriteEntry),
            ))
            .await
    }
}
