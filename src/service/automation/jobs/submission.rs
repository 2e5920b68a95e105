//! Receives the lines of a job, and starts it once all of them are in the Raft log.

use std::time::Duration;

use hearth_state::encoding::{self, DecodeError};
use hearth_state::jobs::{
    Chunk, Command as Change, ExpectedError, ExpectedErrors, Line, NewChunks, NewJob, Phase,
};
use hearth_state::{Command, Refusal, Reply};

use super::JobManager;
use super::pacing::{Pacer, max_chunk_lines};
use super::retry::{Step, UploadDigest, recall, was_discarded};
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

/// The maximum number of lines in a chunk, and their approximate maximum size in bytes. One log
/// entry executes one chunk.
const CHUNK_LINES: usize = 64;
const CHUNK_BYTES: usize = 256 << 10;
/// The number of buffered bytes at which chunks are written to the log.
const ENTRY_BYTES: usize = 1 << 20;
/// The maximum number of chunks that one log entry adds.
const ENTRY_CHUNKS_MAX: usize = 1024;
/// How many uploads one `Idempotency-Key` can begin.
const ATTEMPTS_MAX: usize = 100;

/// A job that is being uploaded.
pub struct JobUpload<'s> {
    manager: &'s JobManager,
    caller: &'s Caller,
    job: u64,
    /// The number of lines written to the log.
    sent: u64,
    /// The number of leading lines that an earlier attempt stored. A client that lost its
    /// connection submits them again.
    known: u64,
    lines: Vec<Line>,
    size: usize,
    chunks: Vec<Chunk>,
    /// By line number, for the lines that have not been sent yet.
    expected: Vec<(u64, ExpectedError)>,
    pacer: Pacer,
    digest: UploadDigest,
    is_started: bool,
}

impl<'s> JobUpload<'s> {
    /// Creates a job, or resumes the one with the same idempotency key.
    ///
    /// # Errors
    /// Too many jobs are in progress, or the cluster is unavailable.
    pub async fn begin(
        manager: &'s JobManager,
        caller: &'s Caller,
        stops_at_failure: bool,
    ) -> Result<Self, ServiceError> {
        let begin = Command::Jobs(Change::Begin(NewJob {
            issuer: manager.backend.issuer(caller),
            stops_at_failure,
        }));
        let mut attempt = 0;
        let (job, state) = loop {
            let attempt_caller = match attempt {
                0 => caller.clone(),
                _ => caller.nth(attempt),
            };
            let text = AuditText::new("handed in a job");
            let job = match manager
                .backend
                .execute_with_reply(Request::audited(&attempt_caller, text, begin.clone()))
                .await?
            {
                Reply::Number(job) => job,
                other => {
                    let message = format!("unexpected reply: {other:?}");
                    return Err(ServiceError::Internal(message));
                }
            };
            let state = manager.backend.read_for(caller).await?;
            attempt += 1;
            if attempt == ATTEMPTS_MAX || !was_discarded(&state, caller, job) {
                break (job, state);
            }
        };
        if !caller.is_dry_run() {
            tracing::info!(job, "receiving a job");
        }
        let begun = state.jobs.get(job);
        let known = begun.map_or(0, |job| job.total);
        Ok(Self {
            manager,
            caller,
            job,
            sent: known,
            known,
            lines: Vec::new(),
            size: 0,
            chunks: Vec::new(),
            expected: Vec::new(),
            pacer: Pacer::default(),
            digest: UploadDigest::default(),
            is_started: begun.is_none_or(|job| job.phase != Phase::Uploading),
        })
    }

    async fn commit(&self, step: Step, change: Change) -> Result<(), ServiceError> {
        let key = step.key(self.caller, self.job, self.digest);
        let committed = self
            .manager
            .backend
            .execute(Request::privileged(self.caller, Command::Jobs(change)).with_key(key));
        committed.await.map_err(|error| match error {
            ServiceError::Refused(Refusal::JobNotFound(_)) => ServiceError::Temporary(
                "The job was discarded before its upload was complete; send it again".into(),
            ),
            error => error,
        })
    }

    /// Sets the digest of the upload up to and including the line that is added next.
    pub fn set_digest(&mut self, digest: UploadDigest) {
        self.digest = digest;
    }

    /// Checks that a retry repeats what the job has. `digest` covers the known lines, or the whole
    /// upload if the job has started.
    ///
    /// # Errors
    /// [`Refusal::RequestMismatch`]
    pub fn verify_retry(&mut self, digest: UploadDigest) -> Result<(), ServiceError> {
        self.digest = digest;
        let step = match (self.is_started, self.known) {
            (true, _) => Step::Started,
            (false, 0) => return Ok(()),
            (false, known) => Step::Added(known),
        };
        let state = self.manager.backend.local_for(self.caller);
        match recall(&state, step.key(self.caller, self.job, digest)) {
            Some(Err(refusal @ Refusal::RequestMismatch)) => Err(refusal.into()),
            _ => Ok(()),
        }
    }

