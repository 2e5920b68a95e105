//! Bulk jobs: many requests that a client submits at once and that are executed in order.
//!
//! All lines are replicated before the first one is executed. Each log entry then executes the next
//! chunk and records its results atomically. So no line is executed twice after a crash, and a new
//! leader only needs to know that the job is unfinished.

pub(crate) mod admission;
mod batch;
mod by_line;
mod job;
mod legacy_formats;
#[cfg(test)]
mod tests;

use std::sync::Arc;

pub use batch::{Batch, Progress};
use by_line::ByLine;
use bytes::Bytes;
use hearth_base::formats::Since;
use imbl::OrdMap;
pub use job::{ExpectedError, Failure, Job, Line, LineError, Phase};
use serde::{Deserialize, Serialize};

use crate::encoding::{self, DecodeError};
use crate::issuer::Issuer;
use crate::{
    Collection, CollectionId, Context, Effect, Exceeded, Output, Records, Refusal, Reply, State,
};

/// The maximum number of lines in a job.
pub(crate) const MAX_LINES: u64 = 1_000_000;
/// The maximum number of failures per job that are stored with their reason. Further ones are only
/// counted.
const MAX_STORED_FAILURES: u64 = 10_000;
/// From format 3 on, the maximum bytes of failures, and of expected errors, that one job keeps.
const MAX_FAILURE_BYTES: usize = 2 << 20;

