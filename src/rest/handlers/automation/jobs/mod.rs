//! Bulk jobs, which run many requests from one upload: `/hearth/v1/jobs`.

mod errors;
mod lines;
mod transcoder;
mod upload;

use std::sync::Arc;

use hearth_http::reading::BodyError;
use hearth_service::csv_import::WRITE_USERS;
use hearth_service::jobs::{JobUpload, UploadDigest, is_visible};
use hearth_state::State;
use hearth_state::jobs::{Failure, Job, Line, Phase};
use tokio::time::sleep;
use upload::{Upload, UploadError};

use crate::bodies::DateTime;
use crate::bodies::import::CsvParsing;
use crate::bodies::jobs as body;
use crate::bodies::jobs::{CsvJobReport, JobFailure, JobFailures, JobState, Jobs, SubmittedJob};
use crate::handlers::automation::csv_import::CsvQuery;
use crate::handlers::prelude::*;
use crate::server::permission::{check_scope, rate_limit_error};

text_segment! {
    /// The `id` of a job
    JobId = "job", example "1048777"
}

impl JobId {
    /// An API key sees only its own jobs.
    fn find<'s>(&self, call: &Call, state: &'s State) -> Result<(u64, &'s Arc<Job>)> {
        let number = self.parse().ok();
        let found = number.and_then(|number| Some((number, state.jobs.get(number)?)));
        let found = found.filter(|(_, job)| is_visible(job, &call.caller));
        found.ok_or_else(|| JobNotFound.about(&self.0))
    }
}

#[derive(Parameters)]
struct Submission {
    /// Whether the job stops at its first failed line (the default) or continues.
    on_error: OnError,
}

enum OnError {
    Stop,
    Continue,
}

impl QueryValue for OnError {
    const TYPE: ValueType = ValueType::OneOf(&["stop", "continue"]);

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        match query.get(name) {
            None | Some("stop") => Ok(Self::Stop),
            Some("continue") => Ok(Self::Continue),
            Some(other) => Err(IllegalArgument.with("onError must be stop or continue", other)),
        }
    }
}

/// Submit a job with many requests.
///
/// Takes one request per line, such as
/// `{"method":"PUT","path":"groups/Night%20Shift","ifMatch":"\"9f3c…\"","body":{"name":"Night Shift"}}`. Paths are
/// relative to the Openfire API; write others in full, as `/hearth/v1/…`. With `text/csv` the body is a CSV user
/// import, as in `POST /users`.
///
/// - Lines are UTF-8 or UTF-16. A JSON array is rejected.
/// - The response to a CSV file also has `locked`, `skipped`, `newGroups`, `columns`, `ignored`, `encoding`, `separator`,
///   `warnings` and `sample`, as in `POST /users`. They are not stored with the job.
/// - A job can contain only writes that have no response body.
/// - Passwords are hashed during the upload, so an upload with many new users is slow.
/// - The response is sent once all lines are committed. If the connection breaks earlier, nothing is executed; retry with
///   the same file and `Idempotency-Key`. If the job still has lines from the first attempt, the upload resumes after them.
/// - A job stops when its API key or delegated administrator loses the permissions.
/// - A job has at most 1,000,000 lines and 256 MiB. Administrators can have 4 active jobs. Each API key or delegated
///   administrator can also have 4, up to 16 for all of these together.
/// - Each line counts against the API key's rate limit, and waits when the limit is reached.
/// - With `dryRun=true` the whole job is a dry run, and the response lists the `failures`.
///
/// # Errors
/// - `NotAllowed`: too many jobs are active, or they hold too much pending data.
/// - `IdempotencyKeyReused`: the job of this `Idempotency-Key` has different lines.
#[endpoint(POST "/hearth/v1/jobs", JOBS, can_lock_out)]
async fn create(
    call: &Call,
    Query(query): Query<Submission>,
    csv: Result<Query<CsvQuery>>,
    upload: Upload,
) -> Result<Accepted<Json<SubmittedJob>>> {
    check_scope(&call.caller, call.is_csv.then_some(WRITE_USERS), &call.path)?;
    if !call.is_csv {
        call.warn_of_unused(&["absent", "most", "encoding"], "unless the body is CSV");
    }

    let stop_on_error = matches!(query.on_error, OnError::Stop);
    let mut intake = JobUpload::begin(&call.service.jobs, &call.caller, stop_on_error).await?;
    let job = intake.job();
    let taken = match call.is_csv {
        true => add_csv_rows(call, csv, upload, &mut intake).await.map(Some),
        false => lines::read(call, upload, &mut intake).await.map(|()| None),
    };
    let report = match taken {
        Ok(report) => report,
        Err(error) => {
            if !is_resumable(&error, call) {
                intake.abort().await;
            }
            return Err(error);
        }
    };
    if !intake.is_started() {
        intake.finish().await?;
        if call.caller.is_dry_run() {
            complete_dry_run(call, &mut intake).await?;
        }
    }
    let state = call.service.read_for(&call.caller).await?;
    let found = state.jobs.get(job);
    let found = found.ok_or_else(|| JobNotFound.about(job.to_string()))?;
    let submitted = SubmittedJob {
        job: entity(job, found),
        failures: call.caller.is_dry_run().then(|| failed(&state, job)),
        csv: report,
    };
    call.headers
        .add("location", format!("/hearth/v1/jobs/{job}"));
    Ok(Accepted(Json(submitted)))
}

