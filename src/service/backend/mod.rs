//! What every manager is built on: this node's components, and the methods that read the state and
//! execute commands.
//!
//! ```text
//! writes              routes commands to the log, a dry run or a recorder
//! quota_limits        the quota limits that a proposal carries
//! hasher, passwords   password hashing on a thread pool; the password policy
//! ```

pub(crate) mod hasher;
pub(crate) mod passwords;
pub(crate) mod quota_limits;
mod writes;

use std::fmt::Write;
use std::future::Future;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::config::Config;
use hearth_base::ids::random_bytes;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_base::secrets::ScramHash;
use hearth_base::telemetry::health::Findings;
use hearth_base::worker::{RunResult, Worker, Workers};
use hearth_cluster::{Cluster, Gauges, MajorityLease, Proposer, Reads};
use hearth_raft::backup::Backups;
use hearth_state::TagKey;
use hearth_state::audit::{KeyBytes, NewEntry, PersonalDetails};
use hearth_state::issuer::Issuer;
use hearth_state::quotas::QuotaLimits;
use hearth_state::{
    Authority, Command, Credential, Precondition, Proposal, Refusal, Reply, RequestId, State,
};
use hearth_store::{ArchiveIndex, TableReader};
use uuid::Uuid;

use self::hasher::Hasher;
use crate::{AuditText, Caller, Condition, IdempotencyKey, ServiceError};

/// The usual size of the line of an audit entry that names the caller's protocol and address.
const ORIGIN_BYTES: usize = 48;

/// The components that the service layer is built on.
pub struct Backend {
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
    pub(crate) async fn read(&self) -> Result<Arc<State>, ServiceError> {
        Ok(self.reads.linearizable().await?)
    }

