//! Takes in the lines of a job, and starts it once all are in the log.

use std::time::Duration;

use super::pacing::{Pacer, piece_lines};
use crate::actions::{AuditText, Caller, Invalid, Service, ServiceError};
use crate::state::encoding::{self, DecodeError};
use crate::state::jobs::{
    Addition, Beginning, Command as Change, ExpectedError, ExpectedErrors, Line, Phase, Piece,
};
use crate::state::{Command, Reply};

/// How many lines one entry carries out, and about how many bytes they have.
const TOGETHER: usize = 64;
const TOGETHER_BYTES: usize = 256 << 10;
/// How many bytes one entry brings.
const SENT: usize = 1 << 20;
/// How many pieces one entry brings.
const PIECES_SENT: usize = 1024;

/// A job that is coming.
pub struct Intake<'s> {
    service: &'s Service,
    caller: &'s Caller,
    job: u64,
    /// How many lines the log has.
    sent: u64,
    /// How many of those that come are in the log already. A client that lost its connection hands
    /// in the same again.
    known: u64,
    lines: Vec<Line>,
    size: usize,
    pieces: Vec<Piece>,
    /// By line number, for the lines that have not been sent yet.
    expected: Vec<(u64, ExpectedError)>,
    pacer: Pacer,
    is_started: bool,
}

impl<'s> Intake<'s> {
    /// Begins a job, or goes on with the one that has the key of the same request.
    ///
    /// # Errors
    /// Too many jobs are under way, or the cluster cannot answer.
    pub async fn begin(
        service: &'s Service,
        caller: &'s Caller,
        stops_at_failure: bool,
    ) -> Result<Self, ServiceError> {
        let begin = Command::Jobs(Change::Begin(Beginning {
            by: caller.name.clone(),
            authority: caller.authority.clone(),
            stops_at_failure,
        }));
        let text = AuditText::new("handed in a job");
        let job = match service.act_for_reply(caller, text, begin).await? {
            Reply::Number(job) => job,
            other => {
                let why = format!("unexpected reply: {other:?}");
                return Err(ServiceError::Internal(why));
            }
        };
        let state = service.read_for(caller).await?;
        let begun = state.jobs.get(job);
        let known = begun.map_or(0, |job| job.total);
        Ok(Self {
            service,
            caller,
            job,
            sent: known,
            known,
            lines: Vec::new(),
            size: 0,
            pieces: Vec::new(),
            expected: Vec::new(),
            pacer: Pacer::default(),
            is_started: begun.is_none_or(|job| job.phase != Phase::Arrives),
        })
    }

    pub fn job(&self) -> u64 {
        self.job
    }

    /// Whether the whole job is there already.
    pub fn is_started(&self) -> bool {
        self.is_started
    }

    /// How many of the lines need not be handed in again.
    pub fn known(&self) -> u64 {
        self.known
    }

    /// Adds the next line, which had about so many bytes.
    ///
    /// # Errors
    /// The job is too large, or the cluster cannot answer.
    pub async fn add(&mut self, line: Line, size: usize) -> Result<(), ServiceError> {
        self.lines.push(line);
        self.size += size;
        if self.lines.len() >= piece_lines(self.caller, TOGETHER) || self.size >= TOGETHER_BYTES {
            self.close_piece()?;
        }
        if self.expected.len() >= TOGETHER {
            self.send_expected().await?;
        }
        let waiting: usize = self.pieces.iter().map(|piece| piece.lines.len()).sum();
        match waiting >= SENT || self.pieces.len() >= PIECES_SENT {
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
        let state = self.service.local_for(self.caller);
        if errors.is_empty() || state.nodes.format() < 3 || !state.jobs.takes_expected(job) {
            return Ok(());
        }
        let expect = Command::Jobs(Change::Expect(ExpectedErrors { job, errors }));
        self.service
            .act_unnoted(self.caller, expect)
            .await
            .map(drop)
    }

    fn close_piece(&mut self) -> Result<(), ServiceError> {
        let lines = std::mem::take(&mut self.lines);
        self.size = 0;
        if lines.is_empty() {
            return Ok(());
        }
        let format = self.service.local().nodes.format();
        let encoded = encoding::encode(format, &lines).map_err(|error| match error {
            DecodeError::Needs(_) => ServiceError::NotNow(error.to_string()),
            error => ServiceError::internal(error),
        })?;
        self.pieces.push(Piece {
            count: lines.len() as u64,
            lines: encoded.into(),
        });
        Ok(())
    }

    async fn send(&mut self) -> Result<(), ServiceError> {
        self.send_expected().await?;
        let pieces = std::mem::take(&mut self.pieces);
        let count: u64 = pieces.iter().map(|piece| piece.count).sum();
        let add = Change::Add(Addition {
            job: self.job,
            before: self.sent,
            pieces,
        });
        self.service
            .act_unnoted(self.caller, Command::Jobs(add))
            .await?;
        self.sent += count;
        Ok(())
    }

    /// All lines are there: the job starts.
    ///
    /// # Errors
    /// There was none, or the cluster cannot answer.
    pub async fn finish(&mut self) -> Result<(), ServiceError> {
        self.close_piece()?;
        self.send().await?;
        if self.sent == 0 {
            return Err(Invalid::Missing("A line").into());
        }
        let start = Command::Jobs(Change::Start(self.job));
        self.service.act_unnoted(self.caller, start).await.map(drop)
    }

    /// Advances a dry run, which the leader does not know of. Returns how long to wait before the next
    /// call, or `None` when the job is over.
    ///
    /// # Errors
    /// The cluster cannot answer.
    pub async fn run_next_piece(&mut self) -> Result<Option<Duration>, ServiceError> {
        let state = self.service.read_for(self.caller).await?;
        if state
            .jobs
            .get(self.job)
            .is_none_or(|job| job.phase != Phase::Runs)
        {
            return Ok(None);
        }
        if let Some(wait) = self.pacer.charge(self.service, &state, self.job).await {
            return Ok(Some(wait));
        }
        let go_on = Command::Jobs(Change::GoOn(self.job));
        self.service.act_unnoted(self.caller, go_on).await?;
        Ok(Some(Duration::ZERO))
    }

    /// The job cannot be handed in: nothing of it is carried out.
    pub async fn give_up(self) {
        let forget = Command::Jobs(Change::Forget(self.job));
        let _ = self.service.act_unnoted(self.caller, forget).await; // the leader forgets it later
    }
}
