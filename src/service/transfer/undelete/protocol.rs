//! The requests that the client sends to a node, and their responses.
//!
//! A request body is the length of a [`Message`] as a big-endian `u32`, the message in the store's
//! encoding, and then the content of a file if the step has one.

use std::sync::Arc;

use hearth_base::formats::NEWEST;
use hearth_state::audit;
use hearth_state::encoding::{self, DecodeError};
use hearth_state::files::File;
use hearth_state::undeletions::{Name, Undeletion};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The largest encoded message. An undeletion of this size is within the budget of a log entry.
pub(super) const MESSAGE_BYTES_MAX: usize = 24 << 20;

/// A request without a message. It only checks the caller and the quorum.
pub(super) const PROBE: [u8; 4] = [0; 4];

#[derive(Serialize, Deserialize)]
pub(super) struct Message {
    /// The newest audit entry of the backup.
    pub anchor: audit::Link,
    pub step: Step,
}

/// The response has one [`Outcome`] for each element. Files come with their numbers in the backup.
#[derive(Serialize, Deserialize)]
pub(super) enum Step {
    /// What has become of these?
    Survey(Vec<Name>),
    SurveyFiles(Vec<(u64, Arc<File>)>),
    /// Reports what [`Step::Undelete`] would do.
    Plan(Vec<Undeletion>),
    Undelete(Vec<Undeletion>),
    UndeleteFile(u64, Arc<File>),
}

impl Message {
    pub(super) fn encode(&self, content: &[u8]) -> Result<Vec<u8>, DecodeError> {
        let message = encoding::encode(NEWEST, self)?;
        let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
        Ok([&length.to_be_bytes()[..], &message, content].concat())
    }
}

/// The result of one step of an undeletion.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct UndeleteResult {
    /// One for each account, group, room or file of the request.
    pub outcomes: Vec<Outcome>,
}

/// What has become of an account, a group, a room or a file of a backup.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "UndeleteOutcome")]
pub struct Outcome {
    /// Whether it exists or can return.
    pub status: Status,
    /// Why it is left alone, or what differs from the backup.
    pub notes: Vec<String>,
    /// The accounts, groups and rooms that it was linked to, and that the cluster lacks.
    pub missing: Vec<String>,
}

/// `planned` can be undeleted, and `returned` was undeleted by an earlier request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "UndeleteStatus")]
pub enum Status {
    Present,
    Planned,
    Undeleted,
    Returned,
    Skipped,
    Failed,
}

impl From<Status> for Outcome {
    fn from(status: Status) -> Self {
        Self {
            status,
            notes: Vec::new(),
            missing: Vec::new(),
        }
    }
}

impl Status {
    pub(super) fn because(self, reason: impl ToString) -> Outcome {
        Outcome {
            notes: vec![reason.to_string()],
            ..self.into()
        }
    }
}
