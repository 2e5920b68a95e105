//! The lines of a job that one log entry executes.

use std::collections::VecDeque;

use hearth_base::formats;

use super::{Chunk, Failure, Job, Line};
use crate::{Authority, Outcome, Part, Refusal, encoding};

/// The results of a batch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    pub job: u64,
    pub done: u64,
    /// By line number.
    pub failures: Vec<(u64, Failure)>,
    /// Whether the remaining lines must not be executed.
    pub is_stopped: bool,
    /// The lines that did not fit into the entry. The next one executes them.
    pub rest: Option<Chunk>,
}

/// Feeds the requests of its lines to a transaction, one at a time.
#[derive(Clone, Debug, PartialEq)]
pub struct Batch {
    pub authority: Authority,
    stops_at_failure: bool,
    lines: VecDeque<Line>,
    /// The format that the lines were stored in.
    format: u8,
    /// The line that is being executed.
    line: Option<u64>,
    /// The remaining requests of that line.
    requests: VecDeque<Part>,
    progress: Progress,
}

impl Batch {
    pub fn new(number: u64, job: &Job, lines: Vec<Line>, format: u8) -> Self {
        Self {
            authority: job.issuer.authority.clone(),
            stops_at_failure: job.stops_at_failure,
            lines: lines.into(),
            format,
            line: None,
            requests: VecDeque::new(),
            progress: Progress {
                job: number,
                ..Progress::default()
            },
        }
    }

    /// The next request, after the outcome of the one before. A line is never split between entries.
    pub fn next(&mut self, outcome: &Outcome, may_start_line: bool) -> Option<Part> {
        if let Err(refusal) = outcome {
            self.fail(Failure::Refused(refusal.clone()));
        }
        loop {
            if let Some(request) = self.requests.pop_front() {
                return Some(request);
            }
            self.progress.done += u64::from(self.line.take().is_some());
            if self.progress.is_stopped || !may_start_line {
                return None;
            }
            let Line { number, requests } = self.lines.pop_front()?;
            self.line = Some(number);
            match requests {
                Ok(requests) => self.requests = requests.into(),
                Err(error) => self.fail(Failure::Invalid(error)),
            }
        }
    }

    fn fail(&mut self, failure: Failure) {
        let Some(line) = self.line else {
            return;
        };
        // The submitter has lost their authority, so all remaining lines would fail too.
        let is_revoked = matches!(
            failure,
            Failure::Refused(
                Refusal::KeyRevoked | Refusal::DelegationRevoked | Refusal::AdministratorRevoked
            )
        );
        self.progress.is_stopped = self.stops_at_failure || is_revoked;
        self.progress.failures.push((line, failure));
        self.requests.clear();
    }

    pub(crate) fn into_progress(self, format: u8) -> Progress {
        let has_rest = !self.progress.is_stopped && !self.lines.is_empty();
        // The entry is older than its lines if it was proposed just before the format was raised.
        let format = format.max(self.format);
        let rest = has_rest.then(|| Chunk {
            count: self.lines.len() as u64,
            lines: formats::with_format(format, || encoding::record(&self.lines)).into(),
        });
        Progress {
            rest,
            ..self.progress
        }
    }
}
