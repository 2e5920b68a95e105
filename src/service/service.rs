//! The [`Service`] type: its dependencies, and the methods through which actions read state and
//! execute commands.

use std::sync::Arc;

use hearth_base::addresses::Forwarding;
use hearth_base::clock::Timestamp;
use hearth_base::config::Config;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_cluster::{Cluster, Gauges, Proposer, Reads};
use hearth_raft::backup::Backups;
use hearth_state::audit::NewEntry;
use hearth_state::quotas::QuotaLimits;
use hearth_state::{
    Authority, Command, Precondition, Proposal, Refusal, Reply, RequestId, State, TagKey,
};
use hearth_store::{ArchiveIndex, TableReader};
use uuid::Uuid;

use super::auth::credentials::CredentialCache;
use super::auth::failed_logins::FailedLogins;
use super::auth::key_usage::UsedKeys;
use super::cluster::health::Health;
use super::feed::Feed;
use super::files::Uploads;
use super::import::ImportHistory;
use super::ldap::Directory;
use super::pagination::SortCache;
use super::{AuditText, Caller, Condition, Hasher, IdempotencyKey, ServiceError};

/// The components that the service is built on.
pub struct Dependencies {
    pub proposer: Proposer,
    pub reads: Reads,
    pub cluster: Cluster,
    /// Raft metrics.
    pub gauges: Gauges,
    pub tables: Arc<dyn TableReader>,
    pub archive_index: ArchiveIndex,
    pub backups: Backups,
    pub hasher: Hasher,
    pub config: Arc<Config>,
    /// The XMPP domain.
    pub domain: Domain,
    /// The host name of this node, for the audit log.
    pub host: String,
    /// The UUID of this node.
    pub node: Uuid,
}

/// This node's entry point to all operations of the server.
pub struct Service {
    pub deps: Dependencies,
    /// The state when the node started, used to find changed properties that need a restart.
    pub startup_state: Arc<State>,
    pub credentials: CredentialCache,
    pub(super) failed_logins: FailedLogins,
    pub(super) directory: Directory,
    pub forwarding: Forwarding,
    pub(super) uploads: Uploads,
    pub(super) used_keys: UsedKeys,
    pub health: Health,
    pub feed: Feed,
    pub sort_cache: SortCache,
    pub(super) import_history: tokio::sync::Mutex<Arc<ImportHistory>>,
}

impl Service {
    /// # Errors
    /// [`ServiceError::Internal`] if the operating system's random number generator fails.
    pub fn new(deps: Dependencies) -> Result<Self, ServiceError> {
        Ok(Self {
            credentials: CredentialCache::new(&deps.config.hashing)
                .map_err(ServiceError::internal)?,
            failed_logins: FailedLogins::new(&deps.config.throttle),
            directory: Directory::default(),
            forwarding: deps.config.proxies.forwarding(),
            startup_state: deps.reads.local(),
            uploads: Uploads::default(),
            used_keys: UsedKeys::default(),
            health: Health::default(),
            feed: Feed::default(),
            sort_cache: SortCache::default(),
            import_history: tokio::sync::Mutex::default(),
            deps,
        })
    }

    /// The XMPP domain.
    pub fn domain(&self) -> &Domain {
        &self.deps.domain
    }

    pub fn config(&self) -> &Config {
        &self.deps.config
    }

    /// The JID of a user of this server.
    pub fn jid(&self, username: &Localpart) -> BareJid {
        BareJid::new(Some(username), self.domain())
    }

    /// This node's local state, which may be stale.
    pub fn local(&self) -> Arc<State> {
        self.deps.reads.local()
    }

    /// A linearizable read: the state includes every write previously acknowledged by any node.
    ///
    /// # Errors
    /// [`ServiceError::Unavailable`]
    pub async fn read(&self) -> Result<Arc<State>, ServiceError> {
        Ok(self.deps.reads.linearizable().await?)
    }

    /// Returns `checked`. If that is a validation error or refusal, a refusal from `first` takes
    /// precedence.
    ///
    /// # Errors
    /// One of those two errors, or the cluster is unavailable.
    pub(super) async fn prefer_refusal<T>(
        &self,
        caller: &Caller,
        checked: Result<T, ServiceError>,
        first: impl FnOnce(&State) -> Result<(), Refusal>,
    ) -> Result<T, ServiceError> {
        if let Err(ServiceError::Invalid(_) | ServiceError::Refused(_)) = checked {
            first(&*self.read_for(caller).await?)?;
        }
        checked
    }

    /// The key for computing ETags, which is the same on every node.
    pub fn tag_key(&self) -> TagKey {
        TagKey::new(self.local().properties.cluster_key())
    }

