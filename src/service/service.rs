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
use hearth_store::{ArchiveIndex, LedgerReader};
use uuid::Uuid;

use super::auth::credentials::Credentials;
use super::auth::failed_logins::FailedLogins;
use super::auth::key_usage::UsedKeys;
use super::cluster::health::Health;
use super::feed::Feed;
use super::files::Uploads;
use super::import::History;
use super::ldap::Directory;
use super::pagination::SortCache;
use super::{AuditText, Caller, Condition, Hasher, Key, ServiceError};

/// The components that the service is built on.
pub struct Dependencies {
    pub proposer: Proposer,
    pub reads: Reads,
    pub cluster: Cluster,
    /// Raft metrics.
    pub gauges: Gauges,
    pub ledgers: Arc<dyn LedgerReader>,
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
    pub parts: Dependencies,
    /// The state when the node started, used to find changed properties that need a restart.
    pub at_start: Arc<State>,
    pub credentials: Credentials,
    pub(super) failed_logins: FailedLogins,
    pub(super) directory: Directory,
    pub forwarding: Forwarding,
    pub(super) uploads: Uploads,
    pub(super) used_keys: UsedKeys,
    pub health: Health,
    pub feed: Feed,
    pub sort_cache: SortCache,
    pub(super) import_history: tokio::sync::Mutex<Arc<History>>,
}

impl Service {
    /// # Errors
    /// [`ServiceError::Internal`] if the operating system's random number generator fails.
    pub fn new(parts: Dependencies) -> Result<Self, ServiceError> {
        Ok(Self {
            credentials: Credentials::new(&parts.config.hashing).map_err(ServiceError::internal)?,
            failed_logins: FailedLogins::new(&parts.config.throttle),
            directory: Directory::default(),
            forwarding: parts.config.proxies.forwarding(),
            at_start: parts.reads.local(),
            uploads: Uploads::default(),
            used_keys: UsedKeys::default(),
            health: Health::default(),
            feed: Feed::default(),
            sort_cache: SortCache::default(),
            import_history: tokio::sync::Mutex::default(),
            parts,
        })
    }

    /// The XMPP domain.
    pub fn domain(&self) -> &Domain {
        &self.parts.domain
    }

    pub fn config(&self) -> &Config {
        &self.parts.config
    }

    /// The JID of a user of this server.
    pub fn jid(&self, username: &Localpart) -> BareJid {
        BareJid::new(Some(username), self.domain())
    }

    /// This node's local state, which may be stale.
    pub fn local(&self) -> Arc<State> {
        self.parts.reads.local()
    }

    /// A linearizable read: the state includes every write previously acknowledged by any node.
    ///
    /// # Errors
    /// [`ServiceError::Unavailable`]
    pub async fn read(&self) -> Result<Arc<State>, ServiceError> {
        Ok(self.parts.reads.linearizable().await?)
    }

    /// Returns `checked`. If that is a validation error or refusal, a refusal from `first` takes
    /// precedence.
    ///
    /// # Errors
    /// One of those two errors, or the cluster is unavailable.
    pub(super) async fn refused_first<T>(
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
    pub async fn act(
        &self,
        caller: &Caller,
        text: AuditText,
        command: Command,
    ) -> Result<(), ServiceError> {
        self.act_for_reply(caller, text, command).await.map(drop)
    }

    /// Like [`Service::act`], for commands that have a reply.
    ///
    /// # Errors
    /// As [`Service::act`].
    pub async fn act_for_reply(
        &self,
        caller: &Caller,
        text: AuditText,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        let origin = format!("via {} from {}", caller.via, caller.address);
        let entry = NewEntry {
            username: caller.name.clone(),
            node: self.parts.host.clone(),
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
            ..self.remembered(caller.key, Some(entry), command)
        };
        Ok(self.write(caller, proposal).await??)
    }

    /// Executes a command with the caller's authority but without an audit entry, because an
    /// earlier entry covers it. It has no idempotency key, so a retried request may execute it
    /// twice.
    ///
    /// # Errors
    /// As [`Service::act`].
    pub(super) async fn act_within(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        let proposal = Proposal {
            authority: caller.authority.clone(),
            quotas: QuotaLimits::default(),
            ..self.remembered(None, None, command)
        };
        Ok(self.write(caller, proposal).await??)
    }

    /// Executes a command with full authority and no audit entry, like [`Service::act_alone`], but
    /// as part of a caller's request, so that dry runs and jobs intercept it.
    ///
    /// # Errors
    /// As [`Service::act`].
    pub(super) async fn act_unnoted(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        self.act_unnoted_once(caller, None, command).await
    }

    /// Like [`Service::act_unnoted`], with the outcome recorded under an idempotency key.
    ///
    /// # Errors
    /// As [`Service::act`].
    pub(super) async fn act_unnoted_once(
        &self,
        caller: &Caller,
        key: Option<Key>,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        let proposal = self.remembered(key, None, command);
        Ok(self.write(caller, proposal).await??)
    }

    /// Executes a command on behalf of the node itself, with full authority and no audit entry.
    ///
    /// # Errors
    /// As [`Service::act`].
    pub async fn act_alone(&self, command: Command) -> Result<Reply, ServiceError> {
        let proposal = self.remembered(None, None, command);
        Ok(self.parts.proposer.propose(proposal).await??)
    }

    /// Like [`Service::act_alone`], provided that the precondition holds when the command is
    /// executed.
    ///
    /// # Errors
    /// As [`Service::act`].
    pub async fn act_alone_if(
        &self,
        condition: Precondition,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        let proposal = Proposal {
            precondition: Some(Box::new(condition)),
            ..self.remembered(None, None, command)
        };
        Ok(self.parts.proposer.propose(proposal).await??)
    }

    /// Executes an idempotent command on behalf of the node. It has no request id, so it may be
    /// applied more than once and its outcome is unknown.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn act_repeatedly(&self, command: Command) -> Result<(), ServiceError> {
        let proposal = self.proposal(None, None, None, command);
        self.parts.proposer.propose(proposal).await??;
        Ok(())
    }

    /// A proposal with a request id, under which its outcome is recorded for retries.
    fn remembered(&self, key: Option<Key>, audit: Option<NewEntry>, command: Command) -> Proposal {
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
