//! A command with the choices of how it is executed, and the proposal that results from them.

use std::fmt::Write;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use hearth_actors::Transition;
use hearth_base::clock::Timestamp;
use hearth_state::atomic::Change;
use hearth_state::audit::{KeyBytes, NewEntry, PersonalDetails};
use hearth_state::budget::adds_data;
use hearth_state::quotas::QuotaLimits;
use hearth_state::{Authority, Command, Part, Precondition, Proposal, Reply, RequestId};
use uuid::Uuid;

use super::{Backend, quota_limits};
use crate::common::caller::Destination;
use crate::{AuditText, Caller, Condition, IdempotencyKey, ServiceError};

/// The usual size of the line of an audit entry that names the caller's protocol and address.
const ORIGIN_BYTES: usize = 48;

/// A write for [`Backend::execute`].
pub(crate) struct Request<'a> {
    command: Command,
    origin: Origin<'a>,
    tracking: Tracking,
    precondition: Option<Box<Precondition>>,
    waits_for_quorum: bool,
}

/// On whose behalf a command is executed. Dry runs and jobs intercept the commands of a caller.
enum Origin<'a> {
    /// An administrative change with the caller's authority and without quotas, and its audit entry.
    Administration(&'a Caller, Option<AuditText>),
    /// The caller's authority, and the quotas of the account that the command is charged to.
    Metered(&'a Caller),
    User(&'a Caller, AuditText),
    /// Full authority, as a part of the caller's request.
    Privileged(&'a Caller),
    Node,
}

impl<'a> Origin<'a> {
    fn caller(&self) -> Option<&'a Caller> {
        match *self {
            Self::Administration(caller, _)
            | Self::Metered(caller)
            | Self::User(caller, _)
            | Self::Privileged(caller) => Some(caller),
            Self::Node => None,
        }
    }
}

/// Whether a retry of the command is recognised.
enum Tracking {
    /// The outcome is recorded for retries, under the key or under a new id.
    Recorded(Option<IdempotencyKey>),
    None,
}

impl<'a> Request<'a> {
    fn new(origin: Origin<'a>, command: Command) -> Self {
        Self {
            command,
            origin,
            tracking: Tracking::Recorded(None),
            precondition: None,
            waits_for_quorum: false,
        }
    }

    /// An administrative change with an audit entry, and the caller's precondition and idempotency key.
    pub(crate) fn audited(caller: &'a Caller, text: AuditText, command: Command) -> Self {
        Self {
            precondition: caller.condition.as_deref().map(Condition::propose),
            ..Self::new(Origin::Administration(caller, Some(text)), command)
        }
        .with_key(caller.idempotency_key)
    }

    /// An administrative change that an earlier audit entry covers. It has no idempotency key, so a
    /// retried request may execute it twice.
    pub(crate) fn unaudited(caller: &'a Caller, command: Command) -> Self {
        Self::new(Origin::Administration(caller, None), command)
    }

    /// An atomic change, whose commands have their own audit entries and preconditions.
    pub(crate) fn change(caller: &'a Caller, change: Change) -> Self {
        Self::unaudited(caller, change.into()).with_key(caller.idempotency_key)
    }

    /// A change that is not administrative, with quotas and the caller's idempotency key.
    pub(crate) fn metered(caller: &'a Caller, command: Command) -> Self {
        Self::new(Origin::Metered(caller), command).with_key(caller.idempotency_key)
    }

    /// A change by an XMPP client, with quotas and an audit entry.
    pub(crate) fn by_user(caller: &'a Caller, text: AuditText, command: Command) -> Self {
        Self::new(Origin::User(caller, text), command)
    }

    /// A step of a caller's request that has full authority and no audit entry.
    pub(crate) fn privileged(caller: &'a Caller, command: Command) -> Self {
        Self::new(Origin::Privileged(caller), command)
    }

    /// A change by the node itself, with full authority and no audit entry.
    pub(crate) fn as_node(command: Command) -> Self {
        Self::new(Origin::Node, command)
    }

    /// An idempotent change by the node. It has no request id, so it may be applied more than once.
    pub(crate) fn untracked(command: Command) -> Self {
        Self {
            tracking: Tracking::None,
            ..Self::as_node(command)
        }
    }

    pub(crate) fn with_key(mut self, key: Option<IdempotencyKey>) -> Self {
        self.tracking = Tracking::Recorded(key);
        self
    }

    /// The command is refused unless this holds when it is applied.
    pub(crate) fn only_if(mut self, precondition: Precondition) -> Self {
        self.precondition = Some(Box::new(precondition));
        self
    }

    /// The node's change waits for a quorum for as long as it takes.
    pub(crate) fn until_applied(mut self) -> Self {
        self.waits_for_quorum = true;
        self
    }
}

impl Backend {
    /// Executes a request, and waits until this node has applied it.
    ///
    /// # Errors
    /// The command is refused, or the cluster is unavailable.
    pub(crate) async fn execute(&self, request: Request<'_>) -> Result<(), ServiceError> {
        self.execute_with_reply(request).await.map(drop)
    }

    /// Like [`Self::execute`], for commands that have a reply.
    ///
    /// # Errors
    /// As [`Self::execute`].
    pub(crate) async fn execute_with_reply(
        &self,
        request: Request<'_>,
    ) -> Result<Reply, ServiceError> {
        let caller = request.origin.caller();
        if adds_data(&request.command) && !caller.is_some_and(Caller::is_drafting) {
            self.check_disk_space()?;
        }

        let waits_for_quorum = request.waits_for_quorum;
        self.submit(caller, self.proposal(request), waits_for_quorum)
            .await
    }

    /// A request as a command of an atomic change.
    pub(crate) fn part(&self, request: Request<'_>) -> Part {
        let Proposal {
            command,
            audit,
            precondition,
            ..
        } = self.proposal(request);
        Part {
            command,
            audit,
            precondition,
        }
    }

    /// Executes an atomic change, and returns the states around it if this node has applied its entry.
    ///
    /// # Errors
    /// As [`Self::execute`].
    pub(crate) async fn execute_change(
        &self,
        caller: &Caller,
        change: Change,
    ) -> Result<Option<Transition>, ServiceError> {
        let proposal = self.proposal(Request::change(caller, change));
        if let Destination::DryRun(dry_run) = &caller.destination {
            let before = dry_run.state();
            self.submit(Some(caller), proposal, false).await?;
            return Ok(Some(Transition {
                before,
                after: dry_run.state(),
            }));
        }

        if adds_data(&proposal.command) {
            self.check_disk_space()?;
        }
        let watched = proposal.id.map(|id| self.transitions.watch(id));
        self.submit(Some(caller), proposal, false).await?;
        Ok(watched.and_then(|slot| slot.get().cloned()))
    }

    /// A caller's proposal goes through [`Self::write`], where a dry run or a job can intercept it.
    fn submit<'a>(
        &'a self,
        caller: Option<&'a Caller>,
        proposal: Proposal,
        waits_for_quorum: bool,
    ) -> BoxFuture<'a, Result<Reply, ServiceError>> {
        match caller {
            Some(caller) => Box::pin(self.write(caller, proposal).map(|outcome| Ok(outcome??))),
            None if waits_for_quorum => Box::pin(self.propose_until_applied(proposal)),
            None => Box::pin(self.proposer.propose(proposal).map(|outcome| Ok(outcome??))),
        }
    }

    async fn propose_until_applied(&self, proposal: Proposal) -> Result<Reply, ServiceError> {
        let attempt = || async {
            let attempt = Proposal {
                at: Timestamp::now(),
                ..proposal.clone()
            };
            Ok(self.proposer.propose(attempt).await??)
        };
        self.until_quorum(attempt).await
    }

    /// Resolves the inputs that would differ between nodes, such as the request id and the time.
    fn proposal(&self, request: Request<'_>) -> Proposal {
        let (id, fingerprint) = match request.tracking {
            Tracking::Recorded(Some(key)) => (Some(key.id), Some(key.fingerprint)),
            // Time-ordered ids keep the recorded requests sorted, so that the collection changes only at its ends.
            Tracking::Recorded(None) => (Some(Uuid::now_v7()), None),
            Tracking::None => (None, None),
        };

        let quotas = match request.origin {
            Origin::Administration(..) => QuotaLimits::default(),
            _ => quota_limits::limits_for(&self.local(), self.domain(), &request.command),
        };

        // A proposal that names no caller has full authority.
        let (caller, audit) = match request.origin {
            Origin::Administration(caller, Some(text)) | Origin::User(caller, text) => {
                (Some(caller), Some(self.audit_entry(caller, text)))
            }
            Origin::Administration(caller, None) | Origin::Metered(caller) => (Some(caller), None),
            Origin::Privileged(_) | Origin::Node => (None, None),
        };

        Proposal {
            id: id.map(RequestId),
            fingerprint,
            at: Timestamp::now(),
            domain: self.domain().clone(),
            audit,
            quotas,
            command: request.command,
            precondition: request.precondition,
            authority: caller.map_or(Authority::Full, |caller| caller.authority.clone()),
            credential: caller.and_then(|caller| self.credential(caller)),
        }
    }

    fn audit_entry(&self, caller: &Caller, text: AuditText) -> NewEntry {
        let mut details = text.details.map(|lines| lines + "\n").unwrap_or_default();
        details.reserve(ORIGIN_BYTES);
        details.extend(["via ", caller.via, " from "]);
        let _ = write!(details, "{}", caller.address); // writing to a string cannot fail

        let personal = PersonalDetails {
            // The thread's generator is secure too, and needs no system call.
            seed: KeyBytes(rand::random()),
            spans: text.personal,
        };

        NewEntry {
            username: caller.name.clone(),
            node: self.host.clone(),
            summary: text.summary,
            details: Some(details),
            changes: None,
            personal: Some(personal),
            subjects: Some(text.subjects),
        }
    }
}