    /// Returns `checked`. If that is a validation error or refusal, a refusal from `first` takes
    /// precedence.
    ///
    /// # Errors
    /// One of those two errors, or the cluster is unavailable.
    pub(crate) async fn prefer_refusal<T>(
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

    /// The caller's authority, as the format that the cluster writes can state it.
    pub(crate) fn authority(&self, caller: &Caller) -> Authority {
        caller.authority.under(self.local().rules())
    }

    fn credential(&self, caller: &Caller) -> Option<Credential> {
        let snapshot = caller.authenticated.as_ref()?;
        snapshot
            .credential(&caller.authority)
            .filter(|_| self.local().rules().checks_credentials())
    }

    /// The caller as the issuer of a webhook or a job.
    pub(crate) fn issuer(&self, caller: &Caller) -> Issuer {
        Issuer {
            name: caller.name.clone(),
            authority: self.authority(caller),
        }
    }

    /// The key for computing ETags, which is the same on every node.
    pub(crate) fn tag_key(&self) -> TagKey {
        TagKey::new(self.local().properties.cluster_key())
    }

    /// Executes a command with the caller's authority, precondition and idempotency key, and writes
    /// an audit entry. Waits until this node has applied it.
    ///
    /// # Errors
    /// The command is refused, or the cluster is unavailable.
    pub(crate) async fn execute_audited(
        &self,
        caller: &Caller,
        text: AuditText,
        command: Command,
    ) -> Result<(), ServiceError> {
        let proposal = self.audited_proposal(caller, text, command)?;
        self.write(caller, proposal).await??;
        Ok(())
    }

    /// Like [`Self::execute_audited`], for commands that have a reply.
    ///
    /// # Errors
    /// As [`Self::execute_audited`].
    pub(crate) async fn execute_audited_with_reply(
        &self,
        caller: &Caller,
        text: AuditText,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        let proposal = self.audited_proposal(caller, text, command)?;
        Ok(self.write(caller, proposal).await??)
    }

    /// Executes a command with the caller's authority and idempotency key, and with the quotas of the
    /// account that it is charged to. It is not administrative, so it has no audit entry.
    ///
    /// # Errors
    /// As [`Self::execute_audited`].
    pub(crate) async fn execute_once(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        let proposal = Proposal {
            authority: self.authority(caller),
            credential: self.credential(caller),
            ..self.tracked_proposal(caller.idempotency_key, None, command)
        };
        Ok(self.write(caller, proposal).await??)
    }

    /// Executes a command with the caller's authority but without an audit entry, because an
    /// earlier entry covers it. It has no idempotency key, so a retried request may execute it
    /// twice.
    ///
    /// # Errors
    /// As [`Self::execute_audited`].
    pub(crate) async fn execute_unaudited(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        let proposal = Proposal {
            authority: self.authority(caller),
            credential: self.credential(caller),
            quotas: QuotaLimits::default(),
            ..self.tracked_proposal(None, None, command)
        };
        Ok(self.write(caller, proposal).await??)
    }

    /// Executes a command with full authority and no audit entry, like [`Self::execute_as_node`], but
    /// as part of a caller's request, so that dry runs and jobs intercept it.
    ///
    /// # Errors
    /// As [`Self::execute_audited`].
    pub(crate) async fn execute_privileged(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        self.execute_privileged_once(caller, None, command).await
    }

    /// Like [`Self::execute_privileged`], with the outcome recorded under an idempotency key.
    ///
    /// # Errors
    /// As [`Self::execute_audited`].
    pub(crate) async fn execute_privileged_once(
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
    /// As [`Self::execute_audited`].
    pub(crate) async fn execute_as_node(&self, command: Command) -> Result<Reply, ServiceError> {
        let proposal = self.tracked_proposal(None, None, command);
        Ok(self.proposer.propose(proposal).await??)
    }

    /// The log index at which this run of the node was announced.
    pub(crate) async fn incarnation(&self) -> Result<u64, ServiceError> {
        let not_up =
            || ServiceError::Temporary("this node is not an active member of the cluster".into());
        self.cluster.incarnation().await.ok_or_else(not_up)
    }

    /// Like [`Self::execute_as_node`], provided that the precondition holds when the command is
    /// executed.
    ///
    /// # Errors
    /// As [`Self::execute_audited`].
    pub(crate) async fn execute_as_node_if(
        &self,
        condition: Precondition,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        let proposal = Proposal {
            precondition: Some(Box::new(condition)),
            ..self.tracked_proposal(None, None, command)
        };
        Ok(self.proposer.propose(proposal).await??)
    }

    /// Executes an idempotent command on behalf of the node. It has no request id, so it may be
    /// applied more than once and its outcome is unknown.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub(crate) async fn execute_untracked(&self, command: Command) -> Result<(), ServiceError> {
        let proposal = self.proposal(None, None, None, command);
        self.proposer.propose(proposal).await??;
        Ok(())
    }

    /// Like [`Self::execute_untracked`], but waits for a quorum for as long as it takes.
    ///
    /// # Errors
    /// The command is rejected permanently, or this node has stopped.
    pub(crate) async fn execute_until_applied(&self, command: Command) -> Result<(), ServiceError> {
        self.until_quorum(|| self.execute_untracked(command.clone()))
            .await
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

    /// Executes a command on behalf of the node exactly once, and waits for a quorum for as long as it
    /// takes.
    ///
    /// # Errors
    /// As [`Self::execute_until_applied`].
    pub(crate) async fn execute_exactly_once(
        &self,
        command: Command,
    ) -> Result<Reply, ServiceError> {
        let proposal = self.tracked_proposal(None, None, command);
        let attempt = || async { Ok(self.proposer.propose(proposal.clone()).await??) };
        self.until_quorum(attempt).await
    }

    /// A proposal with an audit entry and the caller's authority, precondition and idempotency key.
    fn audited_proposal(
        &self,
        caller: &Caller,
        text: AuditText,
        command: Command,
    ) -> Result<Proposal, ServiceError> {
        let mut details = text.details.map(|lines| lines + "\n").unwrap_or_default();
        details.reserve(ORIGIN_BYTES);
        details.extend(["via ", caller.via, " from "]);
        let _ = write!(details, "{}", caller.address); // writing to a string cannot fail
        let personal = match self.local().rules().seals_personal_details() {
            true => Some(PersonalDetails {
                seed: KeyBytes(random_bytes().map_err(ServiceError::internal)?),
                spans: text.personal,
            }),
            false => None,
        };
        let entry = NewEntry {
            username: caller.name.clone(),
            node: self.host.clone(),
            summary: text.summary,
            details: Some(details),
            changes: None,
            personal,
        };
        Ok(Proposal {
            precondition: caller.condition.as_deref().map(Condition::propose),
            authority: self.authority(caller),
            credential: self.credential(caller),
            quotas: QuotaLimits::default(),
            ..self.tracked_proposal(caller.idempotency_key, Some(entry), command)
        })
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
            quotas: quota_limits::limits_for(&self.local(), self.domain(), &command),
            command,
            precondition: None,
            authority: Authority::Full,
            credential: None,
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

    /// The bytes of a new secret. A retry with the same idempotency key gets the same bytes, since
    /// the first response may have been lost.
    pub(crate) fn secret_bytes(
        &self,
        caller: &Caller,
        what: &[u8],
    ) -> Result<Vec<u8>, ServiceError> {
        let Some(key) = caller.idempotency_key else {
            let random = random_bytes::<32>();
            return Ok(random.map_err(ServiceError::internal)?.to_vec());
        };
        let state = self.local();
        let secret = state.properties.cluster_key();
        let text = [&key.id.as_bytes()[..], &key.fingerprint, what].concat();
        Ok(ScramHash::Sha256.hmac(secret.as_bytes(), &text))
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