/// Whether the lines received so far are kept for a retry. After a timeout, a retry may already be
/// in progress.
fn is_resumable(error: &ApiError, call: &Call) -> bool {
    match error.kind {
        Unavailable => true,
        RequestTimeout | IdempotencyKeyReused => call.caller.idempotency_key.is_some(),
        _ => false,
    }
}

/// Runs all lines of a dry run within its request. They wait for the rate limit like those of a real
/// job, but only as long as a request may be idle.
async fn complete_dry_run(call: &Call, intake: &mut JobUpload<'_>) -> Result<()> {
    let max_wait = call.service.config().limits.request_timeout() / 2;
    let key = call.caller.api_key.as_ref();
    let rate = key.and_then(|(_, key)| key.permissions.rate);
    while let Some(wait) = intake.run_next_chunk().await? {
        if let Some(rate) = rate.filter(|_| wait > max_wait) {
            return Err(rate_limit_error(rate, wait, &call.path));
        }
        call.deadline.extend();
        sleep(wait).await;
    }
    Ok(())
}

/// Adds the rows of a CSV file to the job, and reports how the file was parsed.
async fn add_csv_rows(
    call: &Call,
    query: Result<Query<CsvQuery>>,
    upload: Upload,
    intake: &mut JobUpload<'_>,
) -> Result<CsvJobReport> {
    let max_bytes = call.service.config().limits.bulk_body_bytes;
    let body = upload.read_to_end(max_bytes).await;
    let body = body.map_err(|error| upload_error(error.into(), call))?;
    intake.verify_retry(UploadDigest::default().with(&body))?;
    let Query(query) = query?;
    let (table, import) = (query.parse(&body, call)?, &call.service.csv_import);
    let parsing = CsvParsing::from(&table);
    if intake.is_started() {
        let notices = import.notices(&call.caller, table.users).await?;
        return Ok(CsvJobReport { parsing, notices });
    }
    let mut to_skip = intake.known();
    let add = async |line: Line| {
        call.deadline.extend();
        if to_skip > 0 {
            to_skip -= 1;
            return Ok(());
        }
        intake.add(line, 0).await
    };
    let kept = import.job_lines(&call.caller, table.users, query.options(), add);
    let notices = kept.await?;
    Ok(CsvJobReport { parsing, notices })
}

