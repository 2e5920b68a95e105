//! A job, its lines and their failures.

use hearth_base::clock::Timestamp;
use serde::{Deserialize, Serialize};

use super::NewJob;
use crate::issuer::Issuer;
use crate::{Part, Refusal};

/// A line of a job, as parsed by the node that received it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Line {
    /// The line number in the submitted input, starting at 1.
    pub number: u64,
    /// The first refused request ends the line.
    pub requests: Result<Vec<Part>, LineError>,
}

/// The API error for a line that can never be executed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineError {
    pub status: u16,
    pub exception: String,
    pub message: String,
    pub resource: Option<String>,
}

/// A refusal that a dry run of the job predicted for a line, and the error that the line's endpoint
/// returns for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedError {
    pub refusal: Refusal,
    pub error: LineError,
}

/// Why a line failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Failure {
    Invalid(LineError),
    Refused(Refusal),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// Its lines are being uploaded.
    Uploading,
    Running,
    Done,
    /// Stopped by a failure or on request. The remaining lines are not executed.
    Stopped,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    pub issuer: Issuer,
    pub stops_at_failure: bool,
    pub phase: Phase,
    pub begun: Timestamp,
    /// When the job last changed.
    pub changed: Timestamp,
    /// The number of lines.
    pub total: u64,
    /// The number of processed lines, including failed ones.
    pub done: u64,
    pub failed: u64,
}

impl Job {
    pub fn new(new: NewJob, at: Timestamp) -> Self {
        Self {
            issuer: new.issuer,
            stops_at_failure: new.stops_at_failure,
            phase: Phase::Uploading,
            begun: at,
            changed: at,
            total: 0,
            done: 0,
            failed: 0,
        }
    }

    pub fn is_finished(&self) -> bool {
        matches!(self.phase, Phase::Done | Phase::Stopped)
    }
}