    /// Executes a command with the caller's authority, precondition and idempotency key, and writes
    /// an audit entry. Waits until this node has applied it.
    ///
    /// # Errors
    /// The command is refused, or the cluster is unavailable.
    pub async fn execute_audited(
        &self,
        caller: &Caller,
        text: AuditText,
        command: Command,
    ) -> Result<(), ServiceError> {
        self.execute_audited_with_reply(caller, text, command)
            .await
            .map(drop)
    }

    /// Like [`Service::execute_audited`], for commands that have a reply.
    ///
    /// # Errors
    /// As [`Service::execute_audited`].
    pub async fn execute_audited_with_reply(
        &self,
        caller: &Caller,
        text: AuditText,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        let origin = format!("via {} from {}", caller.via, caller.address);
        let entry = NewEntry {
            username: caller.name.clone(),
            node: self.deps.host.clone(),
            summary: text.summary,
            details: Some(match text.details {
                Some(details) => format!("{details}\n{origin}"),
                None => origin,
            }),
            changes: None,
        };
        let precondition = caller.condition.as_deref().map(Condition::propose);
        let proposal = Proposal {
            precondition,
            authority: caller.authority.clone(),
            quotas: QuotaLimits::default(),
            ..self.tracked_proposal(caller.idempotency_key, Some(entry), command)
        };
        Ok(self.write(caller, proposal).await??)
    }

    /// Executes a command with the caller's authority but without an audit entry, because an
    /// earlier entry covers it. It has no idempotency key, so a retried request may execute it
    /// twice.
    ///
    /// # Errors
    /// As [`Service::execute_audited`].
    pub(super) async fn execute_unaudited(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        let proposal = Proposal {
            authority: caller.authority.clone(),
            quotas: QuotaLimits::default(),
            ..self.tracked_proposal(None, None, command)
        };
        Ok(self.write(caller, proposal).await??)
    }

    /// Executes a command with full authority and no audit entry, like [`Service::execute_as_node`], but
    /// as part of a caller's request, so that dry runs and jobs intercept it.
    ///
    /// # Errors
    /// As [`Service::execute_audited`].
    pub(super) async fn execute_privileged(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        self.execute_privileged_once(caller, None, command).await
    }

    /// Like [`Service::execute_privileged`], with the outcome recorded under an idempotency key.
    ///
    /// # Errors
    /// As [`Service::execute_audited`].
    pub(super) async fn execute_privileged_once(
        &self,
        caller: &Caller,
        key: Option<IdempotencyKey>,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        let proposal = self.tracked_proposal(key, None, command);
        Ok(self.write(caller, proposal).await??)
    }

    /// Executes a command on behalf of the node itself, with full authority and no audit entry.
    ///
    /// # Errors
    /// As [`Service::execute_audited`].
    pub async fn execute_as_node(&self, command: Command) -> Result<Reply, ServiceError> {
        let proposal = self.tracked_proposal(None, None, command);
        Ok(self.deps.proposer.propose(proposal).await??)
    }

    /// Like [`Service::execute_as_node`], provided that the precondition holds when the command is
    /// executed.
    ///
    /// # Errors
    /// As [`Service::execute_audited`].
    pub async fn execute_as_node_if(
        &self,
        condition: Precondition,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        let proposal = Proposal {
            precondition: Some(Box::new(condition)),
            ..self.tracked_proposal(None, None, command)
        };
        Ok(self.deps.proposer.propose(proposal).await??)
    }

    /// Executes an idempotent command on behalf of the node. It has no request id, so it may be
    /// applied more than once and its outcome is unknown.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn execute_untracked(&self, command: Command) -> Result<(), ServiceError> {
        let proposal = self.proposal(None, None, None, command);
        self.deps.proposer.propose(proposal).await??;
        Ok(())
    }

    /// A proposal with a request id, under which its outcome is recorded for retries.
    fn tracked_proposal(
        &self,
        key: Option<IdempotencyKey>,
        audit: Option<NewEntry>,
        command: Command,
    ) -> Proposal {
        // Time-ordered ids (UUIDv7) keep the recorded requests sorted, so that the collection
        // changes only at its ends.
        let (id, fingerprint) = key.map_or_else(
            || (Uuid::now_v7(), None),
            |key| (key.id, Some(key.fingerprint)),
        );
        self.proposal(Some(RequestId(id)), fingerprint, audit, command)
    }

    fn proposal(
        &self,
        id: Option<RequestId>,
        fingerprint: Option<[u8; 16]>,
        audit: Option<NewEntry>,
        command: Command,
    ) -> Proposal {
        Proposal {
            id,
            fingerprint,
            at: Timestamp::now(),
            domain: self.domain().clone(),
            audit,
            quotas: super::quotas::limits_for(&self.local(), &command),
            command,
            precondition: None,
            authority: Authority::Full,
        }
    }
}