/// Lines that are executed in one log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chunk {
    pub count: u64,
    /// An encoded list of [`Line`]s.
    pub lines: Bytes,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewJob {
    /// The submitter, with whose authority the lines are executed.
    pub issuer: Issuer,
    /// Whether the first failure stops the job.
    pub stops_at_failure: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewChunks {
    pub job: u64,
    /// The number of lines that the job must already have.
    pub offset: u64,
    pub chunks: Vec<Chunk>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedErrors {
    pub job: u64,
    /// By line number.
    pub errors: Vec<(u64, ExpectedError)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Creates a job. Replies with its number ([`Reply::Number`]).
    #[serde(serialize_with = "Since::<2>::variant")]
    Begin(NewJob),
    #[serde(serialize_with = "Since::<2>::variant")]
    Add(NewChunks),
    /// Marks the upload as complete, so that execution can start.
    #[serde(serialize_with = "Since::<2>::variant")]
    Start(u64),
    /// Executes the next chunk of a job. The leader repeats this until none is left.
    #[serde(serialize_with = "Since::<2>::variant")]
    RunNextChunk(u64),
    /// Stops a job and discards its remaining lines.
    #[serde(serialize_with = "Since::<2>::variant")]
    Stop(u64),
    /// Deletes a finished job and its results.
    #[serde(serialize_with = "Since::<2>::variant")]
    Delete(u64),
    /// Stores the errors to report for lines that are expected to be refused.
    #[serde(serialize_with = "Since::<3>::variant")]
    SetExpectedErrors(ExpectedErrors),
}

#[derive(Clone, Debug, Default)]
pub struct Jobs {
    by_number: OrdMap<u64, Arc<Job>>,
    /// The chunks not yet executed, by job number and line offset.
    pending: OrdMap<(u64, u64), Chunk>,
    failures: ByLine<Failure>,
    /// Only for unfinished jobs.
    expected: ByLine<ExpectedError>,
    /// The total size of the pending chunks.
    pending_bytes: usize,
}

#[derive(Serialize, Deserialize)]
enum Record {
    Job(u64, Arc<Job>),
    Chunk((u64, u64), Chunk),
    Failure((u64, u64), Arc<Failure>),
    /// Only [`Command::SetExpectedErrors`] creates these, so they do not occur before format 3.
    Expected((u64, u64), Arc<ExpectedError>),
}

/// The job in a record of a backup, if it is unfinished.
pub fn unfinished_in(collection: u8, record: &[u8]) -> Option<(u64, Arc<Job>)> {
    let record = Some(record).filter(|_| collection == CollectionId::Jobs as u8)?;
    match encoding::decode(record) {
        Ok(Record::Job(number, job)) if !job.is_finished() => Some((number, job)),
        _ => None,
    }
}

impl Jobs {
    pub fn get(&self, number: u64) -> Option<&Arc<Job>> {
        self.by_number.get(&number)
    }

    /// All jobs, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &Arc<Job>)> {
        self.by_number.iter().map(|(number, job)| (*number, job))
    }

    /// The failures of a job, by line number.
    pub fn failures(&self, job: u64) -> impl Iterator<Item = (u64, &Arc<Failure>)> {
        self.failures.of(job)
    }

    /// The chunks of a job that have not been executed, in order.
    pub fn pending(&self, job: u64) -> impl Iterator<Item = &Chunk> {
        let all = self.pending.range((job, 0)..=(job, u64::MAX));
        all.map(|(_, chunk)| chunk)
    }

    /// Whether a job has room for more expected errors.
    pub fn accepts_expected_errors(&self, job: u64) -> bool {
        self.expected.bytes(job) < MAX_FAILURE_BYTES
    }

    fn expect_errors(&mut self, new: ExpectedErrors) -> Result<Output, Refusal> {
        if self.job_mut(new.job)?.phase != Phase::Uploading {
            return Err(Refusal::PreconditionFailed);
        }
        for (line, error) in new.errors {
            if self.accepts_expected_errors(new.job) {
                self.expected.insert((new.job, line), Arc::new(error));
            }
        }
        Ok(Output::default())
    }

    /// Replaces an expected refusal with the error of the line's endpoint.
    fn with_expected_error(&self, job: u64, line: u64, failure: Failure) -> Failure {
        match (&failure, self.expected.get(job, line)) {
            (Failure::Refused(refusal), Some(expected)) if *refusal == expected.refusal => {
                Failure::Invalid(expected.error.clone())
            }
            _ => failure,
        }
    }

    fn begin(&mut self, cx: &Context, new: NewJob) -> Result<Output, Refusal> {
        self.admit(cx.rules(), &new.issuer.authority)?;
        self.by_number
            .insert(cx.new_id(), Arc::new(Job::new(new, cx.at)));
        Ok(Output {
            reply: Some(Reply::Number(cx.new_id())),
            ..Output::default()
        })
    }

    fn job_mut(&mut self, number: u64) -> Result<&mut Job, Refusal> {
        let job = self.by_number.get_mut(&number).map(Arc::make_mut);
        job.ok_or(Refusal::JobNotFound(number))
    }

    fn add(&mut self, cx: &Context, new: NewChunks) -> Result<Output, Refusal> {
        let added_bytes: usize = new.chunks.iter().map(|chunk| chunk.lines.len()).sum();
        let count: u64 = new.chunks.iter().map(|chunk| chunk.count).sum();
        if self.pending_bytes + added_bytes > self.max_pending_bytes(cx.rules(), new.job) {
            return Err(Refusal::TooMany(Exceeded::PendingJobBytes));
        }
        let job = self.job_mut(new.job)?;
        if job.phase != Phase::Uploading || job.total != new.offset {
            return Err(Refusal::PreconditionFailed);
        }
        if job.total + count > MAX_LINES {
            return Err(Refusal::TooMany(Exceeded::JobLines));
        }
        (job.total, job.changed) = (job.total + count, cx.at);
        let mut offset = new.offset;
        for chunk in new.chunks {
            let count = chunk.count;
            self.pending.insert((new.job, offset), chunk);
            offset += count;
        }
        self.pending_bytes += added_bytes;
        Ok(Output::default())
    }

    fn start(&mut self, cx: &Context, number: u64) -> Result<Output, Refusal> {
        let job = self.job_mut(number)?;
        if job.phase == Phase::Uploading {
            let is_empty = job.total == 0;
            job.phase = if is_empty {
                Phase::Done
            } else {
                Phase::Running
            };
            job.changed = cx.at;
        }
        Ok(Output::default())
    }

    fn execute_next(&mut self, number: u64) -> Result<Output, Refusal> {
        let job = self.get(number).cloned();
        let job = job.ok_or(Refusal::JobNotFound(number))?;
        let next_chunk = self
            .next_chunk(number)
            .filter(|_| job.phase == Phase::Running);
        let Some((key, chunk)) = next_chunk else {
            return Ok(Output::default());
        };
        self.pending.remove(&key);
        self.pending_bytes = self.pending_bytes.saturating_sub(chunk.lines.len());
        // The state only accepts chunks that can be decoded.
        let lines: Vec<Line> = encoding::decode(&chunk.lines).unwrap_or_default();
        let format = encoding::format_of(&chunk.lines).unwrap_or_default();
        Ok(Output {
            batch: Some(Box::new(Batch::new(number, &job, lines, format))),
            ..Output::default()
        })
    }

    fn next_chunk(&self, job: u64) -> Option<((u64, u64), Chunk)> {
        let mut all = self.pending.range((job, 0)..=(job, u64::MAX));
        all.next().map(|(key, chunk)| (*key, chunk.clone()))
    }

    /// Records the results of a chunk.
    fn record_progress(&mut self, cx: &Context, progress: Progress) {
        let Progress {
            job: number,
            done,
            failures,
            is_stopped,
            rest,
        } = progress;
        if let Some(rest) = rest {
            // Sorts before all other chunks: the first one, which had this key, has been executed.
            self.pending_bytes += rest.lines.len();
            self.pending.insert((number, 0), rest);
        }
        let is_last = self.next_chunk(number).is_none();
        let Ok(job) = self.job_mut(number) else {
            return;
        };
        let failed_before = job.failed;
        job.done += done;
        job.failed += failures.len() as u64;
        job.changed = cx.at;
        if is_stopped {
            job.phase = Phase::Stopped;
        } else if is_last {
            job.phase = Phase::Done;
        }
        let left = usize::try_from(MAX_STORED_FAILURES.saturating_sub(failed_before)).unwrap_or(0);
        for (line, failure) in failures.into_iter().take(left) {
            let max_bytes = if cx.rules().limits_job_failure_bytes() {
                MAX_FAILURE_BYTES
            } else {
                usize::MAX
            };
            let failure = self.with_expected_error(number, line, failure);
            self.failures
                .insert_within((number, line), failure, max_bytes);
        }
        if is_stopped || is_last {
            self.drop_lines(number);
        }
    }

    fn stop(&mut self, cx: &Context, number: u64) -> Result<Output, Refusal> {
        let job = self.job_mut(number)?;
        if !job.is_finished() {
            (job.phase, job.changed) = (Phase::Stopped, cx.at);
            self.drop_lines(number);
        }
        Ok(Output::default())
    }

    /// Stops the unfinished jobs of an API key.
    fn stop_all_of(&mut self, cx: &Context, key: &str) {
        let own = self.iter().filter(|(_, job)| job.issuer.is_key(key));
        for number in Vec::from_iter(own.map(|(number, _)| number)) {
            let _ = self.stop(cx, number); // it fails only for a job that does not exist
        }
    }

    fn replace_issuers(&mut self, replacement: impl Fn(&Issuer) -> Option<Issuer>) {
        let changed = self.by_number.iter().filter_map(|(number, job)| {
            let issuer = replacement(&job.issuer)?;
            Some((*number, Arc::new(Job { issuer, ..**job })))
        });
        let changed: Vec<_> = changed.collect();
        self.by_number.extend(changed);
    }

    fn drop_lines(&mut self, job: u64) {
        self.expected.remove_job(job);
        while let Some((key, chunk)) = self.next_chunk(job) {
            self.pending.remove(&key);
            self.pending_bytes = self.pending_bytes.saturating_sub(chunk.lines.len());
        }
    }

    fn remove(&mut self, number: u64) {
        self.failures.remove_job(number);
        self.drop_lines(number);
        self.by_number.remove(&number);
    }
}

impl Collection for Jobs {
    type Command = Command;

    fn execute(&mut self, cx: &Context, command: Command, _: &State) -> Result<Output, Refusal> {
        match command {
            Command::Begin(new) => self.begin(cx, new),
            Command::Add(new) => self.add(cx, new),
            Command::SetExpectedErrors(new) => self.expect_errors(new),
            Command::Start(job) => self.start(cx, job),
            Command::RunNextChunk(job) => self.execute_next(job),
            Command::Stop(job) => self.stop(cx, job),
            Command::Delete(job) => {
                self.remove(job);
                Ok(Output::default())
            }
        }
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::JobProgressed(progress) => self.record_progress(cx, *progress),
            Effect::KeyRevoked(key) => self.stop_all_of(cx, &key),
            Effect::FormatRaised { to, .. } if to.records_issuers() => {
                self.replace_issuers(legacy_formats::migrated)
            }
            effect if cx.rules().records_issuers() => {
                self.replace_issuers(|issuer| issuer.after(&effect))
            }
            effect if cx.rules().jobs_follow_owner() => {
                self.replace_issuers(|issuer| legacy_formats::issuer_after(issuer, &effect));
            }
            _ => {}
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        let jobs = self.by_number.iter();
        let jobs = jobs.map(|(number, job)| Record::Job(*number, Arc::clone(job)));
        let chunks = self.pending.iter();
        let chunks = chunks.map(|(key, chunk)| Record::Chunk(*key, chunk.clone()));
        let failures = self.failures.iter();
        let failures = failures.map(|(key, failure)| Record::Failure(key, Arc::clone(failure)));
        let expected = self.expected.iter();
        let expected = expected.map(|(key, error)| Record::Expected(key, Arc::clone(error)));
        let records = jobs.chain(chunks).chain(failures).chain(expected);
        Box::new(records.map(|record| encoding::record(&record)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        match encoding::decode(record)? {
            Record::Job(number, job) => drop(self.by_number.insert(number, job)),
            Record::Failure(key, failure) => self.failures.insert(key, failure),
            Record::Expected(key, error) => self.expected.insert(key, error),
            Record::Chunk(key, chunk) => {
                self.pending_bytes += chunk.lines.len();
                self.pending.insert(key, chunk);
            }
        }
        Ok(())
    }
}
