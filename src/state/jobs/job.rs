//! A job, and what it consists of.

use serde::{Deserialize, Serialize};

use super::Beginning;
use crate::base::clock::Timestamp;
use crate::state::audit::NewEntry;
use crate::state::{Authority, Command, Effect, Precondition, Refusal};

/// A command of a job, with all that a proposal has of its own.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Request {
    pub command: Command,
    pub audit: Option<NewEntry>,
    pub precondition: Option<Box<Precondition>>,
}

/// A line as the node has understood it that took it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Line {
    /// In what was handed in, from 1.
    pub number: u64,
    /// The first that is refused ends the line.
    pub requests: Result<Vec<Request>, Flaw>,
}

/// Why a line can never be carried out, in the words of the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Flaw {
    pub status: u16,
    pub exception: String,
    pub message: String,
    pub resource: Option<String>,
}

/// A refusal that a simulation of the job has predicted for a line, and how the line's endpoint words it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedError {
    pub refusal: Refusal,
    pub error: Flaw,
}

/// Why a line was not carried out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Failure {
    Wrong(Flaw),
    Refused(Refusal),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// Its lines are coming.
    Arrives,
    Runs,
    Done,
    /// By a failure, or by somebody. What is left is not carried out.
    Stopped,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    pub by: String,
    pub authority: Authority,
    pub stops_at_failure: bool,
    pub phase: Phase,
    pub begun: Timestamp,
    /// When something of it was done last.
    pub changed: Timestamp,
    /// How many lines there are.
    pub total: u64,
    /// How many were carried out, or failed.
    pub done: u64,
    pub failed: u64,
}

impl Job {
    pub fn new(new: Beginning, at: Timestamp) -> Self {
        Self {
            by: new.by,
            authority: new.authority,
            stops_at_failure: new.stops_at_failure,
            phase: Phase::Arrives,
            begun: at,
            changed: at,
            total: 0,
            done: 0,
            failed: 0,
        }
    }

    /// The job after its key or account has been deleted or renamed. `None` if `effect` is about another.
    pub(super) fn with_owner_after(&self, effect: &Effect) -> Option<Self> {
        // No key or account can have a name with a space.
        let deleted = |name: &str| format!("{name} (deleted)");
        let (by, authority) = match (effect, &self.authority) {
            (Effect::KeyDeleted(key), Authority::Key(own)) if key == own => {
                (deleted(&self.by), Authority::Key(deleted(own)))
            }
            (Effect::UserDeleted(user), authority) if **user == *self.by => {
                (deleted(user), authority.clone())
            }
            (Effect::UserRenamed { from, to }, authority) if **from == *self.by => {
                let authority = match authority {
                    Authority::Assistant(_) => Authority::Assistant(to.clone()),
                    other => other.clone(),
                };
                (to.to_string(), authority)
            }
            _ => return None,
        };
        Some(Self {
            by,
            authority,
            ..*self
        })
    }

    pub fn is_over(&self) -> bool {
        matches!(self.phase, Phase::Done | Phase::Stopped)
    }
}