fn upload_error(error: UploadError, call: &Call) -> ApiError {
    let kind = match error {
        UploadError::Body(BodyError::TooLarge) => PayloadTooLarge,
        UploadError::Body(BodyError::TimedOut) => RequestTimeout,
        UploadError::Body(BodyError::Broken) => IllegalArgument,
        UploadError::InvalidUtf16 => {
            let message = "The file begins as UTF-16, but is not valid UTF-16; save it as UTF-8";
            return IllegalArgument.with(message, &call.path);
        }
    };
    kind.about(&call.path)
}

/// List the jobs.
///
/// Results are kept for 7 days, for at most 100 jobs. Beyond that, the oldest result of the caller with the most
/// results is dropped first.
#[endpoint(GET "/hearth/v1/jobs", JOBS, key("id"))]
async fn list(call: &Call) -> Result<JsonListing<Jobs>> {
    let state = call.state().await?;
    let seen = state
        .jobs
        .iter()
        .filter(|(_, job)| is_visible(job, &call.caller));
    let jobs = seen.map(|(number, job)| entity(number, job)).collect();
    Ok(JsonListing(Jobs { jobs }))
}

/// Read the progress of a job.
///
/// `state` is `arriving`, `running`, `done` or `stopped`. `total` is the number of lines, `done` the number executed,
/// and `failed` the number of those that were rejected.
///
/// # Errors
/// - `JobNotFound`
#[endpoint(GET "/hearth/v1/jobs/{job}", JOBS)]
async fn get(call: &Call, Path(id): Path<JobId>) -> Result<Json<body::Job>> {
    let state = call.state().await?;
    let (number, job) = id.find(call, &state)?;
    Ok(Json(entity(number, job)))
}

/// List the lines that failed.
///
/// Returns each failed line's number, with the error that its endpoint would have returned. Beyond 10,000 failures or 2
/// MiB, further failures are only counted. All other lines up to `done` were applied.
///
/// # Errors
/// - `JobNotFound`
#[endpoint(GET "/hearth/v1/jobs/{job}/failures", JOBS, key("line"))]
async fn failures(call: &Call, Path(id): Path<JobId>) -> Result<JsonListing<JobFailures>> {
    let state = call.state().await?;
    let (number, _) = id.find(call, &state)?;
    let failures = failed(&state, number);
    Ok(JsonListing(JobFailures { failures }))
}

/// Stop a job, or delete one that has ended.
///
/// Lines that have already been executed are not rolled back.
///
/// # Errors
/// - `JobNotFound`
#[endpoint(DELETE "/hearth/v1/jobs/{job}", JOBS)]
async fn stop(call: &Call, Path(id): Path<JobId>) -> Result<Done> {
    let state = call.service.read_for(&call.caller).await?;
    let (number, _) = id.find(call, &state)?;
    let stopped = call.service.jobs.stop_job(&call.caller, number).await;
    stopped.reword(|error| match error {
        ServiceError::Refused(Refusal::JobNotFound(_)) => Some(JobNotFound.about(&*id)),
        _ => None,
    })?;
    Ok(Done)
}

fn entity(number: u64, job: &Job) -> body::Job {
    let state = match job.phase {
        Phase::Uploading => JobState::Arriving,
        Phase::Running => JobState::Running,
        Phase::Done => JobState::Done,
        Phase::Stopped => JobState::Stopped,
    };
    body::Job {
        id: number.to_string(),
        state,
        total: job.total,
        done: job.done,
        failed: job.failed,
        by: job.issuer.name.clone(),
        begun: DateTime(job.begun),
        changed: DateTime(job.changed),
    }
}

/// The failed lines, with their API errors.
fn failed(state: &State, job: u64) -> Vec<JobFailure> {
    let failure = |(line, cause): (u64, &Arc<Failure>)| {
        let error = match &**cause {
            Failure::Invalid(line_error) => line_error.clone(),
            Failure::Refused(refusal) => errors::of_refusal(refusal),
        };
        JobFailure {
            line,
            status: error.status,
            exception: error.exception,
            message: error.message,
            resource: error.resource,
        }
    };
    state.jobs.failures(job).map(failure).collect()
}
