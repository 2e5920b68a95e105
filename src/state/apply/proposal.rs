//! A Raft proposal: a command with all non-deterministic inputs resolved, plus the data for
//! deduplication and the audit log.

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::Domain;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::Credential;
use crate::encoding::{self, DecodeError};
use crate::quotas::QuotaLimits;
use crate::{Authority, Command, Precondition, audit};

/// Identifies a request, so that a retry is not executed again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RequestId(pub Uuid);

/// A command on its way to the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Proposal {
    /// A retry has the same id. `None` if the command detects duplicates itself; its outcome is
    /// then not remembered.
    pub id: Option<RequestId>,
    /// A digest of the request, if a client chose its id (`Idempotency-Key`). It distinguishes a
    /// retry from a different request with the same id.
    pub fingerprint: Option<[u8; 16]>,
    /// When it was proposed.
    pub at: Timestamp,
    /// The XMPP domain of the server.
    pub domain: Domain,
    /// The audit entry to write if the command is executed.
    pub audit: Option<audit::NewEntry>,
    pub command: Command,
    /// The command is executed only if this holds when the entry is applied.
    pub precondition: Option<Box<Precondition>>,
    pub authority: Authority,
    /// The quota limits of the account that the command is charged to.
    #[serde(with = "Since::<3>")]
    pub quotas: QuotaLimits,
    /// The command is executed only if this is still valid.
    #[serde(with = "Since::<4>")]
    pub credential: Option<Credential>,
}

/// One command of an atomic change or of a job, with the audit entry and precondition that its own proposal would have.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Part {
    pub command: Command,
    pub audit: Option<audit::NewEntry>,
    pub precondition: Option<Box<Precondition>>,
}

/// A proposal as it is stored in the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LogEntry {
    /// The format that it is written in. Its rules decide what the entry does: see
    /// [`Context::format`](crate::Context::format).
    #[serde(skip)]
    pub format: u8,
    /// How far the proposing node had applied the log. An entry that comes much later may be a
    /// retry whose outcome is forgotten, so it is refused.
    pub proposed_after: u64,
    pub proposal: Proposal,
}

impl LogEntry {
    /// Encodes the entry for the log.
    ///
    /// # Errors
    /// The format is unknown, or cannot represent the command.
    pub fn encode(&self) -> Result<Vec<u8>, DecodeError> {
        encoding::encode(self.format, self)
    }

    /// Reads what [`LogEntry::encode`] wrote.
    ///
    /// # Errors
    /// See [`encoding::decode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let entry = encoding::decode(bytes)?;
        let format = bytes.first().copied().unwrap_or_default();
        Ok(Self { format, ..entry })
    }
}