    pub fn job(&self) -> u64 {
        self.job
    }

    /// Whether an earlier attempt uploaded the whole job.
    pub fn is_started(&self) -> bool {
        self.is_started
    }

    /// The number of leading lines that are already stored.
    pub fn known(&self) -> u64 {
        self.known
    }

    /// Adds the next line. `size` is its approximate size in bytes.
    ///
    /// # Errors
    /// The job is too large, or the cluster is unavailable.
    pub async fn add(&mut self, line: Line, size: usize) -> Result<(), ServiceError> {
        self.lines.push(line);
        self.size += size;
        if self.lines.len() >= max_chunk_lines(self.caller, CHUNK_LINES) || self.size >= CHUNK_BYTES
        {
            self.close_chunk()?;
        }
        if self.expected.len() >= CHUNK_LINES {
            self.send_expected().await?;
        }
        let buffered_bytes: usize = self.chunks.iter().map(|chunk| chunk.lines.len()).sum();
        match buffered_bytes >= ENTRY_BYTES || self.chunks.len() >= ENTRY_CHUNKS_MAX {
            true => self.send().await,
            false => Ok(()),
        }
    }

    /// Records the error to report if the state refuses this line for the expected reason.
    pub fn expect_error(&mut self, line: u64, expected: ExpectedError) {
        self.expected.push((line, expected));
    }

    async fn send_expected(&mut self) -> Result<(), ServiceError> {
        let (job, errors) = (self.job, std::mem::take(&mut self.expected));
        let state = self.manager.backend.local_for(self.caller);
        if errors.is_empty() || !state.jobs.accepts_expected_errors(job) {
            return Ok(());
        }
        let expect = Command::Jobs(Change::SetExpectedErrors(ExpectedErrors { job, errors }));
        self.manager
            .backend
            .execute(Request::privileged(self.caller, expect))
            .await
    }

    fn close_chunk(&mut self) -> Result<(), ServiceError> {
        let lines = std::mem::take(&mut self.lines);
        self.size = 0;
        if lines.is_empty() {
            return Ok(());
        }
        let format = self.manager.backend.local().nodes.format();
        let encoded = encoding::encode(format, &lines).map_err(|error| match error {
            DecodeError::NeedsFormat(_) => ServiceError::Temporary(error.to_string()),
            error => ServiceError::internal(error),
        })?;
        self.chunks.push(Chunk {
            count: lines.len() as u64,
            lines: encoded.into(),
        });
        Ok(())
    }

    async fn send(&mut self) -> Result<(), ServiceError> {
        self.send_expected().await?;
        let chunks = std::mem::take(&mut self.chunks);
        let count: u64 = chunks.iter().map(|chunk| chunk.count).sum();
        let add = Change::Add(NewChunks {
            job: self.job,
            offset: self.sent,
            chunks,
        });
        self.commit(Step::Added(self.sent + count), add).await?;
        self.sent += count;
        Ok(())
    }

    /// Writes the remaining lines and starts the job.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn finish(&mut self) -> Result<(), ServiceError> {
        self.close_chunk()?;
        self.send().await?;
        self.commit(Step::Started, Change::Start(self.job)).await
    }

    /// Advances a dry run, which the leader does not know of. Returns how long to wait before the next
    /// call, or `None` when the job is over.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn run_next_chunk(&mut self) -> Result<Option<Duration>, ServiceError> {
        let state = self.manager.backend.read_for(self.caller).await?;
        if state
            .jobs
            .get(self.job)
            .is_none_or(|job| job.phase != Phase::Running)
        {
            return Ok(None);
        }
        if let Some(wait) = self.pacer.charge(self.manager, &state, self.job).await {
            return Ok(Some(wait));
        }
        let advance = Command::Jobs(Change::RunNextChunk(self.job));
        self.manager
            .backend
            .execute(Request::privileged(self.caller, advance))
            .await?;
        Ok(Some(Duration::ZERO))
    }

    /// Aborts the upload. None of the job's lines is executed.
    pub async fn abort(self) {
        let Ok(state) = self.manager.backend.read_for(self.caller).await else {
            return;
        };
        // A retry may have continued the job meanwhile.
        let job = state.jobs.get(self.job);
        if job.is_none_or(|job| job.phase != Phase::Uploading || job.total != self.sent) {
            return;
        }
        let delete = Command::Jobs(Change::Delete(self.job));
        let _ = self
            .manager
            .backend
            .execute(Request::privileged(self.caller, delete))
            .await; // on failure, the leader removes it later
    }
}
