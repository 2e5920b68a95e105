//! The service as a whole: what its actions need, and how they read and propose.

use std::sync::Arc;

use uuid::Uuid;

use crate::base::addresses::Forwarding;
use crate::base::clock::Timestamp;
use crate::base::jid::{BareJid, Domain, Localpart};
use crate::cluster::{Cluster, Gauges, Proposer, Reads};
use crate::config::Config;
use crate::raft::backup::Backups;
use crate::raft::{ArchiveIndex, LedgerReader};
use crate::state::audit::NewEntry;
use crate::state::quotas::QuotaLimits;
use crate::state::{
    Authority, Command, Precondition, Proposal, Refusal, Reply, RequestId, State, TagKey,
};

use super::changes::Feed;
use super::credentials::Credentials;
use super::directory::Directory;
use super::failed_logins::FailedLogins;
use super::files::Uploads;
use super::health::Health;
use super::import::History;
use super::key_usage::UsedKeys;
use super::pages::SortCache;
use super::{AuditText, Caller, Condition, Hasher, Key, ServiceError};

/// What the service is made of.
pub struct Dependencies {
    pub proposer: Proposer,
    pub reads: Reads,
    pub cluster: Cluster,
    /// Figures of Raft.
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
    /// The id of this node since it started.
    pub node: Uuid,
}

/// Everything that can be done with the server, through this node.
pub struct Service {
    pub parts: Dependencies,
    /// The state when the node started, to tell which changed properties wait for a restart.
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
    /// [`ServiceError::Internal`] if the operating system gives no randomness.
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

    /// The state of this node as it is now. Others may be ahead.
    pub fn local(&self) -> Arc<State> {
        self.parts.reads.local()
    }

    /// A state with every write that was acknowledged before, on any node.
    ///
    /// # Errors
    /// [`ServiceError::Unavailable`]
    pub async fn read(&self) -> Result<Arc<State>, ServiceError> {
        Ok(self.parts.reads.linearizable().await?)
    }

    /// Returns `checked`. But if that says that the input is wrong, a refusal of `first` has
    /// precedence.
    ///
    /// # Errors
    /// One of the two, or the cluster cannot answer.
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

    /// The key of entity tags, the same on every node.
    pub fn tag_key(&self) -> TagKey {
        TagKey::new(self.local().properties.cluster_key())
    }

    /// Proposes a command for a caller, with an audit entry, and waits until it is applied here.
    ///
    /// # Errors
    /// The state refuses, or the cluster cannot answer.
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

    /// Like [`Service::act_for_reply`], for a command that an audit entry before it covers. It may be
    /// carried out twice if its answer is lost.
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

    /// Like [`Service::act_alone`], as a part of what a caller does.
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

    /// As [`Service::act_unnoted`], with the outcome remembered under an idempotency key.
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

    /// Proposes a command for the node itself, without an audit entry.
    ///
    /// # Errors
    /// As [`Service::act`].
    pub async fn act_alone(&self, command: Command) -> Result<Reply, ServiceError> {
        let proposal = self.remembered(None, None, command);
        Ok(self.parts.proposer.propose(proposal).await??)
    }

    /// As [`Service::act_alone`], if something is still true when the command is executed.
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

    /// Proposes a command that does no harm when it is repeated. Its outcome is not remembered, so
    /// nothing is known of it.
    ///
    /// # Errors
    /// The cluster cannot answer.
    pub async fn act_repeatedly(&self, command: Command) -> Result<(), ServiceError> {
        let proposal = self.proposal(None, None, None, command);
        self.parts.proposer.propose(proposal).await??;
        Ok(())
    }

    /// A proposal whose outcome is remembered for retries.
    fn remembered(&self, key: Option<Key>, audit: Option<NewEntry>, command: Command) -> Proposal {
        // Ids that begin with the time keep the remembered requests in order, so that only their
        // ends change.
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
