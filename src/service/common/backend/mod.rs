//! What every manager is built on: this node's components, and the methods that read the state and
//! execute commands.
//!
//! ```text
//! request             a command with its authority, audit entry, idempotency key and retry
//! writes              routes commands to the log, a dry run or a recorder
//! existing_account    executes a command only while an account exists
//! address_lists       checks clients against the lists of allowed addresses
//! external_keys       the keys from outside the data, from which credentials are derived
//! lockout             refuses a write that locks administrators out
//! quota_limits        the quota limits that a proposal carries
//! hasher, passwords   password hashing on a thread pool; the password policy
//! ```

mod address_lists;
mod existing_account;
pub(crate) mod external_keys;
pub(crate) mod hasher;
mod lockout;
pub(crate) mod passwords;
pub(crate) mod quota_limits;
mod request;
mod writes;

use std::future::Future;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use hearth_actors::Transitions;
use hearth_base::config::Config;
use hearth_base::ids::random_bytes;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_base::telemetry::health::Findings;
use hearth_base::worker::{RunResult, Worker, Workers};
use hearth_cluster::{Cluster, Gauges, MajorityLease, Proposer, Reads};
use hearth_raft::backup::Backups;
use hearth_state::TagKey;
use hearth_state::issuer::Issuer;
use hearth_state::{Credential, Refusal, State};
use hearth_store::{ArchiveIndex, TableReader};
use uuid::Uuid;

pub use self::address_lists::UnlistedProxies;
use self::external_keys::ExternalKeys;
use self::hasher::Hasher;
pub(crate) use self::request::Request;
use crate::{Caller, ServiceError};

/// The components that the service layer is built on.
pub struct Backend {
    pub proposer: Proposer,
    pub reads: Reads,
    pub transitions: Transitions,
    pub cluster: Cluster,
    /// Raft metrics.
    pub gauges: Gauges,
    pub tables: Arc<dyn TableReader>,
    pub archive_index: ArchiveIndex,
    pub backups: Backups,
    pub hasher: Hasher,
    pub external_keys: ExternalKeys,
    pub unlisted_proxies: UnlistedProxies,
    pub config: Arc<Config>,
    /// The XMPP domain.
    pub domain: Domain,
    /// The host name of this node, for the audit log.
    pub host: String,
    /// The UUID of this node.
    pub node: Uuid,
}

impl Backend {
    /// The XMPP domain.
    pub(crate) fn domain(&self) -> &Domain {
        &self.domain
    }

    pub(crate) fn config(&self) -> &Config {
        &self.config
    }

    /// The JID of a user of this server.
    pub(crate) fn jid(&self, username: &Localpart) -> BareJid {
        BareJid::new(Some(username), self.domain())
    }

    /// This node's local state, which may be stale.
    pub(crate) fn local(&self) -> Arc<State> {
        self.reads.local()
    }

    /// A linearizable read: the state includes every write previously acknowledged by any node.
    ///
    /// # Errors
    /// [`ServiceError::Unavailable`]
    pub(crate) fn read(&self) -> BoxFuture<'_, Result<Arc<State>, ServiceError>> {
        Box::pin(async { Ok(self.reads.linearizable().await?) })
    }

    /// Returns `checked`. If that is a validation error or a refusal, `overriding_check` runs on the
    /// newest state, and its refusal takes precedence. A valid request needs no such read.
    ///
    /// # Errors
    /// One of those two errors, or the cluster is unavailable.
    pub(crate) async fn prefer_refusal<T>(
        &self,
        caller: &Caller,
        checked: Result<T, ServiceError>,
        overriding_check: impl FnOnce(&State) -> Result<(), Refusal>,
    ) -> Result<T, ServiceError> {
        if let Err(ServiceError::Invalid(_) | ServiceError::Refused(_)) = checked {
            overriding_check(&*self.read_for(caller).await?)?;
        }
        checked
    }

    fn credential(&self, caller: &Caller) -> Option<Credential> {
        let snapshot = caller.authenticated.as_ref()?;
        snapshot.credential(&caller.authority, &self.local())
    }

    /// The caller as the issuer of a webhook or a job.
    pub(crate) fn issuer(&self, caller: &Caller) -> Issuer {
        Issuer {
            name: caller.name.clone(),
            authority: caller.authority.clone(),
        }
    }

    /// The key for computing ETags, which is the same on every node.
    pub(crate) fn tag_key(&self) -> TagKey {
        TagKey::new(self.local().properties.cluster_key())
    }

    /// The log index at which this run of the node was announced.
    pub(crate) async fn incarnation(&self) -> Result<u64, ServiceError> {
        let not_up =
            || ServiceError::Temporary("this node is not an active member of the cluster".into());
        self.cluster.incarnation().await.ok_or_else(not_up)
    }

    /// Repeats `attempt` for as long as it fails for lack of a quorum.
    pub(crate) async fn until_quorum<T, F: Future<Output = Result<T, ServiceError>>>(
        &self,
        attempt: impl Fn() -> F,
    ) -> Result<T, ServiceError> {
        use hearth_cluster::Unavailable::{NoQuorum, TimedOut};
        loop {
            match attempt().await {
                Err(ServiceError::Unavailable(NoQuorum | TimedOut)) => {
                    self.lease().acquired().await
                }
                done => return done,
            }
        }
    }

    /// Checks that the cluster has room for a write that adds data.
    pub(crate) fn check_disk_space(&self) -> Result<(), ServiceError> {
        match self.cluster.is_out_of_space() {
            true => Err(ServiceError::DiskFull),
            false => Ok(()),
        }
    }

    /// The background tasks of this node.
    pub(crate) fn workers(&self) -> &Workers {
        self.cluster.workers()
    }

    /// Where this node reports the results of its own health checks.
    pub(crate) fn findings(&self) -> &Findings {
        self.cluster.findings()
    }

    /// The majority lease, which determines whether this node may serve clients.
    pub(crate) fn lease(&self) -> &MajorityLease {
        self.cluster.group().lease()
    }

    /// Waits until this node has applied the log up to an index.
    pub(crate) async fn wait_applied(&self, index: u64) {
        self.cluster.group().node().progress().wait(index).await;
    }

    /// The bytes of a new secret that the state stores as it is. A retry with the same idempotency key
    /// gets the same bytes, since the first response may have been lost.
    pub(crate) fn secret_bytes(
        &self,
        caller: &Caller,
        what: &[u8],
    ) -> Result<Vec<u8>, ServiceError> {
        let Some(key) = caller.idempotency_key else {
            let random = random_bytes::<32>();
            return Ok(random.map_err(ServiceError::internal)?.to_vec());
        };

        Ok(key.derive(self.local().properties.cluster_key(), what))
    }

    /// Starts a background task, which passes `owner` to each run.
    pub(crate) fn spawn_worker<T, R>(
        &self,
        worker: Worker,
        owner: &Arc<T>,
        run: impl Fn(Arc<T>) -> R + Send + 'static,
    ) where
        T: Send + Sync + 'static,
        R: Future<Output = RunResult> + Send,
    {
        let owner = Arc::clone(owner);
        let task = move || run(Arc::clone(&owner));
        self.workers().spawn(worker, task);
    }
}
